// One member's part in `topoctl rekey`. All members take each step before any takes the next, so
// that any two of them trust each other at any time:
//
//   1. the new secret is accepted, too
//   2. the new secret is used, and the old one is still accepted
//   3. the old one is refused; only now the new CA is stored where joining servers get it
//
// The server cannot write its own secrets, so topoctl takes the steps. All progress is kept in
// files and in a znode: any number of processes may work on it, and each may be killed. One thread.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/tls/authority.h"
#include "tools/ctl/setup/running_server.h"

namespace topod::ctl {

[[nodiscard]] Result<tls::Authority> authority_of(const config::Config& settings);
// The CA that --authority names.
[[nodiscard]] Result<tls::Authority> read_authority_option(const std::string& file);
// Empty if authorityFile itself holds the key.
[[nodiscard]] std::string key_file_of_authority(const config::Config& settings);

// A line for each step that a member has taken.
inline constexpr std::string_view kRekeyStepsPath = "/zookeeper/rekey";
// The members that the latest rekey in `steps`, the data of that znode, waits for. Empty if it is
// complete.
[[nodiscard]] std::vector<uint32_t> members_holding_up_rekey(std::string_view steps,
                                                             const std::vector<uint32_t>& members);

class Rekeying {
 public:
  struct Progress {
    int step = 0;  // the last one that this member has taken; 0: the ensemble did not answer
    size_t members = 1;
    std::vector<uint32_t> missing = {};  // the members that have not taken that step
    bool is_done = false;
  };

  // `secrets`: the content of join::rekey_file.
  Rekeying(const config::Config& settings, std::string secrets);
  // The rekey that is in progress on this machine, if there is one.
  [[nodiscard]] static std::optional<Rekeying> in_progress(const config::Config& settings);

  [[nodiscard]] const config::Secret& secret() const { return secret_; }
  // Makes it the rekey in progress. From now on this machine hands the secrets to other members.
  [[nodiscard]] Result<void> keep() const;
  // Takes the steps as the other members allow, until all are done, the time is over, or
  // `keeps_waiting` returns false. It connects again if its session expires.
  [[nodiscard]] Result<Progress> run(
      const Target& target, const Installation& place, std::chrono::seconds patience,
      const std::function<bool(const Progress&)>& keeps_waiting) const;

 private:
  [[nodiscard]] Result<Progress> advance(const RunningServer& server) const;
  [[nodiscard]] Result<void> take_step(const RunningServer& server, int step) const;
  [[nodiscard]] Result<void> note_step(const RunningServer& server, int step) const;
  [[nodiscard]] std::string line_of(ServerId member, int step) const;
  [[nodiscard]] Result<void> write(const std::string& path, std::string_view bytes) const;

  config::Config settings_;
  std::string secrets_;
  config::Secret secret_;
  std::string name_;  // of this round; it tells nothing of the secret
};

// If a rekey is in progress on this machine, starts a process that completes it, outlives this one,
// and waits as long as the server is down. No other thread may be running.
[[nodiscard]] Result<void> resume_rekey(const Target& target, const Installation& place);

}  // namespace topod::ctl
