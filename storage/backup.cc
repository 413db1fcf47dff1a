#include "storage/backup.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <span>
#include <system_error>
#include <variant>

#include "proto/limits.h"
#include "storage/atomic_file.h"
#include "storage/file.h"
#include "storage/lmdb/lmdb.h"
#include "storage/loader.h"
#include "storage/row_writer.h"
#include "storage/store.h"
#include "storage/wal/log.h"

namespace topod::storage {

namespace {

constexpr uint64_t kGeneration = 1;  // of a directory that is new

std::string no_quorum_path(const std::string& data_dir) { return data_dir + "/no-quorum"; }
std::string backup_error_path(const std::string& data_dir) { return data_dir + "/backup-error"; }

// The caller may be root in the server's directory: no link is followed, and the server can read
// the file.
Result<> write_backup_note(const std::string& path, const std::string& line) {
  return write_whole_file(posix_file_system(), path, line + "\n",
                          {.owner = FileOwner{.mode = 0644}});
}

uint64_t size_of(const std::string& path) {
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  return error ? 0 : size;
}

Result<lmdb::Environment> open_beside_server(const std::string& tree_dir) {
  // The tree may grow before the read begins.
  const size_t map_bytes = size_of(tree_dir + "/" + std::string(kTreeFileName)) + kToolMapBytes;
  return lmdb::Environment::open(
      tree_dir, {.map_bytes = map_bytes, .read_only = true, .beside_writer = true});
}

// A tree that was received from a peer gets a place in this server's log with its first checkpoint
// after the installation.
bool has_place_in_log(const std::string& tree_dir) {
  const auto environment = open_beside_server(tree_dir);
  if (!environment) return false;
  auto transaction = environment->begin_read();
  if (!transaction) return false;
  const auto tables = open_tables(*transaction, false);
  if (!tables) return false;
  const auto row = transaction->get((*tables)[static_cast<size_t>(Table::kMeta)], kCheckpointKey);
  if (!row || !row->has_value()) return false;
  const auto meta = decode_checkpoint(**row);
  return meta && meta->log_segment > 0;
}

// Each is on the disk before the next is taken: so a disk that stops is noticed behind any cache.
constexpr size_t kFlushBytes = size_t{4} * 1024 * 1024;

// Fewer bytes than asked for only at the end.
size_t receive(int socket, std::span<std::byte> into) {
  size_t done = 0;
  while (done < into.size()) {
    const ssize_t count = ::recv(socket, into.data() + done, into.size() - done, MSG_WAITALL);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) break;
    done += static_cast<size_t>(count);
  }
  return done;
}

// While a tree is copied its file grows: no page comes free. This is no errno.
constexpr int kTooSlow = -1;

// All that comes, into a new file. 0 when it is durable, an errno, or kTooSlow.
int write_received(int socket, FileSystem& files, const std::string& path,
                   const std::string& source) {
  const uint64_t begin_bytes = size_of(source);
  const auto file = files.open(path, {.write = true, .create = true, .direct = true});
  if (!file) return file.error().code;
  AlignedBuffer buffer;
  buffer.reserve(kFlushBytes);
  uint64_t offset = 0;
  while (const size_t size = receive(socket, {buffer.data(), kFlushBytes})) {
    if (auto done = (*file)->write(offset, {buffer.data(), size}); !done) return done.error().code;
    if (auto done = (*file)->sync(); !done) return done.error().code;
    offset += size;
    if (size_of(source) > begin_bytes + limits::kSnapshotMaxGrowthBytes) return kTooSlow;
  }
  const auto synced = files.sync_dir(parent_of(path));
  return synced ? 0 : synced.error().code;
}

// The process that writes the copy. It keeps none of our other descriptors, so that nobody who
// reads our output waits for the disk, too.
[[noreturn]] void run_writer(int socket, FileSystem& files, const std::string& path,
                             const std::string& source) {
  ::dup2(socket, 0);
  ::close_range(1, ~0U, 0);
  const int code = write_received(0, files, path, source);
  ::send(0, &code, sizeof code, MSG_NOSIGNAL);
  ::_exit(0);
}

void limit_waiting(int socket, int64_t stall_ms) {
  const auto set = [socket](int option, int64_t ms) {
    const timeval limit = {ms / 1'000, ms % 1'000 * 1'000};
    ::setsockopt(socket, SOL_SOCKET, option, &limit, sizeof limit);
  };
  // LMDB learns of the first one by a short count, and tries once more.
  set(SO_SNDTIMEO, stall_ms / 2);
  set(SO_RCVTIMEO, stall_ms);
}

// What the writer says when it has got all: 0 or an errno.
int writer_result(int socket) {
  ::shutdown(socket, SHUT_WR);
  int code = 0;
  ssize_t count = ::recv(socket, &code, sizeof code, 0);
  while (count < 0 && errno == EINTR) count = ::recv(socket, &code, sizeof code, 0);
  if (count == sizeof code) return code;
  return count < 0 && errno == EAGAIN ? ETIMEDOUT : ECANCELED;
}

Result<> send_tree(const std::string& tree_dir, int socket) {
  const auto environment = TRY(open_beside_server(tree_dir));
  return environment.copy_to(socket);
}

// A log that says, as after the installation of a snapshot, that the tree holds all before it.
Result<LogPosition> begin_log(const std::string& log_dir, const DirectoryIdentity& identity,
                              const CheckpointMeta& meta, std::string_view founding) {
  FileSystem& files = posix_file_system();
  auto log = Log::open(files, log_dir, {identity.instance, identity.server}, {}, {});
  if (!log) {
    const auto* damage = std::get_if<LogDamage>(&log.error());
    if (damage == nullptr) return tl::unexpected(std::get<Error>(log.error()));
    return damaged(damage->describe());
  }
  RecordBatch batch;
  batch.add(LogRecordKind::kSnapshot, meta.zxid, kGeneration, to_hex(meta.digest_low));
  batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), meta.accepted_epoch.value(), {});
  batch.add(LogRecordKind::kCurrentEpoch, Zxid(), meta.current_epoch.value(), {});
  if (!founding.empty()) batch.add(LogRecordKind::kFounding, Zxid(), 0, founding);
  const std::string_view piece = batch.bytes();
  const auto end = TRY((*log)->append({&piece, 1}));
  TRY(name_owner(files, log_dir, identity));
  return end;
}

}  // namespace

