#include "server/config/tls_port.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "proto/base/text.h"
#include "server/config/config_keys.h"

namespace topod::config {

namespace {

// As OpenSSL names them. TLS 1.3 has ciphers of its own.
struct Ciphers {
  std::vector<std::string> tls_1_2;
  std::vector<std::string> tls_1_3;
  std::vector<std::string> refused;  // as they were written: not known here, or not safe
};

constexpr std::string_view kTls13[] = {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                       "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_CCM_SHA256",
                                       "TLS_AES_128_CCM_8_SHA256"};

std::string upper_case(std::string text) {
  std::transform(text.begin(), text.end(), text.begin(), [](char c) {
    return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  });
  return text;
}

// Whether OpenSSL would use it: it knows more ciphers than it takes for safe.
bool is_usable(const std::string& name) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_method()),
                                                                  &SSL_CTX_free);
  CHECK(context != nullptr);
  SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  if (SSL_CTX_set_cipher_list(context.get(), name.c_str()) != 1) return false;
  const std::unique_ptr<SSL, decltype(&SSL_free)> session(SSL_new(context.get()), &SSL_free);
  CHECK(session != nullptr);
  STACK_OF(SSL_CIPHER)* usable = SSL_get1_supported_ciphers(session.get());
  const bool is_any = sk_SSL_CIPHER_num(usable) > 0;
  sk_SSL_CIPHER_free(usable);
  return is_any;
}

// Empty: there is none.
std::string find_tls_1_2(const std::string& name) {
  for (const std::string& spelled : {name, upper_case(name)}) {
    const std::string_view known = OPENSSL_cipher_name(spelled.c_str());
    const std::string ours = known == "(NONE)" ? spelled : std::string(known);
    if (is_usable(ours)) return ours;
  }
  return {};
}

// Accepts the names of Java and of OpenSSL, in any case.
Ciphers find_ciphers(const std::vector<std::string>& names) {
  Ciphers found;
  for (const std::string& name : names) {
    const std::string upper = upper_case(name);
    if (std::find(std::begin(kTls13), std::end(kTls13), upper) != std::end(kTls13)) {
      found.tls_1_3.push_back(upper);
    } else if (std::string ours = find_tls_1_2(name); !ours.empty()) {
      found.tls_1_2.push_back(std::move(ours));
    } else {
      found.refused.push_back(name);
    }
  }
  ERR_clear_error();
  return found;
}

class PortSettler {
 public:
  PortSettler(TlsOptions& tls, const std::string& prefix, bool is_of_members,
              std::vector<Fault>& faults)
      : tls_(tls), prefix_(prefix), is_of_members_(is_of_members), faults_(faults) {}

  void settle() {
    settle_protocols();
    settle_ciphers();
    if (prefix_ == "ssl." && !(tls_.with_tls_1_2 && tls_.with_tls_1_3)) {
      doubt(tls_.ciphers.empty() ? protocols_key() : "ciphersuites",
            "locks out some clients: some of ZooKeeper's Java clients support only TLSv1.2, and "
            "some only TLSv1.3");
    }
    // As in ZooKeeper, the one switches both checks off.
    if (tls_.checks_client_address && !tls_.checks_server_name) {
      tls_.checks_client_address = false;
      doubt("clientHostnameVerification", "is off because hostnameVerification=false");
    }
  }

 private:
  void doubt(const std::string& key, std::string text) {
    faults_.push_back({prefix_ + key, std::move(text), false, true});
  }
  void tell_refused(const std::string& key, const std::vector<std::string>& names,
                    const std::string& why) {
    if (names.empty()) return;
    std::string text;
    for (const std::string& name : names) text += (text.empty() ? "" : ",") + name;
    doubt(key, shown("", text) + " is ignored: " + why);
  }
  [[nodiscard]] std::string protocols_key() const {
    return tls_.enabled_protocols.empty() ? "protocol" : "enabledProtocols";
  }

  void settle_protocols() {
    const bool has_list = !tls_.enabled_protocols.empty();
    bool with_tls_1_2 = false;
    bool with_tls_1_3 = false;
    std::vector<std::string> refused;
    for (const std::string& name : has_list ? tls_.enabled_protocols : tls_.protocol) {
      const std::string word = lower_case(name);
      const bool is_any = word == "tls";
      if (is_any || word == "tlsv1.2") with_tls_1_2 = true;
      // Alone, the newest stands for both, as ZooKeeper's guide says.
      if (word == "tlsv1.3" && !has_list) with_tls_1_2 = true;
      if (is_any || word == "tlsv1.3") with_tls_1_3 = true;
      if (!is_any && word != "tlsv1.2" && word != "tlsv1.3") refused.push_back(name);
    }
    tell_refused(protocols_key(), refused, "only TLSv1.2 and TLSv1.3 are safe");
    if (!with_tls_1_2 && !with_tls_1_3) return;
    tls_.with_tls_1_2 = with_tls_1_2;
    tls_.with_tls_1_3 = with_tls_1_3;
  }

  // A version of TLS that has none of them is not spoken; but members of earlier versions of topod
  // speak the newer one to each other, whatever the ciphers.
  void settle_ciphers() {
    if (tls_.ciphers.empty()) return;
    Ciphers found = find_ciphers(tls_.ciphers);
    tell_refused("ciphersuites", found.refused, "these ciphers are unknown or not safe");
    const bool with_tls_1_2 = tls_.with_tls_1_2 && !found.tls_1_2.empty();
    const bool with_tls_1_3 = tls_.with_tls_1_3 && !found.tls_1_3.empty();
    tls_.ciphers.clear();
    if (!with_tls_1_2 && !with_tls_1_3) {
      doubt("ciphersuites", "names no usable cipher: the secure defaults are used");
      return;
    }
    tls_.ciphers = std::move(found.tls_1_2);
    tls_.ciphers.insert(tls_.ciphers.end(), found.tls_1_3.begin(), found.tls_1_3.end());
    if (is_of_members_) return;
    tls_.with_tls_1_2 = with_tls_1_2;
    tls_.with_tls_1_3 = with_tls_1_3;
  }

  TlsOptions& tls_;
  const std::string& prefix_;
  const bool is_of_members_;
  std::vector<Fault>& faults_;
};

}  // namespace

void settle_tls_port(TlsOptions& tls, const std::string& prefix, bool is_of_members,
                     std::vector<Fault>& faults) {
  PortSettler(tls, prefix, is_of_members, faults).settle();
}

}  // namespace topod::config
