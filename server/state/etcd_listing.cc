#include "server/state/etcd_listing.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <compare>
#include <utility>

#include "proto/error.h"
#include "server/state/etcd_deletions.h"
#include "server/state/etcd_keys.h"

namespace topod::state {

namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;
using SortTarget = etcd::RangeRequest::SortTarget;

// A new one begins behind so many bytes. Long enough to be sent well, and short enough to be
// searched and changed.
constexpr size_t kBlockBytes = size_t{64} * 1024;
// A number takes at most ten bytes, and its tag one.
constexpr size_t kNumberBytesMax = 11;

constexpr uint8_t tag_of_number(int field) { return static_cast<uint8_t>(field << 3); }
constexpr uint8_t tag_of_bytes(int field) { return static_cast<uint8_t>(field << 3 | 2); }

uint8_t* write_number(int field, int64_t value, uint8_t* out) {
  if (value == 0) return out;  // as it is read where it is missing
  *out++ = tag_of_number(field);
  return CodedOutputStream::WriteVarint64ToArray(static_cast<uint64_t>(value), out);
}

size_t size_of_bytes(std::string_view bytes) {
  if (bytes.empty()) return 0;
  return 1 + CodedOutputStream::VarintSize32(static_cast<uint32_t>(bytes.size())) + bytes.size();
}

uint8_t* write_bytes(int field, std::string_view bytes, uint8_t* out) {
  if (bytes.empty()) return out;
  *out++ = tag_of_bytes(field);
  out = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(bytes.size()), out);
  return CodedOutputStream::WriteRawToArray(bytes.data(), static_cast<int>(bytes.size()), out);
}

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

EtcdResult<bool> EtcdListing::go_on(const EtcdReader& reader, size_t work_bytes) {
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

EtcdListing::Shown EtcdListing::shown(NodeSlot slot, std::string_view key) const {
  const NodeFields& fields = state_->tree.fields(slot);
  return {.key = key,
          .value = state_->tree.data(slot).value_or(std::string_view{}),
          .create_revision = fields.czxid.value(),
          .mod_revision = fields.mzxid.value(),
          .version = version_of(fields),
          .lease = lease_of(fields)};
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

EtcdResult<void> EtcdListing::add(const Shown& key) {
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

bool EtcdListing::passes_filters(const Shown& key) const {
  const auto is_inside = [](int64_t revision, int64_t min, int64_t max) {
    return revision >= min && (max == 0 || revision <= max);
  };
  return is_inside(key.mod_revision, request_.min_mod_revision(), request_.max_mod_revision()) &&
         is_inside(key.create_revision, request_.min_create_revision(),
                   request_.max_create_revision());
}

// As a field of a RangeResponse that holds a KeyValue.
void EtcdListing::write(const Shown& shown, std::string& out) const {
  using etcd::KeyValue;
  const std::string_view key = shown.key;
  const bool has_value =
      !request_.keys_only() || request_.sort_target() == etcd::RangeRequest::VALUE;
  const std::string_view value = has_value ? shown.value : std::string_view{};
  std::array<uint8_t, 3 * kNumberBytesMax> numbers;
  uint8_t* end = numbers.data();
  end = write_number(KeyValue::kCreateRevisionFieldNumber, shown.create_revision, end);
  end = write_number(KeyValue::kModRevisionFieldNumber, shown.mod_revision, end);
  end = write_number(KeyValue::kVersionFieldNumber, shown.version, end);
  std::array<uint8_t, kNumberBytesMax> lease;
  uint8_t* const lease_end = write_number(KeyValue::kLeaseFieldNumber, shown.lease, lease.data());

  const auto size = static_cast<uint32_t>(size_of_bytes(key) + size_of_bytes(value) +
                                          static_cast<size_t>(end - numbers.data()) +
                                          static_cast<size_t>(lease_end - lease.data()));
  const size_t place = out.size();
  out.resize(place + 1 + CodedOutputStream::VarintSize32(size) + size);
  auto* next = reinterpret_cast<uint8_t*>(out.data() + place);
  *next++ = tag_of_bytes(etcd::RangeResponse::kKvsFieldNumber);
  next = CodedOutputStream::WriteVarint32ToArray(size, next);
  next = write_bytes(KeyValue::kKeyFieldNumber, key, next);
  next = std::copy(numbers.data(), end, next);
  next = write_bytes(KeyValue::kValueFieldNumber, value, next);
  std::copy(lease.data(), lease_end, next);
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
  std::array<uint8_t, 2 * kNumberBytesMax> numbers;
  uint8_t* end = numbers.data();
  end = write_number(etcd::RangeResponse::kMoreFieldNumber, matching_ > limit_ ? 1 : 0, end);
  end = write_number(etcd::RangeResponse::kCountFieldNumber, static_cast<int64_t>(count_), end);
  if (blocks_.empty()) blocks_.emplace_back();
  blocks_.back().append(numbers.data(), end);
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