Result<std::string> current_tree(const std::string& data_dir) {
  const auto found = TRY(generations(posix_file_system(), data_dir));
  if (found.empty()) {
    return failure(Error::kMissing, data_dir + " holds no on-disk database");
  }
  // The oldest needs none: a server that began blank has no place in its log before its first
  // checkpoint.
  for (size_t at = found.size() - 1; at > 0; --at) {
    std::string tree = tree_path(data_dir, found[at]);
    if (has_place_in_log(tree)) return tree;
  }
  return tree_path(data_dir, found.front());
}

// A process that waits for a disk that hangs cannot even be killed. If that were the process that
// has the tree open, the server could neither write to its tree nor use freed pages again. So
// another one writes the copy, and this one touches that disk no more.
Result<> copy_tree(const std::string& tree_dir, const std::string& to, const CopyOptions& options) {
  TRY(options.files->make_dir(to));
  const std::string path = to + "/" + std::string(kTreeFileName);
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return io_failure("copy to", path);
  }
  const auto [ours, theirs] = ends;
  const pid_t writer = ::fork();  // before LMDB is opened, which must not cross it
  if (writer == 0) {
    ::close(ours);
    run_writer(theirs, *options.files, path, tree_dir + "/" + std::string(kTreeFileName));
  }
  const int fork_error = errno;
  ::close(theirs);
  if (writer < 0) {
    ::close(ours);
    return io_failure("copy to", path, fork_error);
  }
  limit_waiting(ours, options.stall_ms);
  const auto sent = send_tree(tree_dir, ours);
  const bool stalled = !sent && sent.error().code == ETIMEDOUT;
  const int code = stalled ? ETIMEDOUT : writer_result(ours);
  ::close(ours);
  if (code == ETIMEDOUT) {
    ::kill(writer, SIGKILL);  // it ends when the disk lets it
    return failure(Error::kHangs, path + ": the disk has accepted no writes for " +
                                      std::to_string(options.stall_ms / 1'000) + " s");
  }
  ::waitpid(writer, nullptr, 0);
  if (code == kTooSlow) {
    return failure(
        path +
        ": the server's writes overtook the backup: the disk is so slow that the on-disk "
        "database grew by " +
        std::to_string(limits::kSnapshotMaxGrowthBytes >> 30) +
        " GiB during the backup, because it cannot reuse free space until the backup ends. Back "
        "up to a faster disk, or when there are fewer writes");
  }
  if (code != 0) return io_failure("write", path, code);
  return sent;
}

Result<> note_backup(const std::string& data_dir, int64_t time_ms) {
  namespace fs = std::filesystem;
  constexpr int kEarlierMax = 2;
  const std::string path = data_dir + "/backup-times";
  std::string text = std::to_string(time_ms / 1'000);
  std::error_code ignored;
  if (fs::is_regular_file(fs::symlink_status(path, ignored))) {
    std::ifstream earlier(path);
    int64_t seconds = 0;
    for (int kept = 0; kept < kEarlierMax && earlier >> seconds; ++kept, earlier.ignore()) {
      text += "," + std::to_string(seconds);
    }
  }
  TRY(write_backup_note(path, text));
  if (!TRY(posix_file_system().exists(backup_error_path(data_dir)))) return {};
  return posix_file_system().remove(backup_error_path(data_dir));
}

Result<> note_failed_backup(const std::string& data_dir, const std::string& why) {
  // A mistyped path may name a directory of another program.
  if (!TRY(posix_file_system().exists(data_dir + "/" + std::string(kIdentityName)))) return {};
  return write_backup_note(backup_error_path(data_dir), why);
}

Result<> note_quorum(const std::string& data_dir, bool has_quorum) {
  if (has_quorum != lacks_quorum(data_dir)) return {};
  if (has_quorum) return posix_file_system().remove(no_quorum_path(data_dir));
  TRY(posix_file_system().open(no_quorum_path(data_dir), {.write = true, .create = true}));
  return {};
}

bool lacks_quorum(const std::string& data_dir) {
  return posix_file_system().exists(no_quorum_path(data_dir)).value_or(false);
}

Result<> adopt_tree(const DataDir& directory, const std::string& log_dir, const std::string& copy,
                    uint32_t skipped_epochs, std::string_view founding) {
  const auto meta = TRY(read_checkpoint(copy));
  CheckpointMeta adopted = meta;
  adopted.server = directory.identity().server;
  adopted.ensemble = {};
  adopted.current_epoch = std::max(meta.current_epoch, epoch_of(meta.zxid));
  const Epoch last = std::max(meta.accepted_epoch, adopted.current_epoch);
  adopted.accepted_epoch = Epoch(std::min(last.value() + skipped_epochs, kEpochMax - 1));
  const auto position = TRY(begin_log(log_dir, directory.identity(), adopted, founding));
  adopted.log_segment = position.segment;
  adopted.log_offset_bytes = position.offset;
  {
    auto store = TRY(Store::open(copy, {.map_bytes = kToolMapBytes}));
    TRY(store.commit({}, adopted));
  }
  TRY(directory.note_log_path(log_dir));
  FileSystem& files = posix_file_system();
  TRY(files.sync_dir(copy));
  TRY(files.rename(copy, directory.tree_path(kGeneration)));
  return files.sync_dir(directory.path());
}

}  // namespace topod::storage
