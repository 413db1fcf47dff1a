// Sends whole trees to peers: reads them from a snapshot of the stored tree on its own thread, and
// feeds each link only as fast as it takes them, so that other messages hardly wait. A snapshot
// keeps pages from being reused: a stream that takes too long, lets the file grow too far or blocks
// a larger map is ended, and the peer tries again.
//
// Loop thread only, except where marked. Times in milliseconds.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "proto/limits.h"
#include "proto/peer.pb.h"
#include "server/loop/interfaces.h"
#include "storage/snapshot_stream.h"
#include "storage/store.h"
#include "storage/wal/log_format.h"

namespace topod::loop {

// Chunks that the receiver has not yet reported as stored.
inline constexpr uint64_t kSnapshotWindowChunks = 32;

struct SnapshotLimits {
  size_t chunk_bytes = limits::kSnapshotChunkBytes;
  size_t queue_bytes = limits::kSnapshotQueueBytes;
  int streams = limits::kSnapshotStreams;
  size_t bytes_per_second = limits::kSnapshotBytesPerSecond;
  int64_t max_ms = limits::kSnapshotMaxMs;
  size_t max_growth_bytes = limits::kSnapshotMaxGrowthBytes;
};

// What a peer is sent of a stored tree: its checkpoint, its rows piece by piece, their sums.
[[nodiscard]] peer::Message first_message(const storage::SnapshotSource& source);
[[nodiscard]] Result<peer::Message> next_message(storage::SnapshotSource& source);

class SnapshotSender {
 public:
  // Called on the loop.
  struct Outside {
    std::function<std::shared_ptr<const storage::Store>()> store;  // the one in use
    // The peer needs the log from there on, until some time after `end_hold`.
    std::function<void(LinkId, storage::LogPosition)> hold_log;
    std::function<void(LinkId)> end_hold;
    std::function<void(LinkId, Zxid, bool ok)> sent;
    // This tree can be sent to nobody before it is written anew.
    std::function<void(const storage::Store&, const Error&)> damaged;
  };

  SnapshotSender(asio::io_context& io, PeerNet& net, Outside outside,
                 const SnapshotLimits& limits = {});
  // Calls `stop`. Callbacks already posted to the loop must have run, or the loop must never run
  // again.
  ~SnapshotSender();
  SnapshotSender(const SnapshotSender&) = delete;
  SnapshotSender& operator=(const SnapshotSender&) = delete;

  void send(LinkId link);
  // The receiver has stored this many chunks. False: that is impossible.
  [[nodiscard]] bool progress(LinkId link, uint64_t chunks);
  void cancel(LinkId link);
  // No callback comes after it.
  void stop();

 private:
  using Clock = std::chrono::steady_clock;

  struct Part {
    enum class Kind : uint8_t { kBegin, kChunk, kEnd, kFailed };
    Kind kind = Kind::kFailed;
    std::string message;  // serialized
    Zxid zxid;
    storage::LogPosition position;  // of the tree in the log
    Error error;                    // it failed
  };
  struct Stream {
    LinkId link;
    std::atomic<bool> cancelled = false;
    Clock::time_point began = Clock::now();
    std::shared_ptr<const storage::Store> store;
    size_t used_bytes = 0;  // when it began
    // Sender's thread. After `store`, so that it goes first.
    std::optional<storage::SnapshotSource> source;
  };
  // The loop's part of a stream.
  struct Outgoing {
    std::shared_ptr<Stream> stream;
    Zxid zxid;
    std::deque<Part> ready;
    bool producing = false;
    bool complete = false;  // the last part has been produced
    uint64_t chunks_sent = 0;
    uint64_t chunks_stored = 0;
  };

  void start_waiting();
  void ask_for_more(Outgoing& outgoing);
  void produced(const std::shared_ptr<Stream>& stream, Part part);
  void pump();
  // True: link or rate limit take no more now. The stream may be gone afterwards.
  bool pump(LinkId link, Outgoing& outgoing);
  void look_again(Clock::duration after);
  [[nodiscard]] std::string limit_reached(const Stream& stream) const;
  void fail(LinkId link, const std::string& why);
  void finish(LinkId link, bool ok);
  void refill();

  // Sender's thread.
  [[nodiscard]] Part next_part(Stream& stream) const;
  [[nodiscard]] Part first_part(Stream& stream) const;

  asio::io_context& io_;
  PeerNet& net_;
  const Outside outside_;
  const SnapshotLimits limits_;
  std::map<LinkId, Outgoing> streams_;
  std::deque<LinkId> waiting_;
  double allowance_bytes_ = 0;
  Clock::time_point refilled_ = Clock::now();
  asio::steady_timer timer_;
  Worker worker_{"snapshot-send"};
};

}  // namespace topod::loop
