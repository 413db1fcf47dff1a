#include "tools/ctl/proxy/core/session_deadline.h"

#include <utility>

namespace topod::ctl::proxy {

namespace {

// A busy session records one exchange in this time.
constexpr int64_t kExchangeSpacingMs = 100;
constexpr size_t kExchangesMax = 32;
// A member that is still connected gets this long to answer.
constexpr int64_t kAnswerMs = 400;

}  // namespace

void SessionDeadline::attached(int64_t asked) {
  confirmed_ = asked;
  unconfirmed_.clear();
  silent_since_.reset();
  is_connected_ = true;
}

void SessionDeadline::sent(int64_t now) {
  if (!silent_since_) silent_since_ = now;
}

void SessionDeadline::answered(int64_t now) {
  const std::optional<int64_t> sent = std::exchange(silent_since_, std::nullopt);
  if (!sent || (!unconfirmed_.empty() && now - unconfirmed_.back().answered < kExchangeSpacingMs)) {
    return;
  }
  if (unconfirmed_.size() == kExchangesMax) unconfirmed_.pop_front();
  unconfirmed_.push_back({*sent, now});
}

void SessionDeadline::confirm(int64_t contact) {
  while (!unconfirmed_.empty() && unconfirmed_.front().answered <= contact) {
    confirmed_ = unconfirmed_.front().sent;
    unconfirmed_.pop_front();
  }
}

void SessionDeadline::disconnected(int64_t now) {
  sent(now);
  is_connected_ = false;
}

// Two thirds of the timeout is what ZooKeeper's own clients allow. That is too long if the member
// went on answering after it had lost its leader.
bool SessionDeadline::is_over(int64_t now, int64_t timeout_ms) const {
  if (!silent_since_ || (is_connected_ && now - *silent_since_ < kAnswerMs)) return false;
  return now - *silent_since_ >= timeout_ms * 2 / 3 || now - confirmed_ >= timeout_ms * 9 / 10;
}

}  // namespace topod::ctl::proxy
