#include "storage/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <system_error>
#include <utility>

#include "proto/base/check.h"
#include "storage/descriptors.h"

namespace topod::storage {
namespace {

// Repeats a system call that a signal interrupted before it did anything.
template <class Call>
auto uninterrupted(Call call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  Descriptor& operator=(Descriptor&&) = delete;
  // Data that matters was synced, which is where errors are reported; close has none to add.
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  [[nodiscard]] int get() const { return fd_; }

 private:
  int fd_;
};

// How the kernel reports a sector that cannot be read depends on the disk's driver.
bool is_of_medium(int code) { return code == ENODATA || code == EILSEQ || code == EREMOTEIO; }

// btrfs would write each change to a new place, for which a full disk has no room, however much the
// file has been allocated. Of a folder: all that is made in it. Others do not know this, nor need
// it.
void change_in_place(int descriptor) {
  int flags = 0;
  if (::ioctl(descriptor, FS_IOC_GETFLAGS, &flags) != 0) return;
  flags |= FS_NOCOW_FL;
  ::ioctl(descriptor, FS_IOC_SETFLAGS, &flags);
}

bool has_holes(const struct stat& status) { return status.st_blocks * S_BLKSIZE < status.st_size; }

// The magic number of the file system that holds this file; 0 if there is no such file yet.
uint32_t file_system_type(const std::string& path) {
  struct statfs disk{};
  return ::statfs(path.c_str(), &disk) == 0 ? static_cast<uint32_t>(disk.f_type) : 0;
}

// These file systems are known to make a write with O_DSYNC durable. Others may ignore the flag:
// FUSE with direct_io passes it to the daemon and sends no fsync request.
bool honours_dsync(uint32_t type) {
  return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC;
}

// The alignment that direct I/O on this file needs, and at least kDirectAlignBytes.
size_t direct_alignment(int descriptor) {
#ifdef STATX_DIOALIGN
  struct statx file{};
  if (::statx(descriptor, "", AT_EMPTY_PATH, STATX_DIOALIGN, &file) == 0 &&
      (file.stx_mask & STATX_DIOALIGN) != 0) {
    return std::max<size_t>({file.stx_dio_offset_align, file.stx_dio_mem_align, kDirectAlignBytes});
  }
#endif
  // Kernels before 6.1 and some file systems do not report it. A block is never smaller than a
  // sector. Network file systems report their transfer size here, and need no alignment.
  struct statfs disk{};
  if (::fstatfs(descriptor, &disk) != 0) return kDirectAlignBytes;
  const auto block = static_cast<size_t>(disk.f_bsize);
  const bool is_block = std::has_single_bit(block) && block <= kMaxBlockBytes;
  return is_block ? std::max(block, kDirectAlignBytes) : kDirectAlignBytes;
}

class PosixFile final : public File {
 public:
  struct Mode {
    size_t block_bytes = kDirectAlignBytes;
    bool syncs_each_write = false;
  };

  PosixFile(Descriptor descriptor, std::string path, Mode mode)
      : descriptor_(std::move(descriptor)), path_(std::move(path)), mode_(mode) {}

  Result<size_t> read(uint64_t offset, std::span<std::byte> into) override {
    if (is_aligned(offset, into)) return read_all(offset, into);
    const size_t before = offset % mode_.block_bytes;
    const auto blocks = bounce_buffer(before + into.size());
    const size_t count = TRY(read_all(offset - before, blocks));
    const size_t found = std::min(into.size(), count - std::min(count, before));
    std::copy_n(blocks.data() + before, found, into.data());
    return found;
  }

  Result<> write(uint64_t offset, std::span<const std::byte> bytes) override {
    TRY(is_aligned(offset, bytes) ? write_all(offset, bytes) : write_blocks(offset, bytes));
    return mode_.syncs_each_write ? sync() : Result<>();
  }

  [[nodiscard]] bool owns_blocks() const override {
    struct stat status{};
    if (::fstat(descriptor_.get(), &status) == 0 && has_holes(status)) return false;
    // A snapshot or a copy shares all extents, so the first one tells.
    return !is_shared_at(0);
  }

  [[nodiscard]] bool shares_many_blocks() const override {
    constexpr uint64_t kSamples = 16;
    struct stat status{};
    if (::fstat(descriptor_.get(), &status) != 0) return false;
    uint64_t shared = 0;
    for (uint64_t sample = 0; sample < kSamples; ++sample) {
      if (is_shared_at(static_cast<uint64_t>(status.st_size) / kSamples * sample)) ++shared;
    }
    return shared > kSamples / 4;
  }

