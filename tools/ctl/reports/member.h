// What the servers of an ensemble say of themselves: their four-letter words as values. Pure, but
// for `ask_members`, which asks all of them at once with a thread for each.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/state/cluster_identity.h"
#include "server/zab/quorum.h"
#include "tools/client/address.h"
#include "tools/client/tls.h"

namespace topod::ctl {

struct LocalServer;

// A disk with less free space cannot be relied on.
inline constexpr int64_t kFreeProblemBytes = int64_t{256} * 1024 * 1024;
// An election is over by then, and clients were held meanwhile.
inline constexpr int64_t kElectionMs = 3'000;
// A cell with fewer members is still being set up, so its registry entry may name future members.
inline constexpr size_t kCompleteEnsemble = 3;

// A member as the configuration of another (or its own) has it.
struct ConfiguredMember {
  uint32_t id = 0;
  std::string peer_address;    // "host:port", the first
  std::string client_address;  // empty: not published
  std::string secure_address;  // the same for TLS
  bool is_observer = false;
  uint32_t weight = 1;
  uint32_t group = 0;
  std::string cell;  // empty: not said
  bool operator==(const ConfiguredMember&) const = default;
};

// Why two members are not linked, if one of them refused the other.
struct LinkRefusal {
  std::string why;
  std::string advice;
};

// The state of a server's connection to one of its peers.
struct PeerReport {
  int64_t id = 0;
  bool is_linked = false;
  bool is_silent = false;      // The link is still open, but nothing has arrived for over a second.
  bool is_unresolved = false;  // The server cannot resolve the name of this peer.
  std::optional<LinkRefusal> refusal = {};
  std::optional<int64_t> lost_ms_ago = {};  // set if there was a link before
  std::string line = {};                    // as the server printed it, only for display
};

struct MemberReport {
  // What others that answer say of their links with this one.
  enum class Link : uint8_t { kUntold, kUp, kDown };

  std::string address;
  std::string socket;          // where it was asked, if not at `address`
  std::string unreachable;     // why it does not serve; empty: it does
  bool runs = false;           // it answered, whatever it said
  bool is_waiting = false;     // it answered that it does not serve: there is no leader for it
  bool is_guess = false;       // nobody publishes its address: silence there says nothing of it
  bool is_refused = false;     // it or we do not accept the other's certificate
  bool needs_tls = false;      // topoctl has no certificate, and the port seems to require one
  bool is_closed = false;      // no connection to it could be made
  bool is_timed_out = false;   // it did not answer in time
  bool is_unresolved = false;  // this machine cannot resolve its name
  // It belongs to another ensemble than the others. What it has reported is dropped.
  bool is_foreign = false;
  bool is_local = false;      // it is the server of this machine
  Link link = Link::kUntold;  // only of one that is silent
  double answer_ms = 0;       // until the whole answer to srvr was there
  std::optional<uint32_t> id;
  std::string version;  // "3.9.4-topod-0.1.0"
  std::string mode;     // leader, follower, observer, standalone, read-only
  std::optional<Zxid> zxid;
  // `poll_members` sets these. The time is a lower bound for the age of the oldest committed entry
  // that the member lacks. Only a leader that answers provides the count.
  int64_t lag_ms = 0;
  std::optional<int64_t> lag_transactions;
  std::optional<int64_t> stalled_wal_ms;  // The pending fsync has taken this long, over a second.
  bool is_wal_full = false;  // The server is not serving, and its WAL has no space for an entry.
  // The server is not serving, because a snapshot of about this size does not fit on its disk.
  std::optional<int64_t> rejected_snapshot_bytes;
  std::vector<PeerReport> peers;
  std::string last_refused;    // the line about the last peer that it refused, only for display
  bool is_given_up = false;    // `topoctl member recover` has replaced its ensemble
  bool awaits_data = false;    // its data directory is empty, and beginsEmpty is false
  bool voters_differ = false;  // only released versions report this
  // Set while it has data from running alone and waits for the other voters of its file.
  std::optional<int64_t> own_znodes;
  // Why the server keeps its configuration, clients and paths from this topoctl, which has no login
  // or a confined certificate, and what to do. It is empty if the server does not.
  std::string withheld;
  std::string query_error;  // The server answered srvr, but mntr or conf failed with this error.
  std::string unmeasured_disk;  // An older server could not measure its "data" or "log" disk.
  std::map<std::string, std::string> mntr;   // without "zk_"
  std::map<std::string, std::string> conf;   // "key=value" lines
  std::vector<ConfiguredMember> configured;  // as this member has it; of a single server none
  std::vector<ConfiguredMember> guests;      // whom it leads, though they are no members
  // By how much its clock is ahead of ours, as far as the way there lets us tell.
  std::optional<double> clock_ahead_ms;
  double clock_error_ms = 0;
  // Measured by doctor: a read, and how much longer a sync takes, which goes to the leader and,
  // for a leader, to a quorum.
  std::optional<double> read_ms;
  std::optional<double> agreement_ms;
  std::string agreement_error;
  bool is_taken_over = false;  // Doctor has found the znode of an unfinished takeover.
  // Where that is long: the mean of its flushes meanwhile, which it may have waited for.
  std::optional<double> flush_ms;
  // Why it could not start with its present files, as it says or as doctor finds on its machine.
  std::string restart_error;
  // What doctor finds on the server's own machine.
  struct Machine {
    std::string log_command;    // shows its log; set only if it is not running
    std::string start_error;    // from that log, if it ends with a failed start
    std::string address_error;  // why its configured address is not one of the machine
    std::string unit;           // The systemd unit of the server, if it has one.
    std::string unit_state;     // The unit is "disabled" or "masked". Otherwise this is empty.
    std::string unit_result;    // How its last run ended, if that was a failure.
    // Of a process that does not answer.
    int64_t pid = 0;
    bool is_suspended = false;
    int64_t open_files = 0;
    int64_t open_files_max = 0;
  } machine;

