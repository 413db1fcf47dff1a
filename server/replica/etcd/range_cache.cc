#include "server/replica/etcd/range_cache.h"

#include <algorithm>
#include <utility>

namespace topod::replica {

namespace {
constexpr size_t kCachedRangesMax = 8;
// One response may take this part of maxUnsentBytesTotal, as a divisor.
constexpr size_t kCachedRangeShare = 128;
constexpr int64_t kCachedRangeIdleMs = 1'000;
}  // namespace

const EtcdRangeCache::Body* EtcdRangeCache::find(const etcd::RangeRequest& request,
                                                 const state::EtcdReader& reader) {
  const auto is_readable = [&](state::NodeSlot slot) { return may_read(state_, reader, slot); };
  for (Response& response : responses_) {
    if (response.key != request.key() || response.request != request.SerializeAsString()) continue;
    if (!std::ranges::all_of(response.acl_samples, is_readable)) return nullptr;
    response.used_ms = now_ms_;
    return &response.body;
  }
  return nullptr;
}

void EtcdRangeCache::add(const state::EtcdListing& listing, Body body) {
  if (listing.is_of_the_past() || !listing.has_all_acl_samples() ||
      responses_.size() == kCachedRangesMax ||
      listing.bytes() > config_.max_unsent_bytes_total / kCachedRangeShare ||
      find(listing.request(), {.ids = {}, .skip_acl = true}) != nullptr) {
    return;
  }
  responses_.push_back({listing.request().key(), listing.request().SerializeAsString(),
                        listing.acl_samples(), std::move(body), now_ms_});
}

void EtcdRangeCache::tick(int64_t now_ms) {
  now_ms_ = now_ms;
  std::erase_if(responses_,
                [&](const Response& one) { return now_ms - one.used_ms > kCachedRangeIdleMs; });
}

}  // namespace topod::replica
