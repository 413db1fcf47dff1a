// Tracks when the certificates and revocation lists of this server's ports expire. It provides the
// metrics, and logs a warning 30, 7 and 1 days before a certificate expires. Loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/admin/stats.h"
#include "server/join/client_list.h"

namespace topod::server {

class CertificateExpiry {
 public:
  // `port`: its name in metrics and in the log. `now_s`: since 1970. To be called now and then, for
  // time passes.
  void note(std::string_view port, const tls::Expiry& expiry, int64_t now_s);
  // A port's files have changed and cannot be used, or no longer so.
  void set_outdated(std::string_view port, bool is_outdated);
  void set_rotation(std::string_view port, std::optional<tls::Rotation> rotation);
  // Ignored if the client port has no TLS.
  void set_clients(const join::ClientList& list);
  void set_presented(std::vector<tls::Presented> presented);
  // Warns once a day of each connected client whose certificate expires within 30 days.
  void warn_of_presented(int64_t now_s);

  [[nodiscard]] const std::vector<admin::CertificateStats>& stats() const { return stats_; }

 private:
  enum class ListAge : uint8_t { kFresh, kOld, kEnded };
  struct Warned {
    int64_t days;  // how many the certificate had left at the last warning
    ListAge list = ListAge::kFresh;
    bool is_early = false;
  };

  std::vector<admin::CertificateStats>::iterator find(std::string_view port);
  size_t place_of(std::string_view port);
  static void warn_of_certificate(std::string_view port, int64_t end_s, int64_t now_s,
                                  int64_t& warned_days);
  static void warn_of_list(std::string_view port, const tls::Expiry& expiry, int64_t now_s,
                           ListAge& warned);

  std::vector<admin::CertificateStats> stats_;
  std::vector<Warned> warned_;            // in the same order
  std::set<std::string> warned_clients_;  // on the day `warned_day_`
  int64_t warned_day_ = 0;
  int64_t checked_clients_s_ = 0;
};

}  // namespace topod::server
