// topod's extension of the ZooKeeper protocol for moving the leadership.
//
// The request is a `reconfig` whose version no configuration can have, and whose member list is not
// valid. Servers without this extension therefore refuse it and change nothing. The server that
// receives it answers it at once, and writes no log entry.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/ids.h"
#include "proto/jute.h"
#include "proto/records.h"

#include "proto/base/text.h"

namespace topod {

struct LeaderMoveRequest {
  bool is_query = false;  // only asks which member is the leader; needs no permission
  std::optional<ServerId> successor = {};  // none: the follower nearest to the leader

  // Nothing: the body is that of an ordinary `reconfig`, or is malformed.
  [[nodiscard]] static std::optional<LeaderMoveRequest> parse(std::string_view body) {
    JuteReader in(body);
    ReconfigRequest request;
    request.read(in);
    std::string_view text = request.members.value_or("");
    if (!in.ok() || request.version != kVersion || !text.starts_with(kPrefix)) return std::nullopt;
    text.remove_prefix(kPrefix.size());
    if (text == kQuery || text == kAny) return LeaderMoveRequest{.is_query = text == kQuery};
    uint32_t id = 0;
    if (!parse_integer(text, id)) return std::nullopt;
    return LeaderMoveRequest{.successor = ServerId(id)};
  }

  void write(JuteWriter& out) const {
    std::string text(kPrefix);
    text += successor ? std::to_string(successor->value()) : std::string(is_query ? kQuery : kAny);
    ReconfigRequest{.members = text, .version = kVersion}.write(out);
  }

 private:
  static constexpr int64_t kVersion = -2;
  static constexpr std::string_view kPrefix = "leader:";
  static constexpr std::string_view kQuery = "query";
  static constexpr std::string_view kAny = "any";
};

struct LeaderMoveReply {
  std::optional<ServerId> leader;  // when the request arrived; none during an election
  std::string refusal;             // empty: the leader tries the transfer

  void read(JuteReader& in) {
    const int64_t id = in.read_long();
    leader = id < 0 ? std::nullopt : std::optional(ServerId(static_cast<uint32_t>(id)));
    refusal = in.read_string().value_or("");
  }
  void write(JuteWriter& out) const {
    out.write_long(leader ? int64_t{leader->value()} : -1);
    out.write_string(std::string_view(refusal));
  }
};

}  // namespace topod
