// Starts and stops the server of an installation: by systemd where that runs, else as a process
// that outlives this one. The class is not thread-safe.
#pragma once

#include <sys/types.h>

#include <limits>
#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/setup/installation.h"

namespace topod::ctl {

// The place for a new server. If this program is in an unpacked tarball, that is installed first,
// because it brings the user and the units.
[[nodiscard]] Result<Installation> prepare_installation(const Where& where);

class Service {
 public:
  explicit Service(const Installation& place);

  // It will start with the machine.
  [[nodiscard]] bool has_systemd() const { return has_systemd_; }
  [[nodiscard]] Result<void> start();
  // Like `start`, but does not wait until the server has joined its ensemble.
  [[nodiscard]] Result<void> launch();
  // The systemd timer of the nightly backup. `stop` disables it.
  [[nodiscard]] std::string backup_timer() const;
  // The timer that runs `topoctl cells sync` on a global member. `stop` disables it, too.
  [[nodiscard]] std::string sync_timer() const;
  [[nodiscard]] static bool set_timer(const std::string& timer, bool is_enabled);
  [[nodiscard]] bool is_running() const;
  // Fails, with the last words of the server, if the one that was started has ended.
  [[nodiscard]] Result<void> must_run();
  // This process becomes the server; it returns only if that fails.
  [[nodiscard]] Failure become() const;
  // Returns whether the systemd unit is active.
  [[nodiscard]] bool is_active() const;
  // Returns false if something else runs the server, such as a container runtime.
  [[nodiscard]] bool is_managed() const;
  // Returns false if the server is stopped, or if its binary was replaced after its start.
  [[nodiscard]] bool runs_installed_binary() const;
  // Runs `topod --check`, which prints its errors.
  [[nodiscard]] Result<void> check_configuration() const;
  // Restarts a managed server, or starts it if it is stopped. If systemd has not finished after
  // `wait_s`, the call fails, and the restart continues.
  [[nodiscard]] Result<void> restart(double wait_s = std::numeric_limits<double>::infinity());
  // For good, and it has ended when this returns. `socket`: by it the process is found.
  [[nodiscard]] Result<void> stop(const std::string& socket) const;

 private:
  [[nodiscard]] pid_t process() const;

  const Installation& place_;
  bool has_systemd_;
  pid_t started_ = 0;
};

// The server at this socket looks at its files now, and not only within ten seconds.
void ask_to_read_files(const std::string& socket);

}  // namespace topod::ctl
