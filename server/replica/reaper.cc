#include "server/replica/reaper.h"

#include <algorithm>

namespace topod::replica {

namespace {
// The share of "per minute" is spread over rounds of at least this length.
constexpr int64_t kReapRoundMs = 1000;
// Nodes looked at in one round, due or not.
constexpr int64_t kReapVisits = 20'000;
}  // namespace

bool Reaper::is_due(const state::Tree& tree, state::NodeSlot slot, const WriteTimes& times,
                    Moment now) const {
  if (tree.child_count(slot) > 0) return false;
  const state::NodeFields fields = tree.fields(slot);
  const bool is_container = fields.kind == state::NodeKind::kContainer;
  if (is_container && fields.children_created > 0) return true;
  // A container that was never used: its creator may be about to create the first child.
  const int64_t time_ms =
      is_container ? config_.container_max_never_used_ms : fields.owner_or_ttl_ms;
  return time_ms > 0 && times.has_passed(time_ms, fields.mzxid, fields.mtime_ms, now);
}

// Deletes at most `container_max_per_minute`, spread evenly over rounds. A round that reaches its
// limit is continued by the next.
void Reaper::tick(const state::State& state, const WriteTimes& times, Moment now,
                  std::vector<entry::Entry>& due) {
  if (now.monotonic_ms() < next_ms_) return;
  const int64_t round_ms = std::min(config_.container_check_interval_ms, kReapRoundMs);
  const auto per_round = std::max<int64_t>(config_.container_max_per_minute * round_ms / 60'000, 1);
  int64_t count = 0;
  int64_t visits = 0;
  auto it = state.reapable.upper_bound(visited_up_to_);
  for (; it != state.reapable.end() && count < per_round && visits < kReapVisits; ++it, ++visits) {
    visited_up_to_ = it->first;
    const state::NodeSlot slot = state.tree.by_id(it->first);
    if (slot == state::kNoNode || !is_due(state.tree, slot, times, now)) continue;
    const state::NodeFields fields = state.tree.fields(slot);
    entry::Entry& entry = due.emplace_back();
    // Evaluation wants the time of a TTL node to be over by the entry's clock, which may be set to
    // anything.
    entry.set_time_ms(std::max(now.wall_ms, fields.mtime_ms + fields.owner_or_ttl_ms + 1));
    entry::Reap* reap = entry.mutable_reap();
    reap->set_node(it->first.value());
    reap->set_pzxid(fields.pzxid.value());
    reap->set_mzxid(fields.mzxid.value());
    ++count;
  }
  const bool finished = it == state.reapable.end();
  if (finished) visited_up_to_ = NodeId{};
  next_ms_ = now.monotonic_ms() + (finished ? config_.container_check_interval_ms : round_ms);
}

}  // namespace topod::replica
