#include "storage/lmdb/lmdb.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <optional>
#include <utility>

#include "proto/base/check.h"
#include "storage/descriptors.h"

namespace topod::storage::lmdb {

namespace {

// Development versions of LMDB 1.0 are numbered from 0.9.90. meson.build has the same bound.
constexpr int kFirstPatchOfNextFormat = 90;
// LMDB makes a lock file for so many readers, and uses all of one that is longer.
constexpr unsigned kReadersMin = 16;
constexpr off_t kLockFileBytes = 4096;
constexpr mdb_mode_t kFileMode = 0640;

Error::Kind kind_of(int code) {
  switch (code) {
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case MDB_CURSOR_FULL:  // deeper than any tree of ours can be
    case MDB_INCOMPATIBLE:
    case MDB_BAD_DBI:
    case MDB_BAD_VALSIZE:
    case MDB_NOTFOUND: return Error::kDamaged;
    case ENOENT: return Error::kMissing;
    case ENOSPC:
    case EDQUOT: return Error::kNoSpace;
    default: return Error::kFailed;
  }
}

tl::unexpected<Error> failure(const std::string& path, int code, const char* operation) {
  const char* why = mdb_strerror(code);
  if (code == EAGAIN) why = "a process with the same pid uses it from another container";
  return tl::unexpected(Error{kind_of(code), path + ": LMDB " + operation + ": " + why, {}, code});
}

tl::unexpected<Error> failure(MDB_env* env, int code, const char* operation) {
  const char* path = nullptr;
  mdb_env_get_path(env, &path);
  return failure(std::string(path), code, operation);
}

Result<> verdict(MDB_env* env, int code, const char* operation) {
  if (code != MDB_SUCCESS) return failure(env, code, operation);
  return {};
}

MDB_val value_of(std::string_view bytes) {
  // LMDB takes its input through a pointer to non-const and does not write there.
  return {bytes.size(), const_cast<char*>(bytes.data())};
}

std::string_view view_of(const MDB_val& value) {
  return {static_cast<const char*>(value.mv_data), value.mv_size};
}

// LMDB writes to its lock file through a map, where a full disk raises SIGBUS, so the file gets its
// block here. It fills that block, because btrfs stores a shorter file inline with its metadata and
// then needs new space for every change. The last byte is padding in any lock table.
Result<> make_lock_file(const std::string& folder) {
  const std::string path = folder + "/" + std::string(kLockFileName);
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, kFileMode);
  if (file < 0) return {};  // LMDB finds out the same
  static constexpr std::array<char, kLockFileBytes> kZeroPage{};
  const off_t from = std::clamp<off_t>(lseek(file, 0, SEEK_END), 0, kLockFileBytes - 1);
  const auto length = static_cast<size_t>(kLockFileBytes - from);
  int code = pwrite(file, kZeroPage.data(), length, from) < 0 ? errno : 0;
  // On older kernels, btrfs needs free space for a mapped write even if it has made that one.
  void* const map = mmap(nullptr, kLockFileBytes, PROT_WRITE, MAP_SHARED, file, 0);
  if (map != MAP_FAILED) {
    if (code == 0 && madvise(map, 1, MADV_POPULATE_WRITE) != 0 && errno == EFAULT) code = ENOSPC;
    munmap(map, kLockFileBytes);
  }
  close(file);
  if (kind_of(code) != Error::kNoSpace) return {};
  if (from == 0) unlink(path.c_str());
  return failure(folder, code, "open");
}

}  // namespace

Result<> check_library() {
  int major = 0;
  int minor = 0;
  int patch = 0;
  mdb_version(&major, &minor, &patch);
  if (major == 0 && minor == 9 && patch < kFirstPatchOfNextFormat) return {};
  return tl::unexpected(Error{
      .what = "the LMDB library has version " + std::to_string(major) + "." +
              std::to_string(minor) + "." + std::to_string(patch) +
              ", but this program supports only the file format of LMDB 0.9.",
      .advice = "No data was read or changed. Install an LMDB 0.9 release, or name its directory "
                "in LD_LIBRARY_PATH."});
}

// LMDB cannot reuse a handle whose open has failed, so each attempt starts over.
Result<Environment> Environment::open(const std::string& path, const Options& options) {
  std::optional<Result<Environment>> opened;
  open_or_wait(path, [&] {
    const auto& result = opened.emplace(open_once(path, options));
    return result ? 0 : result.error().code;
  });
  return std::move(*opened);
}

