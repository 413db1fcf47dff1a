// The operations behind `read`; only for the files that implement them. Each reads the request's
// record from `in` and appends the reply's to `out`, which is valid only if it returns Ok.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/jute.h"
#include "proto/records.h"
#include "server/state/read/read.h"

namespace topod::state {

struct ReadContext {
  const State& state;
  Watches& watches;
  const Reader& reader;
  LongAnswer* long_answer = nullptr;
};

// Whether the reader may read the znode in this slot: Ok, NoNode (kNoNode) or NoAuth.
[[nodiscard]] ErrorCode check_readable(const ReadContext& context, NodeSlot slot);

// For the znode in this slot, whose path is `path`.
void write_data_and_stat(const ReadContext& context, std::string_view path, NodeSlot slot,
                         JuteWriter& out);
void write_children(const Tree& tree, NodeSlot slot, std::string& out);

// Reads the request of a getEphemerals.
[[nodiscard]] std::string_view read_ephemerals_prefix(JuteReader& in);

// multi_read.cc
struct MultiReadOperation {
  OpCode op;
  NullableBytes path;
};
// Nothing: the request ends here.
[[nodiscard]] tl::expected<std::optional<MultiReadOperation>, ErrorCode> read_multi_read_operation(
    JuteReader& in);
// False: the result alone would be too long for a reply.
[[nodiscard]] bool write_multi_read_result(const ReadContext& context,
                                           const MultiReadOperation& operation, std::string& out);
[[nodiscard]] ErrorCode multi_read(const ReadContext& context, JuteReader& in, std::string& out);

// read_watches.cc
[[nodiscard]] ErrorCode add_watch(const ReadContext& context, JuteReader& in, std::string& out);
[[nodiscard]] ErrorCode check_watches(const ReadContext& context, JuteReader& in);
[[nodiscard]] ErrorCode remove_watches(const ReadContext& context, JuteReader& in);
[[nodiscard]] ErrorCode set_watches(const ReadContext& context, JuteReader& in, bool has_persistent,
                                    std::string& events);

}  // namespace topod::state
