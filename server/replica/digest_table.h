// The state digests that servers have reported to the leader, by zxid. Not persisted. Pure.
//
// Replicas that evaluate the same entries reach the same digest. If digests differ, the value of a
// quorum of voters counts, and the other servers stop serving. Without such a quorum all servers
// continue, and an operator has to investigate.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "proto/ids.h"
#include "server/state/digest.h"
#include "server/zab/quorum.h"

namespace topod::replica {

class DigestTable {
 public:
  struct Verdict {
    // The servers that differ from the value which a quorum holds at this zxid.
    std::vector<ServerId> differ;
    // Values differ, and none of them can reach a quorum any more: it is unknown who is right.
    bool is_open = false;
  };
  // Records a digest. Zxids older than those kept are ignored. `is_here(ServerId)`: that voter is
  // connected and may still report.
  template <class IsHere>
  Verdict note(ServerId server, Zxid zxid, const state::Digest& digest, const zab::Quorums& quorums,
               const IsHere& is_here) {
    if (pages_.size() >= kPages && !pages_.contains(zxid)) {
      if (zxid < pages_.begin()->first) return {};
      pages_.erase(pages_.begin());
    }
    Page& page = pages_[zxid];
    page[server] = digest;
    Verdict verdict{.differ = {}, .is_open = true};
    bool all_agree = true;
    for (const auto& [believed, value] : page) {
      all_agree &= value == digest;
      const auto holds = [&, &v = value](ServerId voter, bool otherwise) {
        const auto found = page.find(voter);
        return found == page.end() ? otherwise : found->second == v;
      };
      if (quorums.reached([&](const zab::Voter& voter) { return holds(voter.id, false); })) {
        verdict.is_open = false;
        for (const auto& [who, other] : page) {
          if (other != value) verdict.differ.push_back(who);
        }
        return verdict;
      }
      verdict.is_open &= !quorums.reached(
          [&](const zab::Voter& voter) { return holds(voter.id, is_here(voter.id)); });
    }
    verdict.is_open &= !all_agree;
    return verdict;
  }
  // Forgets a server's digests: it was told that it diverged, or it disconnected.
  void forget(ServerId server) {
    for (auto& [zxid, page] : pages_) page.erase(server);
  }
  void clear() { pages_.clear(); }

 private:
  using Page = std::map<ServerId, state::Digest>;

  static constexpr size_t kPages = 64;
  std::map<Zxid, Page> pages_;
};

}  // namespace topod::replica
