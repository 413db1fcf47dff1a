#include "server/state/etcd/listing.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "proto/base/error.h"
#include "server/state/etcd/deletions.h"
#include "server/state/etcd/keys.h"
#include "server/state/rewind_mark.h"

namespace topod::state {

namespace {

using google::protobuf::io::CodedInputStream;

// Sorting a row, or writing it in the end, takes about as long as writing so many bytes.
constexpr size_t kRowWorkBytes = 128;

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

}  // namespace

EtcdListing::EtcdListing(const State& state, etcd::RangeRequest request, Use use)
    : state_(&state),
      request_(std::move(request)),
      limit_(request_.limit() > 0 ? static_cast<uint64_t>(request_.limit()) : UINT64_MAX),
      is_filtered_(request_.min_mod_revision() != 0 || request_.max_mod_revision() != 0 ||
                   request_.min_create_revision() != 0 || request_.max_create_revision() != 0),
      is_in_key_order_(request_.count_only() ||
                       (request_.sort_target() == etcd::RangeRequest::KEY &&
                        request_.sort_order() != etcd::RangeRequest::DESCEND)),
      use_(use),
      walk_(state, KeyRange(request_.key(), request_.range_end())),
      known_after_(state.changed),
      rows_(RowOrder{request_.sort_order() == etcd::RangeRequest::DESCEND}) {}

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
  for (work_bytes_ = 0; !has_all_keys_ || !rows_.empty();) {
    if (work_bytes_ >= work_bytes) return false;
    if (has_all_keys_) {
      write_first_row();
      continue;
    }
    switch (walk_.next()) {
      case KeyWalk::Step::kKey:
        TRY(add_found(reader));
        TRY(end_page_if_full());
        break;
      case KeyWalk::Step::kNone: break;
      case KeyWalk::Step::kEnd:
        TRY(finish());
        has_all_keys_ = true;
        break;
    }
    work_bytes_ += walk_.take_work_bytes();
  }
  return true;
}

void EtcdListing::count_bytes(size_t bytes) {
  work_bytes_ += bytes;
  state_->work.add_item(bytes);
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
  if (!is_readable(reader, walk_.slot())) return tl::unexpected(etcd::kDenied);
  return add(shown(walk_.slot(), key));
}

// Most keys of a range have the same ACL, which is checked once.
bool EtcdListing::is_readable(const EtcdReader& reader, NodeSlot slot) {
  const Tree& tree = state_->tree;
  if (std::exchange(sampled_at_, state_->applied) != state_->applied) acl_samples_.clear();
  const auto has_same_acl = [&](NodeSlot sample) { return tree.acl(sample) == tree.acl(slot); };
  if (std::ranges::any_of(acl_samples_, has_same_acl)) return true;
  if (!may_read(*state_, reader, slot)) return false;
  if (has_all_acl_samples()) acl_samples_.push_back(slot);
  return true;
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
  if (!is_in_key_order_) return add_row(key);
  if (matching_ > limit_) return {};
  if (matching_ == limit_) last_ = key.key;
  std::string& block = last_piece(blocks_);
  const size_t before = block.size();
  write(key, block);
  bytes_ += block.size() - before;
  count_bytes(block.size() - before);
  if (bytes_ > kEtcdAnswerBytesMax) return tl::unexpected(etcd::kAnswerTooLong);
  return {};
}

bool EtcdListing::RowOrder::operator()(const Row& a, const Row& b) const {
  return descends ? std::tie(b.number, b.value) < std::tie(a.number, a.value)
                  : std::tie(a.number, a.value) < std::tie(b.number, b.value);
}

EtcdResult<void> EtcdListing::add_row(const ShownKey& key) {
  Row row;
  const bool is_by_value = request_.sort_target() == etcd::RangeRequest::VALUE;
  switch (request_.sort_target()) {
    case etcd::RangeRequest::VERSION: row.number = key.version; break;
    case etcd::RangeRequest::CREATE: row.number = key.create_revision; break;
    case etcd::RangeRequest::MOD: row.number = key.mod_revision; break;
    case etcd::RangeRequest::VALUE: row.value = key.value; break;
    default: row.number = static_cast<int64_t>(matching_); break;  // keys arrive in their order
  }
  const auto size_of = [&](const Row& one) {
    return one.field.size() + (request_.keys_only() ? one.value.size() : 0);
  };
  const bool is_kept = rows_.size() < limit_ || rows_.key_comp()(row, *rows_.rbegin());
  if (is_kept || use_ == Use::kLogEntry) write(key, row.field);
  count_bytes(kRowWorkBytes + row.field.size() + row.value.size());
  if (use_ == Use::kLogEntry) {
    std::string with_value;
    if (is_by_value && request_.keys_only())
      append_key(etcd::RangeResponse::kKvsFieldNumber, key, with_value);
    bytes_ += std::max(row.field.size(), with_value.size());
  } else if (is_kept) {
    bytes_ += size_of(row);
    if (rows_.size() == limit_) bytes_ -= size_of(*rows_.rbegin());
  }
  if (bytes_ > kEtcdAnswerBytesMax) return tl::unexpected(etcd::kAnswerTooLong);
  if (!is_kept) return {};
  if (rows_.size() == limit_) rows_.erase(std::prev(rows_.end()));
  rows_.insert(std::move(row));
  return {};
}

void EtcdListing::write_first_row() {
  count_bytes(kRowWorkBytes + rows_.begin()->field.size());
  last_piece(blocks_) += rows_.begin()->field;
  rows_.erase(rows_.begin());
}

EtcdResult<void> EtcdListing::finish() {
  while (!earlier_.empty()) TRY(add_first_earlier());
  const bool has_lost_no_key =
      (walk_.range().is_single() && count_ == 1) || walk_.last_loss() <= Zxid(request_.revision());
  return has_lost_no_key ? EtcdResult<void>() : check_listed_deletions();
}

// A page that has reached the limit is the last one, and goes on to count the remaining keys.
EtcdResult<void> EtcdListing::end_page_if_full() {
  if (bytes_ < page_bytes_ || matching_ >= limit_ || walk_.range().is_single()) return {};
  has_all_keys_ = has_next_page_ = true;
  return check_listed_deletions();
}

// No key of the range may have been deleted between its revision and the start of the history.
EtcdResult<void> EtcdListing::check_listed_deletions() const {
  const Zxid revision(request_.revision());
  if (!is_of_the_past() || revision >= known_after_) return {};
  const Deletions listed =
      find_deletions(*state_, walk_.range(), Zxid(revision.value() + 1), known_after_);
  if (listed.known_after <= revision && listed.found.empty()) return {};
  return tl::unexpected(etcd::kCompacted);
}

std::optional<etcd::RangeRequest> EtcdListing::next_page() const {
  if (!has_next_page_) return std::nullopt;
  etcd::RangeRequest next = request_;
  next.set_key(walk_.key() + '\0');
  if (next.limit() > 0) next.set_limit(static_cast<int64_t>(limit_ - matching_));
  return next;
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
  if (request_.keys_only()) shown.value = {};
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
  if (!is_in_key_order_) return false;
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
  if (limit_ != UINT64_MAX) {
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

EtcdBody EtcdListing::take() {
  if (has_next_page_) return std::move(blocks_);
  if (blocks_.empty()) blocks_.emplace_back();
  std::string& last = blocks_.back();
  append_number(etcd::RangeResponse::kMoreFieldNumber, matching_ > limit_ ? 1 : 0, last);
  append_number(etcd::RangeResponse::kCountFieldNumber, static_cast<int64_t>(count()), last);
  return std::move(blocks_);
}

}  // namespace topod::state
