// Several replicas with logs in memory and links that the test delivers message by message: for
// histories told step by step. Everything is deterministic; nothing happens unless it is asked.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/log_record.h"
#include "proto/records.h"
#include "server/replica/replica.h"
#include "storage/wal/log_contents.h"
#include "tests/unit/proto/replies.h"

namespace topod::replica {

// As in a configuration file.
[[nodiscard]] inline std::string server_line(int id) {
  const std::string number = std::to_string(id);
  return "server." + number + "=10.0.0." + number + ":2888:3888";
}

class EnsembleDriver {
 public:
  struct Options {
    int voters = 3;
    int observers = 0;
    // More servers, which the files of the others do not name; theirs list them as observers.
    int guests = 0;
    uint32_t feature_level = state::kFeatureLevel;
    // History that peers can be sent from the log; older asks for a snapshot.
    size_t readable_transactions = 1'000'000;
    int64_t tick_ms = 100;
    bool read_only = false;
    bool local_sessions = false;
  };

  // A client connection of one member.
  struct Client {
    int member = 0;
    ConnectionId connection;
    SessionId session;
    std::string password;
    bool closed = false;
    CloseReason reason = CloseReason::kNone;
    bool connected = false;
    bool refused = false;  // its session is dead
    std::string received;
    bool takes_answers = true;  // else all stays in `received`
    std::vector<Reply> answers;
    bool is_slow = false;  // reads nothing for now
    size_t unsent = 0;
    bool holds_answers = false;  // the member does, until the client has read
  };

  EnsembleDriver() : EnsembleDriver(Options{}) {}
  explicit EnsembleDriver(Options options);

  // ---- members: numbered from 1 --------------------------------------------------------------
  [[nodiscard]] int size() const { return static_cast<int>(members_.size()); }
  [[nodiscard]] Replica& replica(int member) { return *at(member).replica; }
  [[nodiscard]] bool is_up(int member) { return at(member).replica != nullptr; }
  void start(int member);
  void start_all();
  // Messages on their way to and from it are lost. So is what was not flushed, unless the disk
  // happened to have written it.
  enum class Unflushed { kLost, kKept };
  void crash(int member, Unflushed unflushed = Unflushed::kLost);
  // As its next start will find it.
  [[nodiscard]] ReplicaConfig& config(int member) { return at(member).config; }
  // A new data directory, empty.
  void wipe(int member);
  // The same, of a server that knows that it had data.
  void lose_data(int member);
  // A new data directory with what another member (or this one) has applied, as from a backup.
  void restore(int member, int from);
  // The state from which every log and snapshot continues.
  std::function<state::State()> first_state = state::State::initial;
  // A new data directory that holds only that state, whose zxid this is.
  void adopt_first_state(int id, Zxid zxid, uint32_t skipped_epochs) {
    const uint64_t epoch = epoch_of(zxid).value();
    wipe(id);
    Member& member = at(id);
    member.generations[member.last_generation = 1] = {};
    member.log = {{LogRecordKind::kSnapshot, zxid, 1, {}},
                  {LogRecordKind::kAcceptedEpoch, {}, epoch + skipped_epochs, {}},
                  {LogRecordKind::kCurrentEpoch, {}, epoch, {}},
                  {LogRecordKind::kCommitted, zxid, 0, {}}};
    member.durable = member.log.size();
  }
  // The log loses its last transaction and what follows it, as no disk of its own accord does.
  void forget_last(int member);
  // The disk of a member that is down returns to when its log had so many records.
  void revert(int member, size_t records) { at(member).log.resize(records); }
  // The log of a member that is down goes on with what an earlier run could have written.
  void append_to_log(int member, LogRecord record);
  // Trees of states that had diverged, and were kept.
  [[nodiscard]] int put_aside(int member) { return at(member).put_aside; }
  [[nodiscard]] const std::vector<LogRecord>& log(int member) { return at(member).log; }

  // ---- links ---------------------------------------------------------------------------------
  void cut(int a, int b);
  void heal(int a, int b);
  void isolate(int member);
  void rejoin(int member);
  // Called for each message before it is delivered; false holds it and all behind it.
  using Filter = std::function<bool(int from, int to, peer::Message&)>;
  void set_filter(Filter filter) { filter_ = std::move(filter); }
  // A message that makes no sense closes its link, as in a server; otherwise the test ends there.
  void expect_nonsense() { expects_nonsense_ = true; }
  [[nodiscard]] int nonsense() const { return nonsense_; }
  // The member reads all that waits for it on this link before it decides anything, as one does
  // that has stood still.
  void deliver_in_one_turn(int from, int to);
  // Messages delivered so far.
  [[nodiscard]] uint64_t delivered() const { return delivered_; }

