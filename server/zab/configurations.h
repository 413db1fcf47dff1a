// The configurations in force at a server: that of its applied state, and each one behind it in its
// log, from when it is appended until it is applied or cut off. Pure; one thread.
//
// A configuration says who votes, and from which data directory. Whoever leads, or wants to, needs
// a quorum of every one in force. So two majorities cannot decide apart from each other while one
// takes the place of the other, and nobody relies on a change before it is committed. A restart
// that has forgotten what was applied only asks for more than it must.
//
// Two kinds of entries change who votes: a configuration, which is complete, and ADMIT, which puts
// one data directory in the place of another. A third, CONFIRM, tells how much its proposer had
// applied. Whoever has it in its log knows that so much is committed: else it could go on asking
// members that are gone for ever.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/zab/quorum.h"

namespace topod::zab {

[[nodiscard]] std::vector<Voter> to_voters(
    const google::protobuf::RepeatedPtrField<entry::Founding::Voter>& rows);

// Whether this entry, if it is applied, lets others than this server vote.
[[nodiscard]] bool lets_others_vote(std::string_view entry_bytes, ServerId self);

class Configurations {
 public:
  // None before the ensemble is founded.
  [[nodiscard]] const Quorums& in_force() const { return in_force_; }

  // Who votes according to the state that has applied so much; empty: nobody yet.
  void set_applied_voters(std::vector<Voter> voters, Zxid applied);
  void appended(Zxid zxid, std::string_view entry_bytes);
  void truncated(Zxid last);

  // The texts of the configurations that are not applied, with their addresses.
  [[nodiscard]] std::vector<std::string_view> texts() const;
  // Rises whenever any of this may have changed.
  [[nodiscard]] uint64_t revision() const { return revision_; }
  // The log has changes that are not applied.
  [[nodiscard]] bool has_changes() const { return !changes_.empty(); }
  // The log is committed up to here, as a CONFIRM in it tells.
  [[nodiscard]] Zxid confirmed() const { return MUTANT(ConfirmedUnapplied) ? Zxid(0) : confirmed_; }

 private:
  struct Change {
    bool is_admission = false;
    std::vector<Voter> voters;  // of an admission: one, of whom only the directory counts
    std::string text = {};
  };

  void count_anew();

  std::vector<Voter> standing_;
  std::map<Zxid, Change> changes_;
  Quorums in_force_;  // made of all this
  Zxid confirmed_;
  uint64_t revision_ = 0;
};

}  // namespace topod::zab