  [[nodiscard]] size_t block_bytes() const override { return mode_.block_bytes; }

  Result<> sync() override {
    // Not repeated on any error: the kernel may have marked the lost pages clean.
    if (::fdatasync(descriptor_.get()) != 0) return io_failure("sync", path_);
    return {};
  }

  Result<> set_owner(const FileOwner& owner) override {
    const int fd = descriptor_.get();
    struct stat now{};
    if (::fstat(fd, &now) != 0) return io_failure("stat", path_);
    // The system call filters of the systemd units forbid fchown, even if it changes nothing.
    const bool keeps_ids = (owner.user == FileOwner().user || owner.user == now.st_uid) &&
                           (owner.group == FileOwner().group || owner.group == now.st_gid);
    if ((!keeps_ids && ::fchown(fd, owner.user, owner.group) != 0) ||
        ::fchmod(fd, owner.mode) != 0 || ::fsync(fd) != 0) {
      return io_failure("set the owner and mode of", path_);
    }
    return {};
  }

  Result<uint64_t> size() override {
    struct stat status{};
    if (::fstat(descriptor_.get(), &status) != 0) return io_failure("stat", path_);
    return static_cast<uint64_t>(status.st_size);
  }

  Result<> allocate(uint64_t size, bool is_written_next) override {
    struct stat status{};
    if (::fstat(descriptor_.get(), &status) != 0) return io_failure("stat", path_);
    const auto present = static_cast<uint64_t>(status.st_size);
    // XFS and others want as much free space as they are asked for, though the file has it already.
    for (uint64_t at = has_holes(status) ? 0 : present; at < size;) {
      const uint64_t length = at < present ? std::min(kPieceBytes, present - at) : size - at;
      const int code = uninterrupted([&] {
        return ::fallocate(descriptor_.get(), 0, static_cast<off_t>(at),
                           static_cast<off_t>(length));
      });
      if (code != 0 && errno == EOPNOTSUPP) {
        if (!is_written_next) return write_zeros(present, size);
        if (::ftruncate(descriptor_.get(), static_cast<off_t>(size)) == 0) return {};
        return io_failure("truncate", path_);
      }
      if (code != 0) return io_failure("allocate", path_);
      at += length;
    }
    return {};
  }

  void truncate(uint64_t size) override {
    uninterrupted([&] { return ::ftruncate(descriptor_.get(), static_cast<off_t>(size)); });
  }

 private:
  // Examines the first extent that ends after this offset.
  [[nodiscard]] bool is_shared_at(uint64_t offset) const {
    alignas(fiemap) std::array<std::byte, sizeof(fiemap) + sizeof(fiemap_extent)> memory{};
    auto* map = reinterpret_cast<fiemap*>(memory.data());
    map->fm_start = offset;
    map->fm_length = FIEMAP_MAX_OFFSET - offset;
    map->fm_extent_count = 1;
    return ::ioctl(descriptor_.get(), FS_IOC_FIEMAP, map) == 0 &&
           (map->fm_extents[0].fe_flags & FIEMAP_EXTENT_SHARED) != 0;
  }

  static constexpr uint64_t kPieceBytes = 1024 * 1024;

  // Callers align to kDirectAlignBytes themselves.
  [[nodiscard]] bool is_aligned(uint64_t offset, std::span<const std::byte> bytes) const {
    const auto address = reinterpret_cast<uintptr_t>(bytes.data());
    return mode_.block_bytes == kDirectAlignBytes || bytes.empty() ||
           (offset | bytes.size() | address) % mode_.block_bytes == 0;
  }

  std::span<std::byte> bounce_buffer(size_t bytes) {
    const size_t size = round_up(bytes, mode_.block_bytes);
    bounce_.reserve(size);
    return {bounce_.data(), size};
  }

  Result<size_t> read_all(uint64_t offset, std::span<std::byte> into) {
    size_t done = 0;
    while (done < into.size()) {
      const ssize_t count = uninterrupted([&] {
        return ::pread(descriptor_.get(), into.data() + done, into.size() - done,
                       static_cast<off_t>(offset + done));
      });
      if (count < 0) return io_failure("read", path_, is_of_medium(errno) ? EIO : errno);
      if (count == 0) break;
      done += static_cast<size_t>(count);
    }
    return done;
  }

