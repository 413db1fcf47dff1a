#include "server/state/etcd/key_walk.h"

#include <algorithm>
#include <utility>

#include "server/state/etcd/names.h"
#include "server/state/etcd/requests.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

// Visiting a znode takes about as long as writing so many bytes.
constexpr size_t kVisitWorkBytes = 128;
// Unescaping so many bytes of a path takes about as long as a visit.
constexpr size_t kVisitPathBytes = 32;
// A scan seeks by at most so many bytes of a name, because it looks up prefixes of them.
constexpr size_t kSeekBytesMax = 256;

// Whether the keys below this name sort behind the other name, as /a/b does behind /a-b.
bool has_keys_behind(std::string_view name, std::string_view other) {
  return other.size() > name.size() && static_cast<uint8_t>(other[name.size()]) < '/' &&
         other.starts_with(name);
}

// Of a child, or of its own data, which it may have got again.
Zxid loss_of(const NodeFields& fields, bool has_data) {
  return std::max(fields.pzxid, has_data ? fields.czxid : fields.mzxid);
}

}  // namespace

KeyWalk::KeyWalk(const State& state, KeyRange range) : state_(&state), range_(std::move(range)) {
  if (range_.is_single()) {
    apart_.insert(range_.key());
    return;
  }
  path_ = directory_of(state, range_);
  if (!path_.empty() && !may_be_key(path_)) return;
  const NodeSlot top = state.tree.find(path_);
  last_loss_ = top == kNoNode ? loss_above(path_) : state.tree.fields(top).pzxid;
  if (path_.starts_with(kKeysApart) && state.feature_level >= kWholeEtcdLevel) {
    if (top != kNoNode) push_gather(top);
    return;
  }
  // Of the root's children, one is hidden.
  if (top != kNoNode) open(top, !path_.empty() && range_.covers(path_ + '/'));
}

KeyWalk::Step KeyWalk::next() {
  count_work(1);
  if (items_.empty()) return apart_.empty() ? Step::kEnd : next_apart();
  Item item = items_.back();
  const NodeSlot slot = has_paused_ ? state_->tree.by_id(item.id) : item.slot;
  if (slot == kNoNode) {
    last_loss_ = state_->changed;  // its marks have gone with it
    if (item.kind == Kind::kScan) scans_.pop_back();
    items_.pop_back();
    return Step::kNone;
  }
  if (item.kind == Kind::kGather) {
    items_.pop_back();
    gather(slot);
    return Step::kNone;
  }
  if (item.kind == Kind::kScan) {
    items_.pop_back();
    item.slot = slot;
    Scan scan = std::move(scans_.back());
    scans_.pop_back();
    // Children that it has not reached may have gone.
    if (has_paused_) last_loss_ = std::max(last_loss_, state_->tree.fields(slot).pzxid);
    if (scan.does == Scan::Does::kGatherIrregular) {
      scan_irregular(item, std::move(scan));
    } else {
      scan_regular(item, std::move(scan));
    }
    return Step::kNone;
  }
  if (!apart_.empty()) {
    std::string place = path_.substr(0, item.path_size) + '/';
    place += state_->tree.name(slot);
    if (item.kind == Kind::kDirectory) place += '/';
    if (*apart_.begin() < place) return next_apart();
    apart_.erase(place);
  }
  items_.pop_back();
  has_begun_ = true;
  is_apart_ = false;
  is_in_directory_ = item.kind == Kind::kDirectory;
  path_.resize(item.path_size);
  path_ += '/';
  path_ += state_->tree.name(slot);
  if (is_in_directory_) {
    // What lay below it may have gone since, and left its mark here instead.
    if (has_paused_) last_loss_ = std::max(last_loss_, loss_at(slot));
    open(slot, item.is_covered);
    return Step::kNone;
  }
  slot_ = slot;
  // It may have become a directory.
  if (state_->tree.data(slot)) return Step::kKey;
  last_loss_ = state_->changed;
  return Step::kNone;
}

KeyWalk::Step KeyWalk::next_apart() {
  apart_key_ = std::move(apart_.extract(apart_.begin()).value());
  count_work(apart_key_.size() / kVisitPathBytes);
  has_begun_ = is_apart_ = true;
  slot_ = find_key(*state_, apart_key_);
  return slot_ == kNoNode ? Step::kNone : Step::kKey;
}

bool KeyWalk::has_passed(std::string_view key) const {
  if (!has_begun_) return false;
  if (is_apart_) return key <= apart_key_;
  return is_in_directory_ ? key < path_ + '/' : key <= path_;
}

