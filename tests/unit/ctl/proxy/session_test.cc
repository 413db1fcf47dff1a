// The proxy's session between a random client and a real replica. The connection is cut at every
// step of each history, and the replica's log tells what really happened.
#include "tools/ctl/proxy/core/session.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/random.h"
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod::ctl::proxy {

namespace {

constexpr uint64_t kProxySeeds = 20;
constexpr int kProxyRequests = 16;
constexpr int32_t kProxyTimeoutMs = 10'000;

std::string request_frame(int32_t xid, OpCode op, const std::string& body = {}) {
  return encode(RequestHeader{xid, static_cast<int32_t>(op)}) + body;
}

std::string create_body(const std::string& path, CreateMode mode, std::string_view data = "") {
  return encode(
      CreateRequest{path, data, {{kPermAll, "world", "anyone"}}, static_cast<int32_t>(mode)},
      false);
}

// Carries frames between a session and a replica, one at a time.
class ProxyRig {
 public:
  ProxyRig() : other_(driver.connect()) {
    for (const char* path : {"/a", "/b", "/locks"}) {
      by_other(OpCode::kCreate, create_body(path, CreateMode::kPersistent));
    }
  }

  void by_other(OpCode op, const std::string& body) { driver.request(other_, 1, op, body); }

  void open(const ConnectRequest& request = {.timeout_ms = kProxyTimeoutMs}) {
    session.from_client(encode(request));
    reconnect();
  }

  void reconnect() {
    link = driver.open();
    session.connected();
  }

  // The requests that were on their way may still reach the server, see `deliver_stray`.
  void cut() {
    while (auto frame = take_frame(session.output().to_server)) strays_.emplace_back(link, *frame);
    session.disconnected();
    if (!session.close_reason()) reconnect();
  }

  bool deliver_stray() {
    if (strays_.empty()) return false;
    driver.send(strays_.front().first, strays_.front().second);
    strays_.pop_front();
    return true;
  }

  bool deliver_request() {
    const auto frame = take_frame(session.output().to_server);
    if (frame) driver.send(link, *frame);
    return frame.has_value();
  }

  bool deliver_reply() {
    const auto frame = driver.next_frame(link);
    if (frame) {
      if (session.is_serving() && parse_reply(*frame).xid == kXidPing) ++server_pings;
      session.from_server(*frame);
    } else if (driver.closed(link) != replica::CloseReason::kNone && !session.close_reason()) {
      // A stray connect request has taken the session.
      strays_.clear();
      cut();
      return true;
    }
    return frame.has_value();
  }

  void settle() {
    do {
      driver.flush();
      session.report_failures();
    } while (!session.close_reason() && (deliver_request() || deliver_reply()));
  }

  // Without the connect response.
  std::vector<Reply> take_replies() {
    std::vector<Reply> replies;
    while (const auto frame = take_frame(session.output().to_client)) {
      if (std::exchange(has_response_, true)) replies.push_back(parse_reply(*frame));
    }
    return replies;
  }

  Reply call(OpCode op, const std::string& body) {
    session.from_client(request_frame(1, op, body));
    settle();
    const std::vector<Reply> replies = take_replies();
    return replies.empty() ? Reply{} : replies.back();
  }

  replica::ReplicaDriver driver;
  Session session;
  ConnectionId link;
  int server_pings = 0;

 private:
  const ConnectionId other_;
  std::deque<std::pair<ConnectionId, std::string>> strays_;
  bool has_response_ = false;
};

class ProxyHistory {
 public:
  explicit ProxyHistory(uint64_t seed) : random_(seed) {}

  // Cuts the connection before these steps. Returns the number of steps.
  int run(const std::set<int>& cuts);
  std::map<Session::Event, int> events;
  bool was_closed = false;
  bool was_closed_for_order = false;  // a release was neither to be applied nor to be dropped

 private:
  struct Asked {
    OpCode op = OpCode::kPing;
    std::string path = {};
    bool is_lock = false;  // creates an ephemeral znode
    bool watches = false;
    int64_t zxid = 0;     // the server's, when the client asked
    size_t answered = 0;  // the number of replies that the client had then
    Reply reply = {};
  };

  void step();
  void ask();
  void send(Asked asked, std::string body);
  void disturb();
  void read_replies();
  void read_event(const Reply& event);
  void read_reply(const Reply& reply);
  void check_log();
  void check_order(int32_t applied_xid);
  void check_locks();
  void check_watches();
  [[nodiscard]] std::string any_path() { return kPaths[random_.index(kPaths.size())]; }
  [[nodiscard]] const state::State& state() { return rig_.driver.replica().state(); }

  static constexpr std::array kPaths = {"/a", "/b", "/locks", "/locks/only", "/locks/0000000000"};

  sim::Random random_;
  ProxyRig rig_;
  std::vector<Asked> asked_;  // the xid is the index plus 1
  size_t answered_ = 0;
  std::set<int32_t> evaluated_;  // the xids of the writes in the log, including refused ones
  int pings_ = 0;
  int ping_replies_ = 0;
  std::set<std::string> held_;  // the locks that the client knows to be its own
  // The zxid at which each watch was set, by path.
  std::map<std::string, int64_t> data_watches_;
  std::map<std::string, int64_t> child_watches_;
};

int ProxyHistory::run(const std::set<int>& cuts) {
  rig_.open();
  int steps = 0;
  for (; answered_ < kProxyRequests && !rig_.session.close_reason(); ++steps) {
    if (steps > 5'000) {
      ADD_FAILURE() << "request " << answered_ + 1 << " is never answered";
      return steps;
    }
    if (cuts.contains(steps)) rig_.cut();
    step();
    read_replies();
  }
  while (rig_.deliver_stray()) continue;
  rig_.settle();
  read_replies();
  check_log();
  for (const Session::Event event : rig_.session.output().events) ++events[event];
  was_closed = rig_.session.close_reason().has_value();
  if (was_closed) {
    const std::string reason = rig_.session.close_reason().value_or("");
    // A stray connect request cuts the connection once more.
    const bool is_exhausted = cuts.size() > 1 && reason.find("member") != std::string::npos;
    const auto unanswered = std::span(asked_).subspan(answered_);
    was_closed_for_order = reason.ends_with("may release a lock") &&
                           std::ranges::any_of(unanswered, [](const Asked& one) {
                             return one.op == OpCode::kDelete || one.op == OpCode::kMulti;
                           });
    EXPECT_TRUE(is_exhausted || was_closed_for_order ||
                reason.find("of a multi") != std::string::npos)
        << reason;
    return steps;
  }
  EXPECT_EQ(ping_replies_, pings_);
  EXPECT_EQ(rig_.session.pending_bytes(), 0);
  check_locks();
  check_watches();
  return steps;
}

void ProxyHistory::step() {
  const uint64_t choice = random_.below(20);
  if (choice < 3) {
    if (asked_.size() < kProxyRequests) ask();
  } else if (choice < 4) {
    disturb();
  } else if (choice < 5) {
    rig_.deliver_stray();
    rig_.session.report_failures();
  } else if (choice < 8) {
    rig_.driver.flush_some(std::min<size_t>(rig_.driver.unflushed(), 2));
  } else if (choice < 14) {
    rig_.deliver_request();
  } else {
    rig_.deliver_reply();
  }
}

void ProxyHistory::ask() {
  const std::string path = any_path();
  const std::string data = std::to_string(asked_.size() + 1);
  const std::string set = encode(SetDataRequest{path, data, kAnyVersion});
  const auto part = [](OpCode op) { return encode(MultiHeader{static_cast<int32_t>(op)}); };
  const OpCode create = random_.chance(500) ? OpCode::kCreate : OpCode::kCreate2;
  const std::string held = held_.empty() ? "/locks/only" : *held_.begin();
  switch (const uint64_t choice = random_.below(16)) {
    case 0:
    case 1: return send({OpCode::kSetData, path}, set);
    case 2: return send({create}, create_body("/a/", CreateMode::kPersistentSequential, data));
    case 3:
    case 4:
      return send({create, "", true},
                  create_body("/locks/", CreateMode::kEphemeralSequential, data));
    case 5:
      return send({create, "", true}, create_body("/locks/only", CreateMode::kEphemeral, data));
    case 6:
    case 7: return send({OpCode::kDelete, held}, encode(PathVersionRequest{held}));
    case 8: {
      const std::string removal = part(OpCode::kDelete) + encode(PathVersionRequest{"/a/none"});
      return send({OpCode::kMulti}, (random_.chance(200) ? removal : part(OpCode::kSetData) + set) +
                                        encode(MultiHeader::end()));
    }
    case 9: ++pings_; return rig_.session.from_client(request_frame(kXidPing, OpCode::kPing));
    case 10: return send({OpCode::kSync}, encode(PathRequest{path}));
    default: {
      constexpr std::array kReads = {OpCode::kGetData, OpCode::kExists, OpCode::kGetChildren};
      const bool watches = random_.chance(800);
      return send({kReads[choice % kReads.size()], path, false, watches},
                  encode(PathWatchRequest{path, watches}));
    }
  }
}

// The server ignores the xid at the end of the body, but logs it.
void ProxyHistory::send(Asked asked, std::string body) {
  asked.zxid = state().applied.value();
  asked.answered = answered_;
  const OpCode op = asked.op;
  asked_.push_back(std::move(asked));
  const auto xid = static_cast<int32_t>(asked_.size());
  JuteWriter(body).write_int(xid);
  rig_.session.from_client(request_frame(xid, op, body));
}

void ProxyHistory::disturb() {
  const std::string path = any_path();
  switch (random_.below(4)) {
    case 0: return rig_.by_other(OpCode::kSetData, encode(SetDataRequest{path, "0", kAnyVersion}));
    case 1:
      return rig_.by_other(OpCode::kCreate,
                           create_body("/locks/", CreateMode::kEphemeralSequential));
    case 2:
      return rig_.by_other(OpCode::kCreate, create_body("/locks/only", CreateMode::kEphemeral));
    default:
      if (path.starts_with("/locks/")) {
        rig_.by_other(OpCode::kDelete, encode(PathVersionRequest{path}));
      }
  }
}

void ProxyHistory::read_replies() {
  for (const Reply& reply : rig_.take_replies()) {
    if (reply.xid == kXidPing) {
      EXPECT_LE(++ping_replies_, rig_.server_pings) << "the proxy has answered a ping";
    } else if (reply.xid == kXidNotification) {
      read_event(reply);
    } else {
      ASSERT_EQ(reply.xid, ++answered_) << "the replies are out of order";
      read_reply(reply);
    }
  }
}

void ProxyHistory::read_event(const Reply& event) {
  JuteReader in(event.body);
  WatchEvent what;
  what.read(in);
  const std::string path(what.path.value_or(""));
  if (what.type == EventType::kNodeDeleted) {
    data_watches_.erase(path);
    child_watches_.erase(path);
    return;
  }
  auto& watches = what.type == EventType::kNodeChildrenChanged ? child_watches_ : data_watches_;
  EXPECT_EQ(watches.erase(path), 1) << "an event without a watch at " << path;
}

void ProxyHistory::read_reply(const Reply& reply) {
  Asked& asked = asked_[answered_ - 1];
  asked.reply = reply;
  const bool is_ok = reply.error == ErrorCode::kOk;
  JuteReader in(reply.body);
  EXPECT_TRUE(is_write(asked.op) || reply.error != ErrorCode::kConnectionLoss);
  // The client does not repeat a failed release, as Vitess does not.
  if (asked.op == OpCode::kDelete) held_.erase(asked.path);
  if (asked.is_lock && is_ok) held_.emplace(in.read_string().value_or(""));
  if (asked.op == OpCode::kGetData && is_ok) {
    const std::string writer(in.read_buffer().value_or(""));
    EXPECT_LT(std::stoi("0" + writer), reply.xid) << "a read shows a later write";
    Stat stat;
    stat.read(in);
    const auto watch = data_watches_.find(asked.path);
    EXPECT_TRUE(watch == data_watches_.end() || stat.mzxid <= watch->second)
        << "a reply shows a change before its event";
  }
  const bool is_awaited = asked.op == OpCode::kExists && reply.error == ErrorCode::kNoNode;
  if (asked.watches && (is_ok || is_awaited)) {
    (asked.op == OpCode::kGetChildren ? child_watches_ : data_watches_)
        .emplace(asked.path, is_ok ? reply.zxid : 0);
  }
}

void ProxyHistory::check_log() {
  std::map<int32_t, std::string> results;       // of the writes that took effect, by xid
  std::map<std::string, int64_t> broken_locks;  // when the other client last deleted each
  state::State replayed = state::State::initial();
  state::Effects effects;
  for (const LogRecord& record : rig_.driver.log) {
    entry::Entry entry;
    if (record.kind != LogRecordKind::kTransaction) continue;
    ASSERT_TRUE(entry.ParseFromString(record.payload));
    state::evaluate(replayed, record.zxid, entry, effects);
    if (!entry.has_write() || effects.error == ErrorCode::kSessionMoved) continue;
    const std::string_view body = entry.write().body();
    if (entry.write().session() == rig_.session.id()) {
      const int32_t xid = JuteReader(body.substr(body.size() - sizeof(int32_t))).read_int();
      evaluated_.insert(xid);
      if (effects.error != ErrorCode::kOk) continue;
      EXPECT_TRUE(results.empty() || results.rbegin()->first < xid)
          << "write " << xid << " is applied twice, or out of order";
      results[xid] = effects.body;
      check_order(xid);
    } else if (effects.error == ErrorCode::kOk &&
               entry.write().op() == static_cast<int32_t>(OpCode::kDelete)) {
      broken_locks[std::string(JuteReader(body).read_string().value_or(""))] = record.zxid.value();
    }
  }
  for (size_t i = 0; i < answered_; ++i) {
    const Asked& asked = asked_[i];
    const Reply& reply = asked.reply;
    if (!is_write(asked.op) || reply.error == ErrorCode::kConnectionLoss) continue;
    // The one limit: another client has deleted the lock while it was being released.
    if (asked.op == OpCode::kDelete && broken_locks[asked.path] > asked.zxid) continue;
    ASSERT_EQ(results.contains(reply.xid), reply.error == ErrorCode::kOk) << "write " << reply.xid;
    EXPECT_EQ(results[reply.xid], reply.body) << "write " << reply.xid;
  }
}

// The writes in the log are an unbroken prefix of those that the client sent. A new prefix begins
// when the client gets ConnectionLoss, as it would on a new connection.
void ProxyHistory::check_order(int32_t applied_xid) {
  const Asked& applied = asked_[static_cast<size_t>(applied_xid - 1)];
  const auto is_loss = [](const Asked& one) {
    return one.reply.error == ErrorCode::kConnectionLoss;
  };
  for (size_t i = applied.answered; i + 1 < static_cast<size_t>(applied_xid); ++i) {
    const Asked& earlier = asked_[i];
    const auto between = std::span(asked_).first(applied.answered).subspan(earlier.answered);
    if (!is_write(earlier.op) || std::ranges::any_of(between, is_loss)) continue;
    // A release also succeeds if another client has broken the lock.
    if (earlier.op == OpCode::kDelete && !is_loss(earlier)) continue;
    EXPECT_TRUE(evaluated_.contains(static_cast<int32_t>(i + 1)))
        << "write " << applied_xid << " is applied behind the lost write " << i + 1;
  }
}

void ProxyHistory::check_locks() {
  const state::Session* const session = state().sessions.find(SessionId(rig_.session.id()));
  ASSERT_NE(session, nullptr);
  for (const auto id : session->ephemerals) {
    const std::string path = state().tree.path(state().tree.by_id(id));
    EXPECT_TRUE(held_.contains(path)) << path << " is orphaned";
  }
}

void ProxyHistory::check_watches() {
  for (const auto* watches : {&data_watches_, &child_watches_}) {
    for (const auto& [path, zxid] : *watches) {
      const state::NodeSlot slot = state().tree.find(path);
      ASSERT_EQ(slot == state::kNoNode, zxid == 0) << "an event of " << path << " is missing";
      if (zxid == 0) continue;
      const Stat stat = state().tree.stat(slot);
      EXPECT_LE(watches == &data_watches_ ? stat.mzxid : stat.pzxid, zxid) << path;
    }
  }
  // The remaining watches must still be set.
  for (const std::string path : kPaths) {
    rig_.by_other(OpCode::kDelete, encode(PathVersionRequest{path}));
    rig_.by_other(OpCode::kCreate, create_body(path, CreateMode::kPersistent));
    rig_.by_other(OpCode::kSetData, encode(SetDataRequest{path, "0", kAnyVersion}));
    rig_.by_other(OpCode::kCreate, create_body(path + "/last", CreateMode::kPersistent));
  }
  rig_.settle();
  read_replies();
  EXPECT_EQ(data_watches_.size() + child_watches_.size(), 0) << "a watch is lost";
}

TEST(ProxySession, SurvivesACutAtEveryStep) {
  std::map<Session::Event, int> events;
  int runs = 0;
  int closed = 0;
  for (uint64_t seed = 1; seed <= kProxySeeds; ++seed) {
    const int steps = ProxyHistory(seed).run({});
    sim::Random random(seed);
    for (int cut = 0; cut < steps; ++cut) {
      // The second cut falls into the resumption, or into the settling of a write.
      const int again = cut + static_cast<int>(random.between(1, 40));
      for (const std::set<int>& cuts : {std::set{cut}, std::set{cut, again}}) {
        ProxyHistory history(seed);
        history.run(cuts);
        ASSERT_FALSE(HasFailure()) << "seed " << seed << ", cuts " << testing::PrintToString(cuts);
        for (const auto& [event, count] : history.events) events[event] += count;
        ++runs;
        closed += history.was_closed && !history.was_closed_for_order ? 1 : 0;
      }
    }
  }
  RecordProperty("runs", runs);
  EXPECT_EQ(events.size(), 4) << "an outcome never occurred";
  EXPECT_LT(closed, runs / 20);
}

class ProxySessionCase : public testing::Test {
 protected:
  void SetUp() override {
    rig.open();
    rig.settle();
  }

  // The server applies the request, and its reply is lost.
  void lose_reply(OpCode op, const std::string& body) {
    rig.session.from_client(request_frame(7, op, body));
    while (rig.driver.unflushed() == 0) ASSERT_TRUE(rig.deliver_request() || rig.deliver_reply());
    rig.driver.flush();
    rig.cut();
  }

  [[nodiscard]] std::string reason() const { return rig.session.close_reason().value_or("open"); }

  ProxyRig rig;
};

TEST_F(ProxySessionCase, CredentialsMoveWithTheSession) {
  rig.call(OpCode::kAuth, encode(AuthRequest{0, "digest", "user:password"}));
  rig.call(OpCode::kCreate, encode(CreateRequest{"/private", "", {{kPermAll, "auth", ""}}}, false));
  rig.cut();
  EXPECT_EQ(rig.call(OpCode::kGetData, encode(PathWatchRequest{"/private"})).error, ErrorCode::kOk);
}

TEST_F(ProxySessionCase, AWriteWaitsUntilTheMemberHasAnswered) {
  rig.session.from_client(request_frame(1, OpCode::kSetData, encode(SetDataRequest{"/a", "x"})));
  EXPECT_EQ(take_frame(rig.session.output().to_server), request_frame(kXidPing, OpCode::kPing));
  EXPECT_EQ(rig.session.output().to_server, "");
  rig.cut();
  rig.settle();
  const std::vector<Reply> replies = rig.take_replies();
  ASSERT_EQ(replies.size(), 1);
  EXPECT_EQ(replies[0].error, ErrorCode::kOk);
}

TEST_F(ProxySessionCase, ADrainedConnectionIsReplacedWithoutALostWrite) {
  const std::string write = encode(SetDataRequest{"/a", "x"});
  rig.session.from_client(request_frame(1, OpCode::kSetData, write));
  while (rig.driver.unflushed() == 0) ASSERT_TRUE(rig.deliver_request() || rig.deliver_reply());
  rig.session.set_draining(true);
  rig.session.from_client(request_frame(2, OpCode::kSetData, write));
  EXPECT_FALSE(rig.session.is_drained());
  rig.settle();
  ASSERT_TRUE(rig.session.is_drained());
  EXPECT_EQ(rig.take_replies().size(), 1);
  rig.cut();
  rig.settle();
  const std::vector<Reply> replies = rig.take_replies();
  ASSERT_EQ(replies.size(), 1);
  EXPECT_EQ(replies[0].error, ErrorCode::kOk);
}

TEST_F(ProxySessionCase, WritesFailWithALostOneUntilTheClientIsTold) {
  lose_reply(OpCode::kSetData, encode(SetDataRequest{"/a", "x"}));
  rig.session.from_client(request_frame(8, OpCode::kExists, encode(PathWatchRequest{"/a"})));
  for (; rig.session.held_failures() == 0; rig.driver.flush()) {
    ASSERT_TRUE(rig.deliver_request() || rig.deliver_reply());
  }
  const std::string ready = create_body("/a/ready", CreateMode::kEphemeral);
  rig.session.from_client(request_frame(9, OpCode::kCreate, ready));
  EXPECT_TRUE(rig.take_replies().empty());
  rig.settle();
  const std::vector<Reply> replies = rig.take_replies();
  ASSERT_EQ(replies.size(), 3);
  EXPECT_EQ(replies[0].error, ErrorCode::kConnectionLoss);
  EXPECT_EQ(replies[1].error, ErrorCode::kOk);
  EXPECT_EQ(replies[2].error, ErrorCode::kConnectionLoss);
  EXPECT_EQ(rig.call(OpCode::kCreate, ready).error, ErrorCode::kOk);
}

TEST_F(ProxySessionCase, ALostWriteInALongPipelineCloses) {
  const std::string write = encode(SetDataRequest{"/a", "x"});
  lose_reply(OpCode::kSetData, write);
  for (int i = 0; i < kFailedWritesMax; ++i)
    rig.session.from_client(request_frame(8 + i, OpCode::kSetData, write));
  rig.settle();
  EXPECT_EQ(reason(), "a write was lost in a long pipeline");
}

TEST_F(ProxySessionCase, ALockThatWasBrokenDuringTheMoveIsNotCreatedAgain) {
  lose_reply(OpCode::kCreate, create_body("/locks/only", CreateMode::kEphemeral));
  rig.by_other(OpCode::kDelete, encode(PathVersionRequest{"/locks/only"}));
  rig.settle();
  EXPECT_EQ(rig.take_replies().at(0).error, ErrorCode::kConnectionLoss);
  EXPECT_FALSE(rig.driver.has(1, "/locks/only"));
}

// Vitess's zk2 deletes the directory of a lock after the lock. An empty one would fail TryLock.
TEST_F(ProxySessionCase, TheLostDeleteOfALockDirectoryIsSentAgain) {
  const std::string removal = encode(PathVersionRequest{"/directory"});
  rig.call(OpCode::kCreate, create_body("/locks/only", CreateMode::kEphemeral));
  rig.call(OpCode::kCreate, create_body("/directory", CreateMode::kPersistent));
  rig.session.from_client(request_frame(7, OpCode::kDelete, removal));
  while (!rig.session.output().to_server.ends_with(removal)) {
    ASSERT_TRUE(rig.deliver_request() || rig.deliver_reply());
  }
  rig.session.output().to_server.clear();
  rig.cut();
  rig.settle();
  const std::vector<Reply> replies = rig.take_replies();
  ASSERT_EQ(replies.size(), 1);
  EXPECT_EQ(replies[0].error, ErrorCode::kOk);
}

TEST_F(ProxySessionCase, AnUnansweredMultiWithALockCloses) {
  lose_reply(OpCode::kMulti, encode(MultiHeader{static_cast<int32_t>(OpCode::kCreate)}) +
                                 create_body("/locks/only", CreateMode::kEphemeral) +
                                 encode(MultiHeader::end()));
  EXPECT_EQ(reason(), "the outcome of a multi request cannot be determined");
}

TEST_F(ProxySessionCase, APersistentWatchClosesAtTheNextMove) {
  rig.call(OpCode::kAddWatch, encode(PathModeRequest{"/a", 0}));
  EXPECT_EQ(reason(), "open");
  rig.cut();
  EXPECT_EQ(reason(), "a session that has used addWatch cannot move");
}

TEST_F(ProxySessionCase, AnExpiredSessionCloses) {
  rig.driver.advance(2 * kProxyTimeoutMs);
  rig.settle();
  EXPECT_TRUE(reason().starts_with("the session has expired")) << reason();
}

TEST_F(ProxySessionCase, ARemovedWatchIsNotRestored) {
  rig.call(OpCode::kGetData, encode(PathWatchRequest{"/a", true}));
  rig.call(OpCode::kRemoveWatches,
           encode(PathModeRequest{"/a", static_cast<int32_t>(WatcherType::kData)}));
  rig.cut();
  rig.by_other(OpCode::kSetData, encode(SetDataRequest{"/a", "x"}));
  rig.settle();
  EXPECT_TRUE(rig.take_replies().empty());
}

TEST_F(ProxySessionCase, TheClientsOwnSetWatchesIsTakenOver) {
  const int64_t zxid = rig.call(OpCode::kExists, encode(PathWatchRequest{"/a"})).zxid;
  rig.by_other(OpCode::kDelete, encode(PathVersionRequest{"/a"}));
  rig.settle();
  rig.call(OpCode::kSetWatches, encode(SetWatchesRequest{zxid, {"/a", "/b"}}, false));
  rig.cut();
  rig.by_other(OpCode::kSetData, encode(SetDataRequest{"/b", "x"}));
  rig.settle();
  const std::vector<Reply> events = rig.take_replies();
  ASSERT_EQ(events.size(), 1);
  EXPECT_EQ(events[0].body, encode(WatchEvent{.type = EventType::kNodeDataChanged, .path = "/b"}));
}

TEST_F(ProxySessionCase, ARequestThatBreaksEveryConnectionCloses) {
  rig.session.from_client(request_frame(1, OpCode::kGetData, encode(PathWatchRequest{"/a"})));
  for (int i = 0; i < kSendsMax; ++i) {
    EXPECT_EQ(reason(), "open");
    for (; !rig.session.is_serving(); rig.driver.flush()) {
      ASSERT_TRUE(rig.deliver_request() || rig.deliver_reply());
    }
    rig.cut();
  }
  EXPECT_EQ(reason(), "every member closed the connection at a getData request");
}

TEST_F(ProxySessionCase, TooManyWatchesAreForgottenAndClose) {
  const std::string name(500'000, 'n');
  for (size_t i = 0; i * name.size() <= kSessionStateBytesMax; ++i) {
    rig.call(OpCode::kExists, encode(PathWatchRequest{"/" + std::to_string(i) + name, true}));
  }
  rig.cut();
  EXPECT_EQ(reason(), "the session has too many watches to move");
}

}  // namespace

}  // namespace topod::ctl::proxy
