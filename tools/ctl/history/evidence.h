// Finds out from the history what Vitess has done since some old values were current.
#pragma once

#include <string>

#include "tools/ctl/history/changes.h"
#include "tools/ctl/history/record_guard.h"

namespace topod::ctl {

// Notes what one change of a record means for its older values.
void add_evidence(RecordEvidence& evidence, const PastChange& change);

// Reads the changes after `since`, if the plan writes Vitess records. A history that cannot be read
// gives empty evidence.
[[nodiscard]] RecordEvidence read_evidence(Ensembles& ensembles, const GuardedPlan& plan,
                                           Zxid since, const std::string& data_dir);

}  // namespace topod::ctl
