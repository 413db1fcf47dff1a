#include "tools/client/tls.h"

#include <openssl/ssl.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <mutex>
#include <optional>
#include <utility>

#include "proto/base/encoding.h"
#include "server/tls/context.h"
#include "server/tls/expiry.h"
#include "server/tls/secrets.h"
#include "server/tls/stores.h"
#include "tools/client/core/tls_end.h"

namespace topod::client {

// What the files contained when they were last usable.
struct LoadedTls {
  tls::ContextPtr context;
  std::string ca_hash;
  std::string own_hash;
  int64_t expires_s = 0;
};

namespace {

using Text = tl::expected<std::string, std::string>;

// A bundle of all public CAs has about 200 KiB.
constexpr size_t kKeyFileBytesMax = size_t{8} * 1024 * 1024;

Text read_whole(const std::string& path) {
  std::error_code unknown;
  if (std::filesystem::is_directory(path, unknown)) {
    return tl::unexpected(path + " cannot be read: it is a directory");
  }
  std::ifstream file(path, std::ios::binary);
  std::string bytes;
  for (std::istreambuf_iterator<char> next(file), end; next != end; ++next) {
    if (bytes.size() == kKeyFileBytesMax)
      return tl::unexpected(path + " is too large for a certificate or key");
    bytes += *next;
  }
  if (!file || bytes.empty()) {
    return tl::unexpected(path +
                          " cannot be read: " + (file ? "it is empty" : std::strerror(errno)));
  }
  return decoded_if_marked(std::move(bytes)).map_error([&](const std::string& why) {
    return path + " cannot be read: " + why;
  });
}

// The key first: of a file that has one itself, the other one counts. Sets `files.key` if the key
// is beside the certificate.
Text read_own(TlsFiles& files) {
  if (files.certificate.empty()) return {};
  auto certificate = read_whole(files.certificate);
  if (!certificate) return certificate;
  const bool is_named = !files.key.empty();
  if (!is_named) files.key = tls::separate_key_file(files.certificate, *certificate);
  if (files.key.empty()) return certificate;
  auto key = read_whole(files.key);
  if (key) return *key + "\n" + *certificate;
  return is_named ? key
                  : tl::unexpected(files.certificate + " has no private key, and " + key.error());
}

std::string hash_of(const Text& bytes) { return tls::hmac_sha256("", bytes.value_or("")); }

tl::expected<LoadedTls, std::string> loaded_from(const TlsFiles& files, const Text& ca,
                                                 const Text& bytes) {
  if (!ca) return tl::unexpected(ca.error());
  const auto trusted = tls::parse_trust_store(*ca, {});
  if (!trusted) return tl::unexpected(files.ca + " " + trusted.error());
  tls::ContextOptions options;
  options.trusted = &*trusted;
  tls::KeyStore own;
  if (!files.certificate.empty()) {
    if (!bytes) return tl::unexpected(bytes.error());
    auto parsed = tls::parse_key_store(*bytes, {});
    if (!parsed) {
      const std::string both = files.key.empty() ? "" : " with " + files.key;
      return tl::unexpected(files.certificate + both + " " + parsed.error());
    }
    own = std::move(*parsed);
    options.keys = &own;
  }
  auto context = tls::make_context(options);
  if (!context) return tl::unexpected(std::move(context.error()));
  return LoadedTls{
      std::move(*context), hash_of(ca), hash_of(bytes),
      own.key ? tls::expiry_of(own, &*trusted, {}).certificate_s : tls::end_of_trust(*trusted)};
}

bool can_be_read_again(const std::string& path) {
  std::error_code error;
  return path.empty() || std::filesystem::is_regular_file(path, error);
}

}  // namespace

struct Tls::Keys {
  mutable std::mutex mutex;
  LoadedTls loaded;
  uint64_t renewals = 0;
  bool has_files = true;
};

Tls::Tls(TlsFiles files) : files_(std::move(files)), keys_(std::make_unique<Keys>()) {}
Tls::~Tls() = default;

tl::expected<std::shared_ptr<Tls>, std::string> Tls::load(TlsFiles files) {
  if (files.ca.empty()) return tl::unexpected<std::string>("TLS requires a CA file");
  if (files.certificate.empty() && !files.key.empty()) {
    return tl::unexpected("a key was given without its certificate: " + files.key);
  }
  TlsFiles found = files;
  const Text ca = read_whole(files.ca);
  const Text own = read_own(found);
  auto loaded = loaded_from(found, ca, own);
  if (!loaded) return tl::unexpected(std::move(loaded.error()));
  std::shared_ptr<Tls> made(new Tls(std::move(files)));
  made->keys_->loaded = std::move(*loaded);
  return made;
}

tl::expected<std::shared_ptr<Tls>, std::string> Tls::of(TlsFiles files, const std::string& ca,
                                                        const std::string& key_and_certificate) {
  auto loaded = loaded_from(files, ca, key_and_certificate);
  if (!loaded) return tl::unexpected(std::move(loaded.error()));
  std::shared_ptr<Tls> made(new Tls(std::move(files)));
  made->keys_->loaded = std::move(*loaded);
  made->keys_->has_files = false;
  return made;
}

std::string Tls::refresh() {
  if (!keys_->has_files) return {};
  for (const std::string& path : {files_.ca, files_.certificate, files_.key}) {
    if (!can_be_read_again(path)) return path + " is missing, or is not a regular file";
  }
  TlsFiles found = files_;
  const Text ca = read_whole(files_.ca);
  const Text own = read_own(found);
  const std::scoped_lock lock(keys_->mutex);
  const bool is_renewed = hash_of(own) != keys_->loaded.own_hash;
  if (!is_renewed && hash_of(ca) == keys_->loaded.ca_hash) return {};
  auto loaded = loaded_from(found, ca, own);
  if (!loaded) return loaded.error();
  keys_->loaded = std::move(*loaded);
  if (is_renewed) ++keys_->renewals;
  return {};
}

std::shared_ptr<const Tls> Tls::frozen() const {
  std::shared_ptr<Tls> copy(new Tls(files_));
  const std::scoped_lock lock(keys_->mutex);
  SSL_CTX_up_ref(keys_->loaded.context.get());
  copy->keys_->loaded.context.reset(keys_->loaded.context.get());
  copy->keys_->loaded.expires_s = keys_->loaded.expires_s;
  copy->keys_->renewals = keys_->renewals;
  return copy;
}

uint64_t Tls::renewals() const {
  const std::scoped_lock lock(keys_->mutex);
  return keys_->renewals;
}

int64_t Tls::expires_s() const {
  const std::scoped_lock lock(keys_->mutex);
  return keys_->loaded.expires_s;
}

// The session keeps a reference of its own to the context.
std::unique_ptr<TlsEnd> Tls::begin(const std::string& host) const {
  // "host.example.com." is a way to write a name; certificates and server names have no dot there.
  const std::string name = host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
  const std::scoped_lock lock(keys_->mutex);
  return std::make_unique<TlsEnd>(*keys_->loaded.context,
                                  TlsEnd::Facts{name, files_.ca, has_certificate()});
}

}  // namespace topod::client
