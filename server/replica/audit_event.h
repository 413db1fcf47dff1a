// The changes that this server's clients have made or attempted, for the audit log. Plain values
// and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/replica/etcd/calls.h"
#include "server/state/acl.h"
#include "server/state/evaluate.h"

namespace topod::replica {

struct Connection;

// One request, or the end of a session.
struct AuditEvent {
  enum class Kind : uint8_t {
    kChange,
    kSessionEnd,  // with ephemeral znodes
    kLogin,
    kLeaderMove,
    kRefusal,  // of a request that never reached the log
  };
  // A znode of it.
  struct Item {
    OpCode op = OpCode::kError;
    std::string path;
    CreateMode mode = CreateMode::kPersistent;  // of a create
    state::Acl acl;                             // of a setACL
  };

  Kind kind = Kind::kChange;
  SessionId session;
  std::vector<state::AuthId> ids;  // the client's identities; for a login, the new one
  Zxid zxid;
  ErrorCode error = ErrorCode::kOk;
  std::vector<Item> items;     // a multi that failed has none
  std::string_view operation;  // a literal that names a request without items
};

// An identity that is safe to show. The hash of a digest identity allows offline password guessing.
[[nodiscard]] inline std::string_view without_secret(std::string_view scheme, std::string_view id) {
  return scheme == state::kSchemeDigest ? id.substr(0, id.find(':')) : id;
}

// `entry` is a write of a client and has been evaluated.
[[nodiscard]] AuditEvent audited_change(const entry::Entry& entry, Zxid zxid,
                                        const state::Effects& effects);
// The same for a write of etcd's clients. Nothing: it has neither changed znodes nor failed.
[[nodiscard]] std::optional<AuditEvent> audited_etcd_change(const entry::Entry& entry, Zxid zxid,
                                                            const state::Effects& effects);
// A request that this server has refused by itself. The event is small, however long the request.
[[nodiscard]] AuditEvent audited_refusal(const Connection& connection, OpCode write,
                                         std::string_view body, ErrorCode error);
[[nodiscard]] AuditEvent audited_refusal(const Connection& connection, EtcdMethod method,
                                         std::string_view message, ErrorCode error);
// A client that may download a backup has asked for one.
[[nodiscard]] AuditEvent audited_download(EtcdMethod method, std::vector<state::AuthId> ids,
                                          bool has_begun);
// A session has ended; `ids` of its client, as far as they are known. Nothing: it left no znodes.
[[nodiscard]] std::optional<AuditEvent> audited_session_end(Zxid zxid,
                                                            const state::Effects& effects,
                                                            std::vector<state::AuthId> ids);

}  // namespace topod::replica
