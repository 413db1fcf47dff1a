#include "server/zab/configurations.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"
#include "proto/instance.h"
#include "server/zab/member_entries.h"

namespace topod::zab {

namespace {

void replace_directory(std::vector<Voter>& voters, const Voter& admitted) {
  for (Voter& voter : voters) {
    if (voter.id == admitted.id) voter.instance = admitted.instance;
  }
}

}  // namespace

std::vector<Voter> to_voters(
    const google::protobuf::RepeatedPtrField<entry::Founding::Voter>& rows) {
  std::vector<Voter> voters;
  for (const entry::Founding::Voter& row : rows) {
    voters.push_back(
        {ServerId(row.server()), row.weight(), row.group(), to_instance(row.instance())});
  }
  return voters;
}

bool lets_others_vote(std::string_view entry_bytes, ServerId self) {
  entry::Entry entry;
  if (!concerns_members(entry_bytes) || MUTANT(AloneByFile) ||
      !entry.ParseFromArray(entry_bytes.data(), static_cast<int>(entry_bytes.size()))) {
    return false;
  }
  const auto& voters = entry.configuration().voters();
  return std::any_of(voters.begin(), voters.end(),
                     [&](const auto& voter) { return voter.server() != self.value(); });
}

void Configurations::set_applied_voters(std::vector<Voter> voters, Zxid applied) {
  standing_ = std::move(voters);
  changes_.erase(changes_.begin(), changes_.upper_bound(applied));
  count_anew();
}

void Configurations::appended(Zxid zxid, std::string_view entry_bytes) {
  if (!concerns_members(entry_bytes)) return;
  entry::Entry entry;
  if (!entry.ParseFromArray(entry_bytes.data(), static_cast<int>(entry_bytes.size()))) return;
  if (entry.has_confirm()) {
    confirmed_ = std::max(confirmed_, std::min(Zxid(entry.confirm().zxid()), zxid));
    if (MUTANT(ConfirmedUnapplied)) count_anew();
    return;
  }
  if (entry.has_admit()) {
    const Voter admitted{ServerId(entry.admit().server()), 1, 0,
                         to_instance(entry.admit().instance())};
    changes_[zxid] = {true, {admitted}};
  } else if (entry.configuration().voters_size() > 0) {
    changes_[zxid] = {false, to_voters(entry.configuration().voters()),
                      entry.configuration().text()};
  }
  count_anew();
}

void Configurations::truncated(Zxid last) {
  if (MUTANT(ChangeKeptWhenCut)) return;
  changes_.erase(changes_.upper_bound(last), changes_.end());
  count_anew();
}

std::vector<std::string_view> Configurations::texts() const {
  std::vector<std::string_view> texts;
  for (const auto& [zxid, change] : changes_) {
    if (!change.is_admission) texts.emplace_back(change.text);
  }
  return texts;
}

void Configurations::count_anew() {
  ++revision_;
  std::vector<Quorum> all;
  if (!standing_.empty()) {
    std::vector<Voter> voters = standing_;
    all.emplace_back(voters);
    for (const auto& [zxid, change] : changes_) {
      if (change.is_admission) {
        replace_directory(voters, change.voters.front());
      } else {
        voters = change.voters;
      }
      all.emplace_back(voters);
    }
    if (MUTANT(ConfirmedUnapplied)) {
      const auto open = changes_.upper_bound(confirmed_);
      all.erase(all.begin(), all.begin() + std::distance(changes_.begin(), open));
    }
    if (MUTANT(OnlyNewQuorum)) all.erase(all.begin(), all.end() - 1);
    if (MUTANT(OnlyOldQuorum)) all.erase(all.begin() + 1, all.end());
  }
  in_force_ = Quorums(std::move(all));
}

}  // namespace topod::zab
