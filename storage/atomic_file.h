// Writes files that are either complete or unchanged after a failure or a crash. Not thread-safe.
#pragma once

#include <fstream>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/error.h"
#include "storage/file.h"

namespace topod::storage {

inline constexpr std::string_view kDraftSuffix = ".new";

// Not more than kSmallFileBytes.
[[nodiscard]] Result<std::string> read_small_file(FileSystem& files, const std::string& path);

enum class FileUse : uint8_t {
  // The file is in a data directory. Its draft is PATH.new, and replaces any leftover of that name.
  kData,
  // The file is among a user's files, so its draft gets an unused name.
  kUser,
  // Like kUser, for the output of a command. An existing file keeps its mode and, if permitted, its
  // owner. A pipe, device or symbolic link is written in place, which is not atomic.
  kOutput,
};

struct WriteOptions {
  FileUse use = FileUse::kData;
  std::optional<FileOwner> owner = {};  // set before anything is written
};

// Writes a draft, which `commit` renames to the path. Without a commit the draft is removed.
class AtomicFile {
 public:
  AtomicFile(FileSystem& files, std::string path, WriteOptions options = {})
      : files_(files), path_(std::move(path)), options_(options) {}
  ~AtomicFile();

  // The first call creates the draft.
  Result<> append(std::string_view bytes);
  // The file and its name are durable on success.
  Result<> commit();
  // Empty while there is no draft.
  [[nodiscard]] const std::string& draft() const { return draft_; }

 private:
  Result<> open();
  Result<> create_draft(mode_t mode);

  FileSystem& files_;
  const std::string path_;
  const WriteOptions options_;
  std::string draft_;
  std::unique_ptr<File> file_;
  std::ofstream in_place_;
  uint64_t written_bytes_ = 0;
  uint64_t synced_bytes_ = 0;
};

// Produces the next bytes of a file, possibly none. Returns false with the last ones.
using Producer = std::function<Result<bool>(std::string& bytes)>;

// These write and commit an AtomicFile.
Result<> write_whole_file(FileSystem& files, const std::string& path, const Producer& produce,
                          WriteOptions options = {});
Result<> write_whole_file(FileSystem& files, const std::string& path, std::string_view bytes,
                          WriteOptions options = {});
Result<> replace_small_file(FileSystem& files, const std::string& folder, std::string_view name,
                            std::string_view text);

}  // namespace topod::storage
