// Runs a command in our place: it is in our process group, so that the terminal and the shell treat
// both as one, and is ended with all that it has started if what it relies on is gone. One at a
// time. Clients' threads take no signals, so it may be prepared after them.
#pragma once

#include <csignal>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

// SIGUSR1 and SIGUSR2 are wishes to a mirror, and `pidof topoctl` names all that run: from now on
// they do not end this one. The programs that we start have their usual way with them.
void outlive_wishes();

// While it lives, signals that would end us wait for `run` or `exit_code`, in this thread and in
// those started meanwhile; those that we were started to ignore stay ignored. So whoever waits for
// a lock can leave the queue, and whoever has a session can close it.
class HeldSignals {
 public:
  HeldSignals();
  ~HeldSignals();
  HeldSignals(const HeldSignals&) = delete;
  HeldSignals& operator=(const HeldSignals&) = delete;

  // Runs the command with these additions to the environment until it ends; its exit status, 128
  // and more if a signal ended it. A signal for us alone is given to it, SIGUSR1 and SIGUSR2 only
  // if it has a use for them; if we are killed it is asked to end. When `must_stop` turns true, or
  // a signal has ended the command, all that descends from it are asked to end, and killed after
  // five seconds; it returns when none of them is left.
  [[nodiscard]] Result<int> run(const std::vector<std::string>& command,
                                const std::map<std::string, std::string>& environment,
                                const std::function<bool()>& must_stop) const;
  // One has come that would have ended us.
  [[nodiscard]] bool pending() const;
  // Takes it: what to end with, 128 and more. The next one ends us at once.
  [[nodiscard]] std::optional<int> exit_code() const;
  // Takes the next SIGUSR1 or SIGUSR2.
  [[nodiscard]] std::optional<int> wish() const;

 private:
  sigset_t held_{};
  sigset_t wishes_{};
  sigset_t before_{};
};

}  // namespace topod::ctl
