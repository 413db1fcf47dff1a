#include "server/state/etcd/listing.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <compare>
#include <utility>

#include "proto/base/error.h"
#include "server/state/etcd/deletions.h"
#include "server/state/etcd/keys.h"
#include "server/state/rewind_mark.h"

namespace topod::state {

namespace {

using google::protobuf::io::CodedInputStream;
using SortTarget = etcd::RangeRequest::SortTarget;

// A new one begins behind so many bytes. Long enough to be sent well, and short enough to be
// searched and changed.
constexpr size_t kBlockBytes = size_t{64} * 1024;

// A field of a block: its whole length, and the key in it.
struct Written {
  size_t size = 0;
  std::string_view key;
};

Written written_at(std::string_view block, size_t place) {
  const auto* const bytes = reinterpret_cast<const uint8_t*>(block.data() + place);
  CodedInputStream in(bytes, static_cast<int>(block.size() - place));
  uint32_t size = 0;
  uint32_t key_size = 0;
  in.ReadTag();
  in.ReadVarint32(&size);
  const auto before = static_cast<size_t>(in.CurrentPosition());
  in.ReadTag();
  in.ReadVarint32(&key_size);
  return {before + size, block.substr(place + static_cast<size_t>(in.CurrentPosition()), key_size)};
}

std::strong_ordering order(SortTarget target, const etcd::KeyValue& a, const etcd::KeyValue& b) {
  switch (target) {
    case SortTarget::RangeRequest_SortTarget_VERSION: return a.version() <=> b.version();
    case SortTarget::RangeRequest_SortTarget_CREATE:
      return a.create_revision() <=> b.create_revision();
    case SortTarget::RangeRequest_SortTarget_MOD: return a.mod_revision() <=> b.mod_revision();
    case SortTarget::RangeRequest_SortTarget_VALUE: return a.value() <=> b.value();
    default: return a.key() <=> b.key();
  }
}

}  // namespace

EtcdListing::EtcdListing(const State& state, etcd::RangeRequest request)
    : state_(&state),
      request_(std::move(request)),
      limit_(request_.limit() > 0 ? static_cast<uint64_t>(request_.limit()) : UINT64_MAX),
      is_filtered_(request_.min_mod_revision() != 0 || request_.max_mod_revision() != 0 ||
                   request_.min_create_revision() != 0 || request_.max_create_revision() != 0),
      is_sorted_(request_.sort_target() == etcd::RangeRequest::KEY &&
                 request_.sort_order() != etcd::RangeRequest::DESCEND),
      walk_(state, KeyRange(request_.key(), request_.range_end())),
      known_after_(state.changed) {}

// Only reads call this. A range inside a logged transaction ignores the floor of a rewind, because
// its result must be the same in every version that shares the feature level.
void EtcdListing::knows_after(Zxid revision) {
  known_after_ = revision;
  floor_ = rewind_floor(*state_);
}

EtcdResult<bool> EtcdListing::step(const EtcdReader& reader, size_t work_bytes) {
  if (is_of_the_past() && Zxid(request_.revision()) < floor_) {
    return tl::unexpected(etcd::kCompacted);
  }
  if (Zxid(request_.revision()) > std::max(state_->applied, kFirstRevision)) {
    return tl::unexpected(etcd::kFutureRevision);
  }
  const size_t before = bytes_;
  for (size_t work = 0; bytes_ - before + work < work_bytes; work += KeyWalk::kStepWorkBytes) {
    switch (walk_.next()) {
      case KeyWalk::Step::kKey: TRY(add_found(reader)); break;
      case KeyWalk::Step::kNone: break;
      case KeyWalk::Step::kEnd: TRY(finish()); return true;
    }
  }
  return false;
}

ShownKey EtcdListing::shown(NodeSlot slot, std::string_view key) const {
  const Tree& tree = state_->tree;
  return shown_as(key, tree.data(slot).value_or(std::string_view{}), tree.fields(slot));
}

EtcdResult<void> EtcdListing::add_found(const EtcdReader& reader) {
  const std::string& key = walk_.key();
  while (!earlier_.empty() && earlier_.begin()->first <= key) {
    const bool is_instead = earlier_.begin()->first == key;
    TRY(add_first_earlier());
    if (is_instead) return {};
  }
  if (!may_read(*state_, reader, walk_.slot())) return tl::unexpected(etcd::kDenied);
  return add(shown(walk_.slot(), key));
}

EtcdResult<void> EtcdListing::add_first_earlier() {
  const Earlier earlier = std::move(earlier_.extract(earlier_.begin()).mapped());
  if (!earlier.before) return {};
  if (!earlier.may_read) return tl::unexpected(etcd::kDenied);
  const etcd::KeyValue& was = *earlier.before;
  return add({was.key(), was.value(), was.create_revision(), was.mod_revision(), was.version(),
              was.lease()});
}

EtcdResult<void> EtcdListing::add(const ShownKey& key) {
  // It has changed before the history begins.
  if (is_of_the_past() && key.mod_revision > request_.revision()) {
    return tl::unexpected(etcd::kCompacted);
  }
  ++count_;
  if (request_.count_only()) return {};
  if (is_filtered_ && !passes_filters(key)) return {};
  ++matching_;
  if (is_sorted_ && matching_ > limit_) return {};
  if (matching_ == limit_) last_ = key.key;
  if (blocks_.empty() || blocks_.back().size() >= kBlockBytes) {
    const bool is_long = !blocks_.empty();
    blocks_.emplace_back();
    if (is_long) blocks_.back().reserve(kBlockBytes + kBlockBytes / 8);
  }
  std::string& block = blocks_.back();
  const size_t before = block.size();
  write(key, block);
  bytes_ += block.size() - before;
  if (bytes_ > kEtcdAnswerBytesMax) return tl::unexpected(etcd::kAnswerTooLong);
  return {};
}

// Before the history begins, no key of the range may have been deleted either.
EtcdResult<void> EtcdListing::finish() {
  while (!earlier_.empty()) TRY(add_first_earlier());
  const Zxid revision(request_.revision());
  if (!is_of_the_past() || revision >= known_after_) return {};
  if ((walk_.range().is_single() && count_ == 1) || walk_.last_loss() <= revision) return {};
  const Deletions listed =
      find_deletions(*state_, walk_.range(), Zxid(revision.value() + 1), known_after_);
  if (listed.known_after <= revision && listed.found.empty()) return {};
  return tl::unexpected(etcd::kCompacted);
}

bool EtcdListing::passes_filters(const ShownKey& key) const {
  const auto is_inside = [](int64_t revision, int64_t min, int64_t max) {
    return revision >= min && (max == 0 || revision <= max);
  };
  return is_inside(key.mod_revision, request_.min_mod_revision(), request_.max_mod_revision()) &&
         is_inside(key.create_revision, request_.min_create_revision(),
                   request_.max_create_revision());
}

// As a field of a RangeResponse that holds a KeyValue.
void EtcdListing::write(ShownKey shown, std::string& out) const {
  if (request_.keys_only() && request_.sort_target() != etcd::RangeRequest::VALUE) shown.value = {};
  append_key(etcd::RangeResponse::kKvsFieldNumber, shown, out);
}

// ---- changes meanwhile -----------------------------------------------------------------------

// Its first change tells.
bool EtcdListing::needs_past_of(std::string_view key) const {
  return walk_.range().contains(key) && !walk_.has_passed(key) && !earlier_.contains(key);
}

void EtcdListing::was(std::string_view key, std::optional<etcd::KeyValue> before, bool may_read) {
  earlier_.emplace(key, Earlier{std::move(before), may_read});
}

bool EtcdListing::changed(const EtcdReader& reader, std::string_view key, bool is_new,
                          bool is_deletion) {
  if (!walk_.range().contains(key)) return true;
  if (!walk_.has_passed(key)) {
    // Deleted and made again by one request, it is not where the walk expects it.
    if (!is_deletion) walk_.add(key);
    return true;
  }
  const NodeSlot slot = find_key(*state_, key);
  if (slot != kNoNode && !may_read(*state_, reader, slot)) return false;
  count_ += is_new ? 1 : 0;
  count_ -= is_deletion ? 1 : 0;
  if (request_.count_only()) return true;
  if (is_filtered_) return false;
  matching_ = count_;
  if (is_sorted_ && limit_ != UINT64_MAX) {
    if (!last_.empty() && key > last_) return true;
    // The limit lies elsewhere now.
    if (is_new || is_deletion) return false;
  }
  replace(slot, key);
  return true;
}

// Writes a key anew, or for the first time, or removes it.
void EtcdListing::replace(NodeSlot slot, std::string_view key) {
  auto block = std::upper_bound(
      blocks_.begin(), blocks_.end(), key,
      [](std::string_view one, const std::string& next) { return one < written_at(next, 0).key; });
  if (block != blocks_.begin()) --block;
  if (block == blocks_.end()) block = blocks_.emplace(block);
  size_t place = 0;
  size_t size = 0;
  while (place < block->size()) {
    const Written written = written_at(*block, place);
    if (written.key == key) size = written.size;
    if (written.key >= key) break;
    place += written.size;
  }
  std::string bytes;
  if (slot != kNoNode) write(shown(slot, key), bytes);
  block->replace(place, size, bytes);
  bytes_ += bytes.size() - size;
  if (block->empty()) blocks_.erase(block);
}

// ---- the end -----------------------------------------------------------------------------------

std::vector<std::string> EtcdListing::take() {
  if (!is_sorted_) sort();
  if (blocks_.empty()) blocks_.emplace_back();
  std::string& last = blocks_.back();
  append_number(etcd::RangeResponse::kMoreFieldNumber, matching_ > limit_ ? 1 : 0, last);
  append_number(etcd::RangeResponse::kCountFieldNumber, static_cast<int64_t>(count_), last);
  return std::move(blocks_);
}

// They have been written in ascending order of their keys.
void EtcdListing::sort() {
  etcd::RangeResponse response;
  for (const std::string& block : std::exchange(blocks_, {})) response.MergeFromString(block);
  auto& found = *response.mutable_kvs();
  const SortTarget target = request_.sort_target();
  const bool descends = request_.sort_order() == etcd::RangeRequest::DESCEND;
  std::stable_sort(found.pointer_begin(), found.pointer_end(),
                   [&](const etcd::KeyValue* a, const etcd::KeyValue* b) {
                     return descends ? order(target, *b, *a) < 0 : order(target, *a, *b) < 0;
                   });
  const auto size = static_cast<uint64_t>(found.size());
  if (size > limit_)
    found.DeleteSubrange(static_cast<int>(limit_), static_cast<int>(size - limit_));
  if (request_.keys_only()) {
    for (etcd::KeyValue& one : found) one.clear_value();
  }
  blocks_.push_back(response.SerializeAsString());
}

}  // namespace topod::state
