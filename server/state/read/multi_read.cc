// multiRead: several reads answered from one state, each with its own result.
#include "proto/limits.h"
#include "proto/requests.h"
#include "server/state/child_index.h"
#include "server/state/read/read_operations.h"

namespace topod::state {

tl::expected<std::optional<MultiReadOperation>, ErrorCode> read_multi_read_operation(
    JuteReader& in) {
  const std::optional<OpCode> op = next_part(OpCode::kMultiRead, in);
  PathWatchRequest request;  // no watches are left, whatever it asks
  if (op) request.read(in);
  if (!in.ok()) return tl::unexpected(ErrorCode::kMarshallingError);
  return op ? std::optional(MultiReadOperation{*op, request.path}) : std::nullopt;
}

bool write_multi_read_result(const ReadContext& context, const MultiReadOperation& operation,
                             std::string& out) {
  const auto& [op, path] = operation;
  JuteWriter writer(out);
  const Tree& tree = context.state.tree;
  const NodeSlot slot = path ? tree.find(*path) : kNoNode;
  const ErrorCode error = path ? check_readable(context, slot) : ErrorCode::kBadArguments;
  if (error != ErrorCode::kOk) {
    write_failed_result(writer, error);
    return true;
  }
  MultiHeader{.type = static_cast<int32_t>(op), .done = false, .error = 0}.write(writer);
  if (op == OpCode::kGetData) {
    write_data_and_stat(context, *path, slot, writer);
    return true;
  }
  const ChildIndex* const index = tree.index(slot);
  if (index != nullptr && index->encoded_bytes() > limits::kMaxMultiReadBytes) return false;
  write_children(tree, slot, out);
  return true;
}

ErrorCode multi_read(const ReadContext& context, JuteReader& in, std::string& out) {
  JuteWriter writer(out);
  const size_t start = writer.position();
  while (true) {
    const auto operation = read_multi_read_operation(in);
    if (!operation) return operation.error();
    if (!*operation) break;
    // One short request could otherwise ask for the same large znode ten thousand times.
    if (!write_multi_read_result(context, **operation, out) ||
        writer.position() - start > limits::kMaxMultiReadBytes) {
      return ErrorCode::kMarshallingError;
    }
  }
  MultiHeader::end().write(writer);
  return ErrorCode::kOk;
}

}  // namespace topod::state
