// The backups that clients are downloading with etcd's Maintenance.Snapshot. A worker thread reads
// one piece at a time, and the next only when the last has been handed to the connection.
// Loop thread only. Times are monotonic milliseconds.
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

// At the same time, on one server.
inline constexpr size_t kBackupDownloadsMax = 2;

class BackupDownloads {
 public:
  // Called when `next` has something for this connection.
  using Wake = std::function<void(ConnectionId)>;

  BackupDownloads(asio::io_context& io, Wake wake) : io_(io), wake_(std::move(wake)) {}
  ~BackupDownloads() { stop(); }
  BackupDownloads(const BackupDownloads&) = delete;
  BackupDownloads& operator=(const BackupDownloads&) = delete;

  void set_source(loop::OpenBackup open) { open_ = std::move(open); }
  // Returns the refusal, if it cannot begin. `client` is for the log.
  [[nodiscard]] std::optional<replica::EtcdStatus> begin(const replica::EtcdStream& stream,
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
  Downloads downloads_;
  std::optional<Worker> worker_;  // from the first download on
};

}  // namespace topod::net
