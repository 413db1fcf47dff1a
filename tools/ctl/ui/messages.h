// What the page is told, as JSON. Each message has a `type`; times are milliseconds since 1970, and
// null is what nobody has told. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/locks/queues.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl::ui {

// The time in a record's field; that of `otherwise` if there is none.
[[nodiscard]] int64_t time_in(const Json& record, const char* field, int64_t otherwise);

[[nodiscard]] Json keyspaces_message(const Topology& topology);
[[nodiscard]] Json tablets_message(const std::string& name, const CellView& cell);

// "orders" or "customer/80-" of what is locked below the root of the global topology; else its
// path.
[[nodiscard]] std::string lock_name(std::string_view root, const std::string& path);

// Most recipes leave the znode empty, so the session stands in for a missing name.
[[nodiscard]] std::string owner_name(const Contender& one);

// A lock that somebody had.
struct PastHold {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  std::string what;
};
// The queues of one ensemble.
struct EnsembleQueues {
  std::string ensemble;
  std::vector<Queue> queues;
  Owners owners;
};
[[nodiscard]] Json queues_message(std::string_view root, const std::vector<EnsembleQueues>& all,
                                  const std::map<std::string, std::vector<PastHold>>& past);

// The members of one ensemble as they were last heard: who falls silent keeps what he said.
class MemberList {
 public:
  void take(const std::vector<MemberReport>& reports, int64_t now_ms);
  // `names` is keyed by the members' addresses.
  void set_host_names(const std::map<std::string, std::string>& names);

  [[nodiscard]] const std::vector<Json>& members() const { return members_; }
  // Empty if the ensemble belongs to no deployment, or has never answered.
  [[nodiscard]] const std::string& deployment() const { return deployment_; }
  // Both lists are of one ensemble: they have a member's address in common.
  [[nodiscard]] bool overlaps(const MemberList& other) const;
  // Since when nobody answers; 0: somebody does, or nobody was asked.
  [[nodiscard]] int64_t silent_since_ms() const { return silent_since_ms_; }
  // When somebody did; 0: never.
  [[nodiscard]] int64_t heard_ms() const { return heard_ms_; }

 private:
  [[nodiscard]] const Json* known(const MemberReport& report) const;

  std::vector<Json> members_;
  std::string deployment_;
  int64_t silent_since_ms_ = 0;
  int64_t heard_ms_ = 0;
};
[[nodiscard]] Json ensemble_message(const std::string& name, const std::string& root,
                                    const MemberList& list);

}  // namespace topod::ctl::ui
