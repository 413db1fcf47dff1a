// Receives whole trees from peers: on its own thread, rows are written into a tree of the next
// generation, which is checked, made durable and read into a state. The tree in use is not touched;
// a tree that is never installed is removed. If the new state does not fit into memory beside the
// old one, it is read only when it is installed, after the old one has been freed.
//
// If a tree does not fit on the disk, the rest of its stream is dropped, and its link is closed
// only after a pause. Each new attempt may cost the ensemble an election.
//
// Loop thread only, except where marked.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/loop/memory_monitor.h"
#include "server/replica/replica.h"
#include "storage/snapshot_stream.h"

namespace topod::loop {

class SnapshotReceiver {
 public:
  // Called on the loop.
  struct Outside {
    // Generations that must be kept: the one in use, and the one whose installation is logged.
    std::function<bool(uint64_t generation)> is_needed;
    std::function<void(LinkId, uint64_t chunks)> stored;
    std::function<void(LinkId, replica::ReceivedSnapshot)> received;
    std::function<void(LinkId, const std::string& why)> broken;
    std::function<MemoryStats()> memory = [] { return MemoryStats{}; };
  };

  // Trees appear in `data_dir`, numbered on from `generation`.
  SnapshotReceiver(asio::io_context& io, std::string data_dir, uint64_t generation, ServerId self,
                   const storage::SnapshotSink::Options& options, Outside outside);
  // Calls `stop`. Callbacks already posted to the loop must have run, or the loop must never run
  // again.
  ~SnapshotReceiver();
  SnapshotReceiver(const SnapshotReceiver&) = delete;
  SnapshotReceiver& operator=(const SnapshotReceiver&) = delete;

  // False: invalid at this point.
  [[nodiscard]] bool begin(LinkId link, const peer::SnapshotBegin& part);
  [[nodiscard]] bool chunk(LinkId link, const peer::SnapshotChunk& part);
  [[nodiscard]] bool end(LinkId link, const peer::SnapshotEnd& part);
  void cancel(LinkId link);
  // Returns the approximate size of a tree that recently did not fit on the disk, or else 0.
  [[nodiscard]] uint64_t rejected_bytes() const;
  // Removes unfinished trees. No callback comes after it.
  void stop();

 private:
  struct Incoming {
    LinkId link;
    uint64_t generation = 0;
    std::string path;
    std::atomic<bool> cancelled = false;
    // Loop.
    uint64_t chunks = 0;
    uint64_t chunks_stored = 0;
    uint64_t estimated_bytes = 0;
    bool ended = false;
    bool lacks_space = false;
    // Receiver's thread.
    std::unique_ptr<storage::SnapshotSink> sink;
    uint64_t chunks_taken = 0;
  };
  using IncomingPtr = std::shared_ptr<Incoming>;

  // Runs the step on the receiver's thread unless the tree was cancelled.
  void work(const IncomingPtr& incoming, std::function<Result<>(const IncomingPtr&)> step);
  void discard(const Error& error);
  void reply(const IncomingPtr& incoming, std::function<void()> act);
  // Receiver's thread.
  Result<> take(const IncomingPtr& incoming, const storage::SnapshotPiece& piece);
  Result<> finish(const IncomingPtr& incoming, const storage::SnapshotSums& sums,
                  const MemoryStats& memory);
  void remove(const std::string& path);

  asio::io_context& io_;
  const std::string data_dir_;
  uint64_t last_generation_;
  const ServerId self_;
  const storage::SnapshotSink::Options options_;
  const Outside outside_;
  IncomingPtr incoming_;                 // under way
  std::map<LinkId, uint64_t> received_;  // generations that are whole
  asio::steady_timer pause_{io_};
  uint64_t rejected_bytes_ = 0;
  Worker worker_{"snapshot-recv"};
};

}  // namespace topod::loop
