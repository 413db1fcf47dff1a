// Runs other programs in sessions of their own, so that no signal from the terminal reaches them.
#pragma once

#include <sys/types.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/file.h"

namespace topod::ctl::takeover {

struct Invocation {
  std::vector<std::string> words;
  int output = -1;  // This descriptor gets both streams. With -1, they are discarded.
  std::string directory = "/";
  std::map<std::string, std::string> environment = {};  // These variables are added.
  std::optional<storage::FileOwner> user = {};          // Only root changes to this user.
};

class Program {
 public:
  Program() = default;
  explicit Program(const Invocation& invocation);

  // Returns the exit status once the program has ended, without waiting.
  [[nodiscard]] std::optional<int> status();
  // Waits for the end, and returns true if the exit status is 0.
  [[nodiscard]] bool succeeds();

 private:
  void reap(int flags);

  pid_t pid_ = 0;
  std::optional<int> status_ = 0;
};

// Returns what the program has printed, or nothing if it has failed.
[[nodiscard]] std::optional<std::string> output_of(Invocation invocation);

// Returns why a shell command would fail in this directory, as far as that shows without running
// it: its syntax is wrong, or its program or a script that it names is missing.
[[nodiscard]] std::optional<std::string> find_command_fault(const std::string& command,
                                                            const std::string& directory);

// Sends a signal to the processes with this name that have the lock file open.
void signal_lock_holder(const std::string& lock_file, const std::string& name, int signal);

}  // namespace topod::ctl::takeover
