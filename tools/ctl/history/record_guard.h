// Checks a plan of `undo`, `revert`, `import` or `copy` against the present Vitess topology.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/transfer/importer.h"
#include "tools/ctl/vitess/ensembles.h"
#include "tools/ctl/vitess/restore_check.h"

namespace topod::ctl {

inline constexpr const char* kForceHelp =
    "override held locks, and overwrite facts about a running Vitess";

// The czxid alone is not enough, because two ensembles can have the same zxids.
[[nodiscard]] inline bool is_same_znode(const Stat& one, const Stat& other) {
  return one.czxid != 0 && one.czxid == other.czxid && one.ctime_ms == other.ctime_ms;
}

struct GuardedPlan {
  std::string ensemble;
  const Exported* wanted = nullptr;
  ImportPlan* plan = nullptr;
};

// Removes the skipped steps from the plans. With `force`, no step is skipped, and a topology that
// cannot be read is no error. A plan without Vitess records reads nothing.
[[nodiscard]] Result<RestoreVerdict> guard_records(Ensembles& ensembles,
                                                   const std::vector<GuardedPlan>& plans,
                                                   const RecordEvidence& evidence, bool force);

// Describes the first refusal; the text is empty if there is none.
[[nodiscard]] std::string refusal_text(const RestoreVerdict& verdict);
// Prints the verdict on standard error. Fails if it has a refusal, unless `force` is set.
[[nodiscard]] Result<void> announce(Console& console, const RestoreVerdict& verdict, bool force);

[[nodiscard]] Json left_alone_json(const std::vector<LeftAlone>& list);
// Adds "refused", "skipped" and "nextSteps".
void add_verdict(Json& json, const RestoreVerdict& verdict);

}  // namespace topod::ctl