Result<Environment> Environment::open_once(const std::string& path, const Options& options) {
  if (!options.read_only) TRY(make_lock_file(path));
  MDB_env* raw = nullptr;
  int code = mdb_env_create(&raw);
  if (code != MDB_SUCCESS) return failure(path, code, "create");
  Environment environment(raw);
  code = mdb_env_set_mapsize(raw, options.map_bytes);
  if (code == MDB_SUCCESS) code = mdb_env_set_maxreaders(raw, kReadersMin);
  if (code == MDB_SUCCESS) code = mdb_env_set_maxdbs(raw, 16);
  // Never MDB_NOSYNC, MDB_NOMETASYNC, MDB_WRITEMAP, MDB_MAPASYNC: each gives up either what was
  // committed or the file itself in a power failure.
  unsigned flags = MDB_NOTLS | MDB_NORDAHEAD;
  if (options.read_only) {
    flags = MDB_NOTLS | MDB_RDONLY | (options.beside_writer ? 0U : unsigned{MDB_NOLOCK}) |
            (options.is_file ? unsigned{MDB_NOSUBDIR} : 0U);
  }
  if (code == MDB_SUCCESS) code = mdb_env_open(raw, path.c_str(), flags, kFileMode);
  if (rlimit limit{};
      code == ENOMEM && getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
    return topod::failure(path + ": cannot map the database, which reserves " +
                          std::to_string(options.map_bytes >> 20) +
                          " MiB of address space (not of memory), because " +
                          "`ulimit -v` (LimitAS) allows " + std::to_string(limit.rlim_cur >> 20) +
                          " MiB. Raise or remove that limit. A server can also lower mapBytes, and "
                          "limit its memory with " +
                          "maxMemoryBytes or a cgroup");
  }
  if (code != MDB_SUCCESS) return failure(path, code, "open");
  if (!options.read_only) {
    TRY(environment.forget_dead_readers());
    // LMDB tells readers apart by the number of their process. Once we have tried to read, it
    // refuses a process of another container that has ours: if that were killed, its pages would
    // never be freed. All places may be taken; writing needs none.
    static_cast<void>(environment.begin_read());
  }
  return environment;
}

Result<> Environment::forget_dead_readers() {
  int cleared = 0;
  return verdict(env_.get(), mdb_reader_check(env_.get(), &cleared), "reader check");
}

Result<std::optional<uint64_t>> Environment::oldest_read() const {
  // One line for each place that is taken, with the commit in the end while it is used.
  const auto look = [](const char* line, void* found) {
    uint64_t commit = 0;
    if (std::sscanf(line, "%*d %*x %" SCNu64, &commit) == 1) {
      auto& oldest = *static_cast<std::optional<uint64_t>*>(found);
      oldest = std::min(oldest.value_or(commit), commit);
    }
    return 0;
  };
  std::optional<uint64_t> oldest;
  const int code = mdb_reader_list(env_.get(), look, &oldest);
  if (code < 0) return failure(env_.get(), code, "list readers");
  return oldest;
}