void KeyWalk::count_work(size_t units) {
  work_bytes_ += units * kVisitWorkBytes;
  state_->work.add(units);
}

// Whether its key does not follow from its name.
bool KeyWalk::is_irregular(NodeSlot slot, bool is_in_queue) const {
  return (state_->feature_level >= kWholeEtcdLevel &&
          state_->tree.name(slot).starts_with(kEscape)) ||
         (is_in_queue && is_renamed(*state_, slot));
}

// The directory at `path_`.
void KeyWalk::open(NodeSlot directory, bool is_covered) {
  const Tree& tree = state_->tree;
  if (tree.index(directory) != nullptr) {
    return begin_scans(directory, Scan::Does::kList, path_ + '/', is_covered);
  }
  count_work(tree.child_count(directory));
  if (!is_covered) place_.assign(path_).push_back('/');
  const bool is_in_queue = is_queue(tree, directory);
  named_.clear();
  slots_.clear();
  for (NodeSlot slot = tree.first_child(directory); slot != kNoNode;
       slot = tree.next_sibling(slot)) {
    if (is_irregular(slot, is_in_queue)) {
      slots_.push_back(slot);
    } else {
      consider(slot, path_.size(), is_covered);
    }
  }
  push_named();
  for (const NodeSlot slot : slots_) push_gather(slot);
}

// Adds a regular child to `named_`, as far as it belongs to the range.
void KeyWalk::consider(NodeSlot slot, size_t path_size, bool is_covered) {
  const Tree& tree = state_->tree;
  const bool has_data = tree.data(slot).has_value();
  const std::string_view name = tree.name(slot);
  const NodeFields fields = tree.fields(slot);
  Item item{fields.id, slot, Kind::kKey, true, static_cast<uint32_t>(path_size)};
  bool is_inside = true;
  bool is_above = true;
  if (!is_covered) {
    place_.resize(path_size + 1);
    place_ += name;
    if (place_ == kZookeeperPath) return;
    is_inside = range_.contains(place_);
    place_ += '/';
    is_above = range_.meets(place_);
    item.is_covered = range_.covers(place_);
  }
  // It may have been a key of the range, or have had one below it.
  if (is_inside || is_above) last_loss_ = std::max(last_loss_, loss_of(fields, has_data));
  const bool is_directory = is_above && tree.child_count(slot) > 0;
  if (is_directory) {
    named_.push_back({name, item});
    named_.back().item.kind = Kind::kDirectory;
  }
  if (is_inside && has_data) named_.push_back({name, item});
}

// They are often in order already: a directory has its latest child first.
void KeyWalk::push_named() {
  if (!std::is_sorted(named_.begin(), named_.end(), is_after)) {
    std::sort(named_.begin(), named_.end(), is_after);
  }
  for (const Named& one : named_) items_.push_back(one.item);
}

void KeyWalk::push_gather(NodeSlot slot) {
  items_.push_back({state_->tree.id(slot), slot, Kind::kGather});
}

// What lies beside the range is passed over.
void KeyWalk::gather(NodeSlot slot) {
  const Tree& tree = state_->tree;
  const std::string path = tree.path(slot);
  count_work(1 + path.size() / kVisitPathBytes);
  std::string key = key_of(*state_, slot, path);
  const bool is_inside = !key.empty() && range_.contains(key);
  if (!key.empty() && !is_inside && !range_.meets(key + '/')) return;
  last_loss_ = std::max(last_loss_, loss_at(slot));
  if (tree.index(slot) != nullptr) {
    // Below another znode that has no key, names say nothing about keys: all are visited.
    const bool visits_all = key.empty() && path != kKeysApart;
    begin_scans(slot, Scan::Does::kGatherRegular, key.empty() ? "" : key + '/', visits_all);
  } else {
    count_work(tree.child_count(slot));
    for (NodeSlot at = tree.first_child(slot); at != kNoNode; at = tree.next_sibling(at))
      push_gather(at);
  }
  if (is_inside && tree.data(slot)) apart_.insert(std::move(key));
}

// ---- large directories -------------------------------------------------------------------------

