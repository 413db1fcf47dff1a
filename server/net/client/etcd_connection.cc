#include "server/net/client/etcd_connection.h"

#include <algorithm>
#include <utility>

#include <asio/buffer.hpp>

#include "proto/base/address.h"
#include "proto/limits.h"
#include "server/grpc/json_session.h"
#include "server/grpc/methods.h"
#include "server/grpc/session.h"
#include "server/net/client/identities.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"

namespace topod::net {

using asio::ip::tcp;

namespace {
// Clients keep idle connections for ever. One that has been silent for so long is asked whether it
// lives, and has so long to answer.
constexpr int64_t kSilentMs = 60'000;
constexpr int64_t kPongMs = 20'000;
// How long a client may take to notice that its connection was closed.
constexpr int64_t kEtcdLingerMs = 2'000;
// A buffer that has grown beyond this is not kept: idle connections are many.
constexpr size_t kKeptOutBytes = size_t{4} * 1024;
// A script that writes its HTTP request by hand may read until the connection closes. Such a
// connection is therefore closed after this idle time.
constexpr int64_t kScriptIdleMs = 2'000;
// A connection that asks nothing for so long is an etcd client's spare one. Below feature level 4,
// only this makes the server keep a history for the watches that may move here.
constexpr int64_t kSpareConnectionMs = 1'000;
// A new stream that requires a leader is still accepted this early in an outage. The clients of a
// leader that has crashed reopen their watches during the election, and a refusal would end them.
constexpr int64_t kElectionGraceMs = 400;
// Open streams that require a leader end after this time without one. As in etcd, this is three
// times the silence after which a follower suspects its leader.
constexpr int64_t kLeaderlessStreamMs = 1'200;
// A client may leave some RangeStream calls unread while it makes others. Its reads wait only when
// their pages take this part of the limit of unsent bytes, as a divisor.
constexpr size_t kUnsentPagesShare = 4;
// More of a backup is handed to a session only while it has less than this to send.
constexpr size_t kDownloadUnsentBytes = size_t{128} * 1024;
}  // namespace

EtcdConnection::EtcdConnection(ClientListener& listener, ConnectionId id, ClientWire wire,
                               std::string address, uint16_t port, int64_t now_ms)
    : ClientSocket(listener, id, std::move(wire), std::move(address), port, now_ms),
      heard_ms_(now_ms) {
  wire_.share_records();
}

loop::EtcdHandler& EtcdConnection::handler() { return listener_.etcd().handler(); }

void EtcdConnection::start(std::string url, std::vector<state::AuthId> ids,
                           std::string_view bytes) {
  url_ = std::move(url);
  ids_ = std::move(ids);
  const grpc::SessionLimits limits{.message_bytes_max = listener_.options().max_etcd_request_bytes,
                                   .unsent_pause_bytes = listener_.options().unsent_pause_bytes};
  grpc::Service& service = *this;
  if (bytes.starts_with(grpc::kHttp2)) {
    session_ = std::make_unique<grpc::Session>(service, limits);
  } else {
    session_ = std::make_unique<grpc::JsonSession>(service, limits);
  }
  session_->receive(bytes);
  send_in_turn();
  await_input();
}

// Without a buffer of its own: most connections are idle.
void EtcdConnection::receive() {
  auto& room = listener_.etcd().room();
  asio::error_code error;
  const size_t size = wire_.read(room, error);
  if (error) {
    if (!closing()) ++listener_.stats().dropped;
    fail({});
    return;
  }
  listener_.stats().bytes_received += size;
  listener_.handler().note_socket_read(size);
  if (size > 0 && !closing()) take({room.data(), size});
  await_input();
}

void EtcdConnection::take(std::string_view bytes) {
  heard_ms_ = system::coarse_ms();
  pinged_ms_ = -1;
  send_in_turn();
  if (!wire_.is_secure()) {
    session_->receive(bytes);
    return;
  }
  std::string plaintext;
  const std::string broken = wire_.decrypt(bytes, plaintext);
  session_->receive(plaintext);
  if (!broken.empty()) {
    fail("TLS: " + broken);
  } else if (wire_.has_ended()) {
    close_after_sending();
  }
}

// ---- calls --------------------------------------------------------------------------------------

void EtcdConnection::introduce() {
  if (std::exchange(is_introduced_, true)) return;
  ++listener_.stats().etcd.connections;
  handler().etcd_opened(id_, address_, port_, std::move(url_));
  if (!ids_.empty()) handler().etcd_proved(id_, ids_);
  if (proxy_) handler().etcd_proxied(id_, *proxy_);
  if (handler().etcd_has_memory_for(id_)) return;
  listener_.etcd().log_close(*this,
                             "the clients of its prefix have used up their share of the memory");
  close_after_sending();
}

bool EtcdConnection::message(int32_t stream, replica::EtcdMethod method, std::string_view message) {
  if (is_download(method) && may_download(method, ids_)) {
    is_tool_ = true;
    syncing_downloads_[stream] = {method, std::string(message)};
    handler().etcd_download_asked({id_, stream});
    return true;
  }
  introduce();
  if (closing()) return false;
  has_watched_ |= method == replica::EtcdMethod::kWatch;
  if (!handler().etcd_message({id_, stream}, method, message)) return false;
  if (listener_.options().max_requests_per_second > 0) {
    listener_.asked(*this);
    if (!listener_.may_ask(*this)) {
      listener_.note_refusal(id_, ClientListener::Refusal::kRateLimit);
      listener_.slow_down(shared_from_this());
      return false;
    }
  }
  return true;
}

void EtcdConnection::ended(int32_t stream) { handler().etcd_ended({id_, stream}); }

void EtcdConnection::cancelled(int32_t stream) {
  listener_.etcd().downloads().cancel({id_, stream});
  if (syncing_downloads_.erase(stream) > 0 || is_introduced_)
    handler().etcd_cancelled({id_, stream});
}

void EtcdConnection::drained(int32_t stream) { handler().etcd_drained({id_, stream}); }

void EtcdConnection::proxied(const HostPort& proxy) { proxy_ = proxy; }

void EtcdConnection::finished(std::optional<replica::EtcdMethod> method, int32_t code) {
  const std::string_view name = method ? grpc::name_of(*method) : "refused";
  ++listener_.stats().etcd.calls[{name, grpc::code_name(code)}];
}

bool EtcdConnection::lacks_leader_for(replica::EtcdMethod method) {
  const std::optional<int64_t> leaderless_ms = handler().etcd_leaderless_ms();
  return leaderless_ms && (!is_streaming(method) || *leaderless_ms >= kElectionGraceMs);
}

void EtcdConnection::calls_limit_reached() { listener_.etcd().note_calls_limit(*this); }

void EtcdConnection::request_too_large() {
  introduce();
  listener_.etcd().note_too_large(*this);
}

// The metrics name clients' addresses and paths, so an anonymous client does not get them.
bool EtcdConnection::scrape(int32_t stream, const std::string& query, bool with_gzip) {
  if (ids_.empty() && wire_.certificate() == nullptr) return false;
  is_tool_ = true;
  return listener_.etcd().scrape({id_, stream}, ids_, query, with_gzip);
}

std::optional<replica::EtcdStatus> EtcdConnection::begin_download(
    int32_t stream, const DownloadRequest& request, const replica::EtcdStatus& synced) {
  const tls::CertificatePtr certificate = wire_.certificate();
  std::string client = certificate == nullptr
                           ? "the operator's socket"
                           : name_for_log(X509_get_subject_name(certificate.get())) + " at " +
                                 to_string(HostPort{address_, port_});
  auto refusal = synced.code != 0 ? synced
                                  : listener_.etcd().downloads().begin({id_, stream}, request,
                                                                       std::move(client));
  std::vector<state::AuthId> ids = ids_;
  ids.insert(ids.begin(), {std::string(state::kSchemeIp), address_});
  handler().etcd_download_decided(request.method, std::move(ids), !refusal);
  return refusal;
}

size_t EtcdConnection::continue_download() {
  if (!is_tool_ || closing() || session_->unsent_answers_bytes() >= kDownloadUnsentBytes) return 0;
  auto next = listener_.etcd().downloads().next(id_, system::coarse_ms());
  if (!next) return 0;
  const size_t bytes = next->message ? next->message->size() : 0;
  session_->answer(next->stream.stream, std::move(next->message), next->end);
  send_in_turn();
  return bytes;
}

void EtcdConnection::answer(replica::EtcdAnswer answer) {
  if (answer.end && syncing_downloads_.contains(answer.stream.stream)) {
    const auto synced = syncing_downloads_.extract(answer.stream.stream);
    answer.end = begin_download(answer.stream.stream, synced.mapped(), *answer.end);
    if (!answer.end) return;
  }
  session_->answer(answer.stream.stream, std::move(answer.message), answer.end);
  if (!answer.end) tell_if_congested(answer.stream.stream);
  tell_if_full();
  send_in_turn();
}

void EtcdConnection::resume() {
  if (is_dropped_) return;
  session_->resume();
  send_in_turn();
}

void EtcdConnection::resume_reading() {
  if (listener_.may_ask(*this)) {
    resume();
  } else if (!is_dropped_) {
    listener_.slow_down(shared_from_this());
  }
}

// ---- what goes out ------------------------------------------------------------------------------

size_t EtcdConnection::resume_sending(size_t bytes_max) {
  size_t written = write(bytes_max);
  if (is_dropped_) return written;
  session_->step();
  written += session_->take_work_bytes() + continue_download();
  tell_drained_streams();
  tell_if_full();
  note_unsent();
  note_request_bytes();
  if (unsent_bytes() > listener_.options().max_unsent_bytes) {
    if (!shed_unsent()) fail(listener_.slow_reader(*this));
  } else if (is_blocked_) {
    return written;
  } else if (!is_all_out() || session_->has_output()) {
    send_in_turn();
  } else {
    if (out_.own.capacity() > kKeptOutBytes) out_.own.shrink_to_fit();
    if (session_->is_over()) close_after_sending();
    if (closing()) finish_sending();
  }
  return written;
}

size_t EtcdConnection::write(size_t bytes_max) {
  size_t done = 0;
  while (!is_blocked_ && !is_dropped_ && done < bytes_max) {
    if (out_.empty()) {
      // A long answer is not to be copied again each time that the buffer doubles.
      const size_t unsent = std::min(session_->unsent_bytes(), limits::kReadChunkBytes);
      if (unsent > kKeptOutBytes) out_.own.reserve(2 * unsent);
      session_->write(out_.own, limits::kReadChunkBytes);
    }
    if (is_all_out()) break;
    done += write_some(bytes_max - done);
  }
  return done;
}

// While much is unsent, each stream may hold only one response.
void EtcdConnection::tell_if_congested(int32_t stream) {
  const bool is_congested = session_->unsent_bytes_of(stream) > limits::kEtcdStreamUnsentBytes ||
                            unsent_bytes() > listener_.options().unsent_pause_bytes ||
                            listener_.is_much_unsent();
  if (is_congested && congested_.insert(stream).second) handler().etcd_congested({id_, stream});
}

void EtcdConnection::tell_drained_streams() {
  std::erase_if(congested_, [this](int32_t stream) {
    if (session_->unsent_bytes_of(stream) > 0) return false;
    drained(stream);
    return true;
  });
}

void EtcdConnection::tell_if_full() {
  if (!is_introduced_) return;
  const ClientOptions& options = listener_.options();
  const bool is_full = session_->unsent_answers_bytes() > options.unsent_pause_bytes ||
                       session_->unsent_page_bytes() > options.max_unsent_bytes / kUnsentPagesShare;
  if (std::exchange(is_full_, is_full) != is_full) handler().etcd_full(id_, is_full);
}

void EtcdConnection::note_request_bytes() {
  const size_t bytes = is_dropped_ ? 0 : session_->request_bytes();
  listener_.stats().read_buffer_bytes += bytes - std::exchange(noted_request_bytes_, bytes);
}

void EtcdConnection::stop_reading() {
  session_->go_away();
  send_in_turn();
}

void EtcdConnection::close_after_sending() {
  if (closing()) return;
  begin_closing();
  listener_.etcd().note_end(*this, session_->error());
  send_in_turn();
}

void EtcdConnection::finish_sending() {
  if (is_shut_) return;
  wire_.say_end();
  asio::error_code ignored;
  if (wire_.unsent_bytes() > 0) wire_.write(out_, wire_.unsent_bytes(), ignored);
  shut_down();
}

std::optional<std::string> EtcdConnection::overdue(int64_t now_ms) {
  if (closing()) {
    return now_ms - closing_since_ms_ >= kEtcdLingerMs ? std::optional<std::string>("")
                                                       : std::nullopt;
  }
  if (!session_->is_greeted()) {
    if (now_ms - opened_ms_ < listener_.options().sessionless_timeout_ms) return std::nullopt;
    listener_.note_refusal(id_, ClientListener::Refusal::kNoSession);
    return "the client sent no request in time";
  }
  if (session_->answer_held_ping()) send_in_turn();
  if (!is_tool_ && now_ms - opened_ms_ >= kSpareConnectionMs) introduce();
  if (listener_.etcd().downloads().has_stalled(id_, now_ms)) {
    return "the client stopped reading its backup";
  }
  if (session_->calls() > 0) {
    answering_ms_ = now_ms;
    if (handler().etcd_leaderless_ms().value_or(0) >= kLeaderlessStreamMs) {
      session_->end_streams_that_need_leader();
      send_in_turn();
    }
  }
  if (now_ms - std::max(heard_ms_, answering_ms_) >= kScriptIdleMs && session_->may_await_close() &&
      is_all_out()) {
    session_->go_away();
    send_in_turn();
  }
  if (now_ms - heard_ms_ < kSilentMs) return std::nullopt;
  if (pinged_ms_ < 0) {
    if (!session_->ping()) {
      // The end of a long response may still be unsent when its call is over.
      return now_ms - answering_ms_ < kSilentMs ? std::nullopt : std::optional<std::string>("");
    }
    pinged_ms_ = now_ms;
    send_in_turn();
  }
  if (now_ms - pinged_ms_ < kPongMs) return std::nullopt;
  // A paused watcher keeps its connection. After reconnecting, it could miss intermediate values.
  if (has_watched_ && session_->calls() > 0 && wire_.is_peer_host_alive()) {
    if (!is_blocked_) pinged_ms_ = -1;
    return std::nullopt;
  }
  return "the client stopped responding";
}

// After a closed connection, a watcher would resume by itself, and might miss intermediate values.
bool EtcdConnection::shed_unsent() {
  if (!session_->reset_unread_watches()) return false;
  listener_.etcd().note_unread_watches(*this);
  session_->step();
  note_unsent();
  send_in_turn();
  return true;
}

void EtcdConnection::drop() {
  if (!is_dropped_) session_->forget_answers();
  ClientSocket::drop();
  note_request_bytes();
}

void EtcdConnection::tell_closed(std::string_view reason) {
  if (!reason.empty()) listener_.etcd().log_close(*this, reason);
  listener_.etcd().downloads().cancel_all(id_);
  while (!syncing_downloads_.empty()) cancelled(syncing_downloads_.begin()->first);
  if (!is_introduced_) return;
  --listener_.stats().etcd.connections;
  handler().etcd_closed(id_);
}

}  // namespace topod::net
