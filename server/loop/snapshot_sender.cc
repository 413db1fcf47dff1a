#include "server/loop/snapshot_sender.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <asio/post.hpp>

#include "server/system/logging.h"

namespace topod::loop {

namespace {

using std::chrono::milliseconds;

// Pause before trying a full link again.
constexpr auto kPumpEvery = milliseconds(2);
// How often the limits of waiting streams are checked.
constexpr auto kCheckEvery = milliseconds(100);
// Parts that are read ahead.
constexpr size_t kReadAhead = 2;
// At most this many seconds' worth of bytes may be sent at once after a pause.
constexpr double kBurstSeconds = 0.02;

}  // namespace

SnapshotSender::SnapshotSender(asio::io_context& io, PeerNet& net, Outside outside,
                               const SnapshotLimits& limits)
    : io_(io), net_(net), outside_(std::move(outside)), limits_(limits), timer_(io) {}

SnapshotSender::~SnapshotSender() { stop(); }

void SnapshotSender::stop() {
  for (auto& [link, outgoing] : streams_) outgoing.stream->cancelled = true;
  worker_.stop();
  // Queued jobs may keep streams alive, but no snapshot may stay open: growing the map would wait
  // for it for ever.
  for (auto& [link, outgoing] : streams_) outgoing.stream->source.reset();
  streams_.clear();
  waiting_.clear();
  timer_.cancel();
}

// ---- what is asked for ---------------------------------------------------------------------

void SnapshotSender::send(LinkId link) {
  cancel(link);
  waiting_.push_back(link);
  start_waiting();
}

void SnapshotSender::cancel(LinkId link) {
  std::erase(waiting_, link);
  const auto found = streams_.find(link);
  if (found == streams_.end()) return;
  found->second.stream->cancelled = true;
  streams_.erase(found);
  outside_.end_hold(link);
  start_waiting();
}

bool SnapshotSender::progress(LinkId link, uint64_t chunks) {
  const auto found = streams_.find(link);
  if (found == streams_.end()) return true;  // of one that has ended
  Outgoing& outgoing = found->second;
  if (chunks < outgoing.chunks_stored || chunks > outgoing.chunks_sent) return false;
  outgoing.chunks_stored = chunks;
  pump();
  return true;
}

void SnapshotSender::start_waiting() {
  while (!waiting_.empty() && streams_.size() < static_cast<size_t>(limits_.streams)) {
    const LinkId link = waiting_.front();
    waiting_.pop_front();
    // The whole log is kept until the tree's place in it is known.
    outside_.hold_log(link, {});
    Outgoing& outgoing = streams_[link];
    outgoing.stream = std::make_shared<Stream>();
    outgoing.stream->link = link;
    outgoing.stream->store = outside_.store();
    outgoing.stream->used_bytes = outgoing.stream->store->used_bytes();
    ask_for_more(outgoing);
    look_again(kCheckEvery);
  }
}

void SnapshotSender::ask_for_more(Outgoing& outgoing) {
  if (outgoing.producing || outgoing.complete || outgoing.ready.size() >= kReadAhead) return;
  outgoing.producing = true;
  worker_.post([this, stream = outgoing.stream] {
    if (stream->cancelled) return;
    asio::post(io_, [this, stream, part = next_part(*stream)]() mutable {
      produced(stream, std::move(part));
    });
  });
}

// ---- what is sent --------------------------------------------------------------------------

void SnapshotSender::produced(const std::shared_ptr<Stream>& stream, Part part) {
  const auto found = streams_.find(stream->link);
  if (found == streams_.end() || found->second.stream != stream) return;
  Outgoing& outgoing = found->second;
  outgoing.producing = false;
  outgoing.complete = part.kind == Part::Kind::kEnd || part.kind == Part::Kind::kFailed;
  if (part.kind == Part::Kind::kBegin) {
    outgoing.zxid = part.zxid;
    outside_.hold_log(stream->link, part.position);
    system::log_info("snapshot", "sending a snapshot to a peer",
                     {{"link", stream->link.value()}, {"zxid", system::hex(part.zxid.value())}});
  }
  outgoing.ready.push_back(std::move(part));
  pump();
}

void SnapshotSender::pump() {
  refill();
  const auto links = std::ranges::to<std::vector>(std::views::keys(streams_));
  bool soon = false;
  for (const LinkId link : links) {
    const auto found = streams_.find(link);
    if (found == streams_.end()) continue;
    const std::string limit = limit_reached(*found->second.stream);
    if (limit.empty()) {
      soon = pump(link, found->second) || soon;
    } else {
      fail(link, limit);
    }
  }
  if (!streams_.empty()) look_again(soon ? kPumpEvery : kCheckEvery);
}

void SnapshotSender::look_again(Clock::duration after) {
  timer_.expires_after(after);
  timer_.async_wait([this](const asio::error_code& error) {
    if (!error) pump();
  });
}

bool SnapshotSender::pump(LinkId link, Outgoing& outgoing) {
  while (!outgoing.ready.empty()) {
    Part& part = outgoing.ready.front();
    if (part.kind == Part::Kind::kFailed) {
      if (part.error.kind == Error::kDamaged) {
        outside_.damaged(*outgoing.stream->store, part.error);
      }
      fail(link, part.error.what);
      return false;
    }
    const bool is_chunk = part.kind == Part::Kind::kChunk;
    if (is_chunk && outgoing.chunks_sent - outgoing.chunks_stored >= kSnapshotWindowChunks) {
      return false;
    }
    if (net_.queued_bytes(link) >= limits_.queue_bytes || allowance_bytes_ <= 0) return true;
    net_.send(link, part.message);
    allowance_bytes_ -= static_cast<double>(part.message.size());
    if (is_chunk) ++outgoing.chunks_sent;
    if (part.kind == Part::Kind::kEnd) {
      finish(link, true);
      return false;
    }
    outgoing.ready.pop_front();
    ask_for_more(outgoing);
  }
  return false;
}

void SnapshotSender::fail(LinkId link, const std::string& why) {
  system::log_warn("snapshot", "the snapshot transfer to a peer was aborted",
                   {{"link", link.value()}, {"why", why}});
  finish(link, false);
}

void SnapshotSender::finish(LinkId link, bool ok) {
  const Zxid zxid = streams_.at(link).zxid;
  cancel(link);
  outside_.sent(link, zxid, ok);
}

std::string SnapshotSender::limit_reached(const Stream& stream) const {
  if (stream.store->awaits_snapshots()) return "the database needs a larger map";
  if (Clock::now() - stream.began > milliseconds(limits_.max_ms))
    return "the transfer takes too long";
  if (stream.store->used_bytes() > stream.used_bytes + limits_.max_growth_bytes) {
    return "the database file grew too much during the transfer";
  }
  return {};
}

void SnapshotSender::refill() {
  const auto now = Clock::now();
  const auto rate = static_cast<double>(limits_.bytes_per_second);
  const double seconds = std::chrono::duration<double>(now - refilled_).count();
  allowance_bytes_ = std::min(allowance_bytes_ + seconds * rate, kBurstSeconds * rate);
  refilled_ = now;
}

// ---- the sender's thread -------------------------------------------------------------------

SnapshotSender::Part SnapshotSender::next_part(Stream& stream) const {
  if (!stream.source) return first_part(stream);
  Part part;
  const auto message = next_message(*stream.source);
  if (!message) {
    part.error = message.error();
    return part;
  }
  part.kind = message->has_snapshot_end() ? Part::Kind::kEnd : Part::Kind::kChunk;
  if (part.kind == Part::Kind::kEnd) stream.source.reset();  // it pins pages
  part.message = message->SerializeAsString();
  return part;
}

SnapshotSender::Part SnapshotSender::first_part(Stream& stream) const {
  Part part;
  auto snapshot = stream.store->snapshot();
  if (!snapshot) {
    part.error = snapshot.error();
    return part;
  }
  auto source = storage::SnapshotSource::open(std::move(*snapshot), limits_.chunk_bytes);
  if (!source) {
    part.error = source.error();
    return part;
  }
  stream.source.emplace(std::move(*source));
  const storage::CheckpointMeta& meta = stream.source->meta();
  part.kind = Part::Kind::kBegin;
  part.zxid = meta.zxid;
  part.position = {meta.log_segment, meta.log_offset_bytes};
  part.message = first_message(*stream.source).SerializeAsString();
  return part;
}

// ---- messages ------------------------------------------------------------------------------

peer::Message first_message(const storage::SnapshotSource& source) {
  peer::Message message;
  message.mutable_snapshot_begin()->set_zxid(source.meta().zxid.value());
  message.mutable_snapshot_begin()->set_meta(source.encoded_meta());
  return message;
}

Result<peer::Message> next_message(storage::SnapshotSource& source) {
  storage::SnapshotPiece piece;
  const auto more = TRY(source.next(piece));
  peer::Message message;
  if (more) {
    peer::SnapshotChunk& chunk = *message.mutable_snapshot_chunk();
    chunk.set_number(piece.number);
    chunk.set_hash(piece.hash);
    *chunk.mutable_rows() = std::move(piece.rows);
  } else {
    const storage::SnapshotSums& sums = source.sums();
    peer::SnapshotEnd& end = *message.mutable_snapshot_end();
    end.set_chunks(sums.pieces);
    end.set_rows(sums.rows);
    end.set_hash(sums.hash);
  }
  return message;
}

}  // namespace topod::loop
