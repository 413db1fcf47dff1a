#include "storage/atomic_file.h"

#include <span>

namespace topod::storage {

namespace {
constexpr size_t kSmallFileBytes = 4'096;
}  // namespace

Result<std::string> read_small_file(FileSystem& files, const std::string& path) {
  const auto file = TRY(files.open(path, {}));
  std::string text(kSmallFileBytes, '\0');
  const auto bytes = TRY(file->read(0, std::as_writable_bytes(std::span(text))));
  text.resize(bytes);
  return text;
}

Result<> write_small_file(FileSystem& files, const std::string& path, OpenFlags flags,
                          std::string_view text) {
  const auto file = TRY(files.open(path, flags));
  TRY(file->write(0, std::as_bytes(std::span(text))));
  return file->sync();
}

Result<> replace_small_file(FileSystem& files, const std::string& folder, std::string_view name,
                            std::string_view text) {
  const std::string path = folder + "/" + std::string(name);
  const std::string draft = path + std::string(kDraftSuffix);
  const auto exists = TRY(files.exists(draft));
  if (exists) TRY(files.remove(draft));
  OpenFlags flags;
  flags.write = true;
  flags.create = true;
  TRY(write_small_file(files, draft, flags, text));
  TRY(files.rename(draft, path));
  return files.sync_dir(folder);
}

}  // namespace topod::storage
