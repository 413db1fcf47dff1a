#include "server/state/etcd/deletions.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "proto/base/codecs.h"
#include "proto/base/mutants.h"
#include "proto/base/text.h"
#include "server/state/etcd/changes.h"
#include "server/state/etcd/names.h"
#include "server/state/etcd/requests.h"
#include "server/state/path.h"
#include "server/state/tree_writer.h"

namespace topod::state {

namespace {

// A block takes no more lines once it has so much: each of them copies it.
constexpr size_t kDeletionsBlockBytes = 1'000;
// A key or an access control list that needs more is left out, like all before it.
constexpr size_t kDeletionLineBytesMax = size_t{64} * 1024;

NodeSlot list_in(const State& state) {
  const NodeSlot list = state.tree.by_id(state.deletions);
  if (list == kNoNode) return kNoNode;
  const NodeFields fields = state.tree.fields(list);
  const bool is_untouched =
      fields.version == kServerOwnedVersion && fields.aversion == 0 && fields.pzxid == fields.czxid;
  return is_untouched ? list : kNoNode;
}

// The newest one has the age 0. kNoNode: it was lost with a damaged disk.
NodeSlot block_of(const Tree& tree, NodeSlot list, int64_t age) {
  return tree.child(list, std::to_string(tree.fields(list).children_created - 1 - age));
}

// ---- lines -----------------------------------------------------------------------------------

void append_line(const State& state, const KeyChange& change, std::string& lines) {
  char digits[17];
  lines.append(digits,
               std::to_chars(digits, digits + sizeof digits, state.changed.value(), 16).ptr);
  lines.append(" ").append(path_of_key(change.key));
  if (const Acl& acl = state.acls.get(change.acl); !permits_anyone(acl, kPermRead)) {
    lines += '\t' + to_hex(serialize_acl(acl));
  }
  lines += '\n';
}

// Nothing: it is of another range, or a super identity has written whatever he liked.
std::optional<Deletion> deletion_in(std::string_view line, const KeyRange& range) {
  const size_t space = line.find(" /");
  int64_t zxid = 0;
  if (space == line.npos || !parse_integer(line.substr(0, space), zxid, 16)) return std::nullopt;
  line.remove_prefix(space + 1);
  const size_t tab = line.find('\t');
  Deletion deletion{Zxid(zxid), key_at(std::string(line.substr(0, tab)))};
  if (deletion.key.empty() || !range.contains(deletion.key)) return std::nullopt;
  if (tab == line.npos) return deletion;
  std::string bytes;
  for (size_t at = tab + 1; at < line.size(); at += 2) {
    uint8_t byte = 0;
    if (!parse_integer(line.substr(at, 2), byte, 16)) return std::nullopt;
    bytes += static_cast<char>(byte);
  }
  const auto acl = parse_acl(bytes);
  if (!acl) return std::nullopt;
  deletion.acl = with_subjects_meant(*acl);
  return deletion;
}

// ---- writing ---------------------------------------------------------------------------------

// All zxids that it sets are that of the last change, which so stays the greatest in the tree.
class DeletionsWriter {
 public:
  DeletionsWriter(State& state, int64_t time_ms)
      : state_(state), tree_(state.tree), writer_(state), time_ms_(time_ms) {}

  // Replaces any znode that has the list's name. No deletion after `known_after` is missing.
  void begin(Zxid known_after) {
    if (const NodeSlot other = tree_.find(kDeletedPath); other != kNoNode) {
      writer_.remove_subtree(other);
    }
    const NodeSlot list = add(tree_.find(kZookeeperPath), last_component(kDeletedPath));
    state_.deletions = tree_.id(list);
    add(list, "0");  // an empty directory could be deleted by anybody
    NodeFields fields = tree_.fields(list);
    fields.mzxid = known_after;
    writer_.set_fields(list, fields);
  }

  void append(NodeSlot list, std::string_view lines) {
    while (!lines.empty()) {
      NodeSlot block = block_of(tree_, list, 0);
      if (block == kNoNode) return begin(state_.changed);
      if (tree_.data_length(block) >= kDeletionsBlockBytes) {
        block = add(list, std::to_string(tree_.fields(list).children_created));
      }
      const size_t room = kDeletionsBlockBytes - tree_.data_length(block);
      const size_t taken = lines.find('\n', std::min(room, lines.size()) - 1) + 1;
      std::string text;
      text.reserve(tree_.data_length(block) + taken);
      text.append(tree_.data(block).value_or(std::string_view{})).append(lines.substr(0, taken));
      writer_.set_data(block, text);
      raise_mzxid(block, state_.changed);
      lines.remove_prefix(taken);
    }
    while (tree_.subtree(list).data_bytes > kDeletionsBytesMax) {
      const NodeSlot oldest = block_of(tree_, list, int64_t{tree_.child_count(list)} - 1);
      if (oldest == kNoNode || tree_.child_count(list) == 1) return begin(state_.changed);
      raise_mzxid(list, tree_.fields(oldest).mzxid);
      writer_.remove_subtree(oldest);
    }
  }

