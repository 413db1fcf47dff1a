// All disk access of the log and the data directory. An interface, so that tests can replace it
// with a simulated disk that fails, tears and lies.
//
// Guarantees: a sector of 512 bytes is written wholly or not at all; of writes that were not synced
// any subset survives a crash; names that were created, renamed or removed are durable only after
// `sync_dir`. Any call may fail for lack of space. After a failed write or sync, the bytes that
// were not synced before are unknown. A repeated sync proves nothing: they must be written again.
//
// Threads: a File belongs to one thread at a time; a FileSystem may be used by any.
#pragma once

#include <sys/types.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"

namespace topod::storage {

// Of a system call; its error code is an errno.
[[nodiscard]] tl::unexpected<Error> io_failure(std::string_view operation, const std::string& path,
                                               int code = errno);

struct OpenFlags {
  bool write = false;
  bool create = false;  // it must not exist yet
  // Bypasses the page cache where the file system can: reads return what is on the disk, not what
  // the kernel has cached. Buffers, offsets and lengths must be multiples of kDirectAlignBytes.
  // See File::block_bytes for disks with larger sectors.
  bool direct = false;
  // A write returns only when it is durable, as if followed by `sync`.
  bool durable = false;
  mode_t mode = 0640;  // of a new file, before the umask
};

struct FileOwner {
  uid_t user = static_cast<uid_t>(-1);  // -1: that of this process
  gid_t group = static_cast<gid_t>(-1);
  mode_t mode = 0600;
};

inline constexpr size_t kDirectAlignBytes = 4'096;
// The largest sector that Linux supports.
inline constexpr size_t kMaxBlockBytes = 65'536;

[[nodiscard]] constexpr uint64_t round_up(uint64_t value, uint64_t unit) {
  return (value + unit - 1) / unit * unit;
}

class File {
 public:
  virtual ~File() = default;
  // Bytes read; fewer than asked for only at the end of the file.
  virtual Result<size_t> read(uint64_t offset, std::span<std::byte> into) = 0;
  // Writes all, or fails with an unknown part written.
  virtual Result<> write(uint64_t offset, std::span<const std::byte> bytes) = 0;
  // On success all earlier writes, and the size, are durable.
  virtual Result<> sync() = 0;
  virtual Result<uint64_t> size() = 0;
  // Reserves blocks up to this size and makes it the file's size. What was not written reads as
  // zeros. `is_written_next`: where blocks cannot be reserved, that comes to the same.
  virtual Result<> allocate(uint64_t size, bool is_written_next = false) = 0;
  // False if the file has holes, or shares blocks with a snapshot or a copy. Removing it would then
  // free less than its size.
  [[nodiscard]] virtual bool owns_blocks() const { return true; }
  // True if a snapshot or a copy shares more than about a quarter of the blocks.
  [[nodiscard]] virtual bool shares_many_blocks() const { return false; }
  // The unit of direct I/O: a power of two from kDirectAlignBytes to kMaxBlockBytes. A write that
  // covers part of a block reads the rest of that block and writes it back unchanged.
  [[nodiscard]] virtual size_t block_bytes() const { return kDirectAlignBytes; }
  // The change is durable on success. A simulated file has no owner.
  virtual Result<> set_owner(const FileOwner& /*owner*/) { return {}; }

  // ---- what a file need not be able to do: it only costs time or space -----------------------
  // Sets the size, and frees the blocks behind it.
  virtual void truncate(uint64_t /*size*/) {}
};

// Held until it is destroyed, or the process ends in any way.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;
  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) = 0;
  // Replaces `to` atomically.
  virtual Result<> rename(const std::string& from, const std::string& to) = 0;
  virtual Result<> remove(const std::string& path) = 0;
  // Names in the folder, sorted, without "." and "..".
  virtual Result<std::vector<std::string>> list(const std::string& dir) = 0;
  virtual Result<bool> exists(const std::string& path) = 0;
  // Success also when the folder exists.
  virtual Result<> make_dir(const std::string& dir) = 0;
  virtual Result<> sync_dir(const std::string& dir) = 0;
  // Of a file, which is created if needed and where it can be, or of a folder. EWOULDBLOCK:
  // somebody else holds it.
  virtual Result<std::unique_ptr<FileLock>> lock(const std::string& path) = 0;
  virtual Result<uint64_t> free_bytes(const std::string& dir) = 0;
};

// The real one.
[[nodiscard]] FileSystem& posix_file_system();

// Two names of the real file system change places, atomically where it can do that (ext4, XFS,
// Btrfs, tmpfs, ZFS from 2.2). Elsewhere a crash may leave `first` under its name with
// kMovingSuffix at the end, and `second` where it was or already under the name of `first`.
inline constexpr std::string_view kMovingSuffix = ".moving";
[[nodiscard]] Result<> exchange(const std::string& first, const std::string& second);

// Gives a file of the real file system blocks up to this size, and leaves its size as it is.
[[nodiscard]] Result<> reserve(const std::string& path, uint64_t bytes);

// The folder that holds this name: what `sync_dir` takes to make it durable.
[[nodiscard]] std::string parent_of(const std::string& path);

// Makes each missing folder on the way, and makes its name durable.
[[nodiscard]] Result<> make_dirs(FileSystem& files, const std::string& path);

// Memory fit for direct reads and writes. Contents are unspecified at first.
class AlignedBuffer {
 public:
  AlignedBuffer() = default;
  explicit AlignedBuffer(size_t align_bytes) : align_bytes_(align_bytes) {}
  // Grows to at least this size; the contents are lost when it does.
  void reserve(size_t size);
  [[nodiscard]] std::byte* data() { return data_.get(); }
  [[nodiscard]] const std::byte* data() const { return data_.get(); }
  [[nodiscard]] size_t size() const { return size_; }

 private:
  struct Free {
    void operator()(std::byte* memory) const;
  };
  std::unique_ptr<std::byte[], Free> data_;
  size_t size_ = 0;
  size_t align_bytes_ = kDirectAlignBytes;
};

}  // namespace topod::storage
