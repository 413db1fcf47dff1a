#include "server/net/client/connection.h"

#include <algorithm>
#include <span>
#include <utility>

#include <asio/buffer.hpp>

#include "proto/jute.h"
#include "server/grpc/client_session.h"
#include "server/net/client/identities.h"
#include "server/net/client/listener.h"
#include "server/system/clock.h"

namespace topod::net {

namespace {
// An idle connection costs a small buffer; a busy one is read in large pieces.
constexpr size_t kFirstReadBytes = 2 * 1024;
// Only a client that sends much keeps a large output buffer. A burst of events reaches thousands.
constexpr size_t kKeptRepliesPerReadByte = 2;
// How long a client may take to notice that its connection was closed.
constexpr int64_t kLingerMs = 2'000;
// For so long somebody may stop reading the answer to a word: he may look at it page by page.
constexpr int64_t kReaderPauseMs = 60'000;
// A client that has taken nothing for so long is disconnected when others wait for the memory.
constexpr int64_t kStalledMs = 10'000;
constexpr size_t kWordBytes = 4;
constexpr std::string_view kTelnetInterrupt = "\xff\xf4\xff\xfd";
// kazoo and the C client would not notice a second answer in a record of TLS. The Go client does,
// and is the one that speaks TLS and leaves out the last byte of a connect request.
constexpr int32_t kGoConnectBytes = 44;

std::vector<state::AuthId> identities_on(ClientWire& wire, const ClientTls& tls) {
  if (const tls::CertificatePtr certificate = wire.certificate()) {
    return identities_of(*certificate, tls);
  }
  if (wire.is_local_socket()) return {{std::string(state::kSchemeSuper), ""}};
  return {};
}
}  // namespace

ClientConnection::ClientConnection(ClientListener& listener, ConnectionId id, ClientWire wire,
                                   std::string address, uint16_t port, int64_t now_ms)
    : ClientSocket(listener, id, std::move(wire), std::move(address), port, now_ms),
      reader_(listener.options().max_frame_bytes),
      read_bytes_(kFirstReadBytes) {}

void ClientConnection::start(std::string_view plaintext) {
  if (wire_.unsent_bytes() > 0) begin_writing();  // the end of the handshake
  if (is_dropped_) return;
  if (plaintext.empty()) {
    read();
    return;
  }
  const std::span<char> room = reader_.writable(plaintext.size());
  std::copy(plaintext.begin(), plaintext.end(), room.begin());
  reader_.filled(plaintext.size());
  process_frames();
}

void ClientConnection::read() {
  if (is_dropped_) return;
  if (wire_.has_ended() && !closing()) {
    ++listener_.stats().dropped;
    close_after_sending();
    return;
  }
  const std::span<char> room = reader_.writable(read_bytes_);
  note_buffer(reader_.pending().size() + room.size());
  await_input();
}

void ClientConnection::receive() {
  const std::span<char> room = reader_.writable(read_bytes_);
  asio::error_code error;
  const std::string_view bytes(room.data(), wire_.read(room, error));
  if (error) {
    if (!is_shut_ && !closing()) ++listener_.stats().dropped;
    fail({});
    return;
  }
  if (bytes.empty()) return read();
  if (!paused_ && !slowed_down_) paused_since_ms_ = -1;
  listener_.stats().bytes_received += bytes.size();
  listener_.handler().note_socket_read(bytes.size());
  if (bytes.size() >= read_bytes_) {
    read_bytes_ = std::min(read_bytes_ * 2, limits::kReadChunkBytes);
  }
  if (is_shut_ || closing()) {
    // Dropped; see the header.
    reader_ = FrameReader(listener_.options().max_frame_bytes);
    read();
    return;
  }
  const std::string broken = wire_.received(bytes, reader_);
  if (wire_.unsent_bytes() > 0) {  // an answer of TLS itself, such as why it is broken
    begin_writing();
    if (is_dropped_ || !settle_unsent()) return;
  }
  if (!broken.empty()) {
    fail("TLS: " + broken);
    return;
  }
  process_frames();
}

void ClientConnection::process_frames() {
  if (!any_frame_ && process_word()) return;
  while (!is_dropped_ && !closing()) {
    if (paused_ || draining_ || slowed_down_) return;
    const bool is_limited = listener_.options().max_requests_per_second > 0;
    if (is_limited && must_slow_down()) return;
    const FrameReader::Next next = reader_.next();
    switch (next.verdict) {
      case FrameReader::Verdict::kFrame:
        any_frame_ = true;
        is_in_large_frame_ = false;
        if (is_limited) listener_.asked(*this);
        if (std::exchange(is_late_, false)) {
          listener_.note_refusal(id_, ClientListener::Refusal::kRateLimit);
          paused_since_ms_ = -1;
        }
        if (!listener_.handler().client_frame(id_, next.frame)) paused_ = true;
        break;
      case FrameReader::Verdict::kNeedMore:
        if (!must_wait_for_memory()) read();
        return;
      case FrameReader::Verdict::kBadLength: bad_frame(next.length); return;
    }
  }
}

bool ClientConnection::must_slow_down() {
  if (reader_.pending().empty() || listener_.may_ask(*this)) return false;
  slowed_down_ = is_late_ = true;
  listener_.slow_down(shared_from_this());
  return true;
}

bool ClientConnection::must_wait_for_memory() {
  if (is_in_large_frame_) return false;
  listener_.release_frame(std::exchange(reserved_bytes_, 0));
  if (reader_.pending().size() < limits::kReadChunkBytes) return false;
  const auto frame_bytes = static_cast<size_t>(JuteReader(reader_.pending()).read_int());
  if (listener_.reserve_frame(frame_bytes)) {
    reserved_bytes_ = frame_bytes;
    is_in_large_frame_ = true;
    return false;
  }
  slowed_down_ = true;
  listener_.slow_down(shared_from_this());
  return true;
}

void ClientConnection::note_buffer(size_t bytes) {
  listener_.stats().read_buffer_bytes += bytes - std::exchange(noted_buffer_bytes_, bytes);
}

void ClientConnection::drop() {
  listener_.release_frame(std::exchange(reserved_bytes_, 0));
  note_buffer(0);
  ClientSocket::drop();
}

void ClientConnection::resume_reading() {
  slowed_down_ = false;
  if (is_dropped_ || closing()) return;
  process_frames();
}

bool ClientConnection::process_word() {
  const std::string_view pending = reader_.pending();
  if (pending.starts_with(tls::kHandshakeRecord) && !wire_.is_secure()) {
    begin_tls();
    return true;
  }
  if (pending.size() < kWordBytes) {
    read();
    return true;
  }
  if (listener_.options().takes_tls_on_plain_port && !wire_.is_secure() && !is_noted_plain_) {
    is_noted_plain_ = true;
    ++listener_.stats().plain_on_shared_port;
  }
  const std::string_view word = pending.substr(0, kWordBytes);
  if (word == kTelnetInterrupt) {
    four_letter_ = true;
    close_after_sending();
    return true;
  }
  // A connect request begins with the high bytes of a small number, which are no letters.
  if (word[0] < 'a' || word[0] > 'z') {
    const int32_t length = JuteReader(word).read_int();
    if (length == kGoConnectBytes) wire_.share_records();
    if (length <= limits::kMaxConnectFrameBytes) return false;
    const bool is_json =
        listener_.etcd().is_served() &&
        std::find(grpc::kHttp1.begin(), grpc::kHttp1.end(), word) != grpc::kHttp1.end();
    if (word != grpc::kHttp2 && !is_json) {
      bad_frame(length);
    } else if (listener_.etcd().is_served()) {
      listener_.begin_etcd(*this, std::move(wire_), pending);
    } else {
      listener_.note_refusal(id_, ClientListener::Refusal::kBadFrame);
      fail(
          "first bytes are HTTP/2, probably from an etcd client: the etcd API needs "
          "featureLevelMax=3 or higher");
    }
    return true;
  }
  four_letter_ = true;  // the answer may tell of this connection
  loop::WordAnswer answer = listener_.handler().four_letter_word(
      word, pending.substr(kWordBytes), identities_on(wire_, listener_.options().tls));
  four_letter_ = answer.kind != loop::WordAnswer::Kind::kNoWord;
  switch (answer.kind) {
    case loop::WordAnswer::Kind::kNoWord: return false;
    case loop::WordAnswer::Kind::kNeedsArgument: read(); return true;
    case loop::WordAnswer::Kind::kAnswer: break;
  }
  replica::ClientBytes bytes;
  bytes.own = std::move(answer.text);
  rest_of_answer_ = std::move(answer.rest);
  begin_closing();
  send(bytes);
  return true;
}

void ClientConnection::begin_tls() {
  if (listener_.options().takes_tls_on_plain_port) {
    listener_.begin_tls(*this, std::move(wire_.socket()), reader_.pending());
    return;
  }
  listener_.note_refusal(id_, ClientListener::Refusal::kBadFrame);
  fail("first bytes are a TLS handshake, but this is a plain-text port");
}

void ClientConnection::bad_frame(int32_t length) {
  if (any_frame_ && length > 0) {
    listener_.handler().note_failure({.kind = loop::Failure::Kind::kTooLarge,
                                      .connection = id_,
                                      .bytes = length,
                                      .frame = reader_.pending().substr(sizeof length)});
    ++listener_.stats().bad_frames;
  } else {
    listener_.note_refusal(id_, ClientListener::Refusal::kBadFrame);
  }
  fail(any_frame_
           ? "frame length " + std::to_string(length) + " is not between 1 and " +
                 std::to_string(listener_.options().max_frame_bytes) + " (jute.maxbuffer)"
           : std::string(
                 "first bytes are neither a connect request nor a known four-letter command"));
}

void ClientConnection::send(replica::ClientBytes& bytes) {
  if (is_dropped_ || is_shut_) {
    bytes.clear();
    return;
  }
  out_.take(bytes);
  begin_writing();
  // If it is closed, `bytes` may be gone: the handler may have deleted the caller's buffer.
  if (is_dropped_ || !settle_unsent()) return;
  // Gives the caller its buffer's memory back.
  if (out_.empty() && bytes.own.capacity() < out_.own.capacity()) bytes.own.swap(out_.own);
}

bool ClientConnection::settle_unsent() {
  note_unsent();
  // The answer to a word is the last thing to be sent, however long it is. The other long answers
  // are only made while there is room for them.
  if (!closing() && own_unsent_bytes() > listener_.options().max_unsent_bytes) {
    listener_.note_refusal(id_, ClientListener::Refusal::kSlowReader);
    fail("client does not read: " + std::to_string(unsent_bytes()) + " bytes unsent");
    return false;
  }
  if (over_pause_mark()) paused_ = true;
  return true;
}

bool ClientConnection::over_pause_mark() const {
  const ClientOptions& options = listener_.options();
  return unsent_bytes() > options.unsent_pause_bytes ||
         (unsent_bytes() > 0 && listener_.own_unsent_bytes() > options.max_unsent_bytes_total / 2);
}

void ClientConnection::begin_writing() {
  if (is_blocked_ || is_listed_) return;
  if (unsent_bytes() <= limits::kReadChunkBytes && listener_.may_write_now()) {
    write(unsent_bytes());
  } else {
    send_in_turn();
  }
}

size_t ClientConnection::resume_sending(size_t bytes_max) {
  const bool makes_piece = rest_of_answer_ && unsent_bytes() == 0;
  if (makes_piece) {
    replica::ClientBytes piece;
    if (!rest_of_answer_(piece.own)) rest_of_answer_ = nullptr;
    out_.take(piece);
    took_ms_ = system::coarse_ms();
  }
  const size_t written = write(bytes_max);
  const size_t bytes = makes_piece ? bytes_max : written;  // a piece uses up the turn
  if (is_dropped_) return bytes;
  note_unsent();
  if (unsent_bytes() == 0) listener_.handler().client_drained(id_);
  return bytes;
}

size_t ClientConnection::write(size_t bytes_max) {
  size_t done = 0;
  while (done < bytes_max && unsent_bytes() > 0) {
    done += write_some(bytes_max - done);
    if (is_blocked_ || is_dropped_) return done;
  }
  if (rest_of_answer_) {
    send_in_turn();
    return done;
  }
  if (out_.empty() && out_.own.capacity() > kKeptRepliesPerReadByte * read_bytes_)
    out_.own.shrink_to_fit();
  if (closing() && unsent_bytes() == 0) wire_.say_end();
  if (unsent_bytes() > 0) {
    begin_writing();
  } else if (closing() && !is_shut_ && shut_down()) {
    read();
  }
  return done;
}

void ClientConnection::resume() {
  if (!paused_ || is_dropped_ || closing()) return;
  if (over_pause_mark()) return;
  paused_ = false;
  paused_since_ms_ = -1;
  process_frames();
}

void ClientConnection::close_after_sending() {
  if (closing() || is_dropped_) return;
  begin_closing();
  begin_writing();
}

std::optional<std::string> ClientConnection::overdue(int64_t now_ms) {
  if (closing()) {
    const bool has_all =
        !has_taken_more(now_ms) && out_.empty() && taken_ == written_ && !rest_of_answer_;
    const int64_t patience_ms = four_letter_ && !has_all ? kReaderPauseMs : kLingerMs;
    const int64_t since_ms = std::max({closing_since_ms_, took_ms_, blocked_since_ms_});
    return now_ms - since_ms >= patience_ms ? std::optional<std::string>("") : std::nullopt;
  }
  const int64_t timeout_ms = listener_.options().sessionless_timeout_ms;
  if (now_ms - opened_ms_ >= timeout_ms && !listener_.handler().has_session(id_)) {
    listener_.note_refusal(id_, ClientListener::Refusal::kNoSession);
    return "no session within " + std::to_string(timeout_ms) + " ms";
  }
  if (lives_unread(now_ms)) {
    listener_.handler().client_alive(id_);
  } else if (listener_.is_much_unsent() && has_stalled(now_ms)) {
    return listener_.slow_reader(*this);
  }
  return std::nullopt;
}

bool ClientConnection::lives_unread(int64_t now_ms) {
  if ((!paused_ && !slowed_down_ && !is_deferred()) || closing()) return false;
  if (paused_since_ms_ < 0 || unsent_bytes() > 0) paused_since_ms_ = now_ms;
  if (unsent_bytes() == 0) return now_ms - paused_since_ms_ < limits::kPausedAliveMs;
  return has_taken_more(now_ms) || !is_blocked_;
}

bool ClientConnection::has_stalled(int64_t now_ms) const {
  return is_blocked_ && paused_ && !closing() &&
         now_ms - std::max(took_ms_, blocked_since_ms_) >= kStalledMs;
}

// Asks the kernel: a slow client may take minutes to make the socket writable again.
bool ClientConnection::has_taken_more(int64_t now_ms) {
  const uint64_t taken = written_ - wire_.unacknowledged_bytes();
  if (std::exchange(taken_, taken) == taken) return false;
  took_ms_ = now_ms;
  return true;
}

void ClientConnection::tell_closed(std::string_view reason) {
  listener_.handler().client_closed(id_, reason);
}

loop::ClientSocket ClientConnection::describe() const {
  loop::ClientSocket socket = ClientSocket::describe();
  socket.is_read = !paused_;
  socket.asks_word = four_letter_;
  return socket;
}

}  // namespace topod::net
