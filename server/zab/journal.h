// This server's log as the core sees it: numbers the records of this run, and knows what this
// server has promised and how much of that is on disk. Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/zab/history.h"
#include "server/zab/output.h"

namespace topod::zab {

// What this server has promised, as its log tells.
struct Promises {
  Epoch accepted_epoch;
  Epoch current_epoch;
  entry::Founding founding;  // ensemble 0: none
};

// What the log holds beside transactions.
struct Restored {
  Promises promises;
  std::vector<EpochEnd> epoch_ends;
  Zxid log_begin;         // transactions above it can be read from the log
  bool diverged = false;  // this server's state differs from the ensemble's
};

class Journal {
 public:
  explicit Journal(Output& output) : output_(output) {}

  void start(Promises promises);
  // Including what is appended but not durable yet.
  [[nodiscard]] const Promises& promises() const { return promises_; }
  // With only those epochs that are on disk: what a checkpoint may store. If it stored an epoch
  // before the history of that epoch is durable in the log, a shorter log could win elections
  // (ZOOKEEPER-4643).
  [[nodiscard]] Promises durable_promises() const;

  // Each returns the number of the record.
  uint64_t accept_epoch(Epoch epoch);
  uint64_t set_current_epoch(Epoch epoch);
  uint64_t found(entry::Founding founding);
  uint64_t truncate(Zxid last) { return add(LogRecordKind::kTruncate, last, 0, {}); }
  uint64_t install(Zxid zxid, uint64_t generation, std::string digest);
  uint64_t diverged(Zxid applied) { return add(LogRecordKind::kDiverged, applied, 0, {}); }
  uint64_t committed(Zxid zxid) { return add(LogRecordKind::kCommitted, zxid, 0, {}); }
  // The number that the next record will have; `transaction` takes it.
  [[nodiscard]] uint64_t next_number() const { return appended_ + 1; }
  // The proposal must keep its bytes until the turn ends.
  void transaction(const Proposal& proposal);

  void durable(uint64_t number);
  [[nodiscard]] uint64_t appended() const { return appended_; }
  [[nodiscard]] uint64_t durable() const { return durable_; }
  [[nodiscard]] bool is_durable(uint64_t number) const { return number <= durable_; }
  [[nodiscard]] bool all_durable() const { return appended_ == durable_; }
  [[nodiscard]] bool is_accepted_epoch_durable() const {
    return epochs_.front().accepted == promises_.accepted_epoch;
  }
  void finish_turn() { payloads_.clear(); }

 private:
  struct Epochs {
    uint64_t record = 0;
    Epoch accepted;
    Epoch current;
  };
  uint64_t add_epoch(LogRecordKind kind, Epoch epoch);
  uint64_t add(LogRecordKind kind, Zxid zxid, uint64_t number, std::string_view payload);

  Output& output_;
  Promises promises_;
  std::deque<Epochs> epochs_ = {{}};  // the first is on disk, the others as of their records
  uint64_t appended_ = 0;
  uint64_t durable_ = 0;
  std::deque<std::string> payloads_;  // of this turn
};

}  // namespace topod::zab
