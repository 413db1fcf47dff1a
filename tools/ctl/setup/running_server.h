// The server of this machine, for the commands that look after it: its configuration, and a session
// by its socket. One thread.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/config/config.h"
#include "server/state/configuration.h"
#include "tools/ctl/cli/super_znode.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/setup/installation.h"
#include "tools/ctl/setup/service.h"

namespace topod::ctl {

// What is waited for is asked for so often.
inline constexpr auto kSetupPoll = std::chrono::milliseconds(100);

// The installation that the command line means: by `where`, by --topod-config, or the usual one.
[[nodiscard]] Result<Installation> installation_meant(const Target& target, const Where& where);
[[nodiscard]] Result<config::Config> settings_of(const Installation& place);

// Whether the client port trusts the CA in authority.pem, and no other.
[[nodiscard]] inline bool has_built_in_ca(const config::Config& settings) {
  return !settings.client_tls.authority_file.empty() && settings.client_tls.trusted.path.empty();
}
// The port for TLS, if there is one.
[[nodiscard]] uint16_t client_port_of(const config::Config& settings);
// The members' addresses of the kind of port that `client_port_of` chooses. Members without one are
// left out, and the address of this machine stands in if that leaves none.
[[nodiscard]] std::vector<std::string> client_addresses(const config::Config& settings,
                                                        const state::Configuration& ensemble);

class RunningServer {
 public:
  // Fails unless it serves within the time for an answer.
  [[nodiscard]] static Result<RunningServer> open(const Target& target, const Installation& place);
  // Of one that has just been started: waits until it serves, and so has all data.
  [[nodiscard]] static Result<RunningServer> await(const Target& target, const Installation& place,
                                                   Service& service, std::chrono::seconds patience);

  [[nodiscard]] const config::Config& settings() const { return settings_; }
  [[nodiscard]] const std::string& socket() const { return znodes_->addresses(); }
  [[nodiscard]] Znodes& znodes() const { return *znodes_; }

  [[nodiscard]] Result<std::string> read(std::string_view path) const {
    return read_super_znode(*znodes_, path);
  }
  using Change = ZnodeChange;
  [[nodiscard]] Result<void> change(std::string_view path, const Change& change) const {
    return change_super_znode(*znodes_, path, change);
  }

 private:
  RunningServer(config::Config settings, std::unique_ptr<client::Client> client);

  config::Config settings_;
  std::unique_ptr<Znodes> znodes_;
};

}  // namespace topod::ctl
