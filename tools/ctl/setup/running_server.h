// The server of this machine, for the commands that look after it: its configuration, and a session
// by its socket. One thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/config/config.h"
#include "tools/ctl/context.h"
#include "tools/ctl/setup/installation.h"
#include "tools/ctl/setup/service.h"

namespace topod::ctl {

// What is waited for is asked for so often.
inline constexpr auto kSetupPoll = std::chrono::milliseconds(100);

// The installation that the command line means: by `where`, by --topod-config, or the usual one.
[[nodiscard]] Result<Installation> installation_meant(const Context& context, const Where& where);
[[nodiscard]] Result<config::Config> settings_of(const Installation& place);

class RunningServer {
 public:
  // Fails unless it serves within the time for an answer.
  [[nodiscard]] static Result<RunningServer> open(const Context& context,
                                                  const Installation& place);
  // Of one that has just been started: waits until it serves, and so has all data.
  [[nodiscard]] static Result<RunningServer> await(const Context& context,
                                                   const Installation& place, Service& service,
                                                   std::chrono::seconds patience);

  [[nodiscard]] const config::Config& settings() const { return settings_; }
  [[nodiscard]] const std::string& socket() const { return znodes_->addresses(); }
  [[nodiscard]] Znodes& znodes() const { return *znodes_; }

  // Of a znode below /zookeeper that is for super alone; empty if it is not there.
  [[nodiscard]] Result<std::string> read(std::string_view path) const;
  // Makes it if need be. `change` is asked again if somebody else was faster, or if an answer was
  // lost: so it must not matter whether it has been carried out before.
  using Change = std::function<Result<std::string>(std::string_view data)>;
  [[nodiscard]] Result<void> change(std::string_view path, const Change& change) const;

 private:
  RunningServer(config::Config settings, std::unique_ptr<client::Client> client);
  [[nodiscard]] Result<void> protect(const std::string& path) const;

  config::Config settings_;
  std::unique_ptr<Znodes> znodes_;
};

}  // namespace topod::ctl
