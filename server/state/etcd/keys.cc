#include "server/state/etcd/keys.h"

#include <algorithm>
#include <charconv>

#include "server/state/etcd/key_walk.h"
#include "server/state/etcd/names.h"
#include "server/state/etcd/requests.h"
#include "server/state/path.h"

#include "proto/base/text.h"

namespace topod::state {

namespace {

constexpr std::string_view kLocksName = "locks";
constexpr std::string_view kElectionsName = "elections";
// A sequential znode's name, until a queue has had ten thousand million places. The numbers of
// leases are longer, also in hexadecimal, as recipes of etcd have them in names.
constexpr size_t kSequenceDigits = 10;

bool is_digits(std::string_view text) {
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
}

bool is_sequence_name(std::string_view name) {
  return name.size() == kSequenceDigits && is_digits(name);
}

// The znode in this queue for the lock key that has this lease and this name.
NodeSlot find_place(const State& state, SessionId lease, std::string_view queue,
                    std::string_view name) {
  const Session* const session = state.sessions.find(lease);
  if (session == nullptr || !is_lease(*session)) return kNoNode;
  const Tree& tree = state.tree;
  const NodeSlot directory = tree.find(queue);
  if (directory == kNoNode) return kNoNode;
  for (const NodeId id : session->ephemerals) {
    state.work.add(1);
    const NodeSlot slot = tree.by_id(id);
    if (tree.parent(slot) != directory || !is_sequence_name(tree.name(slot))) continue;
    const LockSpelling spelling = spelling_of(tree.fields(slot));
    if (spelling == LockSpelling::kUnknown || lock_name(lease, spelling) == name) return slot;
  }
  return kNoNode;
}

}  // namespace

KeyRange::KeyRange(std::string_view key, std::string_view range_end)
    : key_(key), end_(range_end), is_single_(range_end.empty()) {
  if (end_ == std::string_view("\0", 1)) end_.clear();
}

bool KeyRange::contains(std::string_view key) const {
  if (is_single_) return key == key_;
  return key >= key_ && (end_.empty() || key < end_);
}

bool KeyRange::meets(std::string_view prefix) const {
  if (is_single_) return std::string_view(key_).starts_with(prefix);
  if (!end_.empty() && prefix >= end_) return false;
  return prefix >= key_ || std::string_view(key_).starts_with(prefix);
}

bool KeyRange::covers(std::string_view prefix) const {
  return !is_single_ && prefix >= key_ &&
         (end_.empty() || (prefix < end_ && !std::string_view(end_).starts_with(prefix)));
}

std::string_view KeyRange::directory() const {
  const std::string_view prefix = common_prefix();
  const size_t slash = prefix.rfind('/');
  if (slash == std::string_view::npos) return {};
  const std::string_view above = prefix.substr(0, slash);
  // Keys that are no paths can be asked for; there are none.
  return prefix.starts_with('/') ? queue_of(above) : above;
}

std::string_view KeyRange::common_prefix() const {
  if (is_single_) return key_;
  const auto differs = std::mismatch(key_.begin(), key_.end(), end_.begin(), end_.end());
  const auto same = static_cast<size_t>(differs.first - key_.begin());
  // All keys with a prefix arrive as the prefix and its last byte plus one.
  const bool is_prefix = !key_.empty() && same + 1 == key_.size() && key_.size() == end_.size() &&
                         static_cast<uint8_t>(key_[same]) + 1 == static_cast<uint8_t>(end_[same]);
  return std::string_view(key_).substr(0, is_prefix ? key_.size() : same);
}

bool is_hidden(std::string_view path) {
  return path == "/" ||
         (path.starts_with(kZookeeperPath) &&
          (path.size() == kZookeeperPath.size() || path[kZookeeperPath.size()] == '/'));
}

bool may_be_key(std::string_view path) { return is_valid_path(path) && !is_hidden(path); }

std::string lock_name(SessionId lease, LockSpelling spelling) {
  const bool is_upper = spelling == LockSpelling::kUpperHex;
  const int base = is_upper || spelling == LockSpelling::kHex ? 16 : 10;
  char digits[20];
  std::string name(digits, std::to_chars(digits, digits + sizeof digits, lease.value(), base).ptr);
  for (char& digit : name) {
    if (is_upper && digit >= 'a') digit = static_cast<char>(digit - 'a' + 'A');
  }
  return name;
}

LockSpelling spelling_of(const NodeFields& fields) {
  return static_cast<LockSpelling>(fields.children_created);
}

std::optional<LockSpelling> lock_spelling(uint32_t level, std::string_view path, SessionId lease) {
  using enum LockSpelling;
  if (lease == SessionId{} ||
      (lock_in(path) != lease && (level < kWholeEtcdLevel || lock_in(path, 16) != lease))) {
    return std::nullopt;
  }
  if (level < kLockNamesLevel) return kUnknown;
  for (const LockSpelling spelling : {kDecimal, kHex, kUpperHex}) {
    if (lock_name(lease, spelling) == last_component(path)) return spelling;
  }
  return std::nullopt;
}

bool is_vitess_lock_queue(std::string_view directory) {
  if (!directory.ends_with("/locks")) return false;
  const auto above = [](std::string_view path) { return path.substr(0, path.rfind('/')); };
  const std::string_view locked = above(directory);
  const std::string_view keyspace =
      above(locked).ends_with("/shards") ? above(above(locked)) : locked;
  return above(keyspace).ends_with("/keyspaces") || locked.ends_with("/routing_rules") ||
         locked.find("/internal/named_locks/") != std::string_view::npos;
}

bool is_lock_path(std::string_view path) {
  const std::string_view directory = parent_path(path);
  return is_sequence_name(last_component(path)) && !directory.empty() &&
         (is_election(directory) || last_component(directory) == kLocksName);
}

SessionId lock_in(std::string_view key, int base) {
  const std::string_view name = last_component(key);
  if (name.empty() || name[0] == '0' || name[0] == '-' || is_sequence_name(name)) {
    return SessionId{};
  }
  const std::string_view directory = parent_path(key);
  if (directory.empty() || last_component(directory) != kLocksName) return SessionId{};
  int64_t number = 0;
  return parse_integer(name, number, base) ? SessionId(number) : SessionId{};
}

bool is_election(std::string_view directory) {
  if (directory.empty() || last_component(directory) == kLocksName) return false;
  const std::string_view above = parent_path(directory);
  return !above.empty() && last_component(above) == kElectionsName;
}

std::string_view queue_of(std::string_view directory) {
  if (directory.empty() || last_component(directory) != kLocksName) return directory;
  const std::string_view above = parent_path(directory);
  return is_election(above) ? above : directory;
}

std::string key_of_ephemeral(std::string_view path, SessionId lease, LockSpelling spelling) {
  std::string key(path);
  if (!is_lock_path(path)) return key;
  const std::string_view directory = parent_path(path);
  const std::string_view name = last_component(path);
  key.resize(directory.size() + 1);
  if (is_election(directory)) key.append(kLocksName).append("/");
  return lease == SessionId{} ? key.append(name) : key.append(lock_name(lease, spelling));
}

bool is_queue(const Tree& tree, NodeSlot directory) {
  const NodeSlot above = tree.parent(directory);
  return tree.name(directory) == kLocksName ||
         (above != kNoNode && tree.name(above) == kElectionsName);
}

bool is_renamed(const State& state, NodeSlot slot) {
  const Tree& tree = state.tree;
  if (tree.fields(slot).kind != NodeKind::kEphemeral || !is_sequence_name(tree.name(slot))) {
    return false;
  }
  const std::string path = tree.path(slot);
  return key_of(state, slot, path) != shown_key(state, path);
}

std::string key_of(const State& state, NodeSlot slot, std::string_view path) {
  const NodeFields fields = state.tree.fields(slot);
  if (fields.kind != NodeKind::kEphemeral) return shown_key(state, std::string(path));
  const SessionId owner(fields.owner_or_ttl_ms);
  const Session* const session = state.sessions.find(owner);
  const bool is_leased = session != nullptr && is_lease(*session);
  return shown_key(state,
                   key_of_ephemeral(path, is_leased ? owner : SessionId{}, spelling_of(fields)));
}

std::string shown_key(const State& state, std::string path) {
  return state.feature_level >= kWholeEtcdLevel ? key_at(std::move(path)) : std::move(path);
}

std::string place_of(const State& state, std::string_view key) {
  return state.feature_level >= kWholeEtcdLevel ? path_of_key(key) : std::string(key);
}

std::string directory_of(const State& state, const KeyRange& range) {
  std::string directory(range.directory());
  if (state.feature_level < kWholeEtcdLevel) return directory;
  if (range.is_single()) return std::string(queue_of(parent_path(path_of_key(range.key()))));
  if (directory.empty()) return directory;
  if (!directory.starts_with('/')) return std::string(queue_of(path_of_key(directory)));
  while (!directory.empty() && !is_own_path(directory)) directory = parent_path(directory);
  return directory;
}

namespace {

// By the path at which it would lie without its lease.
NodeSlot find_at(const State& state, std::string_view key) {
  if (!key.starts_with('/') || is_hidden(key)) return kNoNode;
  const Tree& tree = state.tree;
  const std::string_view directory = parent_path(key);
  const std::string_view queue = queue_of(directory);
  for (const int base : {10, 16}) {
    const SessionId lease = lock_in(key, base);
    const NodeSlot place =
        lease == SessionId{} ? kNoNode : find_place(state, lease, queue, last_component(key));
    if (place != kNoNode) return place;
  }
  if (queue.size() != directory.size()) {
    const std::string path = std::string(queue).append("/").append(last_component(key));
    const NodeSlot candidate = tree.find(path);
    const bool is_key = candidate != kNoNode && tree.data(candidate).has_value();
    if (is_key && key_of(state, candidate, path) == shown_key(state, std::string(key))) {
      return candidate;
    }
  }
  const NodeSlot slot = tree.find(key);
  const bool is_key = slot != kNoNode && tree.data(slot).has_value() && !is_renamed(state, slot);
  return is_key ? slot : kNoNode;
}

}  // namespace

NodeSlot find_key(const State& state, std::string_view key) {
  const bool is_path = state.feature_level < kWholeEtcdLevel || is_own_path(key);
  return is_path ? find_at(state, key) : find_at(state, path_of_key(key));
}

void for_each_key(const State& state, const KeyRange& range,
                  const std::function<bool(const std::string&, NodeSlot)>& visit) {
  if (range.is_single()) {
    const NodeSlot slot = find_key(state, range.key());
    if (slot != kNoNode) visit(range.key(), slot);
    return;
  }
  KeyWalk walk(state, range);
  for (auto step = walk.next(); step != KeyWalk::Step::kEnd; step = walk.next()) {
    if (step == KeyWalk::Step::kKey && !visit(walk.key(), walk.slot())) return;
  }
}

}  // namespace topod::state
