// Who causes how much load, and where: requests and their bytes by client address and by path
// prefix. Those of paths are estimates: it samples requests at random distances, because looking
// at every request would slow reads down. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "proto/ids.h"
#include "server/admin/metrics_view.h"
#include "server/monitor/bounded_labels.h"

namespace topod::monitor {

class LoadMeter {
 public:
  struct Load {
    uint64_t requests = 0;
    uint64_t bytes = 0;
    uint64_t new_requests = 0;  // since `take_paths`
    uint64_t new_bytes = 0;
  };
  // By the first component of the path. A read that is answered later is not counted.
  using Traffic = std::map<std::string, admin::NamespaceMetrics>;
  static constexpr size_t kAddressesMax = 100;
  static constexpr size_t kPrefixesMax = 100;
  static constexpr uint32_t kSampleEvery = 16;

  // `path_depth`: leading components by which paths are grouped; 0: not at all.
  explicit LoadMeter(int path_depth, uint32_t sample_every = kSampleEvery)
      : path_depth_(path_depth), sample_every_(sample_every) {}

  void opened(ConnectionId id, std::string_view address, int64_t now_ms);
  void used(ConnectionId id, uint64_t requests, uint64_t bytes);
  void closed(ConnectionId id);
  // How many requests are passed over before the next sample.
  [[nodiscard]] uint32_t next_gap();
  void request(std::string_view frame, int64_t now_ms, int64_t answer_bytes = 0);
  // Hands over each prefix with its requests and their bytes since the last call.
  void take_paths(const std::function<void(std::string_view, uint64_t, uint64_t)>& take);
  [[nodiscard]] Traffic traffic() const;

  // A slot's users are its open connections.
  [[nodiscard]] const BoundedLabels<Load>& addresses() const { return addresses_; }
  // Sums per-connection counts by client address. Closed connections are left out.
  [[nodiscard]] std::map<std::string, uint64_t> by_address(
      const std::map<ConnectionId, uint64_t>& counts) const;
  [[nodiscard]] const BoundedLabels<Load>& prefixes() const { return prefixes_; }

 private:
  int path_depth_;
  uint32_t sample_every_;
  uint32_t random_ = 0x9E3779B9;  // random, so that no client can run in step with the samples
  BoundedLabels<Load> addresses_{kAddressesMax};
  BoundedLabels<Load> prefixes_{kPrefixesMax};
  BoundedLabels<admin::NamespaceMetrics> namespaces_{kPrefixesMax};
  std::unordered_map<ConnectionId, size_t> places_;  // among the addresses
};

}  // namespace topod::monitor