  void raise_mzxid(NodeSlot slot, Zxid zxid) {
    NodeFields fields = tree_.fields(slot);
    fields.mzxid = std::max(fields.mzxid, zxid);
    writer_.set_fields(slot, fields);
  }

 private:
  NodeSlot add(NodeSlot parent, std::string_view name) {
    NodeFields fields;
    fields.czxid = fields.mzxid = fields.pzxid = state_.changed;
    fields.ctime_ms = fields.mtime_ms = time_ms_;
    fields.version = kServerOwnedVersion;
    fields.acl = writer_.intern(world_acl(0));
    return writer_.add_child(parent, name, std::string_view{}, fields);
  }

  State& state_;
  Tree& tree_;
  TreeWriter writer_;
  int64_t time_ms_;
};

}  // namespace

bool lists_deletions(const State& state) { return list_in(state) != kNoNode; }

Zxid deletions_listed_after(const State& state) {
  const NodeSlot list = list_in(state);
  return list == kNoNode ? state.changed : state.tree.fields(list).mzxid;
}

void begin_listing_deletions(State& state, Zxid zxid, int64_t time_ms) {
  if (state.feature_level < kWholeEtcdLevel || lists_deletions(state)) return;
  Zxid known_after = state.changed;
  if (state.feature_level >= kListRevisionLevel) {
    const bool has_had_keys = state.tree.fields(state.tree.root()).pzxid != Zxid{};
    if (!has_had_keys) known_after = Zxid{};
    state.changed = zxid;
  }
  DeletionsWriter(state, time_ms).begin(known_after);
}

void list_deletions(State& state, int64_t time_ms, const Effects& effects) {
  const NodeSlot list = list_in(state);
  if (list == kNoNode || state.feature_level < kWholeEtcdLevel) return;
  DeletionsWriter writer(state, time_ms);
  std::vector<KeyChange> deleted;
  size_t least_bytes = 0;  // of their lines: no path is shorter than its key
  const size_t digits =
      (static_cast<size_t>(std::bit_width(static_cast<uint64_t>(state.changed.value()))) + 3) / 4;
  const auto collect = [&](KeyChange&& change) {
    if (change.slot != kNoNode || MUTANT(EtcdDeletionUnlisted)) return true;
    least_bytes += digits + change.key.size() + 2;
    deleted.push_back(std::move(change));
    return least_bytes <= kDeletionsBytesMax;
  };
  for_each_key_change(state, effects, std::cref(collect), state.feature_level >= kLockNamesLevel);
  if (least_bytes > kDeletionsBytesMax) return writer.raise_mzxid(list, state.changed);
  sort_key_changes(state, effects, deleted);
  std::string lines;
  for (const KeyChange& change : deleted) {
    state.work.add(1);
    const size_t before = lines.size();
    append_line(state, change, lines);
    if (lines.size() - before > kDeletionLineBytesMax || lines.size() > kDeletionsBytesMax) {
      return writer.raise_mzxid(list, state.changed);
    }
  }
  writer.append(list, lines);
}

Deletions find_deletions(const State& state, const KeyRange& range, Zxid from, Zxid until) {
  const Tree& tree = state.tree;
  const NodeSlot list = list_in(state);
  if (list == kNoNode) return {.known_after = state.changed};
  Deletions deletions{.known_after = tree.fields(list).mzxid};
  for (int64_t age = 0; age < tree.child_count(list); ++age) {
    const NodeSlot block = block_of(tree, list, age);
    if (block == kNoNode) return {.known_after = state.changed};
    if (tree.fields(block).mzxid < from) break;
    deletions.read_bytes += tree.data_length(block);
    for (const std::string_view line : split(tree.data(block).value_or(""), '\n')) {
      state.work.add(1);
      std::optional<Deletion> one = deletion_in(line, range);
      if (one && one->zxid >= from && one->zxid <= until) {
        deletions.found.push_back(std::move(*one));
      }
    }
  }
  return deletions;
}

}  // namespace topod::state
