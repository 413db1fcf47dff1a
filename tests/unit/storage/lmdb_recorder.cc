// A library to be preloaded: writes down, in order, what LMDB asks the system to do to its data
// file, and lets it happen. The record goes to the file named by LMDB_RECORD:
//
//   kind u8, offset u64, length u64, bytes       little-endian, one after the other
//
// kinds: 'w' write, 'd' write through a descriptor that syncs each write, 's' sync of all before,
//        'f' sync that failed, 'x' beginning of a fault,
//        'm' mark of the recorded program (its number is the offset)
//
// LMDB_FAULT is "KIND FIRST COUNT". Calls are numbered from the first mark on. The call FIRST fails
// in the way of KIND, and the next COUNT - 1 calls fail with ENOSPC:
//
// 'n' ENOSPC, 'q' EDQUOT, 'h' a short write, 'l' ENOSPC after the write is done, 'k' a kill

// It would give the functions below other names than those that LMDB calls.
#undef _FILE_OFFSET_BITS
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

namespace {

constexpr std::string_view kDataFile = "/data.mdb";
constexpr int kDescriptorsMax = 1'024;

enum class Watched : uint8_t { kNo, kPlain, kDurable };
std::array<Watched, kDescriptorsMax> watched;

template <class Function>
Function real(const char* name) {
  return reinterpret_cast<Function>(::dlsym(RTLD_NEXT, name));
}

const auto real_open = real<int (*)(const char*, int, ...)>("open");
const auto real_writev = real<ssize_t (*)(int, const iovec*, int)>("writev");
const auto real_close = real<int (*)(int)>("close");
const auto real_pwrite = real<ssize_t (*)(int, const void*, size_t, off_t)>("pwrite");
const auto real_write = real<ssize_t (*)(int, const void*, size_t)>("write");
const auto real_fdatasync = real<int (*)(int)>("fdatasync");
const auto real_fsync = real<int (*)(int)>("fsync");

int record_file() {
  static const int file = [] {
    const char* path = std::getenv("LMDB_RECORD");
    return path == nullptr ? -1 : real_open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
  }();
  return file;
}

void record_head(char kind, uint64_t offset, uint64_t length) {
  std::array<char, 17> head{};
  head[0] = kind;
  std::memcpy(head.data() + 1, &offset, sizeof offset);
  std::memcpy(head.data() + 9, &length, sizeof length);
  if (real_write(record_file(), head.data(), head.size()) != ssize_t{17}) std::abort();
}

void record_bytes(const void* bytes, size_t length) {
  if (real_write(record_file(), bytes, length) != static_cast<ssize_t>(length)) std::abort();
}

Watched kind_of(int fd) {
  if (fd < 0 || fd >= kDescriptorsMax || record_file() < 0) return Watched::kNo;
  return watched[static_cast<size_t>(fd)];
}

bool is_marked = false;

// Returns the kind of fault for the call that begins now, or 0.
char next_fault() {
  static int calls = 0;
  char kind = 0;
  int first = 0;
  int count = 0;
  const char* plan = std::getenv("LMDB_FAULT");
  if (!is_marked || plan == nullptr || std::sscanf(plan, "%c %d %d", &kind, &first, &count) != 3) {
    return 0;
  }
  if (++calls < first || calls >= first + count) return 0;
  if (calls > first) return 'n';
  record_head('x', 0, 0);
  if (kind == 'k') _exit(0);
  return kind;
}

int fail_with(char fault) {
  errno = fault == 'q' ? EDQUOT : ENOSPC;
  return -1;
}

ssize_t write_watched(int fd, std::string_view bytes, off_t offset) {
  const char fault = next_fault();
  if (fault == 'n' || fault == 'q') return fail_with(fault);
  if (fault == 'h') bytes = bytes.substr(0, bytes.size() / 2);
  record_head(kind_of(fd) == Watched::kDurable ? 'd' : 'w', static_cast<uint64_t>(offset),
              bytes.size());
  record_bytes(bytes.data(), bytes.size());
  const ssize_t count = real_pwrite(fd, bytes.data(), bytes.size(), offset);
  return fault == 'l' ? fail_with(fault) : count;
}

// The file is not really synced, because only the record is ever crashed.
int sync_watched() {
  const char fault = next_fault();
  record_head(fault == 0 ? 's' : 'f', 0, 0);
  return fault == 0 ? 0 : fail_with(fault);
}

}  // namespace

extern "C" {

void lmdb_record_mark(uint64_t number) {
  is_marked = true;
  record_head('m', number, 0);
}

int open(const char* path, int flags, ...) {
  va_list arguments;
  va_start(arguments, flags);
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(arguments, mode_t) : 0;
  va_end(arguments);
  const int fd = real_open(path, flags & ~O_DSYNC, mode);
  if (fd >= 0 && fd < kDescriptorsMax && std::string_view(path).ends_with(kDataFile)) {
    watched[static_cast<size_t>(fd)] = (flags & O_DSYNC) != 0 ? Watched::kDurable : Watched::kPlain;
  }
  return fd;
}

int open64(const char* path, int flags, ...) __attribute__((alias("open")));

int close(int fd) {
  if (fd >= 0 && fd < kDescriptorsMax) watched[static_cast<size_t>(fd)] = Watched::kNo;
  return real_close(fd);
}

ssize_t pwrite(int fd, const void* bytes, size_t length, off_t offset) {
  if (kind_of(fd) == Watched::kNo) return real_pwrite(fd, bytes, length, offset);
  return write_watched(fd, {static_cast<const char*>(bytes), length}, offset);
}

ssize_t pwrite64(int fd, const void* bytes, size_t length, off64_t offset) {
  return pwrite(fd, bytes, length, offset);
}

// LMDB seeks before each of these calls.
ssize_t writev(int fd, const iovec* pieces, int count) {
  if (kind_of(fd) == Watched::kNo) return real_writev(fd, pieces, count);
  std::string bytes;
  for (int piece = 0; piece < count; ++piece) {
    bytes.append(static_cast<const char*>(pieces[piece].iov_base), pieces[piece].iov_len);
  }
  return write_watched(fd, bytes, ::lseek(fd, 0, SEEK_CUR));
}

int fdatasync(int fd) { return kind_of(fd) == Watched::kNo ? real_fdatasync(fd) : sync_watched(); }

int fsync(int fd) { return kind_of(fd) == Watched::kNo ? real_fsync(fd) : sync_watched(); }

}  // extern "C"
