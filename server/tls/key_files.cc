#include "server/tls/key_files.h"

#include <utility>

#include "server/config/text_file.h"

namespace topod::tls {

namespace {

tl::expected<std::string, std::string> read_decoded(const std::string& path) {
  return config::read_small_file(path)
      .and_then(config::decoded_if_marked)
      .map_error([&](const std::string& why) { return path + " cannot be read: " + why; });
}

bool is_self_signed(const CertificatePtr& certificate) {
  return X509_self_signed(certificate.get(), 0) == 1;
}

}  // namespace

tl::expected<KeyFiles, std::string> KeyFiles::read(const std::string& path) {
  return read_decoded(path).and_then([&](std::string text) { return of(path, std::move(text)); });
}

tl::expected<KeyFiles, std::string> KeyFiles::of(std::string path, std::string bytes) {
  std::string key_path = separate_key_file(path, bytes);
  if (!key_path.empty()) {
    const auto key = read_decoded(key_path);
    if (!key) return tl::unexpected(path + " has no private key, and " + key.error());
    bytes += "\n" + *key;
  }
  return KeyFiles{std::move(path), std::move(key_path), std::move(bytes)};
}

std::string KeyFiles::name() const { return key_path.empty() ? path : path + " with " + key_path; }

std::string KeyFiles::why_exposed() const {
  if (!config::is_open_to_others(key_path.empty() ? path : key_path)) return {};
  return (key_path.empty() ? path : key_path + ", the key file of " + path + ",") +
         " holds a private key that others can read: " + config::kHowToClose;
}

tl::expected<Authority, std::string> KeyFiles::authority() const {
  auto parsed = Authority::parse(bytes);
  if (!parsed) return tl::unexpected(name() + " " + parsed.error());
  // An intermediate CA is followed by its issuers. If they counted as its predecessors, every
  // certificate that they have signed for another purpose would be accepted.
  const bool has_issuers =
      !key_path.empty() && !is_self_signed(parsed->trusted().certificates.front());
  return has_issuers ? parsed->without_predecessors() : std::move(*parsed);
}

std::vector<CertificatePtr> KeyFiles::intermediates() const {
  auto all = parse_trust_store(bytes, {}).value_or(TrustStore()).certificates;
  std::erase_if(all, is_self_signed);
  return all;
}

tl::expected<Authority, std::string> read_authority(const std::string& path) {
  return KeyFiles::read(path).and_then([](const KeyFiles& files) { return files.authority(); });
}

}  // namespace topod::tls
