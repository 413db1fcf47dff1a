// Quotas by namespace, as ZooKeeper has them in mntr and in its metrics. Goes through all quotas,
// so only when somebody asks. Loop thread only.
#pragma once

#include <vector>

#include "server/admin/view.h"
#include "server/state/state.h"

namespace topod::monitor {

// Quotas of more children of the root than these are not shown.
inline constexpr size_t kNamespacesShownMax = 100;

// By the name of the root's child at or below which they are. Every hard limit counts as
// unenforced.
[[nodiscard]] std::vector<admin::NamespaceQuota> quotas_by_namespace(const state::State& state);

}  // namespace topod::monitor
