// The one history of a world: the entries in the order in which they were first applied anywhere,
// a reference state that has evaluated them, and what its clients were promised about them. What
// is here can never change: a member that applies anything else, or forgets it, is wrong.
//
// Oracles: agreement, prefix consistency and integrity (each member's applied entries are a prefix
// of this), equal digests, acknowledged writes kept, each once and in the order of its session,
// real time, sessions not expired early. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/entry.pb.h"
#include "server/state/evaluate.h"
#include "tests/sim/configurations.h"
#include "tests/sim/etcd_oracle.h"
#include "tests/sim/witness.h"
#include "tests/sim/world.h"

namespace topod::sim {

// A write as a client asked for it.
struct IssuedWrite {
  OpCode op = OpCode::kError;
  std::string body;
};

class History {
 public:
  History(World& world, Configurations& configurations);

  // ---- members -------------------------------------------------------------------------------
  // A founder starts at this zxid, with a state that was converted from ZooKeeper's files.
  void converted(const state::State& state) { beginnings_[state.applied].push_back(state.digest); }
  // Replaces the empty state to which the first entry is applied.
  void begin_with(state::State state);
  // A member applies this entry after `count` others. `count` goes up.
  void applied(ServerId member, size_t& count, Zxid zxid, std::string_view bytes);
  // A member that has applied so many entries is in this state.
  void has_state(ServerId member, size_t count, const state::State& state);
  // A leader proposes this entry: who is expired by it has been silent for long enough.
  void proposed(ServerId leader, Zxid zxid, std::string_view bytes);
  // A member is the established leader of this epoch.
  void leads(ServerId member, Epoch epoch);
  // It serves clients: there is one ensemble only.
  void serves(ServerId member, EnsembleId ensemble);
  // It had an empty disk once, and may lead in this ensemble.
  void votes(ServerId member, EnsembleId ensemble);
  // The one that has served; 0: none has yet.
  [[nodiscard]] EnsembleId ensemble() const { return ensemble_; }
  // How many entries a state at this zxid has applied; nullopt: nobody has applied it.
  [[nodiscard]] std::optional<size_t> count_at(Zxid zxid) const;
  [[nodiscard]] size_t size() const { return committed_.size(); }
  [[nodiscard]] Zxid last_zxid() const;
  [[nodiscard]] Zxid zxid_at(size_t index) const { return committed_[index].zxid; }
  // Compares the result of a replay with the digest that the members had at that zxid.
  void replayed(Zxid zxid, const state::Digest& digest);
  [[nodiscard]] uint64_t replays_checked() const { return replays_checked_; }
  [[nodiscard]] bool is_calm() const { return calm_; }
  [[nodiscard]] const state::State& reference() const { return reference_; }
  // An open server has taken a frame of this session from the wire just now.
  void heard(SessionId session, ServerId member);
  // A member knows this session alone. The log will give it another id, its client will not.
  void has_local(SessionId id, const state::Secret& secret) { local_ids_[secret] = id; }
  // What its client calls a session of the ensemble.
  [[nodiscard]] SessionId known_as(SessionId id) const;
  [[nodiscard]] bool has_expired(SessionId session) const { return expired_.contains(session); }
  // The state of a member has been changed on purpose.
  void allow_mismatches() { allows_mismatches_ = true; }
  [[nodiscard]] bool allows_mismatches() const { return allows_mismatches_; }
  // A member has imitated an earlier release, whose messages can be refused.
  void allow_refusals() { allows_refusals_ = true; }
  [[nodiscard]] bool allows_refusals() const { return allows_refusals_; }
  // How many of these sessions have expired.
  [[nodiscard]] uint64_t expiries_of(const std::vector<SessionId>& sessions) const;
  // Whether every member can be expected to hear from all of its clients.
  void set_calm(bool calm) { calm_ = calm; }

  // ---- clients -------------------------------------------------------------------------------
  // Numbers the writes of a session.
  size_t issue(SessionId session, OpCode op, std::string_view body);
  // The write was answered. `floor`: what `acknowledged()` was when it was issued.
  void answered(SessionId session, size_t number, Zxid zxid, ErrorCode error, std::string_view body,
                Zxid floor);
  void read(SessionId session, OpCode op, const std::string& path, Zxid zxid, ErrorCode error,
            std::string_view body);
  // The greatest zxid of any answered write.
  [[nodiscard]] Zxid acknowledged() const { return acknowledged_; }
  [[nodiscard]] const Witness& witness() const { return witness_; }
  // What concerns etcd's clients.
  [[nodiscard]] EtcdOracle& etcd() { return etcd_; }
  [[nodiscard]] uint64_t answered_writes() const { return answered_writes_; }
  [[nodiscard]] uint64_t reads_checked() const { return reads_checked_; }

 private:
  struct Committed {
    Zxid zxid;
    std::string bytes;
    int64_t at_us = 0;     // when it was first applied
    state::Digest digest;  // after it
    uint32_t feature_level = 0;
    SessionId session;  // whose write it is
    size_t number = SIZE_MAX;
    bool is_answered = false;
    ErrorCode error = ErrorCode::kOk;
    std::string body;
  };
  struct SessionPast {
    std::vector<IssuedWrite> issued;
    size_t evaluated = 0;  // of `issued`, up to which entries have been seen
    int64_t heard_us = 0;
    ServerId heard_by;
  };

  void append(Zxid zxid, std::string_view bytes);
  void match_write(Committed& committed, const entry::ClientWrite& write);
  // Whether `parsed_` would expire a session that is attached as the leader judged.
  [[nodiscard]] bool judges_rightly() const;
  // Its write is of a session that has another connection by now.
  [[nodiscard]] bool comes_from_where_it_was() const;
  // A repetition has no effect.
  [[nodiscard]] bool was_evaluated(const entry::Origin& origin) const;
  // How long the TTL node that `parsed_` would remove has to live yet.
  [[nodiscard]] int64_t ttl_left_ms() const;
  // Whether the entry is the evaluation of this write.
  [[nodiscard]] bool is_of(const Committed& committed, SessionId session, size_t number);
  [[nodiscard]] const Committed* find(Zxid zxid) const;
  [[nodiscard]] Committed* find(Zxid zxid);

  World& world_;
  Configurations& configurations_;
  state::State reference_;
  Witness witness_;
  Witness empty_;  // A server without data has this state, also after a takeover.
  EtcdOracle etcd_{world_, witness_};
  // A state at one of these zxids has applied no entry. The digests are those of the conversions.
  std::map<Zxid, std::vector<state::Digest>> beginnings_ = {{Zxid(), {}}};
  std::vector<Committed> committed_;
  std::map<SessionId, SessionPast> sessions_;
  std::map<state::Secret, SessionId> local_ids_;
  std::map<SessionId, SessionId> upgraded_;
  std::set<SessionId> expired_;
  std::map<Epoch, ServerId> leaders_;
  EnsembleId ensemble_;
  Zxid acknowledged_;
  bool calm_ = false;
  bool allows_mismatches_ = false;
  bool allows_refusals_ = false;
  uint64_t answered_writes_ = 0;
  uint64_t reads_checked_ = 0;
  uint64_t replays_checked_ = 0;

  entry::Entry parsed_;  // reused
  state::Effects effects_;
};

// "4:17".
[[nodiscard]] std::string text_of(Zxid zxid);

}  // namespace topod::sim
