// Requests and their answers.
#include <algorithm>
#include <limits>

#include "proto/base/check.h"
#include "proto/frame.h"
#include "tools/client/core/session.h"

namespace topod::client {

namespace {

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
