#include "proto/base/subjects.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include "proto/base/codecs.h"
#include "proto/base/text.h"

namespace topod {

namespace {

// What people and programs call the types of a subject's parts, in lower case; and what Java
// writes: a name of its own, or the number, and then the value in hex.
constexpr std::array<std::pair<std::string_view, std::string_view>, 56> kTypes = {
    {{"2.5.4.3", "CN"},
     {"cn", "CN"},
     {"commonname", "CN"},
     {"2.5.4.6", "C"},
     {"c", "C"},
     {"countryname", "C"},
     {"2.5.4.7", "L"},
     {"l", "L"},
     {"localityname", "L"},
     {"2.5.4.8", "ST"},
     {"st", "ST"},
     {"s", "ST"},
     {"stateorprovincename", "ST"},
     {"2.5.4.10", "O"},
     {"o", "O"},
     {"organizationname", "O"},
     {"2.5.4.11", "OU"},
     {"ou", "OU"},
     {"organizationalunitname", "OU"},
     {"2.5.4.9", "STREET"},
     {"street", "STREET"},
     {"streetaddress", "STREET"},
     {"0.9.2342.19200300.100.1.25", "DC"},
     {"dc", "DC"},
     {"domaincomponent", "DC"},
     {"0.9.2342.19200300.100.1.1", "UID"},
     {"uid", "UID"},
     {"userid", "UID"},
     {"emailaddress", "1.2.840.113549.1.9.1"},
     {"email", "1.2.840.113549.1.9.1"},
     {"e", "1.2.840.113549.1.9.1"},
     {"sn", "2.5.4.4"},
     {"surname", "2.5.4.4"},
     {"serialnumber", "2.5.4.5"},
     {"title", "2.5.4.12"},
     {"t", "2.5.4.12"},
     {"description", "2.5.4.13"},
     {"businesscategory", "2.5.4.15"},
     {"postalcode", "2.5.4.17"},
     {"name", "2.5.4.41"},
     {"gn", "2.5.4.42"},
     {"givenname", "2.5.4.42"},
     {"g", "2.5.4.42"},
     {"initials", "2.5.4.43"},
     {"generationqualifier", "2.5.4.44"},
     {"generation", "2.5.4.44"},
     {"dnqualifier", "2.5.4.46"},
     {"dnq", "2.5.4.46"},
     {"pseudonym", "2.5.4.65"},
     {"organizationidentifier", "2.5.4.97"},
     {"jurisdictionl", "1.3.6.1.4.1.311.60.2.1.1"},
     {"jurisdictionlocalityname", "1.3.6.1.4.1.311.60.2.1.1"},
     {"jurisdictionst", "1.3.6.1.4.1.311.60.2.1.2"},
     {"jurisdictionstateorprovincename", "1.3.6.1.4.1.311.60.2.1.2"},
     {"jurisdictionc", "1.3.6.1.4.1.311.60.2.1.3"},
     {"jurisdictioncountryname", "1.3.6.1.4.1.311.60.2.1.3"}}};

// The tags that strings have in certificates.
constexpr char kUtf8 = 0x0c;
constexpr char kPrintable = 0x13;
constexpr char kIa5 = 0x16;
// Types that have one kind only. Of others, who makes the certificate chooses.
constexpr std::array<std::pair<std::string_view, char>, 4> kStrings = {
    {{"1.2.840.113549.1.9.1", kIa5},
     {"2.5.4.5", kPrintable},
     {"2.5.4.46", kPrintable},
     {"1.3.6.1.4.1.311.60.2.1.3", kPrintable}}};

struct Attribute {
  std::string type;  // as Java writes it
  std::string value = {};
  bool joins = false;  // the one before, in one part of the subject
};
using Attributes = std::vector<Attribute>;

// ---- reading -----------------------------------------------------------------------------------

std::optional<char> hex_pair(std::string_view text) {
  int byte = 0;
  if (text.size() < 2) return std::nullopt;
  for (const char c : lower_case(text.substr(0, 2))) {
    const size_t digit = std::string_view("0123456789abcdef").find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    byte = byte * 16 + static_cast<int>(digit);
  }
  return static_cast<char>(byte);
}

// Those behind it may be escaped.
std::string_view without_spaces_before(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  return text;
}

// /C=CH/O=Shop+CN=ops: a slash or plus begins a part only if a type follows.
bool begins_part(std::string_view rest) {
  const size_t end = rest.find_first_of("=/, ", 1);
  return (rest.starts_with('/') || rest.starts_with('+')) && end != std::string_view::npos &&
         end > 1 && rest[end] == '=';
}

// As Java writes it; empty: nobody knows it.
std::string type_of(std::string_view written) {
  std::string name = lower_case(trimmed(written));
  if (name.starts_with("oid.")) name.erase(0, 4);
  const auto* const known = std::find_if(kTypes.begin(), kTypes.end(),
                                         [&](const auto& type) { return type.first == name; });
  if (known != kTypes.end()) return std::string(known->second);
  const bool is_number = name.find('.') != std::string::npos &&
                         name.find_first_not_of(".0123456789") == std::string::npos;
  return is_number ? name : "";
}

// Up to the next part, which it leaves. Here openssl escapes only what could begin one, and bytes.
std::string take_value_before_slash(std::string_view& rest) {
  std::string value;
  while (!rest.empty() && !begins_part(rest)) {
    const std::optional<char> byte =
        rest.starts_with("\\x") ? hex_pair(rest.substr(2)) : std::nullopt;
    if (rest.starts_with("\\/") || rest.starts_with("\\+")) rest.remove_prefix(1);
    value += byte.value_or(rest.front());
    rest.remove_prefix(byte ? 4 : 1);
  }
  return value;
}

// Up to a separator that is neither escaped nor quoted, which it leaves.
std::string take_value(std::string_view& rest) {
  std::string value;
  size_t kept = 0;  // spaces behind it mean nothing
  bool is_quoted = false;
  while (!rest.empty()) {
    const char c = rest.front();
    if (!is_quoted && (c == ',' || c == ';' || c == '+')) break;
    rest.remove_prefix(1);
    if (c == '"') {
      is_quoted = !is_quoted;
      kept = value.size();
    } else if (c == '\\' && !rest.empty()) {
      const std::optional<char> byte = hex_pair(rest);
      value += byte.value_or(rest.front());
      rest.remove_prefix(byte ? 2 : 1);
      kept = value.size();
    } else {
      value += c;
      if (c != ' ') kept = value.size();
    }
  }
  value.resize(kept);
  return value;
}

// Empty: that is no subject.
Attributes read(std::string_view rest, bool has_slashes) {
  Attributes all;
  if (has_slashes) rest.remove_prefix(1);
  bool joins = false;
  while (true) {
    const size_t equals = rest.find('=');
    if (equals == std::string_view::npos) return {};
    Attribute one{.type = type_of(rest.substr(0, equals)), .joins = joins};
    rest.remove_prefix(equals + 1);
    if (!has_slashes) rest = without_spaces_before(rest);
    if (rest.starts_with('#')) return {};  // in hex, as no person writes it
    one.value = has_slashes ? take_value_before_slash(rest) : take_value(rest);
    if (one.type.empty() || one.value.empty()) return {};
    all.push_back(std::move(one));
    if (rest.empty()) return all;
    joins = rest.front() == '+';
    rest.remove_prefix(1);
  }
}

// The parts from the last to the first; what joins another one stays behind it.
Attributes reversed(const Attributes& attributes) {
  Attributes all;
  auto end = attributes.end();
  while (end != attributes.begin()) {
    auto begin = end - 1;
    while (begin->joins) --begin;
    all.insert(all.end(), begin, end);
    end = begin;
  }
  return all;
}

// ---- writing -----------------------------------------------------------------------------------

void append_hex(char byte, std::string& out) { out += to_hex(std::string_view(&byte, 1)); }

// As certificates have it, with its tag and length.
void append_encoded(std::string_view value, char tag, std::string& out) {
  out += '#';
  append_hex(tag, out);
  size_t length_bytes = 1;
  while (value.size() >> (8 * length_bytes) != 0) ++length_bytes;
  if (value.size() > 127) append_hex(static_cast<char>(0x80 | length_bytes), out);
  while (length_bytes-- > 0) append_hex(static_cast<char>(value.size() >> (8 * length_bytes)), out);
  for (const char byte : value) append_hex(byte, out);
}

// `tag`: of strings whose type leaves the choice.
std::string id_of(const Attributes& attributes, char tag) {
  std::string id;
  for (const Attribute& one : attributes) {
    if (!id.empty()) id += one.joins ? '+' : ',';
    id += one.type + '=';
    const bool has_name = one.type.front() > '9';
    if (has_name) {
      append_subject_value(one.value, id);
      continue;
    }
    const auto* const fixed = std::find_if(
        kStrings.begin(), kStrings.end(), [&](const auto& type) { return type.first == one.type; });
    append_encoded(one.value, fixed == kStrings.end() ? tag : fixed->second, id);
  }
  return id;
}

bool is_space(char c) { return c == ' ' || c == '\r'; }

}  // namespace

std::vector<std::string> subjects_meant_by(std::string_view written) {
  const std::string_view text = without_spaces_before(written);
  const bool has_slashes = begins_part(text);
  const Attributes attributes = read(text, has_slashes);
  std::vector<std::string> ids;
  const auto add = [&](const Attributes& order) {
    for (const char tag : {kUtf8, kPrintable}) {
      std::string id = id_of(order, tag);
      if (std::find(ids.begin(), ids.end(), id) == ids.end()) ids.push_back(std::move(id));
    }
  };
  if (attributes.empty()) return ids;
  if (!has_slashes) add(attributes);
  add(reversed(attributes));
  return ids;
}

// Every leading and trailing space is escaped, not only the first and the last.
void append_subject_value(std::string_view value, std::string& id) {
  const auto begin = std::find_if_not(value.begin(), value.end(), is_space) - value.begin();
  const auto end = value.rend() - std::find_if_not(value.rbegin(), value.rend(), is_space);
  for (ptrdiff_t i = 0; i < std::ssize(value); ++i) {
    const char c = value[static_cast<size_t>(i)];
    if (c == '\0') {
      id += "\\00";
      continue;
    }
    const bool is_special = std::string_view(",=+<>#;\"\\").find(c) != std::string_view::npos;
    if (is_special || (is_space(c) && (i < begin || i >= end))) id += '\\';
    id += c;
  }
}

}  // namespace topod