void KeyWalk::begin_scans(NodeSlot directory, Scan::Does does, std::string prefix,
                          bool is_covered) {
  const Tree& tree = state_->tree;
  Scan scan{does, "", std::move(prefix)};
  if (!is_covered && range_.key().starts_with(scan.prefix)) {
    const std::string_view rest = std::string_view(range_.key()).substr(scan.prefix.size());
    scan.from = rest.substr(0, std::min(rest.find('/'), kSeekBytesMax));
    for (size_t size = 1; size < scan.from.size(); ++size) {
      const std::string_view name = rest.substr(0, size);
      const NodeSlot slot =
          has_keys_behind(name, scan.from) ? tree.child(directory, name) : kNoNode;
      if (slot != kNoNode) scan.earlier.push_back(tree.id(slot));
    }
  }
  const Item item{tree.id(directory), directory, Kind::kScan, is_covered};
  push_scan(item, std::move(scan));
  push_scan(item, {Scan::Does::kGatherIrregular, std::string(kEscape)});
}

void KeyWalk::push_scan(const Item& item, Scan scan) {
  items_.push_back(item);
  scans_.push_back(std::move(scan));
}

// Escaped names stand together, and the names of locks are digits, which come after them.
void KeyWalk::scan_irregular(const Item& item, Scan scan) {
  const bool is_in_queue = is_queue(state_->tree, item.slot);
  scan.from = state_->tree.children_from(item.slot, scan.from, slots_);
  count_work(slots_.size() * (is_in_queue ? 2 : 1));
  if (scan.from.starts_with(kEscape) || (is_in_queue && !scan.from.empty() && scan.from < ":")) {
    push_scan(item, std::move(scan));
  }
  for (const NodeSlot slot : slots_) {
    if (is_irregular(slot, is_in_queue)) push_gather(slot);
  }
}

void KeyWalk::scan_regular(const Item& item, Scan scan) {
  const Tree& tree = state_->tree;
  const std::string from = scan.from;
  scan.from = tree.children_from(item.slot, from, slots_);
  std::reverse(slots_.begin(), slots_.end());
  for (const NodeId id : std::exchange(scan.earlier, {})) {
    if (const NodeSlot slot = tree.by_id(id); slot != kNoNode) slots_.push_back(slot);
  }
  const bool is_in_queue = is_queue(tree, item.slot);
  count_work(slots_.size() * (is_in_queue ? 2 : 1));
  std::erase_if(slots_, [&](NodeSlot slot) { return is_irregular(slot, is_in_queue); });
  place_.assign(scan.prefix).append(scan.from);
  const bool goes_on =
      !scan.from.empty() && (item.is_covered || place_ <= range_.key() || range_.contains(place_));
  if (scan.does == Scan::Does::kGatherRegular) {
    if (goes_on) push_scan(item, std::move(scan));
    for (const NodeSlot slot : slots_) push_gather(slot);
    return;
  }
  named_.clear();
  for (const NodeSlot slot : slots_) consider(slot, scan.prefix.size() - 1, item.is_covered);
  std::erase_if(named_, [&](const Named& one) {
    if (one.item.kind == Kind::kKey) return one.name < from;
    if (!goes_on || !has_keys_behind(one.name, scan.from)) return false;
    scan.earlier.push_back(one.item.id);
    return true;
  });
  if (goes_on) push_scan(item, std::move(scan));
  push_named();
}

// ---- marks of deletions ------------------------------------------------------------------------

Zxid KeyWalk::loss_at(NodeSlot slot) const {
  return loss_of(state_->tree.fields(slot), state_->tree.data(slot).has_value());
}

// At this directory, or the nearest one that exists.
Zxid KeyWalk::loss_above(std::string_view directory) const {
  const Tree& tree = state_->tree;
  NodeSlot slot = tree.find(directory);
  for (; slot == kNoNode; slot = tree.find(directory)) directory = parent_path(directory);
  return tree.fields(slot).pzxid;
}

Zxid KeyWalk::last_loss() const {
  if (!range_.is_single()) return last_loss_;
  const std::string path = place_of(*state_, range_.key());
  if (!may_be_key(path)) return Zxid{};
  const NodeSlot slot = state_->tree.find(path);
  return slot != kNoNode ? loss_at(slot) : loss_above(queue_of(parent_path(path)));
}

// By their names, where that of a directory ends with a slash.
bool KeyWalk::is_after(const Named& a, const Named& b) {
  const size_t common = std::min(a.name.size(), b.name.size());
  const int difference = a.name.substr(0, common).compare(b.name.substr(0, common));
  if (difference != 0) return difference > 0;
  const auto next_byte = [&](const Named& one) {
    if (one.name.size() > common) return static_cast<int>(static_cast<uint8_t>(one.name[common]));
    return one.item.kind == Kind::kDirectory ? int{'/'} : -1;
  };
  return next_byte(a) > next_byte(b);
}

}  // namespace topod::state
