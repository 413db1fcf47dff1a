#include "server/config/text_file.h"

#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace topod::config {

tl::expected<std::string, std::string> read_small_file(const std::string& path) {
  std::error_code error;
  if (std::filesystem::is_directory(path, error)) {
    return tl::unexpected(std::string("it is a directory"));
  }
  std::ifstream in(path, std::ios::binary);
  if (!in) return tl::unexpected(std::string(std::strerror(errno)));
  std::string bytes(kTextFileBytesMax + 1, '\0');
  in.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  if (in.bad()) return tl::unexpected(std::string("it cannot be read"));
  bytes.resize(static_cast<size_t>(in.gcount()));
  if (bytes.size() > kTextFileBytesMax) {
    return tl::unexpected("it is longer than " + std::to_string(kTextFileBytesMax) + " bytes");
  }
  return bytes;
}

bool is_open_to_others(const std::string& path) {
  using std::filesystem::perms;
  std::error_code error;
  const perms mode = std::filesystem::status(path, error).permissions();
  return !error && (mode & perms::others_all) != perms::none;
}

FileMark mark_of(const std::string& path) {
  struct stat status{};
  if (path.empty() || ::stat(path.c_str(), &status) != 0) return {};
  constexpr int64_t kNsPerS = 1'000'000'000;
  // A file that was refused because others could read it may be good now.
  return {.device = status.st_dev,
          .inode = status.st_ino,
          .size = status.st_size,
          .mode = status.st_mode,
          .changed_ns = status.st_ctim.tv_sec * kNsPerS + status.st_ctim.tv_nsec};
}

FileMarks marks_of(std::initializer_list<std::string> paths) {
  FileMarks marks;
  for (const std::string& path : paths) marks[path] = mark_of(path);
  return marks;
}

}  // namespace topod::config
