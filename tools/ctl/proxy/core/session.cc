#include "tools/ctl/proxy/core/session.h"

#include <algorithm>
#include <limits>
#include <memory>

#include "proto/frame.h"
#include "proto/limits.h"
#include "server/replica/zk/local_sessions.h"
#include "server/replica/zk/local_writes.h"
#include "server/state/path.h"
#include "server/state/published_members.h"

namespace topod::ctl::proxy {

namespace {

// Replies are matched by their order, so a client may use this xid too.
constexpr int32_t kOwnXid = std::numeric_limits<int32_t>::max();
// The memory of a request besides its body. It also limits the number of small requests.
constexpr size_t kBytesPerRequest = 256;

template <class Record, class... Extra>
std::string encoded(const Record& record, Extra... extra) {
  std::string bytes;
  JuteWriter out(bytes);
  record.write(out, extra...);
  return bytes;
}

template <class Record, class... Extra>
Record decoded(std::string_view bytes, Extra... extra) {
  Record record;
  JuteReader in(bytes);
  record.read(in, extra...);
  return record;
}

void append_frame(std::string& out, std::string_view head, std::string_view body = {}) {
  const size_t place = begin_frame(out);
  out.append(head).append(body);
  end_frame(out, place);
}

// The server closes the connection after such a reply.
bool is_last_reply(OpCode op, ErrorCode error) {
  return (op == OpCode::kCloseSession && error == ErrorCode::kOk) ||
         error == ErrorCode::kAuthFailed || error == ErrorCode::kSessionClosedRequireAuth;
}

bool gets_data_of(std::string_view path, OpCode op, std::string_view body) {
  return op == OpCode::kGetData && decoded<PathWatchRequest>(body).path == path;
}

// Curator would replace the proxy's address by those of the members.
std::string without_client_addresses(std::string_view reply, bool keeps_stored_lines) {
  const auto stored = state::parse_configuration(JuteReader(reply).read_buffer().value_or(""));
  if (!stored || stored->members.empty()) return std::string(reply);
  return state::with_published_text(reply, state::published_text(*stored, {}, keeps_stored_lines));
}

// The reply that this create got, given the znode's current Stat.
std::string create_reply(OpCode op, std::string_view body, std::string_view path, Stat stat) {
  std::string reply = encoded(PathRequest{path});
  if (op == OpCode::kCreate) return reply;
  stat.mzxid = stat.czxid;
  stat.mtime_ms = stat.ctime_ms;
  stat.version = stat.aversion = 0;
  stat.data_length =
      static_cast<int32_t>(decoded<CreateRequest>(body, false).data.value_or("").size());
  return reply + encoded(stat);
}

}  // namespace

// ---- inputs ------------------------------------------------------------------------------------

void Session::from_client(std::string_view frame) {
  if (close_reason_) return;
  JuteReader in(frame);
  if (connect_request_.empty()) {
    ConnectRequest request;
    request.read(in);
    if (!in.ok() || frame.size() > limits::kMaxConnectFrameBytes) {
      return close("the connect request is malformed");
    }
    connect_request_ = frame;
    zxid_ = request.last_zxid_seen;
    id_ = request.session;
    password_ = request.password.value_or("");
    has_ephemerals_ = id_ != 0;
    needs_stored_members_ = state::is_legacy_client(request);
    return;
  }
  Request request;
  request.header.read(in);
  if (in.ok() && request.op() == OpCode::kPing) {
    pings_.push_back(true);
    if (is_serving()) send_ping();
    return;
  }
  // With these xids, its reply would pass for an event or a ping.
  if (!in.ok() || request.header.xid == kXidNotification || request.header.xid == kXidPing) {
    return close("a request has a malformed header");
  }
  request.body = in.rest();
  request.kind = classify(request.op(), request.body, has_ephemerals_);
  request.number = ++last_number_;
  has_ephemerals_ = has_ephemerals_ || replica::makes_ephemeral(request.op(), request.body);
  request_bytes_ += request.body.size() + kBytesPerRequest;
  if (held_failures_ > 0) fail_write(request);
  waiting_.push_back(std::move(request));
  advance();
}

void Session::connected() {
  phase_ = Phase::kConnecting;
  if (!is_open_) {
    ++connect_sends_;
    return append_frame(output_.to_server, connect_request_);
  }
  append_frame(output_.to_server, encoded(ConnectRequest{.last_zxid_seen = zxid_,
                                                         .timeout_ms = timeout_ms_,
                                                         .session = id_,
                                                         .password = password_,
                                                         .has_read_only = true}));
}

void Session::from_server(std::string_view frame) {
  if (close_reason_ || phase_ == Phase::kDisconnected) return;
  if (phase_ == Phase::kConnecting) return connect_answered(frame);
  JuteReader in(frame);
  ReplyHeader header;
  header.read(in);
  if (!in.ok()) return close("the member sent a malformed reply");
  if (header.xid != kXidNotification) return answered(header, frame, in);
  const auto event = decoded<WatchEvent>(in.rest());
  watches_.fired(event.type, event.path.value_or(""));
  const bool is_early = is_serving() && !pin_reason_ && header.zxid < 0 && !sent_.empty() &&
                        sent_.front().op() == OpCode::kSetWatches;
  if (is_early) early_events_.emplace_back(event.type, event.path.value_or(""));
  append_frame(output_.to_client, frame);
}

void Session::disconnected() {
  phase_ = Phase::kDisconnected;
  is_draining_ = false;
  output_.to_server.clear();
  if (pin_reason_) return close(*pin_reason_);
  if (!is_open_ && connect_sends_ >= kSendsMax) {
    return close("the members did not answer the connect request; their logs say why");
  }
  std::erase(pings_, false);
  has_own_ping_ = false;
  for (; !sent_.empty(); sent_.pop_back()) {
    Request& request = sent_.back();
    if (request.handler) continue;
    const std::string name(name_of(request.op()));
    if (request.kind == RequestKind::kUnsettleable) {
      return close("the outcome of a " + name + " request cannot be determined");
    }
    if (request.sends >= kSendsMax) {
      return close("every member closed the connection at a " + name + " request");
    }
    request.is_in_doubt = request.kind != RequestKind::kRepeatable;
    waiting_.push_front(std::move(request));
  }
}

void Session::set_draining(bool is_draining) {
  is_draining_ = is_draining;
  advance();
}

void Session::report_failures() {
  if (std::exchange(held_failures_, 0) == 0 || close_reason_) return;
  // The next write may be applied, so this reply must not wait for a member.
  reply_to_first(ErrorCode::kConnectionLoss);
  advance();
}

bool Session::can_move() const { return !pin_reason_ && !replica::is_local_id(SessionId(id_)); }

size_t Session::pending_bytes() const { return request_bytes_ + pings_.size() * kBytesPerRequest; }

// ---- opening and resuming ----------------------------------------------------------------------

void Session::connect_answered(std::string_view frame) {
  JuteReader in(frame);
  ConnectResponse response;
  response.read(in);
  if (!in.ok()) return close("the member sent a malformed connect response");
  if (is_open_) {
    if (response.session != id_) {
      return close("the session has expired, or a new certificate lacks the rights to resume it");
    }
    // The client would rely on its session for too long.
    if (response.timeout_ms < timeout_ms_) return close("the new member has a shorter timeout");
    return restore();
  }
  append_frame(output_.to_client, frame);
  if (response.session == 0) return close("");
  is_open_ = true;
  id_ = response.session;
  password_ = response.password;
  timeout_ms_ = response.timeout_ms;
  if (response.read_only) pin("a read-only session cannot move");
  serve();
}

void Session::restore() {
  phase_ = Phase::kRestoring;
  const auto restored = [this] {
    if (!sent_.empty()) return;
    output_.events.push_back(Event::kResumed);
    serve();
  };
  const Handler required = [this, restored](ErrorCode error, JuteReader& /*reply*/) {
    if (error == ErrorCode::kOk) return restored();
    close("the new member refused the credentials or watches with " + std::string(name_of(error)));
  };
  for (const std::string& body : credentials_) ask(OpCode::kAuth, body, required);
  if (watches_.bytes() > 0) {
    ask(OpCode::kSetWatches, encoded(watches_.request(zxid_), false), required);
  }
  restored();
}

void Session::serve() {
  phase_ = Phase::kServing;
  // Such writes precede all other requests, and their outcome is final now.
  if (!waiting_.empty() && waiting_.front().is_in_doubt &&
      waiting_.front().kind == RequestKind::kWrite) {
    settled(Event::kWriteUnknown);
  }
  const size_t pings = pings_.size();  // the client's; `advance` may add the proxy's own
  advance();
  for (size_t i = 0; i < pings; ++i) send_ping();
}

// ---- replies -----------------------------------------------------------------------------------

void Session::answered(const ReplyHeader& header, std::string_view frame, JuteReader& in) {
  const bool is_ping = header.xid == kXidPing;
  if (is_ping ? pings_.empty() : sent_.empty() || sent_.front().header.xid != header.xid) {
    return close("the member sent a reply out of order");
  }
  // Until the watches are restored, the events that this zxid includes have not been sent.
  if (is_serving() && (is_ping || header.zxid > 0)) {
    zxid_ = std::max(zxid_, header.zxid);
    heard_number_ = last_number_;
  }
  if (is_ping) {
    if (pings_.front()) append_frame(output_.to_client, frame);
    has_own_ping_ = has_own_ping_ && pings_.front();
    pings_.pop_front();
    return advance();
  }
  const Request request = std::move(sent_.front());
  sent_.pop_front();
  if (request.handler) {
    request.handler(header.error, in);
  } else {
    request_bytes_ -= request.body.size() + kBytesPerRequest;
    // A member before 0.4.0 lacks that path, so topoctl goes on to read /zookeeper/config.
    needs_stored_members_ |= header.error == ErrorCode::kNoNode &&
                             gets_data_of(state::kStoredMembersPath, request.op(), request.body);
    if (header.error == ErrorCode::kOk &&
        (request.op() == OpCode::kReconfig ||
         gets_data_of(state::kConfigPath, request.op(), request.body))) {
      append_frame(output_.to_client, encoded(header),
                   without_client_addresses(in.rest(), needs_stored_members_));
    } else {
      append_frame(output_.to_client, frame);
    }
    remember(request, header.error);
  }
  advance();
}

void Session::remember(const Request& request, ErrorCode error) {
  if (is_last_reply(request.op(), error)) return close("");
  if (pin_reason_) return;
  watches_.answered(request.op(), request.body, error);
  for (const auto& [type, path] : std::exchange(early_events_, {})) watches_.fired(type, path);
  if (request.op() == OpCode::kSetWatches && error != ErrorCode::kOk) {
    return pin("the member has set only some of the client's watches");
  }
  if (request.op() == OpCode::kAuth && error == ErrorCode::kOk &&
      std::ranges::find(credentials_, request.body) == credentials_.end()) {
    credentials_.push_back(request.body);
    credential_bytes_ += request.body.size() + kBytesPerRequest;
  }
  if (watches_.bytes() + credential_bytes_ > kSessionStateBytesMax) {
    pin("the session has too many watches to move");
  }
}

// ---- sending -----------------------------------------------------------------------------------

void Session::advance() {
  while (is_serving() && !is_draining_ && !close_reason_ && held_failures_ == 0 &&
         !waiting_.empty() && prepare(waiting_.front())) {
    if (waiting_.front().has_failed) {
      reply_to_first(ErrorCode::kConnectionLoss);
      continue;
    }
    Request next = std::move(waiting_.front());
    waiting_.pop_front();
    if (next.kind == RequestKind::kCreateEphemeral) next.zxid = zxid_;
    if (next.kind == RequestKind::kPinning) {
      pin("a session that has used " + std::string(name_of(next.op())) + " cannot move");
    }
    send(std::move(next));
  }
}

// Returns whether the request may proceed now. If not, a reply is on its way that calls `advance`.
bool Session::prepare(Request& next) {
  if (next.has_failed) return may_fail(next);
  if (next.kind == RequestKind::kRepeatable || next.kind == RequestKind::kPinning ||
      next.op() == OpCode::kSetWatches) {
    return true;
  }
  // A session that does not move needs no rules, but a handler may still refer to `next`.
  if (pin_reason_) return sent_.empty() || !sent_.back().handler;
  // Only plain writes share a batch. If the last request in flight is one, then all are.
  const bool joins_batch = next.kind == RequestKind::kWrite && !sent_.empty() &&
                           sent_.back().kind == RequestKind::kWrite;
  if (!sent_.empty() && !joins_batch) return false;
  if (next.is_in_doubt && next.kind == RequestKind::kCreateEphemeral) {
    settle_create(next);
  } else if (next.is_in_doubt && next.kind == RequestKind::kDeleteExisting) {
    settle_delete(next);
  } else if (next.kind == RequestKind::kDelete) {
    find_owner(next);
  } else if (next.number <= heard_number_) {
    return true;
  } else if (!std::exchange(has_own_ping_, true)) {
    pings_.push_back(false);
    send_ping();
  }
  return false;
}

void Session::send(Request request) {
  append_frame(output_.to_server, encoded(request.header), request.body);
  ++request.sends;
  sent_.push_back(std::move(request));
}

void Session::send_ping() {
  append_frame(output_.to_server,
               encoded(RequestHeader{kXidPing, static_cast<int32_t>(OpCode::kPing)}));
}

void Session::ask(OpCode op, std::string body, Handler handler) {
  send({.header = {kOwnXid, static_cast<int32_t>(op)},
        .body = std::move(body),
        .handler = std::move(handler)});
}

void Session::ask_stat(std::string_view path, std::function<void(ErrorCode, const Stat&)> handler) {
  ask(OpCode::kExists, encoded(PathWatchRequest{path}),
      [handler = std::move(handler)](ErrorCode error, JuteReader& reply) {
        handler(error, decoded<Stat>(reply.rest()));
      });
}

// ---- ephemeral znodes: the request stays first in `waiting_` until the handlers have run --------

void Session::find_owner(Request& removal) {
  const auto asked = decoded<PathVersionRequest>(removal.body);
  ask_stat(asked.path.value_or(""),
           [this, &removal, version = asked.version](ErrorCode error, const Stat& stat) {
             const bool exists = error == ErrorCode::kOk;
             removal.kind = exists ? RequestKind::kDeleteExisting : RequestKind::kWrite;
             if (error == ErrorCode::kNoAuth) removal.kind = RequestKind::kUnsettleable;
             removal.zxid = stat.czxid;
             removal.is_own = exists && stat.ephemeral_owner == id_ &&
                              (version == kAnyVersion || version == stat.version);
           });
}

// A znode that is gone may have been deleted by another client, which is unlikely only if it was an
// ephemeral of this session.
void Session::settle_delete(Request& removal) {
  ask_stat(decoded<PathVersionRequest>(removal.body).path.value_or(""),
           [this, &removal](ErrorCode error, const Stat& stat) {
             if (error != ErrorCode::kOk && error != ErrorCode::kNoNode) {
               return close("the outcome of a delete request cannot be determined");
             }
             const bool is_there = error == ErrorCode::kOk && stat.czxid == removal.zxid;
             const Event if_gone = removal.is_own ? Event::kWriteApplied : Event::kWriteUnknown;
             settled(is_there ? Event::kWriteResent : if_gone);
           });
}

// An ephemeral znode of this session that is newer than the request is its result. Without one, the
// request is only sent again if the parent proves that no child was created and deleted meanwhile.
void Session::settle_create(Request& create) {
  const std::string path(decoded<CreateRequest>(create.body, false).path.value_or(""));
  const auto result = std::make_shared<std::string>();
  const auto examine = [this, &create, result](const std::string& owned) {
    ask_stat(owned, [this, &create, result, owned](ErrorCode error, const Stat& stat) {
      if (error != ErrorCode::kOk && error != ErrorCode::kNoNode) {
        return close("the outcome of a create request cannot be determined");
      }
      if (error == ErrorCode::kOk && stat.czxid > create.zxid) {
        *result = create_reply(create.op(), create.body, owned, stat);
      }
    });
  };
  const auto decide = [this, &create, result](ErrorCode error, const Stat& parent) {
    if (!result->empty()) return settled(Event::kWriteApplied, *result);
    const bool is_untouched = error == ErrorCode::kOk && parent.pzxid <= create.zxid;
    settled(is_untouched ? Event::kWriteResent : Event::kWriteUnknown);
  };
  ask(OpCode::kGetEphemerals, encoded(PathRequest{path}),
      [this, path, examine, decide](ErrorCode error, JuteReader& reply) {
        std::vector<std::string_view> owned;
        read_strings(reply, owned);
        if (error != ErrorCode::kOk || !reply.ok()) {
          return close("the outcome of a create request cannot be determined");
        }
        for (const std::string_view one : owned) examine(std::string(one));
        ask_stat(path.substr(0, std::max<size_t>(path.rfind('/'), 1)), decide);
      });
}

void Session::settled(Event outcome, std::string_view body) {
  if (outcome == Event::kWriteUnknown) {
    for (Request& request : waiting_) fail_write(request);
    return;
  }
  output_.events.push_back(outcome);
  waiting_.front().is_in_doubt = false;
  if (outcome == Event::kWriteApplied) reply_to_first(ErrorCode::kOk, body);
}

// ---- failing and closing -----------------------------------------------------------------------

// Leaves a request alone that is no write.
void Session::fail_write(Request& request) {
  if (request.kind == RequestKind::kRepeatable || !is_write(request.op())) return;
  if (std::exchange(request.is_in_doubt, false)) output_.events.push_back(Event::kWriteUnknown);
  if (++held_failures_ > kFailedWritesMax) close("a write was lost in a long pipeline");
  request.has_failed = true;
  if (request.op() != OpCode::kDelete) request_bytes_ -= std::exchange(request.body, {}).size();
}

// Returns whether the failed write may get its reply now. A client that stays connected does not
// repeat the release of a lock, which would stay held.
bool Session::may_fail(Request& write) {
  if (!sent_.empty()) return false;
  if (write.kind == RequestKind::kDelete) {
    find_owner(write);
    return false;
  }
  if (write.is_own || write.kind == RequestKind::kUnsettleable) {
    close("a write was lost, and a request behind it may release a lock");
  }
  return !close_reason_;
}

void Session::reply_to_first(ErrorCode error, std::string_view body) {
  const Request& write = waiting_.front();
  append_frame(output_.to_client, encoded(ReplyHeader{write.header.xid, zxid_, error}), body);
  request_bytes_ -= write.body.size() + kBytesPerRequest;
  waiting_.pop_front();
}

void Session::pin(std::string reason) {
  if (!pin_reason_) pin_reason_ = std::move(reason);
  watches_ = {};
  credentials_.clear();
}

void Session::close(std::string reason) {
  if (!close_reason_) close_reason_ = std::move(reason);
}

}  // namespace topod::ctl::proxy
