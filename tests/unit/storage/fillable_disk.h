// The real file system, but that nothing can be allocated while it is full, and that it keeps
// whoever opens a file while it hangs.
#pragma once

#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/file.h"

namespace topod::storage {

class FillableDisk : public FileSystem {
 public:
  std::atomic<bool> full = false;
  std::atomic<bool> hangs = false;
  std::atomic<uint64_t> free = uint64_t{1} << 40;  // what it says while it is not full
  std::atomic<int> questions = 0;                  // for its free space
  std::atomic<uint64_t> allocated = 0;             // the last size asked for

  std::string unsyncable_dir;
  std::function<void()> on_call = [] {};  // before an open, or a question for free space

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    while (hangs) ::pause();
    on_call();
    auto file = real_.open(path, flags);
    if (!file) return file;
    return std::make_unique<FillableFile>(*this, std::move(*file));
  }
  Result<> rename(const std::string& from, const std::string& to) override {
    return real_.rename(from, to);
  }
  Result<> remove(const std::string& path) override { return real_.remove(path); }
  Result<std::vector<std::string>> list(const std::string& dir) override { return real_.list(dir); }
  Result<bool> exists(const std::string& path) override { return real_.exists(path); }
  Result<> make_dir(const std::string& dir) override { return real_.make_dir(dir); }
  Result<> sync_dir(const std::string& dir) override {
    if (dir == unsyncable_dir) return io_failure("sync", dir, ENOSPC);
    return real_.sync_dir(dir);
  }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    return real_.lock(path);
  }
  Result<uint64_t> free_bytes(const std::string& /*dir*/) override {
    ++questions;
    on_call();
    return full ? 0 : free.load();
  }

 private:
  class FillableFile final : public File {
   public:
    FillableFile(FillableDisk& disk, std::unique_ptr<File> real)
        : disk_(disk), real_(std::move(real)) {}
    Result<size_t> read(uint64_t offset, std::span<std::byte> into) override {
      return real_->read(offset, into);
    }
    Result<> write(uint64_t offset, std::span<const std::byte> bytes) override {
      return real_->write(offset, bytes);
    }
    Result<> sync() override { return real_->sync(); }
    Result<uint64_t> size() override { return real_->size(); }
    Result<> allocate(uint64_t size, bool is_written_next) override {
      // What it has stays its own.
      if (disk_.full && size > real_->size().value_or(0)) {
        return io_failure("allocate", "data.mdb", ENOSPC);
      }
      disk_.allocated = size;
      return real_->allocate(size, is_written_next);
    }
    void truncate(uint64_t size) override { real_->truncate(size); }

   private:
    FillableDisk& disk_;
    std::unique_ptr<File> real_;
  };

  FileSystem& real_ = posix_file_system();
};

}  // namespace topod::storage
