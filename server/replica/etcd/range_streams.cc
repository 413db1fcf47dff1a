#include "server/replica/etcd/range_streams.h"

#include <algorithm>
#include <utility>

#include "server/state/etcd/keys.h"

namespace topod::replica {

namespace {
constexpr size_t kStreamPageBytesMax = size_t{512} * 1024;
// A page takes at most this part of what a connection may leave unread, as a divisor.
constexpr size_t kStreamPageShare = 128;
// The number of the only field of a RangeStreamResponse.
constexpr int kRangeResponseField = 1;
}  // namespace

// etcd has the same restrictions, with these texts.
std::optional<EtcdStatus> why_not_streamed(const etcd::RangeRequest& request) {
  const bool is_in_key_order = request.sort_order() == etcd::RangeRequest::NONE ||
                               (request.sort_order() == etcd::RangeRequest::ASCEND &&
                                request.sort_target() == etcd::RangeRequest::KEY);
  if (!is_in_key_order) {
    return EtcdStatus{etcd::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  if (request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
      request.min_create_revision() != 0 || request.max_create_revision() != 0) {
    return EtcdStatus{etcd::kUnimplemented, "RangeStream does not support revision filters"};
  }
  return std::nullopt;
}

EtcdRange EtcdRangeStreams::begin_page(const EtcdStream& stream, etcd::RangeRequest request) {
  const Progress& progress =
      calls_.try_emplace(stream, Progress{state::revision_of(state_)}).first->second;
  if (request.revision() <= 0) request.set_revision(progress.revision.value());
  request.set_sort_target(etcd::RangeRequest::KEY);
  EtcdRange page(stream, state_, std::move(request));
  const size_t share = config_.max_unsent_bytes / kStreamPageShare;
  page.set_page(std::clamp<size_t>(share, 1, kStreamPageBytesMax), progress.keys_sent);
  return page;
}

bool EtcdRangeStreams::send_page(const EtcdRange& page, state::EtcdBody body) {
  const EtcdStream stream = page.stream();
  Progress& progress = calls_.at(stream);
  const std::optional<etcd::RangeRequest> next = page.listing().next_page();
  // Only the last response has a header.
  const std::string header = next ? "" : answers_.header(progress.revision, 0).own;
  size_t length = header.size();
  for (const std::string& piece : body) length += piece.size();
  ClientBytes message;
  state::append_length(kRangeResponseField, length, message.own);
  message.own += header;
  for (const state::SharedBody& piece : answers_.share(std::move(body))) message.add(piece);
  answers_.count_work(length);
  answers_.tell_as_is(stream, std::move(message));
  if (!next) {
    answers_.end(stream, {});
    remove(stream);
    return true;
  }
  progress.keys_sent = page.listing().count();
  progress.next_request = next->SerializeAsString();
  return false;
}

std::optional<std::string> EtcdRangeStreams::take_next_request(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  return call == calls_.end() ? std::nullopt : std::exchange(call->second.next_request, {});
}

}  // namespace topod::replica
