// TLS for connections: whom to trust, and with what to prove who we are. Any thread. Errors are
// sentences.
//
//   auto tls = Tls::load({.ca = "ca.pem", .certificate = "me.pem", .key = "me.key"});
//   if (!tls) return complain(tls.error());
//   auto client = Client::connect({.servers = "a:2281,b:2281", .tls = *tls});
//
// The certificate of a server must have the name or address by which it is asked for.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <tl/expected.hpp>

namespace topod::client {

class TlsEnd;

// In PEM, or in PKCS12 without a password.
struct TlsFiles {
  std::string ca;                // of those who sign the servers' certificates
  std::string certificate = {};  // ours; empty: none
  std::string key = {};          // of ours; empty: it stands in the same file
};

class Tls {
 public:
  [[nodiscard]] static tl::expected<std::shared_ptr<Tls>, std::string> load(TlsFiles files);
  // The same with what is in memory, in PEM. `files` are for errors to name, and never read.
  [[nodiscard]] static tl::expected<std::shared_ptr<Tls>, std::string> of(
      TlsFiles files, const std::string& ca, const std::string& key_and_certificate);
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  // Reads the files again, for a certificate that has been renewed. What cannot be read now, or
  // only once as a pipe, stays as it was. Returns why the files cannot be used; empty if they can.
  std::string refresh();
  // Returns a copy that keeps the current certificates, whatever `refresh` finds later.
  [[nodiscard]] std::shared_ptr<const Tls> frozen() const;
  // Counts the times that `refresh` has found another certificate of ours.
  [[nodiscard]] uint64_t renewals() const;
  // When our certificate or the last trusted CA expires, in seconds since 1970.
  [[nodiscard]] int64_t expires_s() const;
  [[nodiscard]] bool has_certificate() const { return !files_.certificate.empty(); }

  // For this library: begins a connection to this host.
  [[nodiscard]] std::unique_ptr<TlsEnd> begin(const std::string& host) const;

 private:
  struct Keys;
  explicit Tls(TlsFiles files);

  const TlsFiles files_;
  const std::unique_ptr<Keys> keys_;
};

}  // namespace topod::client
