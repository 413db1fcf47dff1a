// What is known of one member: its own status, whether it could be reached, and what topoctl has
// measured. fetch.h obtains the reports. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/status.pb.h"
#include "server/state/cluster_identity.h"
#include "server/zab/quorum.h"
#include "tools/client/four_letter.h"

namespace topod::ctl {

// A disk with less free space cannot be relied on.
inline constexpr int64_t kFreeProblemBytes = int64_t{256} * 1024 * 1024;
// An election is over by then, and clients were held meanwhile.
inline constexpr int64_t kElectionMs = 3'000;
// A cell with fewer members is still being set up, so its registry entry may name future members.
inline constexpr size_t kCompleteEnsemble = 3;

using MemberEntries = google::protobuf::RepeatedPtrField<status::Member>;

struct MemberReport {
  // Says whether the members that answer have a link with one that does not.
  enum class Link : uint8_t { kUntold, kUp, kDown };

  std::string address;
  std::string socket;  // The member was asked here, if not at `address`.
  std::optional<uint32_t> id;
  status::MemberStatus status;  // It is empty if the server has not answered, or is foreign.
  std::string unreachable;      // This says why the server does not serve. It is empty if it does.
  std::optional<client::ConnectionError> error;  // The server did not answer for this reason.
  std::string query_error;  // An older server answered srvr, but mntr or conf failed this way.
  bool runs = false;        // The server has answered, whatever it said.
  bool is_guess = false;    // No member publishes the address, so silence there proves nothing.
  bool is_foreign = false;  // The server belongs to another ensemble than the others.
  bool is_local = false;    // The server is that of this machine.
  Link link = Link::kUntold;
  double answer_ms = 0;
  // The server's clock is this far ahead of ours, give or take the error.
  std::optional<double> clock_ahead_ms;
  double clock_error_ms = 0;

  // `poll_members` sets these. The time is a lower bound for the age of the oldest committed entry
  // that the member lacks. Only a leader that answers provides the count.
  int64_t lag_ms = 0;
  std::optional<int64_t> lag_transactions;

  // Doctor measures how much longer a sync takes than a read. A sync involves the leader or a
  // quorum.
  std::optional<double> agreement_ms;
  std::string agreement_error;
  std::optional<double> flush_ms;  // If syncs were slow, the fsyncs meanwhile had this mean.
  bool is_taken_over = false;      // Doctor has found the znode of an unfinished takeover.
  // Doctor finds these on the server's own machine.
  struct Machine {
    std::string config_error;   // The server cannot start with its configuration file.
    std::string log_command;    // This shows the log of a server that is not running.
    std::string start_error;    // That log ends with a start that failed for this reason.
    std::string address_error;  // The configured address is not one of the machine.
    std::string unit;           // The systemd unit of the server, if it has one.
    std::string unit_state;     // The unit is "disabled" or "masked". Otherwise this is empty.
    std::string unit_result;    // How its last run ended, if that was a failure.
    // These describe a process that does not answer.
    int64_t pid = 0;
    bool is_suspended = false;
    int64_t open_files = 0;
    int64_t open_files_max = 0;
  } machine;

  [[nodiscard]] const status::Metrics& metrics() const { return status.metrics(); }
  [[nodiscard]] const status::Config& config() const { return status.config(); }
  [[nodiscard]] const MemberEntries& members() const { return config().members(); }
  [[nodiscard]] const auto& peers() const { return status.peers(); }
  [[nodiscard]] status::Mode mode() const { return status.mode(); }
  [[nodiscard]] Zxid zxid() const { return Zxid(status.zxid()); }
  [[nodiscard]] uint64_t ensemble_id() const { return status.identity().ensemble_id(); }
  [[nodiscard]] const std::string& ca() const { return status.identity().ca(); }
  [[nodiscard]] state::ClusterIdentity cluster() const;
  [[nodiscard]] bool has(status::Capability capability) const {
    return std::ranges::contains(status.capabilities(), capability);
  }
  // These return null unless the member lists that server.
  [[nodiscard]] const status::Peer* peer(std::optional<uint32_t> server) const;
  [[nodiscard]] const status::Metrics::Learner* learner(std::optional<uint32_t> server) const;

