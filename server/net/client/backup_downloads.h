// The backups (etcd's Maintenance.Snapshot) and histories that clients are downloading. A worker
// thread reads one piece at a time, and the next only when the last has been handed to the
// connection. Loop thread only. Times are monotonic milliseconds.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <asio/io_context.hpp>

#include "proto/base/worker.h"
#include "server/loop/etcd_interfaces.h"

namespace topod::net {

// At the same time, on one server. They are counted apart, so that a backup never has to wait for
// people who read the history.
inline constexpr size_t kBackupDownloadsMax = 2;
inline constexpr size_t kHistoryDownloadsMax = 8;

struct DownloadRequest {
  replica::EtcdMethod method = replica::EtcdMethod::kSnapshot;
  std::string message;
};

class BackupDownloads {
 public:
  // Called when `next` has something for this connection.
  using Wake = std::function<void(ConnectionId)>;

  BackupDownloads(asio::io_context& io, Wake wake) : io_(io), wake_(std::move(wake)) {}
  ~BackupDownloads() { stop(); }
  BackupDownloads(const BackupDownloads&) = delete;
  BackupDownloads& operator=(const BackupDownloads&) = delete;

  void set_sources(loop::OpenBackup backup, loop::OpenHistory history) {
    open_ = std::move(backup);
    open_history_ = std::move(history);
  }
  // Returns the refusal, if it cannot begin. `client` is for the log.
  [[nodiscard]] std::optional<replica::EtcdStatus> begin(const replica::EtcdStream& stream,
                                                         const DownloadRequest& request,
                                                         std::string client);
  // The next message or the end of one of this connection's downloads, if there is one yet.
  [[nodiscard]] std::optional<replica::EtcdAnswer> next(ConnectionId id, int64_t now_ms);
  // A piece has waited too long for this connection's client.
  [[nodiscard]] bool has_stalled(ConnectionId id, int64_t now_ms) const;
  void cancel(const replica::EtcdStream& stream);
  void cancel_all(ConnectionId id);
  // Cancels all, and waits until their sources are destroyed.
  void stop();

 private:
  struct Source {
    std::unique_ptr<loop::BackupStream> stream;  // of the worker
    std::atomic<bool> is_cancelled = false;
  };
  struct Download {
    std::shared_ptr<Source> source;
    std::string client;
    bool is_history = false;
    std::optional<Result<loop::BackupPiece>> piece = {};  // nothing: the worker is reading it
    size_t taken_bytes = 0;                               // of the piece
    uint64_t total_bytes = 0;
    int64_t waits_since_ms = 0;
  };
  using Downloads = std::map<replica::EtcdStream, Download>;

  void read_piece(const replica::EtcdStream& stream, Download& download);
  void take_piece(const replica::EtcdStream& stream, Result<loop::BackupPiece> piece);
  // `error` is empty if the whole file has been read.
  Downloads::iterator finish(Downloads::iterator download, const std::string& error);

  asio::io_context& io_;
  Wake wake_;
  loop::OpenBackup open_;
  loop::OpenHistory open_history_;
  Downloads downloads_;
  std::optional<Worker> worker_;  // from the first download on
};

}  // namespace topod::net
