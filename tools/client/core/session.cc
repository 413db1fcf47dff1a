#include "tools/client/core/session.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "proto/base/check.h"
#include "proto/frame.h"
#include "proto/limits.h"

namespace topod::client {

namespace {

// Patience with one server until the session is there. The longest is more than the two seconds
// for which servers hold a connect while they have no leader.
constexpr int64_t kPatienceMinMs = 50;
constexpr int64_t kPatienceMaxMs = 5'000;
// Between a loss and the first attempt, so that a server's clients do not all come at once.
constexpr int64_t kFirstRetryMs = 50;
// Between attempts once every server has been tried: doubled up to the maximum.
constexpr int64_t kRetryMinMs = 100;
constexpr int64_t kRetryMaxMs = 2'000;

// Requests sent and unanswered; the rest waits here instead of in the server's buffers.
constexpr size_t kInFlightMax = 1'000;

constexpr const char* kNotAccepted = "the servers do not accept these credentials";

// Asking twice is the same as asking once.
bool may_be_repeated(OpCode op) {
  switch (op) {
    case OpCode::kExists:
    case OpCode::kGetData:
    case OpCode::kGetAcl:
    case OpCode::kGetChildren:
    case OpCode::kGetChildren2:
    case OpCode::kGetEphemerals:
    case OpCode::kGetAllChildrenNumber:
    case OpCode::kWhoAmI:
    case OpCode::kSync:
    case OpCode::kMultiRead:
    case OpCode::kAddWatch: return true;
    default: return false;
  }
}

int32_t watcher_type(const Request& request) {
  if (request.op != OpCode::kRemoveWatches) return 0;
  JuteReader in(request.body);
  PathModeRequest record;
  record.read(in);
  return record.mode;
}

}  // namespace

const char* name_of(SessionState state) {
  switch (state) {
    case SessionState::kConnecting: return "connecting";
    case SessionState::kConnected: return "connected";
    case SessionState::kSuspended: return "suspended";
    case SessionState::kOverdue: return "overdue";
    case SessionState::kExpired: return "expired";
    case SessionState::kAuthenticationFailed: return "authentication failed";
    case SessionState::kClosed: return "closed";
  }
  return "unknown";
}

Session::Session(SessionSettings settings)
    : settings_(std::move(settings)),
      random_(settings_.seed),
      timeout_ms_(std::max(settings_.timeout_ms, 1)) {
  for (size_t i = 0; i < settings_.servers; ++i) order_.push_back(i);
  for (size_t i = order_.size(); i > 1; --i) {
    std::swap(order_[i - 1], order_[static_cast<size_t>(jitter(static_cast<int64_t>(i)))]);
  }
  for (const auto& identity : settings_.identities) {
    identities_.push_back({authenticate_request(identity.scheme, identity.auth), 0});
  }
}

// Less than the bound. SplitMix64: a step apart is random enough for jitter.
int64_t Session::jitter(int64_t bound_ms) {
  random_ += 0x9E3779B97F4A7C15ULL;
  uint64_t mixed = random_;
  mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9ULL;
  mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EBULL;
  mixed ^= mixed >> 31;
  return bound_ms <= 0 ? 0 : static_cast<int64_t>(mixed % static_cast<uint64_t>(bound_ms));
}

Session::Output Session::step(Event event, int64_t now_ms) {
  now_ms_ = now_ms;
  if (!began_) {
    began_ = true;
    rest_until_ms_ = now_ms;
  }
  // First: after a pause of this process, what lies in the socket is from before it.
  doubt_session();
  std::visit([this](auto& happened) { on(happened); }, event);
  keep_time();
  out_.wake_ms = wake_ms();
  return std::exchange(out_, Output{});
}

// ---- what has happened -----------------------------------------------------------------------

void Session::on(const Opened&) {
  if (phase_ != Phase::kOpening) return;
  phase_ = Phase::kHandshaking;
  handshake_ms_ = now_ms_;
  ConnectRequest request;
  request.last_zxid_seen = last_zxid_.value();
  request.timeout_ms = settings_.timeout_ms;
  request.session = id_.value();
  request.password = id_ == SessionId{} ? kAnyReplySizePassword : password_;
  request.has_read_only = true;
  request.read_only = settings_.allows_read_only;
  const size_t place = begin_frame(out_.bytes);
  JuteWriter out(out_.bytes);
  request.write(out);
  end_frame(out_.bytes, place);
}

void Session::on(const Closed& closed) {
  if (phase_ == Phase::kOver || phase_ == Phase::kResting) return;
  lose_connection(closed.why);
  refusals_ = closed.is_refused ? refusals_ + 1 : 0;
  if (closed.is_refused) why_refused_ = closed.why;
  if (state_ == SessionState::kConnecting && refusals_ == order_.size()) {
    end(SessionState::kAuthenticationFailed);
  }
}

void Session::on(const Received& received) {
  if (phase_ != Phase::kHandshaking && phase_ != Phase::kLive) return;
  heard_ms_ = now_ms_;
  if (phase_ == Phase::kHandshaking) {
    take_connect_response(received.frame);
  } else {
    take_reply(received.frame);
  }
}

void Session::on(const Close& close) {
  if (phase_ == Phase::kOver || close_by_ms_) return;
  if (id_ == SessionId{}) return end(SessionState::kClosed);
  // Between two servers, too: its ephemeral znodes would stay for as long as its timeout.
  close_by_ms_ = close.deadline_ms;
  if (phase_ == Phase::kLive) send({.op = OpCode::kCloseSession}, {});
}

// ---- the connection ----------------------------------------------------------------------------

void Session::take_connect_response(std::string_view frame) {
  JuteReader in(frame);
  ConnectResponse response;
  response.read(in);
  if (!in.ok()) return lose_connection("malformed connect response");
  if (response.session == 0 || response.timeout_ms <= 0) {
    if (close_by_ms_) return end(SessionState::kClosed);
    if (id_ != SessionId{}) return end(SessionState::kExpired);
    return lose_connection("a new session was refused");
  }
  id_ = SessionId(response.session);
  password_ = response.password;
  timeout_ms_ = response.timeout_ms;
  is_read_only_ = response.read_only;
  // Keeper issues no passwords, and omits the flag that ZooKeeper has sent since version 3.4.
  is_keeper_ = !response.has_read_only && password_ == std::string(kPasswordBytes, '\0');
  proven_ms_ = handshake_ms_;
  phase_ = Phase::kLive;
  failures_ = 0;
  why_refused_.clear();
  is_pinged_ = is_proving_ = false;
  if (close_by_ms_) return send({.op = OpCode::kCloseSession}, {});
  is_let_in_ = false;
  progress_ms_ = now_ms_;
  login_ = settings_.log_in ? settings_.log_in(server()) : nullptr;
  if (login_ == nullptr) {
    prove_identities();
  } else {
    go_on_with_login({});
    if (phase_ == Phase::kOver) return;
  }
  change_state(SessionState::kConnected);
  send_waiting();
}

void Session::prove_identities() {
  send_identities();
  if (authenticating_.empty()) let_in();
}

void Session::let_in() {
  is_let_in_ = true;
  lost_at_authentication_ = false;
  set_watches_again();
}

// Before anything is asked: an answer would show what the watches have not told of.
void Session::set_watches_again() {
  if (!untold_since_) untold_since_ = last_zxid_;
  const std::vector<WatchTable::ToSet> requests = watches_.to_set(*untold_since_);
  watches_unset_ = requests.size();
  if (requests.empty()) untold_since_.reset();
  for (const WatchTable::ToSet& one : requests) send_frame(kXidSetWatches, one.op, one.body);
}

void Session::take_reply(std::string_view frame) {
  JuteReader in(frame);
  ReplyHeader header;
  header.read(in);
  if (!in.ok()) return lose_connection("a reply without a header");
  const Zxid zxid(header.zxid);
  if (header.xid == kXidNotification) return take_event(in, zxid);
  if (zxid > last_zxid_) last_zxid_ = zxid;
  switch (header.xid) {
    case kXidPing: is_pinged_ = false; break;
    case kXidAuth: take_authentication(header.error); break;
    case kXidSetWatches:
      if (header.error != ErrorCode::kOk) return lose_connection("watches could not be set again");
      if (watches_unset_ > 0 && --watches_unset_ == 0) untold_since_.reset();
      break;
    default: take_answer(header, in.rest());
  }
}

void Session::take_event(JuteReader& in, Zxid zxid) {
  WatchEvent event;
  event.read(in);
  if (!in.ok()) return lose_connection("malformed watch event");
  WatchNews news{event.type, std::string(event.path.value_or(std::string_view{})), zxid};
  watches_.fired(news.type, news.path);
  out_.notices.emplace_back(std::move(news));
}

void Session::lose_connection(std::string why) {
  if (phase_ != Phase::kResting) out_.disconnect = true;
  out_.connect.reset();
  out_.bytes.clear();
  why_lost_ = std::move(why);
  if (phase_ == Phase::kLive && !is_let_in_) lost_at_authentication_ = true;
  phase_ = Phase::kResting;
  server_ = (server_ + 1) % order_.size();
  rest_until_ms_ = now_ms_ + retry_delay_ms();
  put_back_sent();
  if (state_ == SessionState::kConnected) change_state(SessionState::kSuspended);
}

int64_t Session::retry_delay_ms() {
  const size_t round = failures_++ / order_.size();
  if (round == 0) return jitter(kFirstRetryMs);
  const int64_t doubled = kRetryMinMs << std::min<size_t>(round - 1, 8);
  const int64_t bound = std::min(doubled, kRetryMaxMs);
  return bound / 2 + jitter(bound / 2);
}

int64_t Session::patience_ms() const {
  const size_t round = failures_ / order_.size();
  const int64_t doubled = std::max(settings_.patience_ms, kPatienceMinMs)
                          << std::min<size_t>(round, 8);
  const int64_t longest = std::clamp(silence_max_ms(), int64_t{1'000}, kPatienceMaxMs);
  return std::min(doubled, longest);
}

void Session::end(SessionState state) {
  if (phase_ != Phase::kResting) out_.disconnect = true;
  out_.connect.reset();
  out_.bytes.clear();
  phase_ = Phase::kOver;
  change_state(state);
  switch (state) {
    case SessionState::kExpired: return fail_all(Failure::kSessionExpired);
    case SessionState::kAuthenticationFailed: return fail_all(Failure::kAuthenticationFailed);
    default: fail_all(Failure::kClosed);
  }
}

void Session::change_state(SessionState state) {
  if (state == state_) return;
  state_ = state;
  out_.notices.emplace_back(state);
}

// ---- time --------------------------------------------------------------------------------------

void Session::keep_time() {
  if (phase_ == Phase::kOver) return;
  expire_calls();
  if (close_by_ms_ && now_ms_ >= *close_by_ms_) return end(SessionState::kClosed);
  keep_connection();
  doubt_session();
}

void Session::doubt_session() {
  if (state_ != SessionState::kConnected && state_ != SessionState::kSuspended) return;
  if (now_ms_ < proven_until_ms()) return;
  // Another connect tells whether the session lives.
  if (state_ == SessionState::kConnected) lose_connection("nothing has confirmed the session");
  if (state_ == SessionState::kSuspended) change_state(SessionState::kOverdue);
}

// A lagging server answers no sync. The session leaves it while another can still confirm it in
// time.
int64_t Session::answer_max_ms() const {
  const bool awaits_proof =
      !sent_.empty() && sent_.front().id == 0 && sent_.front().op == OpCode::kSync;
  if (!awaits_proof || order_.size() < 2) return silence_max_ms();
  return std::min(std::max(ask_after_ms(), limits::kFailoverHoldMs), silence_max_ms());
}

void Session::keep_connection() {
  switch (phase_) {
    case Phase::kOver: return;
    case Phase::kResting:
      if (now_ms_ < rest_until_ms_) return;
      phase_ = Phase::kOpening;
      opening_since_ms_ = now_ms_;
      out_.connect = order_[server_];
      return;
    case Phase::kOpening:
    case Phase::kHandshaking:
      if (now_ms_ >= opening_since_ms_ + patience_ms()) {
        lose_connection("the server does not answer");
      }
      return;
    case Phase::kLive:
      if (now_ms_ >= heard_ms_ + silence_max_ms()) {
        lose_connection("nothing was heard from the server");
      } else if (awaits_answer() && now_ms_ >= progress_ms_ + answer_max_ms()) {
        // It answers pings and nothing else.
        lose_connection("a request was not answered");
      } else {
        ask_for_life();
      }
  }
}

// The server answers a ping by itself, whatever has become of the leader.
void Session::ask_for_life() {
  if (!is_pinged_ && now_ms_ >= heard_ms_ + ask_after_ms()) {
    is_pinged_ = true;
    send_frame(kXidPing, OpCode::kPing, {});
  }
  if (!is_let_in_ || is_proving_ || close_by_ms_ || now_ms_ < next_proof_ms()) return;
  is_proving_ = true;
  proof_asked_ms_ = now_ms_;
  send({.op = OpCode::kSync}, sync_request("/").body);
}

int64_t Session::wake_ms() const {
  int64_t wake = std::numeric_limits<int64_t>::max();
  if (phase_ == Phase::kOver) return wake;
  const auto by = [&](int64_t moment) { wake = std::min(wake, moment); };
  if (!deadlines_.empty()) by(deadlines_.begin()->first);
  if (close_by_ms_) by(*close_by_ms_);
  if (state_ == SessionState::kConnected || state_ == SessionState::kSuspended) {
    by(proven_until_ms());
  }
  switch (phase_) {
    case Phase::kOver: break;
    case Phase::kResting: by(rest_until_ms_); break;
    case Phase::kOpening:
    case Phase::kHandshaking: by(opening_since_ms_ + patience_ms()); break;
    case Phase::kLive:
      by(heard_ms_ + silence_max_ms());
      if (awaits_answer()) by(progress_ms_ + answer_max_ms());
      if (!is_pinged_) by(heard_ms_ + ask_after_ms());
      if (is_let_in_ && !is_proving_ && !close_by_ms_) by(next_proof_ms());
  }
  return std::max(wake, now_ms_);
}

// ---- requests and responses ---------------------------------------------------------------------

void Session::on(Call& call) {
  CHECK(calls_.empty() || call.id > calls_.rbegin()->first);
  const CallId id = call.id;
  calls_.emplace(id, Pending{std::move(call.request), call.deadline_ms, false});
  deadlines_.emplace(call.deadline_ms, id);
  if (phase_ == Phase::kOver || close_by_ms_) {
    return fail(id, state_ == SessionState::kExpired                ? Failure::kSessionExpired
                    : state_ == SessionState::kAuthenticationFailed ? Failure::kAuthenticationFailed
                                                                    : Failure::kClosed);
  }
  if (calls_.at(id).request.op == OpCode::kAuth) {
    identities_.push_back({calls_.at(id).request, id});
    if (phase_ != Phase::kLive || login_ != nullptr) return;
    authenticating_.push_back(identities_.size() - 1);
    calls_.at(id).is_sent = true;
    return send_frame(kXidAuth, OpCode::kAuth, identities_.back().request.body);
  }
  waiting_.push_back(id);
  send_waiting();
}

void Session::send_frame(int32_t xid, OpCode op, std::string_view body) {
  const size_t place = begin_frame(out_.bytes);
  JuteWriter out(out_.bytes);
  RequestHeader{xid, static_cast<int32_t>(op)}.write(out);
  out.write_raw(body);
  end_frame(out_.bytes, place);
}

void Session::go_on_with_login(std::string_view token) {
  const Login::Token next = login_->answer(token);
  if (!next) {
    why_lost_ = next.error();
    return end(SessionState::kAuthenticationFailed);
  }
  if (*next) {
    std::string body;
    JuteWriter out(body);
    out.write_buffer(**next);
    return send({.op = OpCode::kSasl}, body);
  }
  login_.reset();
  prove_identities();
  send_waiting();
}

void Session::take_login(ErrorCode error, std::string_view body) {
  if (error != ErrorCode::kOk) {
    why_lost_ = kNotAccepted;
    return end(SessionState::kAuthenticationFailed);
  }
  JuteReader in(body);
  const NullableBytes token = in.read_buffer();
  if (!in.ok() || login_ == nullptr) return lose_connection("malformed login response");
  go_on_with_login(token.value_or(std::string_view{}));
}

void Session::send_identities() {
  authenticating_.clear();
  for (size_t i = 0; i < identities_.size(); ++i) {
    authenticating_.push_back(i);
    if (const auto call = calls_.find(identities_[i].waiting); call != calls_.end()) {
      call->second.is_sent = true;
    }
    send_frame(kXidAuth, OpCode::kAuth, identities_[i].request.body);
  }
}

void Session::send_waiting() {
  while (phase_ == Phase::kLive && is_let_in_ && !close_by_ms_ && sent_.size() < kInFlightMax &&
         !waiting_.empty()) {
    const CallId id = waiting_.front();
    waiting_.pop_front();
    const auto call = calls_.find(id);
    if (call == calls_.end()) continue;
    const Request& request = call->second.request;
    call->second.is_sent = true;
    const bool leaves_watch = request.watch != Watch::kNone || request.op == OpCode::kRemoveWatches;
    send({.id = id,
          .op = request.op,
          .watch = request.watch,
          .path = leaves_watch ? request.path : std::string(),
          .watcher_type = watcher_type(request)},
         request.body);
  }
}

void Session::send(Sent request, std::string_view body) {
  last_xid_ = last_xid_ == std::numeric_limits<int32_t>::max() ? 1 : last_xid_ + 1;
  if (sent_.empty()) progress_ms_ = now_ms_;
  request.xid = last_xid_;
  request.at_ms = now_ms_;
  send_frame(request.xid, request.op, body);
  sent_.push_back(std::move(request));
}

void Session::take_answer(const ReplyHeader& header, std::string_view body) {
  if (sent_.empty() || sent_.front().xid != header.xid) {
    return lose_connection("replies out of order");
  }
  const Sent sent = std::move(sent_.front());
  sent_.pop_front();
  progress_ms_ = now_ms_;
  if (sent.op == OpCode::kSasl) return take_login(header.error, body);
  const bool needed_leader = is_write(sent.op) || sent.op == OpCode::kSync;
  // A session of read-only service exists on this server alone.
  if (is_read_only_ || (needed_leader && header.error == ErrorCode::kOk)) {
    proven_ms_ = std::max(proven_ms_, sent.at_ms);
  }
  if (sent.id == 0) is_proving_ = false;
  if (sent.op == OpCode::kCloseSession) return end(SessionState::kClosed);
  // The watch is there even if nobody waits for the answer any more.
  watches_.left(sent.watch, sent.path, header.error);
  if (sent.op == OpCode::kRemoveWatches && header.error == ErrorCode::kOk) {
    watches_.removed(sent.path, static_cast<WatcherType>(sent.watcher_type));
  }
  if (header.error == ErrorCode::kOk) {
    answer(sent.id, Reply{Zxid(header.zxid), std::string(body)});
  } else {
    answer(sent.id, tl::unexpected(Error{Failure::kRefused, header.error}));
  }
  send_waiting();
}

void Session::take_authentication(ErrorCode error) {
  if (authenticating_.empty())
    return lose_connection("an identity was accepted that was not given");
  KnownIdentity& identity = identities_[authenticating_.front()];
  authenticating_.pop_front();
  if (error != ErrorCode::kOk) {
    why_lost_ = kNotAccepted;
    return end(SessionState::kAuthenticationFailed);
  }
  if (identity.waiting != 0) answer(std::exchange(identity.waiting, 0), Reply{});
  if (!authenticating_.empty() || is_let_in_ || close_by_ms_) return;
  let_in();
  send_waiting();
}

// Nobody hears of a call that was given up.
void Session::answer(CallId id, Result<Reply> result) {
  const auto call = calls_.find(id);
  if (call == calls_.end()) return;
  if (!result) {
    result.error().op = call->second.request.op;
    result.error().path = call->second.request.path;
  }
  deadlines_.erase({call->second.deadline_ms, id});
  calls_.erase(call);
  out_.notices.emplace_back(Answer{id, std::move(result)});
}

void Session::fail(CallId id, Failure failure) {
  if (failure == Failure::kNotSent && lost_at_authentication_) {
    failure = Failure::kAuthenticationFailed;
  }
  const auto call = calls_.find(id);
  const bool is_known = call != calls_.end();
  // Else it would be sent later, though the program was told that nothing has happened.
  if (failure == Failure::kNotSent && is_known && call->second.request.op == OpCode::kAuth) {
    std::erase_if(identities_, [&](const KnownIdentity& one) { return one.waiting == id; });
  }
  // A write that was sent may still take place.
  if (failure == Failure::kClosed && is_known && call->second.is_sent &&
      !may_be_repeated(call->second.request.op)) {
    failure = Failure::kConnectionLost;
  }
  Error error{.failure = failure};
  const bool is_between = phase_ != Phase::kLive && phase_ != Phase::kOver;
  if (state_ == SessionState::kAuthenticationFailed) error.detail = why_lost();
  // How a server that refuses us closes the connection tells nothing.
  if (is_between && failure != Failure::kAuthenticationFailed) error.detail = why_lost();
  answer(id, tl::unexpected(std::move(error)));
}

void Session::fail_all(Failure failure) {
  waiting_.clear();
  sent_.clear();
  while (!calls_.empty()) fail(calls_.begin()->first, failure);
}

void Session::expire_calls() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_ms_) {
    const CallId id = deadlines_.begin()->second;
    fail(id, calls_.at(id).is_sent ? Failure::kTimedOut : Failure::kNotSent);
  }
}

// The connection is gone. Reads go to the head of what waits, in their order.
void Session::put_back_sent() {
  std::deque<CallId> again;
  for (const Sent& sent : sent_) {
    const auto call = calls_.find(sent.id);
    if (call == calls_.end()) continue;
    if (may_be_repeated(sent.op) && !call->second.request.is_asked_once) {
      call->second.is_sent = false;
      again.push_back(sent.id);
    } else {
      fail(sent.id, Failure::kConnectionLost);
    }
  }
  sent_.clear();
  waiting_.insert(waiting_.begin(), again.begin(), again.end());
}

}  // namespace topod::client
