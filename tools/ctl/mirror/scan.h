// Walks the trees of a mirror, and queues each znode whose Stat differs from the ledger. A scan
// finds what no event reports: changed ACLs, changes during a reconnection, and writes of other
// clients to the target. The class is not thread-safe.
//
// A request costs a server far more than a short value, so multiReads fetch the Stats of small
// znodes and the names in small directories. All other znodes are listed, with pipelined requests.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"

namespace topod::ctl {

class MirrorScan {
 public:
  MirrorScan(MirrorSide& from, MirrorSide& to, MirrorLedger& ledger, std::vector<std::string> roots)
      : from_{from}, to_{to}, ledger_(ledger), roots_(std::move(roots)) {}

  // Starts or restarts the scan of the source. `has_events` says that an event has reported each
  // child that was created since the previous scan.
  void begin_source(bool has_events);
  void begin_target() { begin(to_); }
  [[nodiscard]] bool is_in_source() const { return from_.has_paths(); }
  [[nodiscard]] bool is_running() const { return is_in_source() || to_.has_paths(); }
  // Returns the number of ephemerals that the last scan found in the source.
  [[nodiscard]] size_t ephemerals() const { return from_.ephemerals; }

  // Reads one batch from both sides at the same time. It may be repeated after a failure.
  [[nodiscard]] Result<void> step();

 private:
  using Replies = std::vector<client::Result<client::Reply>>;
  // A step reads from the first of these queues that has paths.
  enum Queue : uint8_t {
    kStats,     // multiReads of getData
    kNames,     // multiReads of getChildren, for znodes whose Stat has been checked
    kListings,  // one getChildren2 for each znode
  };
  struct Cursor {
    MirrorSide& side;
    std::array<std::vector<std::string>, kListings + 1> queues = {};
    // The requests are for the last `asked_paths` paths of `asked_queue`.
    std::vector<client::Request> requests = {};
    Queue asked_queue = kListings;
    size_t asked_paths = 0;
    // This number shrinks when a multiRead fails, and is 0 for a server that takes none.
    size_t reads_per_request = 128;
    int checked_session = 0;
    uint32_t number = 0;
    size_t ephemerals = 0;

    [[nodiscard]] bool has_paths() const {
      return !queues[kStats].empty() || !queues[kNames].empty() || !queues[kListings].empty();
    }
  };
  using Paths = std::span<const std::string>;

  void begin(Cursor& cursor);
  [[nodiscard]] static Result<Znodes*> prepare_requests(Cursor& cursor);
  [[nodiscard]] Result<void> receive(Cursor& cursor, const Replies& replies);
  [[nodiscard]] Result<void> receive_listings(Cursor& cursor, Paths batch, const Replies& replies);
  void receive_multi_reads(Cursor& cursor, Paths batch, const Replies& replies);
  [[nodiscard]] client::Result<void> receive_stats(Cursor& cursor, Paths paths,
                                                   const client::Reply& reply);
  [[nodiscard]] client::Result<void> receive_names(Cursor& cursor, Paths paths,
                                                   const client::Reply& reply);
  void queue_children(Cursor& cursor, const std::string& parent, const client::Names& names);
  void check(Cursor& cursor, const std::string& relative, const Stat& stat);
  void check_source(const std::string& relative, const Stat& stat);
  void check_target(const std::string& relative, const Stat& stat);
  void queue_missing(const Cursor& cursor);

  Cursor from_;
  Cursor to_;
  MirrorLedger& ledger_;
  const std::vector<std::string> roots_;
  bool has_events_ = false;
};

}  // namespace topod::ctl