  [[nodiscard]] const std::string& endpoint() const { return socket.empty() ? address : socket; }
  [[nodiscard]] bool answers() const { return unreachable.empty(); }
  [[nodiscard]] bool lags() const { return lag_ms > limits::kMemberLagMs; }
  // For longer than an election takes, it has been unable to get anything committed.
  [[nodiscard]] bool is_stalled() const { return number("current_write_outage_ms") >= kElectionMs; }
  // It serves under a leader, so there is one, and a quorum.
  [[nodiscard]] bool has_leader() const;
  // It could not be asked, and may serve all the same.
  [[nodiscard]] bool is_unknown() const;
  // It serves in an ensemble, but has not listed the members.
  [[nodiscard]] bool hides_members() const { return answers() && conf.empty() && !peers.empty(); }
  // `configured` is what the ensemble has agreed on, whatever its files say.
  [[nodiscard]] bool has_agreed() const;
  // The server knows lcks and wche. Any other server would count them as malformed requests.
  [[nodiscard]] bool lists_etcd_clients() const;
  // For want of disk space; deletes go on.
  [[nodiscard]] bool refuses_writes() const { return number("writes_refused").value_or(0) != 0; }
  [[nodiscard]] bool has_lost_files() const {
    return number("data_directory_lost") > 0 || number("log_directory_lost") > 0;
  }
  [[nodiscard]] std::optional<int64_t> number(const std::string& mntr_key) const;
  // Empty if mntr has no such line.
  [[nodiscard]] std::string text(const std::string& mntr_key) const;
  [[nodiscard]] state::ClusterIdentity cluster() const;
};

// "server 3 (h3:2181)", or its address if it has not told its number.
[[nodiscard]] std::string name_of(const MemberReport& report);

// One of them leads it, and it is no member.
[[nodiscard]] bool is_guest(const std::vector<MemberReport>& reports, const MemberReport& report);

// It knows of a change of the members that is not finished.
[[nodiscard]] bool changes_members(const MemberReport& report);

// Returns why no server has listed the members of their ensemble, or an empty text if one has, or
// if none was in a state to do so.
[[nodiscard]] std::string why_members_unknown(const std::vector<MemberReport>& reports);

[[nodiscard]] bool is_short_of_space(const MemberReport& report);

// Parse the output of a four-letter command. No other code reads that text. They return false for
// any other answer, such as "not in the whitelist".
bool read_srvr(std::string_view text, MemberReport& report);
bool read_mntr(std::string_view text, MemberReport& report);
bool read_conf(std::string_view text, MemberReport& report);
// These recognize ZooKeeper's fixed answers.
[[nodiscard]] bool is_whitelist_refusal(std::string_view answer);
// If the answer is a refusal for lack of credentials, returns the reason and what to do.
[[nodiscard]] std::string why_withheld(std::string_view answer);
// The same for any refusal of a four-letter command.
[[nodiscard]] std::string why_not_executed(std::string_view answer);
[[nodiscard]] bool is_not_serving(std::string_view answer);
[[nodiscard]] bool srvr_lacks_quorum(std::string_view answer);

// Where to ask a member that another one names, `teller`. Apache ZooKeeper and topod before 0.3.0
// may tell no address. Such a member is looked for on its peer host, at the client port of
// `teller`.
struct MemberPlace {
  std::string address;  // empty: not even a guess is possible
  bool is_guess = false;
};
[[nodiscard]] MemberPlace place_of(const ConfiguredMember& member, const MemberReport& teller,
                                   bool is_for_tls = false);

// Fills `link` of those that are silent from what the others say.
void compare_links(std::vector<MemberReport>& reports);

// How members are asked.
struct Asking {
  int64_t timeout_ms = 0;
  const client::Tls* tls = nullptr;  // null: in plain text
  // If set, the only server to ask is this one, and its files name the others if it cannot.
  const LocalServer* local = nullptr;
  state::ClusterIdentity expected = {};  // empty: that of most servers
  // These endpoints have just failed to answer. Their reports are used again instead of asking.
  std::map<std::string, MemberReport> unanswered = {};
};
// Marks the servers that answer in the place of a member, but have another ensemble id or are not
// of the expected cluster. That happens when `init` is repeated on a reinstalled machine.
void mark_foreign_servers(std::vector<MemberReport>& reports,
                          const state::ClusterIdentity& expected, bool is_for_tls);
// Asks these servers and those that they name. In the order of ids, those without one last.
[[nodiscard]] std::vector<MemberReport> ask_members(const std::vector<client::Address>& servers,
                                                    const Asking& asking);

// The voters as the majority arithmetic wants them.
[[nodiscard]] zab::Quorum quorum_of(const std::vector<ConfiguredMember>& members);

}  // namespace topod::ctl