  [[nodiscard]] const std::string& endpoint() const { return socket.empty() ? address : socket; }
  [[nodiscard]] bool answers() const { return unreachable.empty(); }
  [[nodiscard]] bool failed_with(client::ConnectionError::Kind kind) const {
    return error && error->kind == kind;
  }
  [[nodiscard]] bool is_closed() const { return failed_with(client::ConnectionError::kConnect); }
  [[nodiscard]] bool is_timed_out() const {
    return failed_with(client::ConnectionError::kTimedOut);
  }
  [[nodiscard]] bool needs_tls() const { return failed_with(client::ConnectionError::kNeedsTls); }
  [[nodiscard]] bool is_refused() const {
    return failed_with(client::ConnectionError::kCertificate);
  }
  [[nodiscard]] bool is_unresolved() const { return error && error->step == "resolve"; }
  // The server could not be asked, and may serve nevertheless.
  [[nodiscard]] bool is_unknown() const;

  [[nodiscard]] bool is_waiting() const { return mode() == status::NOT_SERVING; }
  [[nodiscard]] bool leads() const {
    return mode() == status::LEADER || mode() == status::STANDALONE;
  }
  [[nodiscard]] bool lacks_quorum() const { return is_waiting() || mode() == status::READ_ONLY; }
  [[nodiscard]] bool lags() const { return lag_ms > limits::kMemberLagMs; }
  // For longer than an election takes, the server has been unable to get anything committed.
  [[nodiscard]] bool is_stalled() const {
    return metrics().current_write_outage_ms() >= kElectionMs;
  }
  // The server serves under a leader, so there is one, and a quorum.
  [[nodiscard]] bool has_leader() const {
    return answers() && mode() > status::READ_ONLY && !is_stalled();
  }
  // The server says that it has no vote yet. ZooKeeper does not say either way.
  [[nodiscard]] bool lacks_vote() const { return metrics().has_votes() && !metrics().votes(); }
  [[nodiscard]] bool changes_members() const { return metrics().members_changing(); }
  [[nodiscard]] bool serves_guests() const { return config().is_stored() && has(status::GUESTS); }
  [[nodiscard]] bool has_lost_files() const {
    return metrics().data_directory_lost() || metrics().log_directory_lost();
  }
  [[nodiscard]] bool is_short_of_space() const;
  // Says why the server keeps its configuration, clients and paths from this topoctl, which has no
  // login or a confined certificate, and what to do. The text is empty if the server does not.
  [[nodiscard]] std::string withheld() const;
};

// Returns "server 3 (h3:2181)", or the address of a server whose id is unknown.
[[nodiscard]] std::string name_of(const MemberReport& report);
// Returns the word of srvr, such as "leader". It is empty for a server that does not serve.
[[nodiscard]] std::string name_of(status::Mode mode);
// Returns the line of srvr, such as "Peer 3: waiting (cannot connect to h3:2888)".
[[nodiscard]] std::string text_of(const status::Peer& peer);
[[nodiscard]] inline bool is_linked(const status::Peer& peer) {
  return peer.state() == status::Peer::LINKED;
}
[[nodiscard]] inline bool has_refused(const status::Peer& peer) {
  return peer.fault() >= status::Peer::REFUSED;
}
// Says why a four-letter command was refused, and what to do.
[[nodiscard]] std::string why_refused(std::string_view command, status::Access access);

// Returns the first entry that a member has for this server, or null.
[[nodiscard]] const status::Member* entry_of(const std::vector<MemberReport>& reports,
                                             std::optional<uint32_t> id);
// A leader serves this server, although it is no member.
[[nodiscard]] bool is_guest(const std::vector<MemberReport>& reports, const MemberReport& report);
// Returns why no server has listed the members of their ensemble, or an empty text if one has, or
// if none was in a state to do so.
[[nodiscard]] std::string why_members_unknown(const std::vector<MemberReport>& reports);
[[nodiscard]] inline bool nobody_runs(const std::vector<MemberReport>& reports) {
  return std::ranges::none_of(reports, &MemberReport::runs);
}

[[nodiscard]] zab::Quorum quorum_of(const MemberEntries& members);

}  // namespace topod::ctl
