// Tells systemd, if it started this process and wants to know, when the service is ready, what it
// does and when it stops. See sd_notify(3). Any one thread.
#pragma once

#include <string>
#include <string_view>

namespace topod::system {

class ServiceManager {
 public:
  // `socket` is a path or, after an @, an abstract name; empty: there is nobody to tell.
  explicit ServiceManager(std::string socket) : socket_(std::move(socket)) {}
  // The socket that the environment names; removes it from the environment of child processes.
  static ServiceManager of_environment();

  [[nodiscard]] bool is_present() const { return !socket_.empty(); }
  // Sends lines such as READY=1, and never waits. Returns false if they were lost, as when the
  // manager's queue is full.
  bool tell(std::string_view lines) const;

 private:
  std::string socket_;
};

}  // namespace topod::system
