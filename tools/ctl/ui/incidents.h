// Arranges the findings of doctor and validate for the page, and adds no diagnosis. The findings of
// a lost cell, and those of one shard, each become one incident. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/ui/messages.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl::ui {

// One ensemble as doctor sees it.
struct JudgedEnsemble {
  std::string name;  // "global", or that of the cell
  MemberList members;
  std::vector<Finding> findings;
  std::string same_as = {};  // the first name of these servers, if they have several
};

struct Incident {
  Finding::Severity severity = Finding::Severity::kProblem;
  std::string where;  // "customer/80-" of a shard; the page marks that one
  std::string what;
  std::string advice = {};
  std::vector<std::string> command = {};  // of topoctl, in words
  std::string link = {};
  std::vector<std::string> parts = {};  // what follows from it
  std::vector<Finding> said = {};       // by doctor and validate
  int64_t since_ms = 0;                 // 0: not known here
  std::string_view id = {};             // of doctor's: its sentence may change while it lasts
};

// `records`: what validate says of the topology. The gravest first.
[[nodiscard]] std::vector<Incident> incidents_of(const std::vector<JudgedEnsemble>& ensembles,
                                                 const Topology& topology,
                                                 const std::vector<Finding>& records);

// Remembers since when each incident is known.
class IncidentMemory {
 public:
  explicit IncidentMemory(int64_t began_ms) : began_ms_(began_ms) {}

  // With what is well, for the page.
  [[nodiscard]] Json message(const std::vector<Incident>& incidents,
                             const std::vector<JudgedEnsemble>& ensembles, bool records_agree,
                             int64_t now_ms);

 private:
  const int64_t began_ms_;
  bool has_judged_ = false;
  std::map<std::string, int64_t> first_seen_ms_;  // what was there from the beginning: `began_ms_`
};

}  // namespace topod::ctl::ui
