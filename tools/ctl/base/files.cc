#include "tools/ctl/base/files.h"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "storage/atomic_file.h"

namespace topod::ctl {

std::string environment_value(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string with_home(const std::string& path) {
  return path.starts_with("~/") ? home_directory() + path.substr(1) : path;
}

std::string home_directory() {
  const std::string named = environment_value("HOME");
  const passwd* user = named.empty() ? getpwuid(geteuid()) : nullptr;
  return user == nullptr ? named : user->pw_dir;
}

Result<std::string> read_file(const std::string& path, FileGuard guard) {
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  if (!file || (file.is_open() && std::filesystem::is_directory(path))) {
    return failure(ExitCode::kNotFound, path + " cannot be read: " +
                                            (file ? "it is a directory" : std::strerror(errno)));
  }
  std::string bytes;
  std::istream& input = file.is_open() ? file : std::cin;
  std::array<char, BUFSIZ> piece{};
  while (input.read(piece.data(), piece.size()).gcount() > 0) {
    const bool is_accepted = bytes.size() > guard.bytes;
    bytes.append(piece.data(), static_cast<size_t>(input.gcount()));
    if (is_accepted || bytes.size() <= guard.bytes) continue;
    if (guard.accepts_start == nullptr || !guard.accepts_start({bytes.data(), guard.bytes})) {
      return failure(ExitCode::kUsage,
                     (file.is_open() ? path : "standard input") + " " + guard.refusal);
    }
  }
  if (input.bad()) {
    return failure(ExitCode::kFailed, path + " cannot be read: " + std::strerror(errno));
  }
  return bytes;
}

Result<std::string> read_option_file(const std::string& path, FileGuard guard) {
  auto text = read_file(path, guard);
  if (!text) text.error().code = ExitCode::kUsage;
  return text;
}

bool is_standard_output(const std::string& path) { return path == "-" || path == "/dev/stdout"; }

Result<void> write_file(const std::string& path, std::string_view bytes) {
  return stream_file(path, [&](const ByteSink& append) { return append(bytes); });
}

Result<void> stream_file(const std::string& path,
                         const std::function<Result<void>(const ByteSink&)>& write) {
  const auto explain = [&](const Error& error) {
    return Failure(ExitCode::kFailed, path + " cannot be written: " + std::strerror(error.code));
  };
  storage::AtomicFile file(storage::posix_file_system(), path, {storage::FileUse::kOutput});
  TRY(write([&](std::string_view bytes) { return file.append(bytes).map_error(explain); }));
  return file.commit().map_error(explain);
}

}  // namespace topod::ctl
