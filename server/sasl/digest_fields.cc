#include "server/sasl/digest_fields.h"

#include <utility>

#include "proto/base/codecs.h"

namespace topod::sasl {

namespace {

bool is_space(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }

}  // namespace

std::optional<DigestFields> parse_digest_fields(std::string_view text) {
  DigestFields fields;
  size_t i = 0;
  const auto skip = [&](auto is_skipped) {
    while (i < text.size() && is_skipped(text[i])) ++i;
  };
  while (true) {
    skip([](char c) { return is_space(c) || c == ','; });
    if (i == text.size()) return fields;
    const size_t equals = text.find('=', i);
    if (equals == std::string_view::npos || equals == i) return std::nullopt;
    std::string name(text.substr(i, equals - i));
    std::string value;
    i = equals + 1;
    if (i < text.size() && text[i] == '"') {
      for (++i; i < text.size() && text[i] != '"'; ++i) {
        if (text[i] == '\\' && ++i == text.size()) return std::nullopt;
        value += text[i];
      }
      if (i++ >= text.size()) return std::nullopt;
    } else {
      const size_t begin = i;
      skip([](char c) { return c != ',' && !is_space(c); });
      value = text.substr(begin, i - begin);
    }
    if (!fields.emplace(std::move(name), std::move(value)).second) return std::nullopt;
    skip(is_space);
    if (i < text.size() && text[i] != ',') return std::nullopt;
  }
}

std::string digest_proof(const Md5& secret, const DigestFields& fields, std::string_view method) {
  const auto value = [&](std::string_view name) { return fields.find(name)->second; };
  std::string a1(secret.begin(), secret.end());
  a1 += ":" + value("nonce") + ":" + value("cnonce");
  if (const auto id = fields.find("authzid"); id != fields.end()) a1 += ":" + id->second;
  const std::string a2 = std::string(method) + ":" + value("digest-uri");
  return to_hex(md5(to_hex(md5(a1)) + ":" + value("nonce") + ":" + value("nc") + ":" +
                    value("cnonce") + ":" + value("qop") + ":" + to_hex(md5(a2))));
}

}  // namespace topod::sasl
