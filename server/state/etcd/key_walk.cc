#include "server/state/etcd/key_walk.h"

#include <algorithm>
#include <utility>

#include "server/state/etcd/names.h"
#include "server/state/etcd/requests.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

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
    if (top != kNoNode) gather(top);
    return;
  }
  // Of the root's children, one is hidden.
  if (top != kNoNode) open(top, !path_.empty() && range_.covers(path_ + '/'));
}

KeyWalk::Step KeyWalk::next() {
  has_begun_ = true;
  if (items_.empty()) return apart_.empty() ? Step::kEnd : next_apart();
  const Item item = items_.back();
  const NodeSlot slot = has_paused_ ? state_->tree.by_id(item.id) : item.slot;
  if (slot == kNoNode) {
    last_loss_ = state_->changed;  // its marks have gone with it
    items_.pop_back();
    return Step::kNone;
  }
  if (!apart_.empty()) {
    std::string place = path_.substr(0, item.path_size) + '/';
    place += state_->tree.name(slot);
    if (item.is_directory) place += '/';
    if (*apart_.begin() < place) return next_apart();
    apart_.erase(place);
  }
  items_.pop_back();
  is_apart_ = false;
  is_in_directory_ = item.is_directory;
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
  is_apart_ = true;
  slot_ = find_key(*state_, apart_key_);
  return slot_ == kNoNode ? Step::kNone : Step::kKey;
}

bool KeyWalk::has_passed(std::string_view key) const {
  if (!has_begun_) return false;
  if (is_apart_) return key <= apart_key_;
  return is_in_directory_ ? key <= path_ + '/' : key <= path_;
}

void KeyWalk::open(NodeSlot directory, bool is_covered) {
  const Tree& tree = state_->tree;
  const size_t path_size = path_.size();
  named_.clear();
  if (is_covered) named_.reserve(tree.child_count(directory));
  for (NodeSlot slot = tree.first_child(directory); slot != kNoNode;
       slot = tree.next_sibling(slot)) {
    const bool has_children = tree.child_count(slot) > 0;
    const bool has_data = tree.data(slot).has_value();
    const std::string_view name = tree.name(slot);
    if (name.starts_with(kEscape) && state_->feature_level >= kWholeEtcdLevel) {
      gather(slot);
      continue;
    }
    const NodeFields fields = tree.fields(slot);
    if (fields.kind == NodeKind::kEphemeral && is_renamed(*state_, slot)) {
      if (!has_data) continue;
      std::string key = key_of(*state_, slot, tree.path(slot));
      if (range_.contains(key)) apart_.insert(std::move(key));
      continue;
    }
    Item item{fields.id, slot, static_cast<uint32_t>(path_size), false, true};
    bool is_key = has_data;
    bool is_directory = has_children;
    bool is_near = true;  // it may have been a key of the range, or have had one below it
    if (!is_covered) {
      path_.resize(path_size);
      path_ += '/';
      path_ += name;
      if (path_ == kZookeeperPath) continue;
      const bool is_inside = range_.contains(path_);
      path_ += '/';
      const bool is_above = range_.meets(path_);
      is_key = is_key && is_inside;
      is_directory = is_directory && is_above;
      is_near = is_inside || is_above;
      item.is_covered = range_.covers(path_);
    }
    if (is_near) last_loss_ = std::max(last_loss_, loss_of(fields, has_data));
    if (is_key) named_.push_back({0, name, item});
    item.is_directory = true;
    if (is_directory) named_.push_back({0, name, item});
  }
  path_.resize(path_size);
  if (named_.size() > 1) sort(named_);
  for (const Named& one : named_) items_.push_back(one.item);
}

// Names that stand for other bytes sort like those. What lies beside the range is passed over.
void KeyWalk::gather(NodeSlot top) {
  const Tree& tree = state_->tree;
  tree.for_each_in_subtree(top, [&](NodeSlot slot) {
    std::string key = key_of(*state_, slot, tree.path(slot));
    const bool is_inside = !key.empty() && range_.contains(key);
    if (!key.empty() && !is_inside && !range_.meets(key + '/')) return false;
    last_loss_ = std::max(last_loss_, loss_at(slot));
    if (is_inside && tree.data(slot)) apart_.insert(std::move(key));
    return true;
  });
}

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
  if (a.order != b.order) return a.order > b.order;
  const size_t common = std::min(a.name.size(), b.name.size());
  const int difference = a.name.substr(0, common).compare(b.name.substr(0, common));
  if (difference != 0) return difference > 0;
  const auto next_byte = [&](const Named& one) {
    if (one.name.size() > common) return static_cast<int>(static_cast<uint8_t>(one.name[common]));
    return one.item.is_directory ? int{'/'} : -1;
  };
  return next_byte(a) > next_byte(b);
}

// Names in a large directory often begin alike, and lie far apart in memory. So they are compared
// by the eight bytes behind their common beginning first.
void KeyWalk::sort(std::vector<Named>& named) {
  // As they mostly are: a directory has its latest child first.
  if (std::is_sorted(named.begin(), named.end(), is_after)) return;
  std::string_view common = named.front().name;
  for (const Named& one : named) {
    const auto end =
        std::mismatch(common.begin(), common.end(), one.name.begin(), one.name.end()).first;
    common = common.substr(0, static_cast<size_t>(end - common.begin()));
  }
  for (Named& one : named) {
    for (size_t at = common.size(); at < common.size() + sizeof one.order; ++at) {
      uint8_t byte = 0;
      if (at < one.name.size()) byte = static_cast<uint8_t>(one.name[at]);
      if (at == one.name.size() && one.item.is_directory) byte = '/';
      one.order = one.order << 8 | byte;
    }
  }
  std::sort(named.begin(), named.end(), is_after);
}

}  // namespace topod::state
