#include "server/loop/network_history.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <span>
#include <thread>
#include <utility>

#include "proto/etcd.pb.h"
#include "server/system/clock.h"

namespace topod::loop {

namespace {

constexpr auto kFsyncPoll = std::chrono::milliseconds(10);
constexpr int kFsyncPollsMax = 500;

class HistoryDownload final : public BackupStream {
 public:
  HistoryDownload(const Archiver& archiver, etcd::HistoryRequest request,
                  const storage::CheckpointMeta& present)
      : archiver_(archiver), request_(std::move(request)), present_(present) {}

  Result<BackupPiece> next() override {
    if (is_complete_) return BackupPiece{};
    etcd::HistoryResponse response;
    response.mutable_header()->set_revision(present_.zxid.value());
    if (!std::exchange(is_open_, true)) {
      TRY(choose_files(response));
    } else {
      TRY(read_piece(response));
      is_complete_ = response.complete();
    }
    return BackupPiece{response.SerializeAsString()};
  }

 private:
  Result<> choose_files(etcd::HistoryResponse& response) {
    auto all = TRY(storage::list_history(*options_.files, options_.data_dir));
    std::erase_if(all, [&](const auto& file) { return file.through > present_.zxid; });
    reached_ = all.empty() ? present_.zxid : all.back().through;
    if (all.empty()) return {};
    response.set_oldest(storage::name_of(all.front()));
    const Zxid zxid(request_.zxid());
    const bool continues = request_.continues();
    if (continues) reached_ = std::max(reached_, zxid);
    const size_t first =
        continues ? 0 : storage::last_base_before(all, zxid, request_.time_ms()).value_or(0);
    for (const storage::HistoryFile& file : std::span(all).subspan(first)) {
      if (continues && (file.is_base || file.through <= zxid)) continue;
      files_.push_back(file);
      response.set_bytes(response.bytes() + file.bytes);
    }
    return {};
  }

  // During a long download, the remaining entries may have moved from the WAL to the archive.
  Result<> choose_next_log() {
    const auto all = TRY(storage::list_history(*options_.files, options_.data_dir));
    const auto archived = std::ranges::find_if(all, [&](const storage::HistoryFile& file) {
      return file.after <= reached_ && reached_ < file.through;
    });
    const storage::HistoryFile from_wal{.path = {},
                                        .after = reached_,
                                        .through = present_.zxid,
                                        .time_ms = system::SystemClock().now().wall_ms};
    reached_ = files_.emplace_back(archived == all.end() ? from_wal : *archived).through;
    return {};
  }

  Result<> read_piece(etcd::HistoryResponse& response) {
    std::string& bytes = *response.mutable_blob();
    while (bytes.empty() && (!files_.empty() || reached_ < present_.zxid)) {
      if (files_.empty()) TRY(choose_next_log());
      const storage::HistoryFile& file = files_.front();
      const bool is_new = !produce_;
      if (is_new) produce_ = TRY(file.path.empty() ? read_wal(file.after) : read_archived(file));
      const auto has_more = produce_(bytes);
      // If the WAL no longer continues the archive, the client sees the gap at its end.
      if (!has_more && !(is_new && file.path.empty())) return tl::unexpected(has_more.error());
      if (!bytes.empty()) response.set_file(storage::name_of(file));
      if (has_more.value_or(false)) continue;
      produce_ = nullptr;
      files_.pop_front();
    }
    response.set_complete(bytes.empty());
    return {};
  }

  Result<storage::Producer> read_archived(const storage::HistoryFile& file) const {
    auto opened = options_.files->open(file.path, {});
    if (!opened) return failure(opened.error().text() + ". The file may have expired: try again");
    return [from = std::shared_ptr<storage::File>(std::move(*opened)),
            offset = uint64_t{0}](std::string& bytes) mutable -> Result<bool> {
      bytes.resize(storage::kArchivePieceBytes);
      const size_t count = TRY(from->read(offset, std::as_writable_bytes(std::span(bytes))));
      bytes.resize(count);
      offset += count;
      return count == storage::kArchivePieceBytes;
    };
  }

  // A member may apply entries before its own fsync.
  Result<storage::Producer> read_wal(Zxid after) const {
    for (int polls = 0; polls < kFsyncPollsMax; ++polls) {
      const storage::DurableLog log = archiver_.durable_log();
      if (log.last >= present_.zxid)
        return storage::log_producer(options_, after, present_, log.end, {});
      std::this_thread::sleep_for(kFsyncPoll);
    }
    return failure(
        "this server's WAL lacks recent writes, because its disk is slow or full: ask another "
        "member, or try again later");
  }

  const Archiver& archiver_;
  const storage::ArchiveOptions& options_ = archiver_.options();
  const etcd::HistoryRequest request_;
  const storage::CheckpointMeta present_;   // its zxid and digest
  std::deque<storage::HistoryFile> files_;  // not sent yet; one without a path is in the WAL
  storage::Producer produce_;               // of the first of them
  Zxid reached_;                            // once they are sent
  bool is_open_ = false;
  bool is_complete_ = false;
};

}  // namespace

OpenHistory histories_of(Archiver& archiver, const replica::Replica& replica) {
  return [&archiver, &replica](const std::string& message) {
    etcd::HistoryRequest request;
    if (!request.ParseFromString(message)) request.Clear();
    const state::State& state = replica.state();
    storage::CheckpointMeta present;
    present.zxid = state.applied;
    present.digest_low = state.digest.low();
    present.digest_high = state.digest.high();
    archiver.tick();
    return std::make_unique<HistoryDownload>(archiver, std::move(request), present);
  };
}

}  // namespace topod::loop
