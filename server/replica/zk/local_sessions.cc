#include "server/replica/zk/local_sessions.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "proto/base/check.h"
#include "proto/limits.h"

namespace topod::replica {

namespace {
// Of an id, below the bit that tells a local session: the server, then the time in milliseconds,
// then a number, which runs on into the time if more sessions begin.
constexpr int kTimeBits = 42;
constexpr int kNumberBits = 12;

uint64_t first_half(const void* secret) {
  uint64_t half = 0;
  std::memcpy(&half, secret, sizeof half);
  return half;
}
}  // namespace

SessionId LocalSessions::next_id(Moment now) {
  constexpr int64_t kMask = (int64_t{1} << (kTimeBits + kNumberBits)) - 1;
  last_number_ = std::max(last_number_ + 1, (now.wall_ms << kNumberBits) & kMask);
  const auto server = static_cast<int64_t>(config_.self.value() & 0xff);
  return SessionId(kLocalSessionIds | (server << (kTimeBits + kNumberBits)) | last_number_);
}

void LocalSessions::add(SessionId id, Connection& connection) {
  sessions_[id] = {.secret = connection.fresh_secret,
                   .timeout_ms = connection.timeout_ms,
                   .connection = &connection};
}

LocalSession* LocalSessions::find(SessionId id, std::string_view secret) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end() || found->second.is_closed()) return nullptr;
  return state::equal_in_constant_time(found->second.secret, secret) ? &found->second : nullptr;
}

LocalSession& LocalSessions::of(const Connection& connection) {
  const auto found = sessions_.find(connection.session);
  CHECK(found != sessions_.end());
  return found->second;
}

void LocalSessions::connection_closed(const Connection& connection) {
  const auto found = sessions_.find(connection.session);
  if (found == sessions_.end() || found->second.connection != &connection) return;
  if (found->second.is_closed()) {
    sessions_.erase(found);
    return;
  }
  found->second.connection = nullptr;
  found->second.touched_ms = connection.touched_ms;
}

std::vector<Connection*> LocalSessions::take_expired(bool can_return, Moment now) {
  const int64_t now_ms = now.monotonic_ms();
  const int64_t gap_ms = now_ms - std::exchange(last_tick_ms_, now_ms);
  late_in_a_row_ms_ = gap_ms > limits::kStallMs ? late_in_a_row_ms_ + gap_ms : 0;
  // Every session has its whole timeout again after a time in which no client could be heard. But a
  // server that is always late must still expire dead sessions.
  const bool stood_still =
      late_in_a_row_ms_ > 0 && late_in_a_row_ms_ - gap_ms < config_.max_session_timeout_ms;
  if (!can_return || stood_still) counts_from_ms_ = now_ms;
  std::vector<Connection*> expired;
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const LocalSession& session = it->second;
    if (now_ms - std::max(session.active_ms(), counts_from_ms_) <= session.timeout_ms) {
      ++it;
      continue;
    }
    if (session.connection != nullptr) expired.push_back(session.connection);
    it = sessions_.erase(it);
  }
  return expired;
}

const state::Session* LocalSessions::find_upgraded(const state::Sessions& sessions,
                                                   std::string_view secret) {
  if (secret.size() != kPasswordBytes) return nullptr;
  // Most of what is known is over.
  if (upgraded_.size() / 2 > sessions.size()) forget_upgraded();
  for (auto it = sessions.after(known_up_to_); it != sessions.end(); ++it) {
    if (state::is_lease(it->second)) continue;  // its id may be any number
    upgraded_[first_half(it->second.secret.data())] = known_up_to_ = it->first;
  }
  const auto found = upgraded_.find(first_half(secret.data()));
  if (found == upgraded_.end()) return nullptr;
  const state::Session* session = sessions.find(found->second);
  const bool is_it = session != nullptr && state::equal_in_constant_time(session->secret, secret);
  return is_it ? session : nullptr;
}

void LocalSessions::forget_upgraded() {
  upgraded_.clear();
  known_up_to_ = SessionId{};
}

}  // namespace topod::replica
