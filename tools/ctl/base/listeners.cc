#include "tools/ctl/base/listeners.h"

#include <filesystem>
#include <iterator>
#include <sstream>

#include "tools/ctl/base/files.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

std::vector<Listener> tcp_listeners() {
  constexpr size_t kLocalColumn = 1;
  constexpr size_t kStateColumn = 3;
  constexpr size_t kInodeColumn = 9;
  std::vector<Listener> listeners;
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    for (const std::string& line : split<std::string>(read_file(table).value_or(""), '\n')) {
      std::istringstream in(line);
      const std::vector<std::string> columns{std::istream_iterator<std::string>(in), {}};
      if (columns.size() <= kInodeColumn || columns[kStateColumn] != "0A") continue;
      const std::string_view local = columns[kLocalColumn];
      uint16_t port = 0;
      if (parse_integer(local.substr(local.rfind(':') + 1), port, 16)) {
        listeners.push_back({port, "socket:[" + columns[kInodeColumn] + "]"});
      }
    }
  }
  return listeners;
}

std::vector<pid_t> all_processes() {
  using Files = std::filesystem::directory_iterator;
  std::vector<pid_t> processes;
  std::error_code gone;
  for (Files entry("/proc", gone); entry != Files(); entry.increment(gone)) {
    pid_t pid = 0;
    if (parse_integer(entry->path().filename().string(), pid)) processes.push_back(pid);
  }
  return processes;
}

std::set<std::string> open_files_of(pid_t process) {
  using Files = std::filesystem::directory_iterator;
  std::set<std::string> targets;
  std::error_code gone;
  for (Files file("/proc/" + std::to_string(process) + "/fd", gone); file != Files();
       file.increment(gone)) {
    targets.insert(std::filesystem::read_symlink(file->path(), gone));
  }
  return targets;
}

}  // namespace topod::ctl
