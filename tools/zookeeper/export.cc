#include "tools/zookeeper/export.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "proto/jute.h"
#include "server/join/client_list.h"
#include "server/state/path.h"
#include "server/state/takeover.h"
#include "storage/atomic_file.h"
#include "tools/zookeeper/files.h"
#include "tools/zookeeper/rebuilt_tree.h"
#include "tools/zookeeper/snapshot.h"
#include "tools/zookeeper/zxids.h"

namespace topod::zookeeper {

namespace {

using state::NodeFields;
using state::NodeKind;
using state::NodeSlot;

// Only topod and topoctl use these children of /zookeeper.
constexpr std::array<std::string_view, 6> kOwnNames = {"clients", "deleted",  "invitations",
                                                       "rekey",   "restored", "standby"};
constexpr size_t kWriteBytes = size_t{1} * 1024 * 1024;
constexpr size_t kBytesPerZnode = 160;  // The path and the Stat take about this much.
// A ZooKeeper server cannot follow a leader whose epoch is below its own acceptedEpoch. Members
// that stop during an election differ by an epoch or two, which rounding up to this step hides.
constexpr uint32_t kAcceptedEpochStep = 256;

// Calls visit(slot) for each znode that is exported, parents first.
template <class Visit>
void for_each_exported(const state::Tree& tree, const Visit& visit) {
  const NodeSlot system = tree.find(state::kZookeeperPath);
  const NodeSlot config = tree.find(state::kConfigPath);
  tree.for_each_in_subtree(tree.root(), [&](NodeSlot slot) {
    if (tree.parent(slot) == system && std::ranges::count(kOwnNames, tree.name(slot)) > 0) {
      return false;
    }
    visit(slot);
    return slot != config;
  });
}

// An etcd key with a lease can have keys below it, but an ephemeral znode cannot have children.
bool is_leased_parent(const state::Tree& tree, NodeSlot slot, const NodeFields& fields) {
  return fields.kind == NodeKind::kEphemeral && tree.child_count(slot) > 0;
}

class SnapshotWriter {
 public:
  SnapshotWriter(const state::State& state, storage::AtomicFile& file)
      : state_(state), file_(file), config_(state.tree.find(state::kConfigPath)) {}

  Result<> write() {
    out_.write_raw(kSnapshotBeginning);
    out_.write_count(state_.sessions.size());
    for (const auto& [id, session] : state_.sessions) {
      out_.write_long(id.value());
      out_.write_int(static_cast<int32_t>(std::min<int64_t>(lifetime_ms(session), INT32_MAX)));
    }
    out_.write_count(state_.acls.size());
    state_.acls.for_each([&](AclId id, const state::Acl& acl) {
      out_.write_long(id.value());
      out_.write_raw(state::serialize_acl(acl));
    });
    for_each_exported(state_.tree, [&](NodeSlot slot) {
      write_node(slot);
      if (buffer_.size() >= kWriteBytes) flush();
    });
    out_.write_string(kEndOfNodes);
    flush();
    out_.write_long(static_cast<int64_t>(sum_));
    out_.write_string(kEndOfNodes);
    flush();
    return written_.and_then([&] { return file_.commit(); });
  }

 private:
  void flush() {
    sum_ = ::adler32_z(sum_, reinterpret_cast<const Bytef*>(buffer_.data()), buffer_.size());
    if (written_) written_ = file_.append(buffer_);
    buffer_.clear();
  }

  [[nodiscard]] int64_t owner_of(NodeSlot slot, const NodeFields& fields) const {
    if (fields.kind == NodeKind::kContainer) return kContainerOwner;
    if (fields.kind == NodeKind::kTtl) return kTtlOwner + fields.owner_or_ttl_ms;
    return is_leased_parent(state_.tree, slot, fields) ? 0 : fields.owner_or_ttl_ms;
  }

  void write_node(NodeSlot slot) {
    const state::Tree& tree = state_.tree;
    NodeFields fields = tree.fields(slot);
    // ZooKeeper fills this znode from its own configuration.
    if (slot == config_) {
      fields = NodeFields();
      fields.version = fields.aversion = -1;
      fields.acl = tree.acl(slot);
    }
    out_.write_string(slot == tree.root() ? "" : tree.path(slot));
    out_.write_buffer(slot == config_ ? NullableBytes("") : tree.data(slot));
    out_.write_long(fields.acl.value());
    out_.write_long(fields.czxid.value());
    out_.write_long(fields.mzxid.value());
    out_.write_long(fields.ctime_ms);
    out_.write_long(fields.mtime_ms);
    out_.write_int(fields.version);
    out_.write_int(static_cast<int32_t>(std::min<int64_t>(fields.children_created, INT32_MAX)));
    out_.write_int(fields.aversion);
    out_.write_long(owner_of(slot, fields));
    out_.write_long(fields.pzxid.value());
  }

