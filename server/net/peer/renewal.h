// After a change of whom to trust: which links are to be made anew, because the certificate or
// secret of their other end no longer holds. One at a time and the leader's last, so that the
// others are a quorum meanwhile; and none before the last one is back. So a mistake, such as
// removing a CA too early, cuts off one member and not all. Loop thread only; times in
// milliseconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "server/tls/session.h"

namespace topod::net {

class PeerRenewal {
 public:
  static constexpr const char* kOldSecret = "it was made with the old secret";

  // One that is open.
  struct Link {
    ServerId member;
    const tls::Session* session = nullptr;  // null: it has no certificate that counts
    bool has_old_secret = false;
  };
  struct Distrusted {
    ServerId member;
    std::string why;
  };

  // `rank`: how many members have a lower id. Members wait differently long between two links, so
  // that they seldom close some at the same time.
  explicit PeerRenewal(int64_t rank) { set_rank(rank); }
  void set_rank(int64_t rank) { pause_ms_ = kPauseMs * (1 + rank); }

  void begin(int64_t now_ms) { due_ms_ = now_ms; }
  [[nodiscard]] bool is_due(int64_t now_ms) const { return due_ms_ && now_ms >= *due_ms_; }
  // To be asked when it is due: the link to close now, if any. `context` has whom to trust today.
  [[nodiscard]] std::optional<Distrusted> next(const std::vector<Link>& links, SSL_CTX& context,
                                               std::optional<ServerId> leader, int64_t now_ms);

 private:
  static constexpr int64_t kPauseMs = 1'000;

  int64_t pause_ms_ = 0;
  std::optional<int64_t> due_ms_;   // nothing: all links are believed
  std::optional<ServerId> closed_;  // the last one
};

}  // namespace topod::net