  // ---- time ----------------------------------------------------------------------------------
  [[nodiscard]] Moment now(int member);
  void jump_wall_clock(int member, int64_t ms) { at(member).clock_is_ahead_ms += ms; }
  // Makes so many of a member's records durable.
  void flush(int member, size_t count = SIZE_MAX);
  void hold_flushes(int member, bool hold) { at(member).holds_flushes = hold; }
  // Snapshots that a member begins to send stay unfinished, and hold up nothing else.
  void hold_snapshots(int member, bool hold);
  // Delivers one message, or flushes one log; false: there is nothing to do.
  bool step();
  // Steps until nothing is left to do.
  void run();
  // `run`, ticks and so on for this long.
  void advance(int64_t ms);
  // Until the condition holds, for at most so long.
  [[nodiscard]] bool await(const std::function<bool()>& condition, int64_t ms = 10'000);
  [[nodiscard]] bool await_leader() {
    return await([&] { return leader() != 0; });
  }
  // All that are up serve and have applied the same.
  [[nodiscard]] bool await_agreement(int64_t ms = 10'000);
  // The one established leader that serves; 0: none.
  [[nodiscard]] int leader();

  // ---- clients -------------------------------------------------------------------------------
  Client& open(int member, const std::string& address = "127.0.0.1");
  // Sends a connect request for a new session.
  Client& connect(int member, int32_t timeout_ms = 10'000);
  Client& connect_read_only(int member, Zxid last_seen = Zxid(0));
  Client& reconnect(int member, const Client& before, int32_t timeout_ms = 10'000,
                    bool read_only = false);
  void send(Client& client, const std::string& frame);
  void request(Client& client, int32_t xid, OpCode op, const std::string& body);
  void create(Client& client, int32_t xid, const std::string& path,
              CreateMode mode = CreateMode::kPersistent, const std::string& data = "data");
  void sync(Client& client, int32_t xid);
  // `joining`: servers to become voters; `leaving`: to go. Nothing is run.
  void reconfigure(Client& client, const std::vector<int>& joining,
                   const std::vector<int>& leaving);
  // The same by a new client of the member.
  Client& reconfigure(int member, const std::vector<int>& joining, const std::vector<int>& leaving);
  // A new client of the member creates a znode, and runs until it is answered.
  void write(int member, const std::string& path);
  void drop(Client& client);
  [[nodiscard]] bool has(int member, const std::string& path);

  // ---- clients of etcd's API -------------------------------------------------------------------
  struct EtcdClient {
    int member = 0;
    ConnectionId connection;
    int32_t last_stream = 0;
  };
  EtcdClient& open_etcd(int member, const std::string& address = "127.0.0.1");
  // Gives the message of a new call, or one more of a call, and ends the turn.
  EtcdStream call(EtcdClient& client, EtcdMethod method, const std::string& message);
  void send(const EtcdClient& client, const EtcdStream& stream, EtcdMethod method,
            const std::string& message);
  std::vector<EtcdAnswer> etcd_answers;  // all that nobody has taken

  std::vector<ExpiredSession> expired;          // all so far
  std::vector<zab::HistoryRead> history_reads;  // likewise
  std::vector<LoginStep> logins;                // likewise

 protected:
  struct Link {
    LinkId at_a;
    LinkId at_b;
    std::map<int, int64_t> heard_us;  // by sender
  };
  struct Snapshot {
    LinkId link;
    uint64_t generation = 0;  // of the receiver
    Zxid zxid;
  };
  struct Member {
    ReplicaConfig config;
    std::unique_ptr<Replica> replica;
    std::vector<LogRecord> log;
    size_t durable = 0;
    size_t first_of_run = 0;
    uint64_t run = 0;
    bool holds_flushes = false;
    bool holds_snapshots = false;
    std::vector<Snapshot> unfinished;
    // What the trees of snapshots hold: the transactions up to them.
    std::map<uint64_t, std::vector<LogRecord>> generations;
    uint64_t last_generation = 0;
    int put_aside = 0;
    int64_t clock_is_ahead_ms = 0;
  };

  [[nodiscard]] Member& at(int member) { return members_[static_cast<size_t>(member - 1)]; }
  void link(int a, int b);
  void unlink(int a, int b);
  [[nodiscard]] Client& client(ConnectionId id) { return clients_[id.value() - 1]; }
  void tick(int member);
  void end_turn(int member);
  void flush_peer_output(int member, Output& output);
  // Returns the connections that the member has closed.
  std::vector<ConnectionId> deliver_to_clients(int member, Output& output);
  void close_silent_links();
  bool deliver(int from, int to);
  void read_history(int member, const zab::HistoryRead& read);
  void send_snapshot(int member, LinkId link);
  void end_snapshot(int member, const Snapshot& snapshot);
  [[nodiscard]] int peer_of(int member, LinkId link);
  // Surviving transactions of a log, in order; with the tree that a snapshot record installed.
  [[nodiscard]] static std::vector<LogRecord> transactions(const Member& member, size_t records);
  [[nodiscard]] static storage::LogContents contents(const Member& member, size_t records);
  void parse(Client& client);

  Options options_;
  std::vector<Member> members_;
  std::map<std::pair<int, int>, Link> links_;                     // a < b
  std::map<std::pair<int, int>, std::deque<std::string>> wires_;  // from, to
  std::map<std::pair<int, int>, bool> cut_;
  std::deque<Client> clients_;
  std::deque<EtcdClient> etcd_clients_;
  Filter filter_;
  uint64_t delivered_ = 0;
  bool expects_nonsense_ = false;
  int nonsense_ = 0;  // messages
  uint64_t last_link_ = 0;
  int64_t now_us_ = 1'000'000;
};

}  // namespace topod::replica
