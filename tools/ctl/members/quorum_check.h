// Decides whether an ensemble keeps a quorum without some of its voters, from the health, lag and
// links that its members report. Every command that stops, removes or judges voters uses this
// class. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/state/configuration.h"
#include "server/zab/quorum.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

using ServerIds = std::set<uint32_t>;

class QuorumCheck {
 public:
  // Says how a member counts whose state cannot be determined from this machine. Such a member
  // is never healthy while another member finds it silent.
  enum class Unknown { kUnavailable, kHealthy };

  // All voters are healthy and linked.
  explicit QuorumCheck(zab::Quorum quorum) : quorum_(std::move(quorum)) {}
  // `quorum` has the present voters, or those after a membership change.
  QuorumCheck(zab::Quorum quorum, const std::vector<MemberReport>& reports, Unknown unknown);

  // Returns whether some remaining healthy voter is linked to a quorum of such voters, so that it
  // could lead them.
  [[nodiscard]] bool survives(const ServerIds& lost = {}) const;
  // Returns the reason why `survives` is false, or an empty text.
  [[nodiscard]] std::string why_not(const ServerIds& lost = {}) const;

  // Returns how many of these parts may fail together, whichever they are. The limit is four.
  [[nodiscard]] size_t tolerated(const std::vector<ServerIds>& parts) const;
  // The same for single voters.
  [[nodiscard]] size_t tolerated() const;

  // Maps each voter that cannot be relied on to a sentence that says why.
  [[nodiscard]] const std::map<uint32_t, std::string>& unhealthy() const { return unhealthy_; }
  // Has the pairs of healthy voters that cannot reach each other, with the lower id first.
  [[nodiscard]] const std::set<std::pair<uint32_t, uint32_t>>& unlinked() const {
    return unlinked_;
  }
  // Describes those pairs among the remaining voters.
  [[nodiscard]] std::string unlinked_text(const ServerIds& lost = {}) const;
  // Describes the unhealthy voters and the broken links, apart from those of `lost`.
  [[nodiscard]] std::string faults_text(const ServerIds& lost = {}) const;

 private:
  [[nodiscard]] bool remains(uint32_t id, const ServerIds& lost) const;

  zab::Quorum quorum_;
  std::map<uint32_t, std::string> unhealthy_;
  std::set<std::pair<uint32_t, uint32_t>> unlinked_;
};

// Returns a result of `QuorumCheck::tolerated` as a word, such as "two".
[[nodiscard]] std::string tolerance_text(size_t failures);

[[nodiscard]] zab::Quorum voters_of(const state::Configuration& configuration);

// Returns the members as the leader lists them, or else as any server with a leader does.
[[nodiscard]] MemberEntries members_in(const std::vector<MemberReport>& reports);

// Returns a sentence such as "server 3 is at least 4.2 s behind the leader".
[[nodiscard]] std::string lag_text(const MemberReport& report);

// Returns why this member does not serve, vote or keep up, or an empty text.
[[nodiscard]] std::string why_unavailable(const std::vector<MemberReport>& reports,
                                          const status::Member& member);

// Returns whether this member's own disk is full. Where too many disks are full, members with free
// space refuse writes too.
[[nodiscard]] bool has_full_disk(const std::vector<MemberReport>& reports,
                                 const MemberReport& report);

}  // namespace topod::ctl
