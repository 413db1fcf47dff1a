// Files that topoctl receives from a server or a pipe, and then reads by name. They share one
// temporary file that has no name, so their secrets disappear however the program ends.
#pragma once

#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/file.h"

namespace topod::ctl {

// TMPDIR, or /tmp.
[[nodiscard]] std::string temporary_directory();
// Null if it cannot be created, and errno then says why.
[[nodiscard]] std::FILE* unnamed_file_in(const std::string& directory);

// Supports only the calls that read. An open file must not outlive this object.
class TemporaryFiles final : public storage::FileSystem {
 public:
  // Only the newest file can grow.
  [[nodiscard]] topod::Result<> append(const std::string& path, std::string_view bytes);

  topod::Result<std::unique_ptr<storage::File>> open(const std::string& path,
                                                     storage::OpenFlags flags) override;
  topod::Result<std::vector<std::string>> list(const std::string& dir) override;
  topod::Result<bool> exists(const std::string& path) override;

 private:
  struct Extent {
    uint64_t offset = 0;
    uint64_t size = 0;
  };
  struct Close {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };
  class Reader;

  [[nodiscard]] static tl::unexpected<Error> read_only();
  topod::Result<> rename(const std::string& /*from*/, const std::string& /*to*/) override {
    return read_only();
  }
  topod::Result<> remove(const std::string& /*path*/) override { return read_only(); }
  topod::Result<> make_dir(const std::string& /*dir*/) override { return read_only(); }
  topod::Result<> sync_dir(const std::string& /*dir*/) override { return read_only(); }
  topod::Result<std::unique_ptr<storage::FileLock>> lock(const std::string& /*path*/) override {
    return read_only();
  }
  topod::Result<uint64_t> free_bytes(const std::string& /*dir*/) override { return read_only(); }

  std::unique_ptr<std::FILE, Close> file_;
  std::map<std::string, Extent> extents_;
  uint64_t size_ = 0;
};

}  // namespace topod::ctl
