#include "server/monitor/load_meter.h"

#include <utility>

#include "proto/base/path_prefix.h"
#include "proto/codes.h"
#include "proto/jute.h"
#include "server/state/path.h"

namespace topod::monitor {

namespace {

constexpr size_t kHeaderBytes = 8;       // xid, operation
constexpr size_t kMultiHeaderBytes = 9;  // of each part: operation, end mark, error

OpCode operation_of(std::string_view frame) {
  return static_cast<OpCode>(JuteReader(frame.substr(sizeof(int32_t))).read_int());
}

// Whether the path names a directory whose children are asked for.
bool is_of_children(OpCode op) {
  return op == OpCode::kGetChildren || op == OpCode::kGetChildren2 ||
         op == OpCode::kGetAllChildrenNumber || op == OpCode::kGetEphemerals;
}

}  // namespace

std::string_view path_in_request(std::string_view frame) {
  if (frame.size() < kHeaderBytes + sizeof(int32_t)) return {};
  size_t place = kHeaderBytes;
  switch (operation_of(frame)) {
    case OpCode::kPing:
    case OpCode::kAuth:
    case OpCode::kSasl:
    case OpCode::kSetWatches:
    case OpCode::kSetWatches2:
    case OpCode::kReconfig:
    case OpCode::kWhoAmI:
    case OpCode::kCloseSession: return {};
    case OpCode::kMulti:
    case OpCode::kMultiRead: place += kMultiHeaderBytes; break;
    default: break;
  }
  if (frame.size() < place + sizeof(int32_t)) return {};
  const int32_t length = JuteReader(frame.substr(place)).read_int();
  place += sizeof(int32_t);
  if (length <= 0 || static_cast<size_t>(length) > frame.size() - place) return {};
  const std::string_view path = frame.substr(place, static_cast<size_t>(length));
  return path.front() == '/' ? path : std::string_view{};
}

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
  const OpCode op = operation_of(frame);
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
  // There are few bytes in them besides path and data.
  if (is_write(op)) {
    load.written_bytes.add(static_cast<int64_t>(frame.size() - kHeaderBytes));
  } else if (answer_bytes > 0) {
    load.read_bytes.add(answer_bytes);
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
  for (const auto& slot : prefixes_.slots()) {
    const std::string_view top = first_components(slot.name, 1);
    admin::NamespaceMetrics& one = all[std::string(top.substr(top.starts_with('/') ? 1 : 0))];
    one.read_bytes += slot.stats.read_bytes;
    one.written_bytes += slot.stats.written_bytes;
    one.weight = sample_every_;
  }
  all.erase("");  // the root's own
  return all;
}

}  // namespace topod::monitor