  Result<> write_all(uint64_t offset, std::span<const std::byte> bytes) {
    size_t done = 0;
    while (done < bytes.size()) {
      const ssize_t count = uninterrupted([&] {
        return ::pwrite(descriptor_.get(), bytes.data() + done, bytes.size() - done,
                        static_cast<off_t>(offset + done));
      });
      if (count < 0) return io_failure("write", path_);
      if (count == 0) return io_failure("write", path_, EIO);
      done += static_cast<size_t>(count);
    }
    return {};
  }

  // Writes the whole blocks that contain these bytes.
  Result<> write_blocks(uint64_t offset, std::span<const std::byte> bytes) {
    const size_t block = mode_.block_bytes;
    const size_t before = offset % block;
    const uint64_t begin = offset - before;
    const uint64_t end = offset + bytes.size();
    const auto blocks = bounce_buffer(before + bytes.size());
    const auto read_block = [&](size_t at) {
      std::memset(blocks.data() + at, 0, block);
      return read_all(begin + at, blocks.subspan(at, block));
    };
    if (before != 0) TRY(read_block(0));
    uint64_t new_size = UINT64_MAX;  // known only if the file ends in the last block
    if (end % block != 0) {
      const size_t last = blocks.size() - block;
      const size_t count = TRY(read_block(last));
      if (count < block) new_size = std::max(end, begin + last + count);
    }
    std::memcpy(blocks.data() + before, bytes.data(), bytes.size());
    TRY(write_all(begin, blocks));
    if (new_size != UINT64_MAX &&
        ::ftruncate(descriptor_.get(), static_cast<off_t>(new_size)) != 0) {
      return io_failure("truncate", path_);
    }
    return {};
  }

  // What is not written is not there, and a full disk must not show later.
  Result<> write_zeros(uint64_t from, uint64_t to) {
    alignas(4096) static const std::array<std::byte, kPieceBytes> kZeros{};
    while (from < to) {
      const uint64_t length = std::min(kPieceBytes, to - from);
      TRY(write(from, std::span(kZeros).first(length)));
      from += length;
    }
    return {};
  }

  Descriptor descriptor_;
  std::string path_;
  Mode mode_;
  AlignedBuffer bounce_{mode_.block_bytes};
};

class PosixFileLock final : public FileLock {
 public:
  explicit PosixFileLock(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}

 private:
  Descriptor descriptor_;  // closing it releases the lock
};

class PosixFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    int bits = O_CLOEXEC | (flags.write ? O_RDWR : O_RDONLY);
    if (flags.create) bits |= O_CREAT | O_EXCL;
    PosixFile::Mode mode;
    mode.syncs_each_write = flags.durable && !honours_dsync(file_system_type(path));
    if (flags.durable && !mode.syncs_each_write) bits |= O_DSYNC;
    int fd = -1;
    if (flags.direct) fd = open_path(path, bits | O_DIRECT, flags.mode);
    const bool is_direct = fd >= 0;
    // Some file systems (tmpfs) know no direct access; correctness does not depend on it there.
    if (!flags.direct || (fd < 0 && errno == EINVAL)) {
      if (flags.direct && flags.create) ::unlink(path.c_str());
      fd = open_path(path, bits, flags.mode);
    }
    if (fd < 0) return io_failure(flags.create ? "create" : "open", path);
    Descriptor descriptor(fd);
    if (flags.create) change_in_place(fd);
    const size_t alignment = is_direct ? direct_alignment(fd) : kDirectAlignBytes;
    if (std::has_single_bit(alignment) && alignment <= kMaxBlockBytes) {
      mode.block_bytes = alignment;
    } else if (::fcntl(fd, F_SETFL, bits) != 0) {  // a record or a stripe: use the page cache
      return io_failure("open", path);
    }
    return std::make_unique<PosixFile>(std::move(descriptor), path, mode);
  }

  Result<> rename(const std::string& from, const std::string& to) override {
    if (::rename(from.c_str(), to.c_str()) != 0) return io_failure("rename", from);
    return {};
  }

  Result<> remove(const std::string& path) override {
    if (::remove(path.c_str()) != 0) return io_failure("remove", path);
    return {};
  }

  Result<std::vector<std::string>> list(const std::string& dir) override {
    struct Close {
      void operator()(DIR* handle) const { ::closedir(handle); }
    };
    std::unique_ptr<DIR, Close> handle;
    const int code = open_or_wait(dir, [&] {
      handle.reset(::opendir(dir.c_str()));
      return handle == nullptr ? errno : 0;
    });
    if (handle == nullptr) return io_failure("list", dir, code);
    std::vector<std::string> names;
    while (true) {
      errno = 0;
      const dirent* entry = ::readdir(handle.get());
      if (entry == nullptr) break;
      const std::string_view name = entry->d_name;
      if (name != "." && name != "..") names.emplace_back(name);
    }
    if (errno != 0) return io_failure("list", dir);
    std::sort(names.begin(), names.end());
    return names;
  }

