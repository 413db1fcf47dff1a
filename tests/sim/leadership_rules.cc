#include "tests/sim/leadership_rules.h"

#include <algorithm>
#include <utility>

#include "server/zab/member_entries.h"

namespace topod::sim {

namespace {

size_t changes_in_force(const zab::Zab& zab) {
  return std::max<size_t>(zab.membership().in_force().all().size(), 1) - 1;
}

bool counts_a_change_that_is_cut(const zab::Zab& zab) {
  if (changes_in_force(zab) == 0) return false;
  if (zab.following() != nullptr && zab.following()->is_installing()) return false;
  const auto& proposals = zab.history().proposals();
  size_t logged = 0;
  for (size_t i = proposals.size() - zab.history().unapplied(); i < proposals.size(); ++i) {
    entry::Entry entry;
    if (zab::concerns_members(proposals[i].bytes) && entry.ParseFromString(proposals[i].bytes) &&
        !entry.has_confirm()) {
      ++logged;
    }
  }
  return changes_in_force(zab) > logged;
}

}  // namespace

std::string LeadershipRules::look_at(const zab::Zab& zab, bool reads_log) {
  if (has_left_too_early(zab)) {
    return "a leader leaves, but those who stay may not know that its change is committed";
  }
  if (has_taken_unready_voter(zab)) return "a server is made a voter before it has the data";
  if (has_begun_second_change(zab)) return "a change begins while another one is under way";
  if (reads_log && counts_a_change_that_is_cut(zab)) {
    return "a change counts that is not in the log";
  }
  if (zab.leading() == nullptr) {
    guests_.clear();
  } else if (has_touched_a_guest(*zab.leading())) {
    return "a leader that is not established touches the log of a server that does not count";
  }
  return {};
}

bool LeadershipRules::has_touched_a_guest(const zab::Leader& leader) {
  std::set<ServerId> guests;
  bool has_touched = false;
  for (const auto& [server, learner] : leader.learners()) {
    if (learner.votes) continue;
    if (learner.phase < zab::Learner::Phase::kSyncing) {
      guests.insert(server);
    } else {
      has_touched |= !leader.established() && guests_.contains(server);
    }
  }
  guests_ = std::move(guests);
  return has_touched;
}

bool LeadershipRules::has_taken_unready_voter(const zab::Zab& zab) {
  const bool leads = zab.leading() != nullptr && zab.leading()->established();
  const Epoch epoch = leads ? zab.leading()->epoch() : Epoch{};
  const std::vector<zab::Quorum>& all = zab.membership().in_force().all();
  const Epoch was_quiet_in = std::exchange(quiet_in_, all.size() == 1 ? epoch : Epoch{});
  if (!leads || was_quiet_in != epoch || all.size() < 2) return false;
  const zab::Quorums before({all.front()});
  return std::ranges::any_of(all.back().voters(), [&](const zab::Voter& voter) {
    return !before.names(voter.id, voter.instance) && !logs_.is_synchronised(voter.instance, epoch);
  });
}

bool LeadershipRules::has_begun_second_change(const zab::Zab& zab) {
  const bool leads = zab.leading() != nullptr && zab.leading()->established();
  const std::optional<size_t> before = std::exchange(under_way_, std::nullopt);
  if (leads) under_way_ = changes_in_force(zab);
  return leads && before && changes_in_force(zab) > std::max<size_t>(*before, 1);
}

bool LeadershipRules::has_left_too_early(const zab::Zab& zab) {
  const bool leads = zab.leading() != nullptr && zab.leading()->established();
  const bool has_left = leads && zab.membership().has_left();
  const Zxid left_by = std::exchange(left_by_, has_left ? zab.membership().version() : Zxid{});
  if (leads || left_by == Zxid{} || zab.last_change() != zab::kVotesNoMore) return false;
  const Configuration* const made = configurations_.of_version(left_by);
  return made != nullptr && !logs_.is_confirmed(*made);
}

}  // namespace topod::sim
