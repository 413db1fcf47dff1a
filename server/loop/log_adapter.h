// Connects the loop to the log thread: the records of a turn become one batch, and the loop is told
// when they are durable. A third thread reads the WAL for peers. Loop thread only, except for the
// callbacks, which only post.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/base/worker.h"
#include "server/loop/interfaces.h"
#include "server/loop/log_index.h"
#include "server/loop/loop_inbox.h"
#include "server/zab/disk_space.h"
#include "server/zab/history.h"
#include "storage/wal/history_reader.h"
#include "storage/wal/log_thread.h"

namespace topod::loop {

class LogAdapter final : public LogStore {
 public:
  // Called on the loop.
  struct Events {
    std::function<void(const storage::LogDurable&)> durable;
    std::function<void(const Error&)> fatal;
    // The answer to `read_history`; `gone`: it is no longer in the log.
    std::function<void(LinkId, std::vector<zab::HistoryEntry>, bool gone)> history_read;
  };

  LogAdapter(asio::io_context& io, std::unique_ptr<storage::Log> log, Events events,
             int64_t warning_ms);

  void add(const zab::Append& record) override;
  void submit() override;
  void read_history(const zab::HistoryRead& read) override;
  void forget_link(LinkId link) override {
    reads_.erase(link);
    reader_thread_.post([this, link] { reader_.forget(link); });
    end_hold(link);  // no answer will do so
  }
  [[nodiscard]] size_t queued_bytes() const override { return thread_->queued_bytes(); }
  [[nodiscard]] FlushStats flushes() const override { return flushes_; }

  // The next two as LogIndex.
  void start_positions(storage::LogPosition from) { index_.start_positions(from); }
  [[nodiscard]] storage::LogPosition restart_position(Zxid applied) {
    return index_.restart_position(applied);
  }
  [[nodiscard]] storage::DurableLog durable_log() const { return index_.durable_log(); }
  // A restart needs the log only from here on.
  void trim(storage::LogPosition keep);
  // The same, and the stored tree needs the space of older segments, which are only kept for peers.
  void release(storage::LogPosition keep);
  // The disk has no space for the next segment, or for a write into the current one.
  [[nodiscard]] bool is_full() const { return is_full_; }
  [[nodiscard]] zab::DiskSpace disk_space() const;
  // The next three as LogIndex.
  void hold(LinkId link, storage::LogPosition from) { index_.hold(link, from); }
  void end_hold(LinkId link);
  [[nodiscard]] uint64_t logged_generation() const { return index_.logged_generation(); }
  // Everything submitted becomes durable, the threads end.
  void stop();

 private:
  void durable(const storage::LogDurable& durable);
  void history_read(const storage::HistoryRequest& request, storage::HistoryAnswer& answer);

  asio::io_context& io_;
  Events events_;
  int64_t warning_ms_;
  size_t reserve_bytes_;
  FlushStats flushes_;
  LoopInbox<storage::LogDurable> inbox_{io_,
                                        [this](const storage::LogDurable& done) { durable(done); }};
  storage::RecordBatchPtr batch_;
  bool is_full_ = false;
  LogIndex index_;
  // The latest request of each link. A queued request is skipped once it is replaced or erased.
  std::map<LinkId, std::shared_ptr<storage::HistoryRequest>> reads_;
  storage::HistoryReader reader_;  // used only on `reader_thread_`
  Worker reader_thread_{"wal-reader"};
  std::unique_ptr<storage::LogThread> thread_;  // last: its callbacks use the rest
};

}  // namespace topod::loop