  Result<bool> exists(const std::string& path) override {
    struct stat status{};
    if (::stat(path.c_str(), &status) == 0) return true;
    if (errno == ENOENT) return false;
    return io_failure("stat", path);
  }

  Result<> make_dir(const std::string& dir) override {
    if (::mkdir(dir.c_str(), 0750) != 0) {
      return errno == EEXIST ? Result<>() : io_failure("make", dir);
    }
    const Descriptor made(open_path(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (made.get() >= 0) change_in_place(made.get());
    return {};
  }

  Result<> sync_dir(const std::string& dir) override {
    const Descriptor descriptor(open_path(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (descriptor.get() < 0) return io_failure("open", dir);
    if (::fsync(descriptor.get()) != 0) return io_failure("sync", dir);
    return {};
  }

  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    int fd = open_path(path, O_RDWR | O_CREAT | O_CLOEXEC);
    if (fd < 0 && (errno == EROFS || errno == EISDIR)) fd = open_path(path, O_RDONLY | O_CLOEXEC);
    Descriptor descriptor(fd);
    if (descriptor.get() < 0) return io_failure("open", path);
    if (::flock(descriptor.get(), LOCK_EX | LOCK_NB) != 0) return io_failure("lock", path);
    return std::make_unique<PosixFileLock>(std::move(descriptor));
  }

  Result<uint64_t> free_bytes(const std::string& dir) override {
    struct statvfs status{};
    if (::statvfs(dir.c_str(), &status) != 0) return io_failure("statvfs", dir);
    if (status.f_blocks == 0) return uint64_t{INT64_MAX};  // For example, ramfs has no size.
    return static_cast<uint64_t>(status.f_bavail) * status.f_frsize;
  }

 private:
  static int open_path(const std::string& path, int bits, mode_t mode = OpenFlags().mode) {
    int fd = -1;
    errno = open_or_wait(path, [&] {
      fd = uninterrupted([&] { return ::open(path.c_str(), bits, mode); });
      return fd < 0 ? errno : 0;
    });
    return fd;
  }
};

}  // namespace

tl::unexpected<Error> io_failure(std::string_view operation, const std::string& path, int code) {
  const bool no_space = code == ENOSPC || code == EDQUOT;
  std::string what = std::string(operation) + " " + path + ": ";
  what += std::generic_category().message(code);
  return tl::unexpected(
      Error{no_space ? Error::kNoSpace : Error::kFailed, std::move(what), {}, code});
}

FileSystem& posix_file_system() {
  static PosixFileSystem file_system;
  return file_system;
}

Result<> exchange(const std::string& first, const std::string& second) {
  if (::renameat2(AT_FDCWD, first.c_str(), AT_FDCWD, second.c_str(), RENAME_EXCHANGE) == 0) {
    return {};
  }
  if (errno != EINVAL && errno != ENOSYS) return io_failure("exchange", second);
  const std::string moving = first + std::string(kMovingSuffix);
  FileSystem& files = posix_file_system();
  TRY(files.rename(first, moving));
  TRY(files.rename(second, first));
  return files.rename(moving, second);
}

Result<> reserve(const std::string& path, uint64_t bytes) {
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (file.get() >= 0 &&
      ::fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes)) == 0) {
    return {};
  }
  return io_failure("allocate", path);
}

std::string parent_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

Result<> make_dirs(FileSystem& files, const std::string& path) {
  for (size_t slash = path.find('/', 1);; slash = path.find('/', slash + 1)) {
    const std::string part = path.substr(0, slash);
    const auto exists = TRY(files.exists(part));
    if (!exists) {
      TRY(files.make_dir(part));
      TRY(files.sync_dir(parent_of(part)));
    }
    if (slash == std::string::npos) return {};
  }
}

void AlignedBuffer::Free::operator()(std::byte* memory) const { std::free(memory); }

void AlignedBuffer::reserve(size_t size) {
  if (size <= size_) return;
  size_ = round_up(size, align_bytes_);
  data_.reset(static_cast<std::byte*>(std::aligned_alloc(align_bytes_, size_)));
  CHECK_MSG(data_ != nullptr, "out of memory");
}

}  // namespace topod::storage
