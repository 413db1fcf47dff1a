// What a mirror knows about each znode, and the work that remains. The ledger grows with the number
// of znodes, and not with time. Its paths are relative (see side.h). It is not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tools/ctl/cli/target.h"

namespace topod::ctl {

class MirrorLedger {
 public:
  enum class State : uint8_t {
    kEqual,
    kDifferent,  // the znode could not be made equal
    kEphemeral,  // only the target has the znode, and it belongs to a session
  };
  struct Entry {
    // These fields are from the last read of the source's content.
    int64_t from_mzxid = 0;
    int32_t from_version = 0;
    int32_t from_aversion = 0;
    // These fields are from the last listing of the source's children.
    int64_t from_pzxid = 0;
    int32_t from_created = 0;
    // These fields describe the znode as the mirror left it in the target. The czxid is 0 if it
    // was not there.
    int32_t to_version = -1;
    int64_t to_czxid = 0;
    int32_t to_aversion = -1;
    // These are the numbers of the last scans that found the znode.
    uint32_t from_scan = 0;
    uint32_t to_scan = 0;
    State state = State::kEqual;
    // The target has denied so many attempts to make the znode equal, up to a small limit.
    uint8_t denials = 0;
    bool is_in_source : 1 = false;
    bool has_had_children : 1 = false;
    bool has_data : 1 = false;
    bool has_short_data : 1 = false;
    // The source has told whether the znode is a container or a TTL node.
    bool has_known_type : 1 = false;
    bool can_expire : 1 = false;
    // The target's content must be read and compared.
    bool needs_comparison : 1 = false;
    // A write that was not read back may have left data with `written_hash` in the target.
    bool is_in_doubt : 1 = false;
    size_t written_hash = 0;
    // The sequence counter in the target has at least this value.
    int64_t counter = 0;

    [[nodiscard]] bool is_settled() const { return state == State::kEqual && !needs_comparison; }
    // The containers of the usual recipes have no data, and a server reaps one only after it has
    // had children.
    [[nodiscard]] bool looks_like_container() const { return has_had_children && !has_data; }
    // Whether the source's servers may delete the znode by themselves.
    [[nodiscard]] bool may_be_reaped() const {
      return has_known_type ? can_expire : looks_like_container();
    }
    [[nodiscard]] bool matches_source(const Stat& stat) const {
      return is_in_source && stat.mzxid == from_mzxid && stat.aversion == from_aversion;
    }
    [[nodiscard]] bool matches_target(const Stat& stat) const {
      return stat.czxid == to_czxid && stat.version == to_version && stat.aversion == to_aversion;
    }
  };
  struct Stats {
    int64_t written = 0;    // writes to the target
    int64_t differing = 0;  // unexpected differences since the last full comparison began
    int64_t replaced = 0;   // changes of other clients that were overwritten
    int64_t kept = 0;       // changes of other clients that were not
    int64_t reaped = 0;     // deletions in the source of znodes that only looked like containers
  };
  // A change on either side which shows that a client still writes there.
  struct ClientWrite {
    int64_t noticed_ms = 0;
    std::string side;
    std::string path;
  };

  explicit MirrorLedger(const Target& target) : target_(target) {}

  [[nodiscard]] std::map<std::string, Entry>& znodes() { return entries_; }
  // Returns null for an unknown znode.
  [[nodiscard]] Entry* find(const std::string& relative);
  // Adds the entry if necessary. The current scans count the znode as found.
  [[nodiscard]] Entry& add(const std::string& relative);
  void forget(const std::string& relative);
  [[nodiscard]] bool has_below(const std::string& relative) const;
  // Whether the source may lack this root without having lost data: the target lacks it too, or the
  // servers may have reaped it.
  [[nodiscard]] bool may_be_missing(const std::string& root);
  // Returns the number of a new scan. Earlier scans have lower numbers.
  [[nodiscard]] uint32_t begin_scan() { return ++scan_; }

  void need_comparison(Entry& entry);
  [[nodiscard]] size_t uncompared() const { return uncompared_; }
  void mark_equal(const std::string& relative);
  void mark_different(const std::string& relative, const std::string& why);
  // An empty `why` says that the sequence counter is high enough.
  void mark_counter(const std::string& relative, const std::string& why);
  // Returns the number of different znodes and low counters.
  [[nodiscard]] size_t differences() const { return different_.size() + low_counters_.size(); }
  // There must be a difference.
  [[nodiscard]] const std::string& first_difference() const;

  // These znodes may have changed, and are read in the next round.
  [[nodiscard]] std::set<std::string>& waiting() { return waiting_; }
  // Queues a znode for which both sides must be read.
  void queue_comparison(const std::string& relative);
  // Moves a znode to the next round, which makes the current round incomplete.
  void retry(const std::string& relative);
  void begin_round() { is_round_complete_ = true; }
  [[nodiscard]] bool is_round_complete() const { return is_round_complete_; }
  // The sequence counters of these znodes may be behind.
  [[nodiscard]] std::set<std::string>& waiting_counters() { return waiting_counters_; }
  // Queues the counter of a known znode that has had a child.
  void queue_counter(const std::string& relative);
  void queue_low_counters();

  // An ACL that forbids the creation or deletion of children is held back until the target has the
  // znode's children and its counter. The znode has a temporary ACL meanwhile.
  struct HeldAcl {
    int64_t since_ms = 0;
    bool is_due = false;
  };
  [[nodiscard]] std::map<std::string, HeldAcl>& held_acls() { return held_acls_; }
  // Queues the znodes whose ACLs were held back before this time.
  void release_acls(int64_t before_ms);
  // Whether an ACL is held back for a znode that is not marked as different.
  [[nodiscard]] bool has_acls_to_set() const;

  [[nodiscard]] Stats& stats() { return stats_; }
  void note_client_write(const std::string& side, std::string path);
  [[nodiscard]] const ClientWrite& last_client_write() const { return last_client_write_; }
  // Only the first warnings of each period are printed.
  void warn(const std::string& what);
  void end_of_period();

 private:
  void set_state(const std::string& relative, State state);

  const Target& target_;
  std::map<std::string, Entry> entries_;
  std::map<std::string, std::string> different_;     // reasons by path
  std::map<std::string, std::string> low_counters_;  // reasons by path
  size_t uncompared_ = 0;
  uint32_t scan_ = 0;
  std::set<std::string> waiting_;
  bool is_round_complete_ = true;
  std::set<std::string> waiting_counters_;
  std::map<std::string, HeldAcl> held_acls_;
  Stats stats_;
  ClientWrite last_client_write_;
  size_t warnings_ = 0;  // in this period
};

}  // namespace topod::ctl
