// The evaluation of one client write. Each operation makes all its checks before it changes
// anything, in the order that the protocol defines for their errors, and appends its result to
// `out` only if it succeeds. Internal to evaluate.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/entry.pb.h"
#include "proto/records.h"
#include "server/state/evaluate.h"
#include "server/state/tree_writer.h"

namespace topod::state {

// From here on this data directory votes for the server, and no other.
void admit(State& state, ServerId server, const InstanceId& directory);

class Evaluation {
 public:
  Evaluation(State& state, Zxid zxid, int64_t time_ms, Effects& effects)
      : state_(state), zxid_(zxid), time_ms_(time_ms), effects_(effects), writer_(state) {}

  // Evaluates a client's write. Its session and attachment have been checked.
  ErrorCode write(const entry::ClientWrite& write);

  // The same for a `reconfig`, with what the leader has made of it.
  ErrorCode reconfigure(const entry::Entry& entry);
  // The first configuration of an ensemble, which nobody has asked for.
  void configure_first(const entry::Configuration& wanted);

  // Removes all ephemerals of a session, in the order in which they were made.
  void remove_ephemerals(const Session& session);
  // Deletes the keys of a lease as a client of etcd would.
  void remove_leased_keys(const Session& lease);
  // Removes a znode that has no children, and adds the events for its watchers.
  void remove(NodeSlot slot, std::string_view path);

 protected:
  struct Created {
    NodeSlot slot = kNoNode;
    std::string_view path;  // until there is another event
  };
  // Creates a znode with this data below one that the caller may do so at; of a sequential one
  // `asked` is the beginning of its path.
  [[nodiscard]] tl::expected<Created, ErrorCode> create_below(NodeSlot parent,
                                                              std::string_view asked,
                                                              const CreateRequest& request,
                                                              CreateMode mode, const Acl& acl);
  // Creates a znode without data, whose path is valid, new, and in `Effects::event_paths` already.
  [[nodiscard]] tl::expected<NodeSlot, ErrorCode> create_directory(NodeSlot parent,
                                                                   size_t path_offset,
                                                                   size_t path_size,
                                                                   CreateMode mode, const Acl& acl);
  // Makes room for the events and the journal of so many removals.
  void reserve_removals(size_t znodes);
  // Of a znode that lies at this path.
  ErrorCode change_data(NodeSlot slot, std::string_view path, NullableBytes data, int32_t version);
  // With others below it, a key stays as a directory. Else those above it go, too, that have
  // neither data nor children: clients of etcd know no directories, and ZooKeeper's take one for
  // what it once held.
  void remove_key(NodeSlot slot);
  [[nodiscard]] bool allowed(NodeSlot slot, int32_t wanted);
  [[nodiscard]] const std::vector<AuthId>& caller_ids();

  State& state_;
  const Zxid zxid_;
  const int64_t time_ms_;
  Effects& effects_;
  TreeWriter writer_;
  const entry::ClientWrite* write_ = nullptr;
  int64_t owner_ = 0;                 // session of the ephemeral znodes that are created
  bool creates_below_lease_ = false;  // though its key is an ephemeral znode

 private:
  // Reads the record of one operation and carries it out.
  ErrorCode operation(OpCode op, JuteReader& in, std::string& out);

  // evaluate_create.cc
  ErrorCode create(OpCode op, const CreateRequest& request, std::string& out);
  [[nodiscard]] ErrorCode choose_mode(OpCode op, const CreateRequest& request,
                                      CreateMode& mode) const;
  [[nodiscard]] ErrorCode check_creation(NodeSlot parent, std::string_view path,
                                         NullableBytes data);
  [[nodiscard]] ErrorCode check_parent(NodeSlot parent, std::string_view name, NullableBytes data);
  void tell_created(NodeSlot slot, size_t path_offset, size_t path_size);
  NodeSlot add_node(NodeSlot parent, std::string_view name, const CreateRequest& request,
                    CreateMode mode, const Acl& acl);

  // evaluate_change.cc
  ErrorCode remove(const PathVersionRequest& request);
  // Its path is in `Effects::event_paths` already.
  void remove_at(NodeSlot slot, size_t path_offset, size_t path_size);
  ErrorCode set_data(const SetDataRequest& request, std::string& out);
  // Evaluates a setData whose path names no znode. Only a counter path is accepted.
  ErrorCode raise_counter(const SetDataRequest& request, std::string& out);
  void store_data(NodeSlot slot, std::string_view path, NullableBytes data);
  ErrorCode set_acl(const SetAclRequest& request, std::string& out);
  ErrorCode check(const PathVersionRequest& request);

  // evaluate_configuration.cc
  [[nodiscard]] bool replaces_present(const entry::Configuration& wanted) const;
  void configure(const entry::Configuration& wanted);

  // evaluate_multi.cc
  ErrorCode multi(std::string_view body);

  [[nodiscard]] tl::expected<Acl, ErrorCode> stored_acl(const std::vector<AclEntry>& requested);
  [[nodiscard]] ErrorCode check_quota(NodeSlot parent, std::string_view name,
                                      const QuotaUsage& more);
  void tell(EventType type, size_t path_offset, size_t path_size, AclId acl);
  // The last event is about this znode, whose data are about to change.
  void note_past(NodeSlot slot);

  bool in_multi_ = false;
  std::optional<std::vector<AuthId>> caller_ids_;  // copied when first asked for
};

}  // namespace topod::state
