#include "server/monitor/namespace_quotas.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "server/state/path.h"

namespace topod::monitor {

namespace {

// A hard limit replaces the soft one, as it does when writes are judged.
int64_t limit_of(int64_t soft, int64_t hard) { return hard >= 0 ? hard : soft; }

void add_limit(int64_t limit, int64_t usage, int64_t& sum, int64_t& fullest_percent) {
  if (limit >= 0) sum = std::max<int64_t>(sum, 0) + limit;
  if (limit > 0) fullest_percent = std::max(fullest_percent, 100 * usage / limit);
}

}  // namespace

std::vector<admin::NamespaceQuota> quotas_by_namespace(const state::State& state) {
  std::map<std::string, admin::NamespaceQuota> by_name;
  for (const auto& [directory, quota] : state.quotas) {
    const std::string path = state.tree.path(state.tree.by_id(directory));
    const size_t begin = state::kQuotaPath.size() + 1;
    const std::string name = path.substr(begin, path.find('/', begin) - begin);
    if (!by_name.contains(name) && by_name.size() >= kNamespacesShownMax) continue;
    admin::NamespaceQuota& sum = by_name[name];
    sum.name = name;
    add_limit(limit_of(quota.limits.count, quota.limits.count_hard), quota.usage.count,
              sum.count_limit, sum.fullest_percent);
    add_limit(limit_of(quota.limits.bytes, quota.limits.bytes_hard), quota.usage.bytes,
              sum.bytes_limit, sum.fullest_percent);
    sum.is_unenforced |= quota.limits.count_hard >= 0 || quota.limits.bytes_hard >= 0;
    sum.count_usage += quota.usage.count;
    sum.bytes_usage += quota.usage.bytes;
  }
  std::vector<admin::NamespaceQuota> quotas;
  quotas.reserve(by_name.size());
  for (auto& [name, quota] : by_name) quotas.push_back(std::move(quota));
  return quotas;
}

}  // namespace topod::monitor
