#include "server/replica/zk/local_writes.h"

#include <cstddef>
#include <optional>
#include <type_traits>

#include "proto/requests.h"

namespace topod::replica {

namespace {

// The numbers of operations before and after the first that creates an ephemeral znode.
struct Operations {
  size_t before = 0;
  size_t after = 0;
};

// Returns nothing if there is no such operation, or if the request cannot be decoded.
std::optional<Operations> find_ephemeral(OpCode op, std::string_view body) {
  size_t count = 0;
  std::optional<size_t> first;
  const bool is_decoded = for_each_operation(op, body, [&](Operation part, const auto& record) {
    if constexpr (std::is_same_v<decltype(record), const CreateRequest&>) {
      // Evaluation refuses an ephemeral mode in the other kinds of create.
      const bool is_plain = part.op == OpCode::kCreate || part.op == OpCode::kCreate2;
      if (!first && is_plain && is_ephemeral(static_cast<CreateMode>(record.flags))) first = count;
    }
    ++count;
  });
  if (!is_decoded || !first) return std::nullopt;
  return Operations{*first, count - *first - 1};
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
  return find_ephemeral(op, body).has_value();
}

ErrorCode refuse_ephemeral(OpCode op, std::string_view body, std::string& out) {
  if (op != OpCode::kMulti) return ErrorCode::kEphemeralOnLocalSession;
  const Operations operations = find_ephemeral(op, body).value_or(Operations{});
  JuteWriter writer(out);
  for (size_t i = 0; i < operations.before; ++i) write_failed_result(writer, ErrorCode::kOk);
  write_failed_result(writer, ErrorCode::kEphemeralOnLocalSession);
  for (size_t i = 0; i < operations.after; ++i) {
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
