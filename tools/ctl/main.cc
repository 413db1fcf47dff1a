// topoctl: an operator's tool for topologies. What it can do stands in the table of commands.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <string>
#include <vector>

#include "server/join/token.h"
#include "storage/lmdb/lmdb.h"
#include "tools/ctl/cli/child_process.h"
#include "tools/ctl/cli/command_line.h"
#include "tools/ctl/reports/no_session.h"

namespace {

// LMDB accesses its files through memory maps, where the kernel reports a disk error by a signal.
void report_bus_error(int /*signal*/) {
  static constexpr char kText[] =
      "topoctl: cannot access the on-disk database (SIGBUS): its disk is full or failing. Free "
      "disk space or check the disk, then try again\n";
  [[maybe_unused]] const auto written = write(STDERR_FILENO, kText, sizeof kText - 1);
  _exit(1);
}

}  // namespace

int main(int count, char** arguments) {
  // A reader that has seen enough ends us as it ends any other filter.
  std::signal(SIGPIPE, SIG_DFL);
  std::signal(SIGBUS, report_bus_error);
  topod::ctl::outlive_wishes();
  // Everybody on the machine can read a command line: tokens stay only in our copy of it.
  const std::vector<std::string> words(arguments, arguments + count);
  std::vector<const char*> copy;
  for (const std::string& word : words) {
    if (topod::join::looks_like_token(word)) std::memset(arguments[copy.size()], '*', word.size());
    copy.push_back(word.c_str());
  }
  if (const auto library = topod::storage::lmdb::check_library(); !library) {
    std::fprintf(stderr, "topoctl: %s\n", library.error().text().c_str());
    return 1;
  }
  const int code = topod::ctl::CommandLine().run(count, copy.data(), topod::ctl::no_session);
  // ^C ends the script or the loop that we stand in only if it has ended us.
  if (code == 128 + SIGINT) {
    std::fflush(nullptr);
    std::raise(SIGINT);
  }
  return code;
}
