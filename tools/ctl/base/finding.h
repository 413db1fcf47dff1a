// What a check found: validate looks at a topology, doctor at servers. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/output.h"

namespace topod::ctl {

// Where a finding is about all members.
inline constexpr const char* kEnsemble = "the ensemble";

enum class Cause : uint8_t;  // See doctor/cause.h.

struct Finding {
  enum class Severity { kProblem, kWarning, kNote, kGood };
  Severity severity = Severity::kProblem;
  std::string where;   // a path, a server, kEnsemble
  std::string what;    // a sentence without a full stop
  std::string advice;  // what to do; empty if there is nothing
  std::string unreadable_cell = {};

  // The rest is doctor's: what programs ask for, as sentences change.
  std::string_view id_text = {};  // The id is empty in a finding of validate.
  Cause cause = {};
  Cause kind = {};                    // This cause owns the id.
  std::string_view impact = {};       // shown while it is a problem or a warning
  Json numbers = Json::object();      // what its sentence is made of
  std::vector<int64_t> servers = {};  // the members that it is about
  std::string client = {};
  std::string cluster = {};  // with --cells: "global" or the name of a cell's ensemble
  // Whose fault it would be, if not that of `servers`: of a new leader, the one before.
  std::vector<int64_t> blames = {};
  int64_t from_ms = 0;  // 0: so it stands, and nobody tells since when
  int64_t to_ms = 0;
  bool is_by_minutes = false;  // it began somewhere in its first minute
  bool is_over = false;
  std::vector<Finding> with = {};  // what follows from it

  // "disk.slow". Sentences may change, this never does.
  [[nodiscard]] std::string_view id() const { return id_text; }
};

[[nodiscard]] const char* name_of(Finding::Severity severity);
[[nodiscard]] Json to_json(const Finding& finding);

// Problems first. Prints nothing but JSON's "[]" if there are none.
void print_findings(Output& out, const std::vector<Finding>& findings);
// Prints the verdict, and then the findings for people, with the notes last. With `folds_notes`,
// only the latest of the past notes with one id is shown.
void print_report(Output& out, std::vector<Finding> findings, bool folds_notes);
// Whether one of them is a problem or a warning.
[[nodiscard]] bool any_trouble(const std::vector<Finding>& findings);

}  // namespace topod::ctl
