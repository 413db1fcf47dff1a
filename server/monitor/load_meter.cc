#include "server/monitor/load_meter.h"

#include <utility>

#include "proto/base/path_prefix.h"
#include "proto/codes.h"
#include "server/monitor/request_path.h"
#include "server/replica/zk/long_requests.h"
#include "server/state/path.h"

namespace topod::monitor {

namespace {

// Whether the path names a directory whose children are asked for.
bool is_of_children(OpCode op) {
  return op == OpCode::kGetChildren || op == OpCode::kGetChildren2 ||
         op == OpCode::kGetAllChildrenNumber || op == OpCode::kGetEphemerals;
}

}  // namespace

void LoadMeter::opened(ConnectionId id, std::string_view address, int64_t now_ms) {
  const size_t place = addresses_.place_of(address, now_ms);
  addresses_.hold(place);
  places_.emplace(id, place);
}

void LoadMeter::used(ConnectionId id, uint64_t requests, uint64_t bytes) {
  const auto found = places_.find(id);
  if (found == places_.end()) return;
  addresses_[found->second].requests += requests;
  addresses_[found->second].bytes += bytes;
}

void LoadMeter::closed(ConnectionId id) {
  const auto found = places_.find(id);
  if (found == places_.end()) return;
  addresses_.release(found->second);
  places_.erase(found);
}

std::map<std::string, uint64_t> LoadMeter::by_address(
    const std::map<ConnectionId, uint64_t>& counts) const {
  std::map<std::string, uint64_t> sums;
  for (const auto& [id, count] : counts) {
    const auto found = places_.find(id);
    if (found != places_.end()) sums[addresses_.slots()[found->second].name] += count;
  }
  return sums;
}

// From 0 to twice the mean; Marsaglia's xorshift is random enough.
uint32_t LoadMeter::next_gap() {
  random_ ^= random_ << 13;
  random_ ^= random_ >> 17;
  random_ ^= random_ << 5;
  return random_ % (2 * sample_every_ - 1);
}

void LoadMeter::request(std::string_view frame, int64_t now_ms, int64_t answer_bytes) {
  if (path_depth_ == 0) return;
  const std::string_view path = path_in_request(frame);
  if (path.empty()) return;
  const auto op = static_cast<OpCode>(op_in_request(frame));
  // Single znodes are no labels: there may be any number of them.
  const std::string_view prefix =
      first_components(is_of_children(op) ? path : state::parent_path(path), path_depth_);
  // It becomes a label, and one that is not UTF-8 would spoil the whole page of metrics.
  if (!prefixes_.is_last(prefix) && !state::is_valid_path(prefix)) return;
  Load& load = prefixes_[prefixes_.place_of(prefix, now_ms)];
  load.requests += sample_every_;
  load.bytes += sample_every_ * frame.size();
  load.new_requests += sample_every_;
  load.new_bytes += sample_every_ * (frame.size() + static_cast<size_t>(answer_bytes));

  // Unlike the prefix, the namespace of a top-level znode is that znode.
  const std::string_view top = first_components(path, 1);
  if (top.size() == 1 || (prefix.size() == 1 && !state::is_valid_path(top))) return;
  admin::NamespaceMetrics& traffic = namespaces_[namespaces_.place_of(top.substr(1), now_ms)];
  // A write has few bytes besides its path and data.
  if (is_write(op)) {
    traffic.written_bytes.add(static_cast<int64_t>(frame.size() - replica::kRequestHeaderBytes));
  } else if (answer_bytes > 0) {
    traffic.read_bytes.add(answer_bytes);
  }
}

void LoadMeter::take_paths(const std::function<void(std::string_view, uint64_t, uint64_t)>& take) {
  for (size_t place = 0; place < prefixes_.slots().size(); ++place) {
    Load& load = prefixes_[place];
    take(prefixes_.slots()[place].name, std::exchange(load.new_requests, 0),
         std::exchange(load.new_bytes, 0));
  }
}

LoadMeter::Traffic LoadMeter::traffic() const {
  Traffic all;
  for (const auto& slot : namespaces_.slots()) {
    admin::NamespaceMetrics& one = all[slot.name];  // a znode may be named like the rest
    one.read_bytes += slot.stats.read_bytes;
    one.written_bytes += slot.stats.written_bytes;
    one.weight = sample_every_;
  }
  return all;
}

}  // namespace topod::monitor
