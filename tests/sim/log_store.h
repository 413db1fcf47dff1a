// The real log of a member on its simulated disk, with the log thread's rules: one flush in
// flight, and what gathers meanwhile is the next batch. A flush takes a drawn time, and is written
// at its end, or in part if the member stops before. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "server/loop/interfaces.h"
#include "server/loop/log_index.h"
#include "server/zab/history.h"
#include "storage/wal/history_reader.h"
#include "storage/wal/log.h"
#include "tests/sim/world.h"
#include "tests/unit/storage/simulated_file.h"

namespace topod::sim {

// How long the disk takes, in microseconds.
struct DiskSpeed {
  int64_t flush_min_us = 100;
  int64_t flush_max_us = 2'000;
  int64_t frozen_until_us = 0;  // no flush that begins earlier ends before this moment
};

class LogStore final : public loop::LogStore {
 public:
  struct Events {
    std::function<void(uint64_t last_sequence)> durable;
    std::function<void(const Error&)> failed;
    std::function<void(LinkId, std::vector<zab::HistoryEntry>, bool gone)> history;
    std::function<void(bool)> no_space;
    // A record is on its way to the disk.
    std::function<void(const zab::Append&)> added;
  };

  // `batch_records`: the most in one flush. `from`: where the server began to read the log.
  LogStore(World& world, storage::SimulatedFileSystem& disk, storage::Log& log,
           const DiskSpeed& speed, size_t batch_records, storage::LogPosition from, Events events);

  void add(const zab::Append& record) override;
  void submit() override;
  void read_history(const zab::HistoryRead& read) override;
  [[nodiscard]] size_t queued_bytes() const override { return queued_bytes_; }
  [[nodiscard]] loop::FlushStats flushes() const override { return {}; }

  [[nodiscard]] loop::LogIndex& index() { return index_; }
  void trim(storage::LogPosition keep);
  // The member stops: the disk may have a part of what is being written.
  void interrupt();
  [[nodiscard]] size_t flushing_bytes() const { return flushing_ ? batch_.bytes().size() : 0; }
  // Returns true if the log waits for space, or for an fsync that ends after that time.
  [[nodiscard]] bool is_blocked_until(int64_t us) const { return no_space_ || flush_ends_us_ > us; }
  // Returns the longest time that the fsyncs of the queued records can take.
  [[nodiscard]] int64_t backlog_us() const {
    return static_cast<int64_t>(queue_.size() / batch_records_) * speed_.flush_max_us;
  }

 private:
  void begin_flush();
  [[nodiscard]] bool has_room(size_t bytes);
  void end_flush();
  // Takes as many whole records as one batch may hold.
  storage::RecordBatch take_batch();
  [[nodiscard]] bool prepare();
  void fail(const Error& error);
  void note_no_space();
  void try_space_again();
  void seal_when_idle();
  [[nodiscard]] int64_t now_ms() const { return world_.now_us() / kMillisecond; }
  // What comes back later is of this life only.
  World::Action alive(std::function<void()> action);

  World& world_;
  storage::SimulatedFileSystem& disk_;
  storage::Log& log_;
  const DiskSpeed& speed_;
  size_t batch_records_;
  Events events_;
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);

  storage::HistoryReader reader_;
  // Taken from the queue: being written, or waiting for space.
  storage::RecordBatch batch_;
  std::deque<LogRecord> queue_;
  size_t submitted_ = 0;  // of the queue
  size_t queued_bytes_ = 0;
  uint64_t durable_ = 0;
  int64_t flush_ends_us_ = 0;
  bool flushing_ = false;
  bool failed_ = false;
  bool batch_waits_ = false;  // The log has taken it, and found no space.
  bool no_space_ = false;
  loop::LogIndex index_;
};

}  // namespace topod::sim