  const state::State& state_;
  storage::AtomicFile& file_;
  const NodeSlot config_;
  std::string buffer_;
  JuteWriter out_{buffer_};
  uLong sum_ = 1;
  Result<> written_;
};

// Counts the znodes with one kind of loss, and remembers the first.
struct Affected {
  uint64_t count = 0;
  std::string first;

  void add_if(bool is_affected, const state::Tree& tree, NodeSlot slot) {
    if (is_affected && count++ == 0) first = tree.path(slot);
  }
  void report(std::string_view what, std::vector<std::string>& losses) const {
    if (count > 0) losses.push_back(fmt::format("{}: {} in all, such as {}", what, count, first));
  }
};

void summarize_sessions(const state::State& state, ExportSummary& summary) {
  uint64_t leases = 0;
  uint64_t refused = 0;
  for (const auto& [id, session] : state.sessions) {
    if (is_lease(session)) {
      ++leases;
    } else if (session.secret != state::zookeeper_password(id)) {
      ++refused;
    }
  }
  summary.sessions = state.sessions.size() - leases - refused;
  if (refused > 0) {
    summary.losses.push_back(fmt::format(
        "sessions with a random password expire, and lose their locks: {} in all", refused));
  }
  if (leases > 0 || state.deletions != NodeId()) {
    summary.losses.push_back(fmt::format(
        "etcd clients cannot connect, and their leases expire with their keys: {} in all", leases));
  }
}

}  // namespace

ExportSummary summarize_export(const state::State& state, size_t max_buffer) {
  const state::Tree& tree = state.tree;
  ExportSummary summary;
  Affected ttl_nodes;
  Affected counters;
  Affected large;
  Affected parents;
  for_each_exported(tree, [&](NodeSlot slot) {
    const NodeFields fields = tree.fields(slot);
    ++summary.znodes;
    summary.bytes += kBytesPerZnode + tree.data_length(slot);
    ttl_nodes.add_if(fields.kind == NodeKind::kTtl, tree, slot);
    counters.add_if(fields.children_created > INT32_MAX, tree, slot);
    large.add_if(tree.data_length(slot) > max_buffer, tree, slot);
    parents.add_if(is_leased_parent(tree, slot, fields), tree, slot);
  });
  summary.first_ttl_node = ttl_nodes.first;
  summarize_sessions(state, summary);
  counters.report("sequence counters above 2147483647 get stuck at that number", summary.losses);
  large.report(fmt::format("znodes of over {} bytes can keep ZooKeeper from starting, unless its "
                           "JVM option jute.maxbuffer is raised",
                           max_buffer),
               summary.losses);
  parents.report("leased etcd keys that have keys below them become persistent", summary.losses);
  const NodeSlot clients = tree.find(join::kClientsPath);
  if (clients != state::kNoNode && tree.data_length(clients) > 0) {
    summary.losses.emplace_back(
        "the passwords, restrictions and revocations of topoctl client no longer apply");
  }
  return summary;
}

Zxid exported_zxid(const state::State& state, const zab::Promises& promises) {
  return std::max(state.applied, make_zxid(promises.current_epoch, 0));
}

uint32_t exported_accepted_epoch(const zab::Promises& promises) {
  const uint32_t next = (promises.accepted_epoch.value() / kAcceptedEpochStep + 1);
  return epoch_in(make_zxid(Epoch(std::min(next * kAcceptedEpochStep, kEpochMax)), 0));
}

Result<> write_export(const state::State& state, const zab::Promises& promises,
                      const std::string& directory, const storage::FileOwner& owner) {
  const Zxid zxid = exported_zxid(state, promises);
  TRY(write_epoch(directory, kCurrentEpochName, epoch_in(zxid), owner));
  TRY(write_epoch(directory, kAcceptedEpochName, exported_accepted_epoch(promises), owner));
  storage::AtomicFile file(storage::posix_file_system(),
                           fmt::format("{}/snapshot.{:x}", directory, zxid.value()),
                           {.owner = owner});
  return SnapshotWriter(state, file).write();
}

}  // namespace topod::zookeeper
