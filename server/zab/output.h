// What agreement asks of the log and the other members after the inputs of a turn. Values only: it
// never calls out. To be carried out in this order: append to the log, send, close.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "proto/link_fault.h"
#include "proto/log_record.h"
#include "proto/peer.pb.h"

namespace topod::zab {

// One record for the log. Records are numbered from 1 in the order in which they are appended
// in this run of the process; `Replica::durable` names the last one that is on disk.
struct Append {
  LogRecordKind kind = LogRecordKind::kTransaction;
  Zxid zxid;
  uint64_t number = 0;  // as LogRecord::number
  std::string_view payload;
};

// The same message for each of these links. It may be sent at once: what it promises is durable.
struct PeerSend {
  std::vector<LinkId> links;
  peer::Message message;
};

struct PeerClose {
  LinkId link;
  std::string reason;
  LinkFault fault = LinkFault::kUnknown;
};

// The link must be closed unless the peer receives all that was sent so far within this time, plus
// a round trip. A change of role must not wait behind entries that nobody needs any more.
struct PeerDeadline {
  LinkId link;
  int64_t within_ms = 0;
};

// A peer needs history that is no longer in memory: the transactions above `after`, the last of
// them at most `through`, about so many bytes at a time. Answered by `Replica::history_read`.
struct HistoryRead {
  LinkId link;
  Zxid after;
  Zxid through;
  size_t max_bytes = 0;
};

// A peer needs the whole tree. Answered by `Replica::snapshot_sent`.
struct SnapshotSend {
  LinkId link;
};

struct Output {
  std::vector<Append> append;
  std::vector<PeerSend> peers;  // in this order
  std::vector<PeerClose> peers_closed;
  std::vector<PeerDeadline> peer_deadlines;
  std::vector<HistoryRead> reads;
  std::vector<SnapshotSend> snapshots;
  // Not 0: the state was replaced by the received tree of this generation, and checkpoints continue
  // in that tree. The record which installs it is durable.
  uint64_t installed_generation = 0;
  bool keeps_replaced_tree = false;  // the old tree had diverged: keep it for inspection

  // A new message for this link alone, to be filled in.
  [[nodiscard]] peer::Message& send_to(LinkId link) {
    PeerSend& send = peers.emplace_back();
    send.links.push_back(link);
    return send.message;
  }

  void clear() {
    append.clear();
    peers.clear();
    peers_closed.clear();
    peer_deadlines.clear();
    reads.clear();
    snapshots.clear();
    installed_generation = 0;
    keeps_replaced_tree = false;
  }
};

}  // namespace topod::zab
