// The thread that keeps the history (storage/archive.h). Its files are written by a helper thread
// at idle priority, for which the event loop never waits. A failure is logged and ends nothing.
//
// The public functions are for the loop's thread. Only `stop` waits for a disk.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "proto/base/worker.h"
#include "server/config/config.h"
#include "server/loop/history_stats.h"
#include "server/loop/log_adapter.h"
#include "server/loop/tree_adapter.h"
#include "storage/archive.h"

namespace topod::loop {

class Archiver {
 public:
  Archiver(const config::Config& config, std::string log_dir, const storage::LogIdentity& identity,
           const TreeAdapter& tree, const LogAdapter& log);
  ~Archiver() { stop(); }
  Archiver(const Archiver&) = delete;
  Archiver& operator=(const Archiver&) = delete;

  // Tells the thread the state of the stored tree and of the WAL.
  void tick();
  [[nodiscard]] HistoryStats stats() const;
  // Any thread may call these two. The WAL is as of the last `tick`.
  [[nodiscard]] storage::DurableLog durable_log() const;
  [[nodiscard]] const storage::ArchiveOptions& options() const { return options_; }
  // Abandons the file that is being written. The next start archives what the WAL still holds.
  void stop();

 private:
  void step();

  const TreeAdapter& tree_;
  const LogAdapter& log_;
  const bool shares_disk_with_log_;
  const storage::ArchiveOptions options_;
  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> is_disk_full_ = false;

  mutable std::mutex mutex_;                   // never held during a system call
  std::weak_ptr<const storage::Store> store_;  // empty while the tree is being replaced
  storage::DurableLog durable_;
  HistoryStats stats_;

  // Only the worker uses these two.
  std::optional<storage::Archive> archive_;
  Result<> last_step_;
  Worker worker_{"archiver"};
};

}  // namespace topod::loop