Result<> Environment::copy_to(int socket) const {
  // First, because this may fail with the code that a time limit has.
  TRY(begin_read());
  // If the other end is gone, that is an error and must not end us.
  sigset_t broken_pipe;
  sigset_t before;
  sigemptyset(&broken_pipe);
  sigaddset(&broken_pipe, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
  const int code = mdb_env_copyfd(env_.get(), socket);
  constexpr timespec kNoWait = {};
  sigtimedwait(&broken_pipe, nullptr, &kNoWait);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return verdict(env_.get(), code == EAGAIN ? ETIMEDOUT : code, "copy");
}

Result<Transaction> Environment::begin_write() {
  MDB_txn* raw = nullptr;
  const int code = mdb_txn_begin(env_.get(), nullptr, 0, &raw);
  if (code != MDB_SUCCESS) return failure(env_.get(), code, "begin");
  return Transaction(raw);
}

Result<Transaction> Environment::begin_read() const {
  MDB_txn* raw = nullptr;
  const int code = mdb_txn_begin(env_.get(), nullptr, MDB_RDONLY, &raw);
  if (code != MDB_SUCCESS) return failure(env_.get(), code, "begin read");
  return Transaction(raw);
}

Result<> Environment::set_map_bytes(size_t bytes) {
  return verdict(env_.get(), mdb_env_set_mapsize(env_.get(), bytes), "set map size");
}

size_t Environment::map_bytes() const {
  MDB_envinfo info{};
  CHECK(mdb_env_info(env_.get(), &info) == MDB_SUCCESS);
  return info.me_mapsize;
}

size_t Environment::page_bytes() const {
  MDB_stat stat{};
  CHECK(mdb_env_stat(env_.get(), &stat) == MDB_SUCCESS);
  return stat.ms_psize;
}

size_t Environment::used_pages() const {
  MDB_envinfo info{};
  CHECK(mdb_env_info(env_.get(), &info) == MDB_SUCCESS);
  return info.me_last_pgno + 1;
}

uint64_t Environment::last_commit() const {
  MDB_envinfo info{};
  CHECK(mdb_env_info(env_.get(), &info) == MDB_SUCCESS);
  return info.me_last_txnid;
}

bool Environment::is_at(const std::string& path) const {
  int file = -1;
  struct stat opened{};
  struct stat named{};
  return mdb_env_get_fd(env_.get(), &file) == MDB_SUCCESS && fstat(file, &opened) == 0 &&
         stat(path.c_str(), &named) == 0 && opened.st_dev == named.st_dev &&
         opened.st_ino == named.st_ino;
}

Result<size_t> Environment::free_pages() const {
  // LMDB's own table: by commit, how many pages it has freed, and which. Those of the last one, and
  // of all since the oldest that is read, are kept. Our own transaction reads the last one.
  constexpr MDB_dbi kFreeTable = 0;
  const auto transaction = TRY(begin_read());
  const std::optional<uint64_t> oldest = TRY(oldest_read());
  auto cursor = TRY(Cursor::open(transaction, kFreeTable));
  size_t pages = 0;
  while (true) {
    const auto row = TRY(cursor.next());
    if (!row) return pages;
    uint64_t commit = 0;
    std::memcpy(&commit, row->key.data(), std::min(sizeof commit, row->key.size()));
    if (commit >= oldest.value_or(transaction.id())) return pages;
    size_t count = 0;
    std::memcpy(&count, row->value.data(), std::min(sizeof count, row->value.size()));
    pages += count;
  }
}

Result<MDB_dbi> Transaction::open_table(const char* name, bool create) {
  MDB_dbi table = 0;
  const int code = mdb_dbi_open(transaction_.get(), name, create ? MDB_CREATE : 0, &table);
  if (code != MDB_SUCCESS) return failure(code, "open table");
  return table;
}

Result<std::optional<std::string_view>> Transaction::get(MDB_dbi table,
                                                         std::string_view key) const {
  MDB_val lmdb_key = value_of(key);
  MDB_val value{};
  const int code = mdb_get(transaction_.get(), table, &lmdb_key, &value);
  if (code == MDB_NOTFOUND) return std::nullopt;
  if (code != MDB_SUCCESS) return failure(code, "get");
  return view_of(value);
}

Result<> Transaction::put(MDB_dbi table, std::string_view key, std::string_view value,
                          bool append) {
  MDB_val lmdb_key = value_of(key);
  MDB_val lmdb_value = value_of(value);
  const unsigned flags = append ? MDB_APPEND : 0;
  return verdict(mdb_txn_env(transaction_.get()),
                 mdb_put(transaction_.get(), table, &lmdb_key, &lmdb_value, flags), "put");
}

Result<> Transaction::erase(MDB_dbi table, std::string_view key) {
  MDB_val lmdb_key = value_of(key);
  return verdict(mdb_txn_env(transaction_.get()),
                 mdb_del(transaction_.get(), table, &lmdb_key, nullptr), "delete");
}

Result<MDB_stat> Transaction::stat(MDB_dbi table) const {
  MDB_stat stat{};
  const int code = mdb_stat(transaction_.get(), table, &stat);
  if (code != MDB_SUCCESS) return failure(code, "stat");
  return stat;
}

uint64_t Transaction::id() const { return mdb_txn_id(transaction_.get()); }

Result<> Transaction::commit() {
  MDB_env* env = mdb_txn_env(transaction_.get());
  // LMDB frees the transaction whatever comes of it.
  return verdict(env, mdb_txn_commit(transaction_.release()), "commit");
}

tl::unexpected<Error> Transaction::failure(int code, const char* operation) const {
  return lmdb::failure(mdb_txn_env(transaction_.get()), code, operation);
}

Result<Cursor> Cursor::open(const Transaction& transaction, MDB_dbi table) {
  MDB_cursor* raw = nullptr;
  const int code = mdb_cursor_open(transaction.transaction_.get(), table, &raw);
  if (code != MDB_SUCCESS) return transaction.failure(code, "open cursor");
  return Cursor(raw);
}

Result<std::optional<Row>> Cursor::step(MDB_cursor_op operation, std::string_view key) {
  MDB_val lmdb_key = value_of(key);
  MDB_val value{};
  const int code = mdb_cursor_get(cursor_.get(), &lmdb_key, &value, operation);
  if (code == MDB_NOTFOUND) return std::nullopt;
  if (code != MDB_SUCCESS) {
    return failure(mdb_txn_env(mdb_cursor_txn(cursor_.get())), code, "step cursor");
  }
  return Row{view_of(lmdb_key), view_of(value)};
}

}  // namespace topod::storage::lmdb
