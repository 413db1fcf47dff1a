#include "server/loop/snapshot_receiver.h"

#include <cstdlib>
#include <utility>

#include <asio/post.hpp>

#include "proto/limits.h"
#include "server/config/memory_cap.h"
#include "server/loop/snapshot_sender.h"
#include "server/recovery/stored_tree.h"
#include "server/system/crash_trace.h"
#include "server/system/logging.h"
#include "storage/data_dir.h"
#include "storage/descriptors.h"

namespace topod::loop {

namespace {
// The sender is told after this many stored chunks, a fraction of its window.
constexpr uint64_t kChunksPerReport = kSnapshotWindowChunks / 4;
// What a znode takes in memory besides its name and data, generously.
constexpr size_t kLoadedZnodeBytes = 200;
// A tree that did not fit on the disk is requested again after this time.
constexpr auto kPauseWithoutSpace = std::chrono::seconds(10);
// The lack of space is reported for this long after the pause, until the next attempt has ended.
constexpr auto kReportedAfterPause = std::chrono::seconds(30);

// A tree takes about as much on the disk as in memory.
size_t estimated_bytes(const storage::CheckpointMeta& meta) {
  return meta.data_bytes + meta.znode_count * kLoadedZnodeBytes;
}

// Logs the cap that this server needs if the tree would fill its memory even without the old one.
bool fits_beside_old_tree(const storage::CheckpointMeta& meta, const MemoryStats& memory) {
  if (memory.usable_bytes == 0) return true;
  const size_t tree_bytes = estimated_bytes(meta);
  if (tree_bytes > memory.usable_bytes) {
    system::log_error(
        "memory", "the leader's tree may not fit into memory. Give this server more memory",
        {{"neededCapBytes", config::memory_cap_for(tree_bytes / kMemoryRecoveredPercent * 100)},
         {"capBytes", memory.cap.bytes},
         {"capFrom", memory.cap.source}});
  }
  // The rows of sessions and ACLs are not counted in the meta row: they are taken to be as before.
  const MemoryUse& use = memory.use;
  return use.total() + tree_bytes + use.sessions + use.acls <= memory.limit_bytes();
}

// Runs on the loop while this server serves nobody. The old state is gone and the log already says
// that this tree is installed, so only a restart can recover from an error.
state::State load_installed_tree(const std::string& path) {
  const storage::ScopedDescriptorWait wait;
  auto tree = recovery::load_stored_tree(path);
  if (tree) return std::move(tree->state);
  system::log(system::Event::kFatal, system::LogLevel::kError, "snapshot",
              "the received tree cannot be loaded, so the process ends",
              {{"why", tree.error().what}});
  system::abort_without_trace();
}
}  // namespace

SnapshotReceiver::SnapshotReceiver(asio::io_context& io, std::string data_dir, uint64_t generation,
                                   ServerId self, const storage::SnapshotSink::Options& options,
                                   Outside outside)
    : io_(io),
      data_dir_(std::move(data_dir)),
      last_generation_(generation),
      self_(self),
      options_(options),
      outside_(std::move(outside)) {}

SnapshotReceiver::~SnapshotReceiver() { stop(); }

void SnapshotReceiver::stop() {
  if (incoming_) incoming_->cancelled = true;
  incoming_.reset();
  pause_.cancel();
  worker_.stop();
}

// ---- on the loop ---------------------------------------------------------------------------

bool SnapshotReceiver::begin(LinkId link, const peer::SnapshotBegin& part) {
  if (incoming_ && incoming_->link == link) return false;
  if (incoming_) cancel(incoming_->link);
  cancel(link);
  incoming_ = std::make_shared<Incoming>();
  incoming_->link = link;
  incoming_->generation = ++last_generation_;
  incoming_->path = storage::tree_path(data_dir_, incoming_->generation);
  incoming_->estimated_bytes =
      storage::decode_checkpoint(part.meta()).map(estimated_bytes).value_or(0);
  system::log_info(
      "snapshot", "receiving a snapshot",
      {{"link", link.value()}, {"zxid", system::hex(part.zxid())}, {"tree", incoming_->path}});
  work(incoming_,
       [this, zxid = Zxid(part.zxid()),
        meta = part.meta()](const IncomingPtr& incoming) -> Result<> {
         auto sink = TRY(storage::SnapshotSink::create(incoming->path, options_, meta, self_));
         if (sink->meta().zxid != zxid) return failure("its zxid is not its checkpoint's");
         incoming->sink = std::move(sink);
         return {};
       });
  return true;
}

bool SnapshotReceiver::chunk(LinkId link, const peer::SnapshotChunk& part) {
  if (!incoming_ || incoming_->link != link) return true;  // of one that was given up
  // Bounds the memory of chunks that wait for the disk.
  if (incoming_->ended || part.rows().size() > 2 * limits::kSnapshotChunkBytes ||
      ++incoming_->chunks - incoming_->chunks_stored > kSnapshotWindowChunks) {
    return false;
  }
  // The sender must get to its end, because its reader keeps its database from reusing pages.
  if (incoming_->lacks_space) {
    outside_.stored(link, incoming_->chunks_stored = incoming_->chunks);
    return true;
  }
  storage::SnapshotPiece piece{part.number(), part.rows(), part.hash()};
  work(incoming_, [this, piece = std::move(piece)](const IncomingPtr& incoming) {
    return take(incoming, piece);
  });
  return true;
}

bool SnapshotReceiver::end(LinkId link, const peer::SnapshotEnd& part) {
  if (!incoming_ || incoming_->link != link) return true;
  if (std::exchange(incoming_->ended, true)) return false;
  const storage::SnapshotSums sums{part.chunks(), part.rows(), part.hash()};
  work(incoming_, [this, sums, memory = outside_.memory()](const IncomingPtr& incoming) {
    return finish(incoming, sums, memory);
  });
  return true;
}

void SnapshotReceiver::cancel(LinkId link) {
  if (incoming_ && incoming_->link == link) {
    incoming_->cancelled = true;
    worker_.post([this, incoming = std::move(incoming_)] {
      const bool whole = incoming->sink == nullptr;
      incoming->sink.reset();
      if (whole) remove(incoming->path);
    });
    incoming_.reset();
  }
  const auto found = received_.find(link);
  if (found == received_.end()) return;
  const uint64_t generation = found->second;
  received_.erase(found);
  if (outside_.is_needed(generation)) return;
  worker_.post([this, path = storage::tree_path(data_dir_, generation)] { remove(path); });
}

uint64_t SnapshotReceiver::rejected_bytes() const {
  const bool is_recent = std::chrono::steady_clock::now() < pause_.expiry() + kReportedAfterPause;
  return is_recent ? rejected_bytes_ : 0;
}

void SnapshotReceiver::discard(const Error& error) {
  const LinkId link = incoming_->link;
  if (error.kind != Error::kNoSpace) {
    system::log_error("snapshot", "discarded a received snapshot", {{"why", error.what}});
    cancel(link);
    return outside_.broken(link, "its snapshot is broken: " + error.what);
  }
  rejected_bytes_ = incoming_->estimated_bytes;
  system::log_error("snapshot",
                    "discarded a received snapshot, because it does not fit. Free disk space",
                    {{"why", error.what}, {"neededBytes", rejected_bytes_}});
  incoming_->lacks_space = true;
  worker_.post([incoming = incoming_] { incoming->sink.reset(); });
  pause_.expires_after(kPauseWithoutSpace);
  pause_.async_wait([this, link, incoming = incoming_](const asio::error_code& cancelled) {
    if (cancelled || incoming_ != incoming) return;
    cancel(link);
    outside_.broken(link, "its snapshot does not fit on this server's disk");
  });
  outside_.stored(link, incoming_->chunks_stored = incoming_->chunks);
}

void SnapshotReceiver::reply(const IncomingPtr& incoming, std::function<void()> act) {
  asio::post(io_, [this, incoming, act = std::move(act)] {
    if (incoming_ == incoming) act();
  });
}

// ---- on the receiver's thread --------------------------------------------------------------

void SnapshotReceiver::work(const IncomingPtr& incoming,
                            std::function<Result<>(const IncomingPtr&)> step) {
  worker_.post([this, incoming, step = std::move(step)] {
    if (incoming->cancelled) return;
    const Result<> done = step(incoming);
    if (done) return;
    incoming->cancelled = true;  // what still waits is not worth anything
    reply(incoming, [this, error = done.error()] { discard(error); });
  });
}

Result<> SnapshotReceiver::take(const IncomingPtr& incoming, const storage::SnapshotPiece& piece) {
  TRY(incoming->sink->add(piece));
  if (++incoming->chunks_taken % kChunksPerReport == 0) {
    reply(incoming, [this, incoming, chunks = incoming->chunks_taken] {
      incoming->chunks_stored = chunks;
      outside_.stored(incoming->link, chunks);
    });
  }
  return {};
}

Result<> SnapshotReceiver::finish(const IncomingPtr& incoming, const storage::SnapshotSums& sums,
                                  const MemoryStats& memory) {
  TRY(incoming->sink->finish(sums));
  const storage::CheckpointMeta meta = incoming->sink->meta();
  incoming->sink.reset();
  auto snapshot = std::make_shared<replica::ReceivedSnapshot>();
  snapshot->zxid = meta.zxid;
  snapshot->generation = incoming->generation;
  snapshot->digest = system::hex(static_cast<int64_t>(meta.digest_low));
  if (fits_beside_old_tree(meta, memory)) {
    auto tree = TRY(recovery::load_stored_tree(incoming->path));
    snapshot->state = std::make_unique<state::State>(std::move(tree.state));
  } else {
    system::log_info("snapshot", "memory does not hold two trees, so the old one is freed first");
    snapshot->load = [path = incoming->path] { return load_installed_tree(path); };
  }
  if (incoming->cancelled) return {};
  reply(incoming, [this, incoming, snapshot] {
    const LinkId link = incoming->link;
    received_[link] = incoming->generation;
    rejected_bytes_ = 0;
    incoming_.reset();
    outside_.received(link, std::move(*snapshot));
  });
  return {};
}

void SnapshotReceiver::remove(const std::string& path) {
  storage::FileSystem& files = *options_.files;
  const auto exists = files.exists(path);
  if (!exists || !*exists) return;
  if (const auto removed = storage::remove_folder(files, path); !removed) {
    system::log_warn("snapshot", "cannot remove a received snapshot; the next start tries again",
                     {{"why", removed.error().what}});
  }
}

}  // namespace topod::loop
