// topoctl: an operator's tool for topologies. What it can do stands in the table of commands.
#include <csignal>
#include <cstdio>
#include <cstring>
#include <string>
#include <vector>

#include "server/join/token.h"
#include "tools/ctl/child_process.h"
#include "tools/ctl/command_line.h"

int main(int count, char** arguments) {
  // A reader that has seen enough ends us as it ends any other filter.
  std::signal(SIGPIPE, SIG_DFL);
  topod::ctl::outlive_wishes();
  // Everybody on the machine can read a command line: tokens stay only in our copy of it.
  const std::vector<std::string> words(arguments, arguments + count);
  std::vector<const char*> copy;
  for (const std::string& word : words) {
    if (topod::join::looks_like_token(word)) std::memset(arguments[copy.size()], '*', word.size());
    copy.push_back(word.c_str());
  }
  const int code = topod::ctl::CommandLine().run(count, copy.data());
  // ^C ends the script or the loop that we stand in only if it has ended us.
  if (code == 128 + SIGINT) {
    std::fflush(nullptr);
    std::raise(SIGINT);
  }
  return code;
}
