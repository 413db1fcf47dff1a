#include "tools/ctl/proxy/connection.h"

#include <algorithm>
#include <utility>

#include "proto/proxy_frame.h"
#include "tools/client/connection.h"
#include "tools/client/core/tls_end.h"

namespace topod::ctl::proxy {

namespace {

// The highest value of jute.maxbuffer. The members apply their own.
constexpr int32_t kRequestBytesMax = 32 * 1024 * 1024;
constexpr auto kReplyBytesMax = static_cast<int32_t>(limits::kUnsentCloseBytes);
// Beyond this, the proxy stops reading from the side that sends faster than the other one takes.
constexpr size_t kBufferedBytesMax = size_t{256} * 1024;
constexpr auto kFirstBytesTimeout = std::chrono::milliseconds(limits::kSessionlessTimeoutMs);
// A client waits for a member, because a refused one would back off. Most give up sooner.
constexpr auto kMemberTimeout = 60s;
// After a refusal, the cluster gets this long to choose another member.
constexpr auto kRefusedPause = 500ms;
// A session that no healthy member serves is checked for its deadline at this interval.
constexpr auto kGuardInterval = 50ms;
// The requests on a connection that must end get this long to finish. Watches never do.
constexpr auto kDrainGrace = 2s;
// A client that has sent no write for this long is waiting for its replies.
constexpr auto kClientQuiet = 100ms;
// A client that goes on writing for this long behind a lost write is disconnected.
constexpr auto kClientQuietWait = 500ms;
constexpr std::string_view kHttp2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr size_t kCommandBytes = 4;
// The highest length of an HTTP/2 frame until the server has allowed more.
constexpr size_t kFirstFrameBytesMax = 16'384;

int64_t ms_of(Clock::time_point time) { return time.time_since_epoch() / 1ms; }

HostPort local_address_of(const tcp::socket& socket) {
  asio::error_code closed;
  const tcp::endpoint endpoint = socket.local_endpoint(closed);
  return {endpoint.address().to_string(), endpoint.port()};
}

}  // namespace

Connection::Connection(tcp::socket socket, const Parts& parts)
    : parts_(parts),
      address_(local_address_of(socket)),
      client_(std::make_unique<Stream>(
          std::move(socket),
          Stream::Handlers{.received = [this](std::string_view bytes) { from_client(bytes); },
                           .drained = [this] { flush(); },
                           .ended = [this](const std::string& /*why*/) { client_ended(); }})),
      deadline_(parts.dialer.io),
      retry_(parts.dialer.io),
      guard_(parts.dialer.io),
      renewal_(parts.dialer.io),
      quiet_(parts.dialer.io),
      requests_(kRequestBytesMax),
      replies_(kReplyBytesMax) {
  deadline_.start(kFirstBytesTimeout, [this] { close("the client has sent no request"); });
}

void Connection::close(const std::string& reason) {
  if (!client_) return;
  if (!reason.empty()) {
    if (session_id() != 0) parts_.metrics.sessions_disconnected.Increment();
    log(system::LogLevel::kWarn, "closed a client's connection", reason);
  }
  client_->linger();
  client_.reset();
  member_.reset();
  choice_.reset();
  for (Timer* timer : {&deadline_, &retry_, &guard_, &renewal_, &quiet_}) timer->cancel();
  handlers.closed();
}

void Connection::log(system::LogLevel level, std::string_view sentence, const std::string& why) {
  parts_.log.log(client::monotonic_ms(), level, sentence,
                 {{"cell", parts_.cluster.route().cell},
                  {"session", system::hex(session_id())},
                  {"why", why}});
}

// ---- the client's side -------------------------------------------------------------------------

void Connection::from_client(std::string_view bytes) {
  heard_ = Clock::now();
  if (session_) {
    take_frames(requests_, bytes, true);
  } else if (is_established_) {
    member_->send(bytes);
  } else {
    held_ += bytes;
    if (greeting_bytes_ == 0 && !detect_protocol()) return;
    if (session_) take_frames(requests_, std::exchange(held_, {}), true);
  }
  const bool is_new = client_ && waiting_since_ == Clock::time_point();
  if (is_new && (!session_ || session_->has_connect_request())) {
    if (session_id() != 0) handlers.claimed(session_id(), session_->password());
    await_member();
  }
  flush();
}

// Returns whether the protocol is known and served.
bool Connection::detect_protocol() {
  if (held_.size() < kCommandBytes) return false;
  const auto is_lower_case = [](char letter) { return letter >= 'a' && letter <= 'z'; };
  if (held_.front() == '\0') {
    if (JuteReader(held_).read_int() <= limits::kMaxConnectFrameBytes) {
      session_ = std::make_unique<Session>();
    }
  } else if (std::all_of(held_.begin(), held_.begin() + kCommandBytes, is_lower_case)) {
    greeting_bytes_ = held_.size();
  } else if (held_.starts_with(kHttp2Preface)) {
    if (!insert_proxy_frame()) return false;
    greeting_bytes_ = kHttp2Preface.size();
  } else if (kHttp2Preface.starts_with(held_)) {
    return false;
  }
  if (session_ || greeting_bytes_ > 0) return true;
  parts_.metrics.refused_connections.Increment();
  // With HTTP/1, any program that fetches URLs for others could use the proxy's certificate.
  close(client::is_tls(held_) ? "the client uses TLS; connect to the proxy in plain text"
                              : "the proxy serves only the ZooKeeper protocol and gRPC");
  return false;
}

// Returns false while the client's first frame, its SETTINGS, is incomplete.
bool Connection::insert_proxy_frame() {
  const std::string_view frames = std::string_view(held_).substr(kHttp2Preface.size());
  if (frames.size() < kHttp2FrameHeaderBytes) return false;
  const size_t length = static_cast<uint32_t>(JuteReader(frames).read_int()) >> 8;
  if (length > kFirstFrameBytesMax) return true;  // the member refuses it
  if (frames.size() < kHttp2FrameHeaderBytes + length) return false;
  held_.insert(kHttp2Preface.size() + kHttp2FrameHeaderBytes + length, proxy_frame(address_));
  return true;
}

bool Connection::is_four_letter_command() const {
  return greeting_bytes_ > 0 && !held_.starts_with(kHttp2Preface);
}

// A client that has only shut down its side still gets its replies, but its session does not move.
void Connection::client_ended() {
  has_client_ended_ = true;
  if (!session_ && !is_four_letter_command()) return close();
  if (session_ && (!is_established_ || parts_.cluster.unserved_since())) {
    return close(session_id() == 0 ? "" : "the client gave up while it waited for a member");
  }
  if (session_) session_->set_draining(false);
  flush();
}

// A write that is still on its way would be applied behind the failed ones.
void Connection::await_quiet_client() {
  if (std::exchange(held_failures_, session_->held_failures()) == 0) held_since_ = Clock::now();
  const bool is_overdue = Clock::now() - held_since_ > kClientQuietWait;
  quiet_.start(is_overdue ? 0ms : kClientQuiet, [this, is_overdue] {
    if (is_overdue || !requests_.pending().empty() ||
        session_->pending_bytes() > kBufferedBytesMax || client_->unsent_bytes() > 0) {
      return close("a write was lost in a long pipeline");
    }
    held_failures_ = 0;
    session_->report_failures();
    flush();
  });
}

// ---- the member's side -------------------------------------------------------------------------

void Connection::await_member() {
  waiting_since_ = Clock::now();
  deadline_.start(kMemberTimeout, [this] {
    close("no member has accepted the connection" +
          (last_error_.empty() ? "" : ": " + last_error_));
  });
  may_dial_ = true;
  dial();
}

// Runs for as long as no healthy member serves the session.
void Connection::guard_session() {
  if (!client_ || !session_ || session_->timeout_ms() == 0) return;
  if (is_established_ && parts_.cluster.member()) return;
  if (choice_) session_deadline_.confirm(ms_of(choice_->contact));
  if (session_deadline_.is_over(ms_of(Clock::now()), session_->timeout_ms())) {
    const int64_t silent_ms = ms_of(Clock::now()) - ms_of(heard_);
    return close(silent_ms >= int64_t{session_->timeout_ms()} * 9 / 10
                     ? "nothing has arrived from the client for its session timeout; check "
                       "the client for long pauses"
                     : "no member has served this session for so long that it may expire");
  }
  guard_.start(kGuardInterval, [this] { guard_session(); });
}

void Connection::renew_after(Clock::duration delay) {
  renewal_.start(delay, [this] { renew(); });
}

bool Connection::has_old_certificate() const {
  return certificate_ && *certificate_ != parts_.cluster.certificate().number;
}

bool Connection::needs_renewal() const {
  if (!member_) return false;
  return has_old_certificate() ||
         (choice_->is_distant && !is_draining_ && (!session_ || session_->can_move()));
}

// A certificate that the members refuse must not cost the connections that still work.
void Connection::renew() {
  if (!needs_renewal() || !parts_.cluster.accepts_certificate() || is_four_letter_command()) return;
  // Watches and calls that wait for a lock may stay with a member that is merely distant.
  if (has_old_certificate()) {
    certificate_.reset();
    if (!session_ && is_established_) deadline_.start(kDrainGrace, [this] { close(); });
  }
  drain();
}

// A session moves once its requests are answered. A gRPC client opens another connection.
void Connection::drain() {
  if (is_four_letter_command() || has_client_ended_ || std::exchange(is_draining_, true)) return;
  if (!is_established_) return drop_member("");
  if (session_) {
    session_->set_draining(true);
  } else {
    relay_.go_away();
    client_->send(relay_.pass({}));
  }
  flush();
}

void Connection::cluster_changed() {
  refused_by_.reset();
  if (member_ && choice_->is_stopping) {
    if (is_established_) deadline_.start(kDrainGrace, [this] { drop_member(""); });
    drain();
  } else if (member_ && choice_->is_left) {
    drop_member("");
  } else if (!session_ && is_established_ && parts_.cluster.lacks_quorum()) {
    // Calls would fail at once. Without a connection, an etcd client waits for the quorum.
    close();
  } else {
    dial();
  }
  guard_session();
}

void Connection::dial() {
  const std::shared_ptr<const Choice> choice = parts_.cluster.member();
  if (!client_ || member_ || !may_dial_ || !choice || choice == refused_by_.lock()) return;
  choice_ = choice;
  dialled_ = Clock::now();
  member_ = std::make_unique<Stream>(
      parts_.dialer.io, choice->target.endpoint,
      Stream::Handlers{.connected =
                           [this] {
                             const Certificate shown = parts_.cluster.certificate();
                             certificate_ = shown.number;
                             shown.secure(*member_, choice_->target);
                             member_connected();
                           },
                       .received = [this](std::string_view bytes) { from_member(bytes); },
                       .drained = [this] { flush(); },
                       .ended = [this](const std::string& why) { drop_member(why); }});
}

void Connection::member_connected() {
  if (session_) {
    session_->connected();
  } else {
    member_->send(std::string_view(held_).substr(0, greeting_bytes_));
  }
  flush();
}

void Connection::from_member(std::string_view bytes) {
  if (session_) {
    take_frames(replies_, bytes, false);
    if (!client_) return;
  } else {
    client_->send(is_four_letter_command() ? bytes : relay_.pass(bytes));
  }
  if (is_established_ && session_) {
    session_deadline_.answered(ms_of(Clock::now()));
    session_deadline_.confirm(ms_of(choice_->contact));
  } else if (!is_established_ && (!session_ || session_->is_serving())) {
    is_established_ = has_been_served_ = true;
    session_deadline_.attached(ms_of(dialled_));
    deadline_.cancel();
    if (!session_) member_->send(std::string_view(held_).substr(greeting_bytes_));
    held_.resize(greeting_bytes_);
  }
  flush();
}

// `why` is empty if the proxy has decided to close the connection to the member.
void Connection::drop_member(const std::string& why) {
  // Every rolling restart does this to such a client, so it does not count as a failure.
  if (choice_->is_stopping && is_established_ && session_ && !session_->can_move()) {
    log(system::LogLevel::kInfo, "closed a client's connection",
        "the member is stopping, and this session cannot move");
    return close();
  }
  const bool is_certificate_refused = member_->is_refused();
  const bool is_refused = !is_established_ && !why.empty();
  const std::shared_ptr<const Choice> choice = std::exchange(choice_, nullptr);
  member_.reset();
  certificate_.reset();
  is_draining_ = false;
  last_error_ = why;
  if (is_refused) {
    refused_by_ = choice;
    retry_.start(std::max<Clock::duration>(retry_pause(waiting_since_), kRefusedPause), [this] {
      refused_by_.reset();
      dial();
    });
  }
  session_deadline_.confirm(ms_of(choice->contact));
  reconnect(why);
  // These calls may come back to `cluster_changed`.
  if (is_certificate_refused) {
    parts_.cluster.certificate_refused(*choice, why);
  } else if (is_refused && !is_four_letter_command()) {
    parts_.cluster.connection_refused(*choice, why);
  }
}

void Connection::reconnect(const std::string& why) {
  if (has_client_ended_ || is_four_letter_command() || (!session_ && is_established_)) {
    return close();
  }
  const bool was_established = std::exchange(is_established_, false);
  if (was_established && !why.empty()) {
    log(system::LogLevel::kInfo, "resuming a session",
        has_large_request_ ? why + "; a large request may exceed the member's jute.maxbuffer"
                           : why);
  }
  if (session_) {
    replies_ = FrameReader(kReplyBytesMax);
    session_->disconnected();
    session_deadline_.disconnected(ms_of(Clock::now()));
    flush();
    guard_session();
    if (!client_) return;
  }
  was_established ? await_member() : dial();
}

// ---- both sides --------------------------------------------------------------------------------

void Connection::take_frames(FrameReader& reader, std::string_view bytes, bool is_client) {
  std::ranges::copy(bytes, reader.writable(bytes.size()).begin());
  reader.filled(bytes.size());
  FrameReader::Next next = reader.next();
  for (; next.verdict == FrameReader::Verdict::kFrame; next = reader.next()) {
    has_large_request_ |= is_client && std::ssize(next.frame) > limits::kMaxFrameBytes;
    is_client ? session_->from_client(next.frame) : session_->from_server(next.frame);
  }
  if (next.verdict == FrameReader::Verdict::kNeedMore) return;
  flush();
  close(std::string(is_client ? "a request" : "a reply") + " has the invalid length " +
        std::to_string(next.length));
}

void Connection::flush() {
  if (!client_) return;
  if (client_->is_broken()) return close();
  size_t upstream_bytes = held_.size();
  if (session_) {
    Session::Output& output = session_->output();
    if (is_established_ && !output.to_server.empty()) session_deadline_.sent(ms_of(Clock::now()));
    if (member_) member_->send(std::exchange(output.to_server, {}));
    client_->send(std::exchange(output.to_client, {}));
    ClusterMetrics& metrics = parts_.metrics;
    for (const Session::Event event : std::exchange(output.events, {})) {
      if (event == Session::Event::kResumed) metrics.sessions_resumed.Increment();
      if (event == Session::Event::kWriteApplied) metrics.writes_applied.Increment();
      if (event == Session::Event::kWriteResent) metrics.writes_resent.Increment();
      if (event == Session::Event::kWriteUnknown) metrics.writes_unknown.Increment();
    }
    if (const auto& reason = session_->close_reason()) return close(*reason);
    if (session_->held_failures() > held_failures_) await_quiet_client();
    upstream_bytes = session_->pending_bytes();
    if (upstream_bytes == 0) has_large_request_ = false;
    if (has_client_ended_ && upstream_bytes == 0) return close();
    if (session_->is_drained()) return drop_member("");
  } else if (member_) {
    upstream_bytes += member_->unsent_bytes();
  }
  client_->set_paused(upstream_bytes > kBufferedBytesMax);
  if (member_) member_->set_paused(client_->unsent_bytes() > kBufferedBytesMax);
}

}  // namespace topod::ctl::proxy
