// The barrier at which `takeover start` waits, while ZooKeeper serves, until it runs on all voters.
//
// Each voter creates an ephemeral znode through its own server, with a proof that it has the same
// voters and the same peer secret as the others. The znodes together give the id of the attempt. A
// voter that sees all of them writes that id into its own, and the barrier is passed once all have
// done so. The znode of a command that has died therefore passes nobody. Observers only watch.
// A znode also lists the members' hosts, for a server that knows itself only as 0.0.0.0.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/client/client.h"
#include "tools/ctl/takeover/machine.h"

namespace topod::ctl::takeover {

// Returns the address and the credentials with which topoctl reaches this machine's ZooKeeper.
[[nodiscard]] Result<client::Options> zookeeper_login(const Machine& machine,
                                                      const config::Config& settings);

class Barrier {
 public:
  // Opens a session, and changes no znode. Fails if ZooKeeper runs with other voters than those of
  // `settings`, or if this login could not create its znode.
  [[nodiscard]] static Result<Barrier> connect(const client::Options& login,
                                               const config::Config& settings);

  struct State {
    uint64_t attempt = 0;       // This is 0 until the barrier is passed.
    std::string awaited;        // This sentence says what is still missing.
    std::string own_host = {};  // Another voter knows this server by this host, unless it is empty.
  };
  // Takes the next step. Call it repeatedly, also after it has lost the connection.
  [[nodiscard]] Result<State> poll();

 private:
  Barrier(std::unique_ptr<client::Client> client, const config::Config& settings);

  [[nodiscard]] Result<void> check_voters() const;
  [[nodiscard]] Result<void> choose_parent();
  [[nodiscard]] Result<std::optional<client::Node>> read(ServerId voter) const;
  [[nodiscard]] Result<void> enter() const;
  [[nodiscard]] std::string text_of(ServerId voter, int64_t session, uint64_t attempt,
                                    const std::string& hosts) const;

  std::unique_ptr<client::Client> client_;
  const config::Config* settings_;
  std::string voters_;
  std::string hosts_;
  std::string parent_;
};

}  // namespace topod::ctl::takeover
