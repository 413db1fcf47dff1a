#include "server/replica/zk/local_writes.h"

#include <cstddef>
#include <optional>

#include "proto/jute.h"
#include "proto/records.h"

namespace topod::replica {

namespace {

// The operations of a multi up to the first that creates an ephemeral znode, and behind it.
struct Operations {
  size_t before = 0;
  size_t behind = 0;
};

bool reads_ephemeral(OpCode op, JuteReader& in) {
  CreateRequest request;
  request.read(in, op == OpCode::kCreateTtl);
  const auto mode = static_cast<CreateMode>(request.flags);
  return (op == OpCode::kCreate || op == OpCode::kCreate2) &&
         (mode == CreateMode::kEphemeral || mode == CreateMode::kEphemeralSequential);
}

// One operation; true: it creates an ephemeral znode.
bool read_operation(OpCode op, JuteReader& in) {
  switch (op) {
    case OpCode::kDelete:
    case OpCode::kCheck: PathVersionRequest().read(in); return false;
    case OpCode::kSetData: SetDataRequest().read(in); return false;
    default: return reads_ephemeral(op, in);
  }
}

// Nullopt: there is no such operation, or the request cannot be decoded.
std::optional<Operations> find_ephemeral(std::string_view body) {
  JuteReader in(body);
  Operations operations;
  bool is_found = false;
  MultiHeader header;
  for (header.read(in); in.ok() && !header.done; header.read(in)) {
    if (is_found) ++operations.behind;
    const bool is_it = read_operation(static_cast<OpCode>(header.type), in);
    if (is_found) continue;
    is_found = is_it;
    if (!is_found) ++operations.before;
  }
  return in.ok() && is_found ? std::optional(operations) : std::nullopt;
}

// The Stat that stands next in `in`, which reads the end of `result`.
void show_owner_in_stat(SessionId session, SessionId shown, JuteReader& in, std::string& result) {
  const size_t place = result.size() - in.rest().size();
  Stat stat;
  stat.read(in);
  if (!in.ok() || stat.ephemeral_owner != session.value()) return;
  stat.ephemeral_owner = shown.value();
  std::string bytes;
  JuteWriter out(bytes);
  stat.write(out);
  bytes.copy(result.data() + place, bytes.size());
}

}  // namespace

bool makes_ephemeral(OpCode op, std::string_view body) {
  if (op == OpCode::kMulti) return find_ephemeral(body).has_value();
  JuteReader in(body);
  return (op == OpCode::kCreate || op == OpCode::kCreate2) && reads_ephemeral(op, in) && in.ok();
}

ErrorCode refuse_ephemeral(OpCode op, std::string_view body, std::string& out) {
  if (op != OpCode::kMulti) return ErrorCode::kEphemeralOnLocalSession;
  const Operations operations = find_ephemeral(body).value_or(Operations{});
  JuteWriter writer(out);
  for (size_t i = 0; i < operations.before; ++i) write_failed_result(writer, ErrorCode::kOk);
  write_failed_result(writer, ErrorCode::kEphemeralOnLocalSession);
  for (size_t i = 0; i < operations.behind; ++i) {
    write_failed_result(writer, ErrorCode::kRuntimeInconsistency);
  }
  MultiHeader::end().write(writer);
  return ErrorCode::kOk;
}

void show_owner(OpCode op, SessionId session, SessionId shown, std::string& bytes, size_t place) {
  JuteReader in(std::string_view(bytes).substr(place));
  const auto show = [&] { show_owner_in_stat(session, shown, in, bytes); };
  if (op == OpCode::kCreate2) (void)in.read_string();
  if (op == OpCode::kCreate2 || op == OpCode::kSetData || op == OpCode::kSetAcl) show();
  if (op != OpCode::kMulti) return;
  MultiHeader header;
  for (header.read(in); in.ok() && !header.done; header.read(in)) {
    switch (static_cast<OpCode>(header.type)) {
      case OpCode::kError: (void)in.read_int(); break;
      case OpCode::kCreate: (void)in.read_string(); break;
      case OpCode::kCreate2:
        (void)in.read_string();
        show();
        break;
      case OpCode::kSetData: show(); break;
      default: break;
    }
  }
}

}  // namespace topod::replica
