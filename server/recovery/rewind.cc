#include "server/recovery/rewind.h"

#include <algorithm>

#include "proto/base/check.h"
#include "proto/entry.pb.h"
#include "proto/limits.h"
#include "server/state/evaluate.h"
#include "server/state/rewind_mark.h"

namespace topod::recovery {

namespace {

void expire_all_sessions(state::State& state, int64_t time_ms) {
  entry::Entry entry;
  entry.set_time_ms(time_ms);
  entry::ExpireSession& expire = *entry.mutable_expire_session();
  state::Effects effects;
  while (state.sessions.size() > 0) {
    const state::Session& session = state.sessions.begin()->second;
    expire.set_session(session.id.value());
    expire.set_server(session.attachment.server.value());
    expire.set_incarnation(session.attachment.incarnation.value());
    expire.set_connection(session.attachment.connection.value());
    state::evaluate(state, Zxid(state.applied.value() + 1), entry, effects);
    CHECK(effects.closed_session.value() == expire.session());
  }
}

}  // namespace

void rewind(state::State& state, Epoch used) {
  const Zxid from = state.applied;
  const int64_t time_ms = last_change_ms(state);
  const uint32_t last = std::max(used, epoch_of(from)).value();
  const Epoch skipped(std::min(last + limits::kRestoredEpochs, kEpochMax - 1));
  state.applied = std::max(from, make_zxid(skipped, 0));
  expire_all_sessions(state, time_ms);
  // The mark gets a zxid of its own. An empty entry also drops the ACLs that are now unused.
  state::Effects effects;
  state::evaluate(state, Zxid(state.applied.value() + 1), entry::Entry(), effects);
  state::write_rewind_mark(state, from, time_ms);
  state.changes.clear();
}

uint32_t epochs_for_age(int64_t age_ms) {
  constexpr int64_t kMinuteMs = 60'000;
  constexpr int64_t kHourMs = 60 * kMinuteMs;
  constexpr int64_t kDayMs = 24 * kHourMs;
  constexpr int64_t kMonthMs = 30 * kDayMs;
  constexpr int64_t kAgeMaxMs = 3'650 * kDayMs;  // for a clock that is far off
  const auto count = [&](int64_t from_ms, int64_t until_ms, int64_t step_ms) {
    return static_cast<uint32_t>((std::clamp(age_ms, from_ms, until_ms) - from_ms) / step_ms);
  };
  return count(0, kDayMs, kMinuteMs) + count(kDayMs, kMonthMs, kHourMs) +
         count(kMonthMs, kAgeMaxMs, kDayMs);
}

int64_t last_change_ms(const state::State& state) {
  int64_t latest_ms = 0;
  state.tree.for_each_in_subtree(state.tree.root(), [&](state::NodeSlot slot) {
    latest_ms = std::max(latest_ms, state.tree.fields(slot).mtime_ms);
    return true;
  });
  return latest_ms;
}

}  // namespace topod::recovery
