#include "server/net/client/backup_downloads.h"

#include <algorithm>
#include <utility>

#include <asio/post.hpp>

#include "proto/etcd.pb.h"
#include "proto/limits.h"
#include "server/system/clock.h"
#include "server/system/logging.h"

namespace topod::net {

namespace {
// Of the file, in one message.
constexpr size_t kBackupMessageBytes = size_t{64} * 1024;
constexpr etcd::Refusal kTooManyDownloads{
    etcd::kFailedPrecondition,
    "this server is already sending as many backups as it can; try again later, or ask another "
    "member"};
constexpr etcd::Refusal kTooManyHistories{
    etcd::kFailedPrecondition,
    "this server is already sending its history to as many clients as it can; try again later, or "
    "ask another member"};
constexpr const char* kDownloadCancelled = "the download was cancelled";

// As in etcd, `remaining_bytes` reaches 0 with the last data, and the hash follows as a message of
// its own. The file is compressed while it is sent, so earlier values are estimates that never
// rise.
etcd::SnapshotResponse snapshot_message(const loop::BackupPiece& piece, size_t offset,
                                        uint64_t sent_bytes) {
  etcd::SnapshotResponse response;
  etcd::ResponseHeader& header = *response.mutable_header();
  header.set_cluster_id(piece.ensemble.value());
  header.set_member_id(piece.server.value());
  header.set_revision(piece.zxid.value());
  header.set_raft_term(epoch_of(piece.zxid).value());
  response.set_version(std::string(replica::kEtcdVersion));
  const size_t data_end = piece.bytes.size() - (piece.is_last ? loop::kBackupHashBytes : 0);
  if (offset == data_end) {
    response.set_blob(piece.bytes.substr(offset));
    return response;
  }
  const size_t size = std::min(data_end - offset, kBackupMessageBytes);
  response.set_blob(piece.bytes.substr(offset, size));
  sent_bytes += size;
  const uint64_t estimate = std::max<uint64_t>(piece.database_bytes, sent_bytes + 1) - sent_bytes;
  response.set_remaining_bytes(
      piece.is_last ? std::min<uint64_t>(estimate, data_end - offset - size) : estimate);
  return response;
}
}  // namespace

std::optional<replica::EtcdStatus> BackupDownloads::begin(const replica::EtcdStream& stream,
                                                          const DownloadRequest& request,
                                                          std::string client) {
  if (!open_) return etcd::kStopped.status();
  const bool is_history = request.method == replica::EtcdMethod::kHistory;
  const auto running = static_cast<size_t>(std::ranges::count_if(
      downloads_, [&](const auto& item) { return item.second.is_history == is_history; }));
  if (running == (is_history ? kHistoryDownloadsMax : kBackupDownloadsMax)) {
    return (is_history ? kTooManyHistories : kTooManyDownloads).status();
  }
  if (!worker_) worker_.emplace("backup");
  Download& download = downloads_[stream];
  download.client = std::move(client);
  download.source = std::make_shared<Source>();
  download.is_history = is_history;
  download.source->stream = is_history ? open_history_(request.message) : open_();
  read_piece(stream, download);
  return std::nullopt;
}

void BackupDownloads::read_piece(const replica::EtcdStream& stream, Download& download) {
  download.piece.reset();
  download.taken_bytes = 0;
  worker_->post([this, stream, source = download.source] {
    if (source->is_cancelled) return;
    asio::post(io_, [this, stream, piece = source->stream->next()]() mutable {
      take_piece(stream, std::move(piece));
    });
  });
}

void BackupDownloads::take_piece(const replica::EtcdStream& stream,
                                 Result<loop::BackupPiece> piece) {
  const auto download = downloads_.find(stream);
  if (download == downloads_.end()) return;
  download->second.piece = std::move(piece);
  download->second.waits_since_ms = system::coarse_ms();
  wake_(stream.connection);
}

std::optional<replica::EtcdAnswer> BackupDownloads::next(ConnectionId id, int64_t now_ms) {
  const auto found = std::ranges::find_if(downloads_, [&](const auto& item) {
    return item.first.connection == id && item.second.piece.has_value();
  });
  if (found == downloads_.end()) return std::nullopt;
  replica::EtcdAnswer answer{found->first, std::nullopt, std::nullopt};
  Download& download = found->second;
  const Result<loop::BackupPiece>& piece = *download.piece;
  if (!piece || piece->bytes.empty()) {
    const std::string failed =
        download.is_history ? "the download failed: " : "the backup failed: ";
    answer.end =
        piece ? replica::EtcdStatus{}
              : replica::EtcdStatus{etcd::kFailedPrecondition, failed + piece.error().text()};
    finish(found, answer.end->text);
    return answer;
  }
  size_t size = piece->bytes.size();
  if (download.is_history) {
    answer.message.emplace(std::string(piece->bytes));
  } else {
    const etcd::SnapshotResponse response =
        snapshot_message(*piece, download.taken_bytes, download.total_bytes);
    answer.message.emplace(response.SerializeAsString());
    size = response.blob().size();
  }
  download.taken_bytes += size;
  download.total_bytes += size;
  download.waits_since_ms = now_ms;
  if (download.taken_bytes == piece->bytes.size()) read_piece(answer.stream, download);
  return answer;
}

bool BackupDownloads::has_stalled(ConnectionId id, int64_t now_ms) const {
  return std::ranges::any_of(downloads_, [&](const auto& item) {
    return item.first.connection == id && item.second.piece.has_value() &&
           now_ms - item.second.waits_since_ms >= limits::kBackupStallMs;
  });
}

void BackupDownloads::cancel(const replica::EtcdStream& stream) {
  const auto found = downloads_.find(stream);
  if (found != downloads_.end()) finish(found, kDownloadCancelled);
}

void BackupDownloads::cancel_all(ConnectionId id) {
  for (auto one = downloads_.begin(); one != downloads_.end();) {
    one = one->first.connection == id ? finish(one, kDownloadCancelled) : std::next(one);
  }
}

void BackupDownloads::stop() {
  open_ = nullptr;
  while (!downloads_.empty()) finish(downloads_.begin(), "the server is stopping");
  if (worker_) worker_->drain_and_stop();
  worker_.reset();
}

BackupDownloads::Downloads::iterator BackupDownloads::finish(Downloads::iterator download,
                                                             const std::string& error) {
  Download& finished = download->second;
  if (finished.is_history) {
    system::log_info("history",
                     error.empty() ? "sent the history to a client"
                                   : "a client's download of the history is incomplete",
                     {{"client", finished.client}, {"bytes", finished.total_bytes}});
  } else if (error.empty()) {
    system::log_info("backup", "sent a backup to a client",
                     {{"client", finished.client}, {"bytes", finished.total_bytes}});
  } else {
    system::log_warn(
        "backup", "a client's backup is incomplete",
        {{"client", finished.client}, {"bytes", finished.total_bytes}, {"why", error}});
  }
  finished.source->is_cancelled = true;
  worker_->post([source = std::move(finished.source)] { source->stream.reset(); });
  return downloads_.erase(download);
}

}  // namespace topod::net
