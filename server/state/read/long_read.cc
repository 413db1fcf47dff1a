#include "server/state/read/long_read.h"

#include <utility>

#include "proto/limits.h"
#include "proto/requests.h"
#include "server/state/path.h"
#include "server/state/read/read_operations.h"

namespace topod::state {

namespace {

// Finding a znode, or sorting a name, takes about as long as writing so many bytes.
constexpr size_t kZnodeWorkBytes = 64;
// A listing of ephemerals starts again when a listed one is deleted. The last attempt has no pause.
constexpr int kListingAttemptsMax = 4;

size_t work_of(const Tree& tree, OpCode op, NullableBytes path) {
  const NodeSlot slot = op == OpCode::kGetChildren && path ? tree.find(*path) : kNoNode;
  return kZnodeWorkBytes * (1 + (slot == kNoNode ? 0 : size_t{tree.child_count(slot)}));
}

}  // namespace

bool LongRead::is_needed(const State& state, SessionId session, OpCode op, std::string_view body,
                         size_t work_bytes) {
  if (op == OpCode::kGetEphemerals) {
    const Session* const owner = state.sessions.find(session);
    return owner != nullptr && owner->ephemerals.size() * kZnodeWorkBytes > work_bytes;
  }
  if (op != OpCode::kMultiRead) return false;
  size_t work = 0;
  all_operations(op, body, [&](Operation part, const auto& record) {
    work += work_of(state.tree, part.op, path_in(record));
    return work <= work_bytes;
  });
  return work > work_bytes;
}

void LongRead::step(const State& state, Watches& watches, const Reader& reader, size_t work_bytes) {
  const ReadContext context{state, watches, reader};
  if (op_ == OpCode::kGetEphemerals) {
    list_ephemerals(context, work_bytes);
  } else {
    read_parts(context, work_bytes);
  }
}

void LongRead::finish(ErrorCode error) {
  is_complete_ = true;
  error_ = error;
}

// A new ephemeral has a higher id than all others, so it is always ahead.
void LongRead::list_ephemerals(const ReadContext& context, size_t work_bytes) {
  JuteReader in(request_);
  const std::string_view prefix = read_ephemerals_prefix(in);
  if (!in.ok()) return finish(ErrorCode::kMarshallingError);
  const State& state = context.state;
  const Session* const session = state.sessions.find(context.reader.session);
  if (session == nullptr || last_ == NodeId{}) {
    body_.assign(sizeof listed_, '\0');
    visited_ = 0;
    listed_ = 0;
  }
  if (session == nullptr) return finish(ErrorCode::kOk);
  size_t work = 0;
  for (auto id = session->ephemerals.upper_bound(last_); id != session->ephemerals.end(); ++id) {
    if (work >= work_bytes && attempts_ < kListingAttemptsMax) return;
    const std::string path = state.tree.path(state.tree.by_id(*id));
    state.work.add(1);
    work += kZnodeWorkBytes + path.size();
    last_ = *id;
    ++visited_;
    if (!path.starts_with(prefix)) continue;
    JuteWriter(body_).write_string(path);
    ++listed_;
  }
  if (visited_ != session->ephemerals.size()) {
    last_ = NodeId{};
    ++attempts_;
    return;
  }
  JuteWriter(body_).patch_int(0, listed_);
  finish(ErrorCode::kOk);
}

void LongRead::read_parts(const ReadContext& context, size_t work_bytes) {
  const size_t earlier = parts_.size();
  for (size_t work = 0;;) {
    if (work >= work_bytes) return;
    const auto operation = read_multi_read_operation(in_);
    if (!operation) return finish(operation.error());
    if (!*operation) break;
    Part& part = parts_.emplace_back(Part{(*operation)->op, (*operation)->path});
    if (!refresh(context, part)) return finish(ErrorCode::kMarshallingError);
    work += work_of(context.state.tree, part.op, part.path) + part.result.size();
  }
  for (size_t i = 0; i < earlier; ++i) {
    if (!refresh(context, parts_[i])) return finish(ErrorCode::kMarshallingError);
  }
  body_.reserve(result_bytes_ + sizeof(MultiHeader));
  for (const Part& part : parts_) body_ += part.result;
  JuteWriter out(body_);
  MultiHeader::end().write(out);
  finish(ErrorCode::kOk);
}

// Reads the znode unless its Stat is unchanged. Only below /zookeeper can data change without it.
bool LongRead::refresh(const ReadContext& context, Part& part) {
  const Tree& tree = context.state.tree;
  context.state.work.add(1);
  const NodeSlot slot = part.path ? tree.find(*part.path) : kNoNode;
  const NodeId node = slot == kNoNode ? NodeId{} : tree.id(slot);
  const Stat stat = slot == kNoNode ? Stat{} : tree.stat(slot);
  if (!part.result.empty() && node == part.node && stat == part.stat &&
      !part.path.value_or("").starts_with(kZookeeperPath)) {
    return true;
  }
  part.node = node;
  part.stat = stat;
  result_bytes_ -= part.result.size();
  part.result.clear();
  if (!write_multi_read_result(context, {part.op, part.path}, part.result)) return false;
  result_bytes_ += part.result.size();
  return result_bytes_ <= limits::kMaxMultiReadBytes;
}

}  // namespace topod::state
