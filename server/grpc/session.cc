#include "server/grpc/session.h"

#include <dlfcn.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "proto/etcd_status.h"
#include "proto/proxy_frame.h"
#include "server/grpc/headers.h"
#include "server/grpc/methods.h"
#include "server/grpc/percent.h"

namespace topod::grpc {

using replica::EtcdStatus;

namespace {

// What a client may send before any of it is taken.
constexpr uint32_t kWindowBytes = 1024 * 1024;
// The window of each stream in a crowded session. A request of this size never waits for admission.
constexpr uint32_t kCrowdedWindowBytes = 1024;
constexpr uint32_t kHeaderBytesMax = 16 * 1024;
constexpr size_t kHeaderCostBytes = 32;  // of each, as HTTP/2 counts them
// A session is crowded when its incomplete messages exceed so many of the longest ones.
constexpr size_t kCrowdedMessages = 2;
// The admitted messages may together lack as many bytes as so many of the longest ones have.
constexpr size_t kAdmittedMessagesMax = 4;
// A client ends each watch and each call that times out with a reset, and may end all at once.
// nghttp2 closes a connection that exceeds these limits; its defaults are 1,000 and 33.
constexpr uint64_t kResetBurstMax = uint64_t{2} * kCallsPerConnectionMax;
constexpr uint64_t kResetsPerSecondMax = kCallsPerConnectionMax;
// A stream ends when so much is unsent. Live watches pause long before that, but Observe calls and
// watches that catch up from the state do not.
constexpr size_t kWatcherUnsentBytesMax = limits::kEtcdWatchLagBytes;
// The payload of grpc-go's bandwidth pings, and half of the window that grpc-go starts with.
constexpr std::array<uint8_t, 8> kBandwidthPing{2, 4, 16, 16, 9, 14, 7, 7};
constexpr size_t kBulkBytes = size_t{32} * 1024;
// A status may quote a key.
constexpr size_t kStatusBytesMax = 1'000;

constexpr etcd::Refusal kTooSlow{
    etcd::kUnavailable,
    "the client does not take its events, and may go on from the last one that it has"};
constexpr etcd::Refusal kCompressed{etcd::kUnimplemented, "messages may not be compressed"};
constexpr etcd::Refusal kNotOneMessage{etcd::kUnimplemented, "this method takes one message"};

const std::array kAnswerHeaders{fixed_header(":status", "200"),
                                fixed_header("content-type", "application/grpc")};

bool is_grpc_type(std::string_view type) {
  constexpr std::string_view kGrpc = "application/grpc";
  return type.starts_with(kGrpc) &&
         (type.size() == kGrpc.size() || type[kGrpc.size()] == '+' || type[kGrpc.size()] == ';');
}

Call::Verb verb_of(std::string_view method) {
  if (method == "POST") return Call::Verb::kPost;
  if (method == "HEAD") return Call::Verb::kHead;
  return method == "GET" ? Call::Verb::kGet : Call::Verb::kOther;
}

// Headers that end an answer, and what their values lie in.
struct Trailers {
  explicit Trailers(const EtcdStatus& status)
      : code(std::to_string(status.code)),
        text(percent_encoded(status.text)),
        headers{header("grpc-status", code), header("grpc-message", text)} {}
  Trailers(const Trailers&) = delete;
  Trailers& operator=(const Trailers&) = delete;

  [[nodiscard]] size_t count() const { return text.empty() ? 1 : headers.size(); }

  std::string code;
  std::string text;
  std::array<nghttp2_nv, 2> headers;
};

bool ends_stream(const nghttp2_frame& frame) {
  return (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

}  // namespace

const nghttp2_session_callbacks* Session::callbacks() {
  static const nghttp2_session_callbacks* const kCallbacks = [] {
    nghttp2_session_callbacks* callbacks = nullptr;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          auto& session = *static_cast<Session*>(self);
          if (frame->headers.cat == NGHTTP2_HCAT_REQUEST && !session.has_gone_away_) {
            session.calls_.try_emplace(frame->hd.stream_id, session.limits_.message_bytes_max);
          }
          return 0;
        });
    nghttp2_session_callbacks_set_on_header_callback(
        callbacks,
        [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
           const uint8_t* value, size_t value_size, uint8_t, void* self) {
          return static_cast<Session*>(self)->received_header(
              *frame, {reinterpret_cast<const char*>(name), name_size},
              {reinterpret_cast<const char*>(value), value_size});
        });
    nghttp2_session_callbacks_set_on_frame_recv_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          static_cast<Session*>(self)->received_frame(*frame);
          return 0;
        });
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
        callbacks, [](nghttp2_session*, uint8_t, int32_t stream, const uint8_t* bytes, size_t size,
                      void* self) {
          static_cast<Session*>(self)->received_data(stream,
                                                     {reinterpret_cast<const char*>(bytes), size});
          return 0;
        });
    nghttp2_session_callbacks_set_on_extension_chunk_recv_callback(
        callbacks,
        [](nghttp2_session*, const nghttp2_frame_hd* header, const uint8_t* bytes, size_t size,
           void* self) -> int {
          if (header->length > kProxyFrameBytesMax) return NGHTTP2_ERR_CANCEL;
          static_cast<Session*>(self)->proxy_frame_.append(reinterpret_cast<const char*>(bytes),
                                                           size);
          return 0;
        });
    nghttp2_session_callbacks_set_unpack_extension_callback(
        callbacks, [](nghttp2_session*, void**, const nghttp2_frame_hd*, void* self) {
          auto& session = *static_cast<Session*>(self);
          const auto proxy = parse_proxy_frame(std::exchange(session.proxy_frame_, {}));
          if (proxy) session.service_.proxied(*proxy);
          return 0;
        });
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_answer);
    nghttp2_session_callbacks_set_on_frame_send_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          static_cast<Session*>(self)->sent_frame(*frame);
          return 0;
        });
    nghttp2_session_callbacks_set_on_stream_close_callback(
        callbacks, [](nghttp2_session*, int32_t stream, uint32_t, void* self) {
          static_cast<Session*>(self)->closed_stream(stream);
          return 0;
        });
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, int error, void* self) {
          static_cast<Session*>(self)->received_invalid_frame(*frame, error);
          return 0;
        });
    return callbacks;
  }();
  return kCallbacks;
}

Session::Session(Service& service, const SessionLimits& limits)
    : service_(service), limits_(limits) {
  nghttp2_option* options = nullptr;
  CHECK(nghttp2_option_new(&options) == 0);
  nghttp2_option_set_no_auto_window_update(options, 1);
  nghttp2_option_set_no_auto_ping_ack(options, 1);
  nghttp2_option_set_no_closed_streams(options, 1);
  nghttp2_option_set_user_recv_extension_type(options, kProxyFrameType);
  nghttp2_option_set_stream_reset_rate_limit(options, kResetBurstMax, kResetsPerSecondMax);
  // The rest of an oversized request arrives on a closed stream, and each frame counts as a glitch.
  // The function is looked up now, because the library may be newer than its headers were.
  using SetRateLimit = void (*)(nghttp2_option*, uint64_t burst, uint64_t rate);
  static const auto kSetGlitchLimit =
      reinterpret_cast<SetRateLimit>(dlsym(RTLD_DEFAULT, "nghttp2_option_set_glitch_rate_limit"));
  if (kSetGlitchLimit != nullptr) kSetGlitchLimit(options, kResetBurstMax, kResetsPerSecondMax);
  // What a request must have is looked at below. Older clients of etcd, and those whose endpoint is
  // http://host:port, name a host that HTTP/2 does not permit.
  nghttp2_option_set_no_http_messaging(options, 1);
  nghttp2_session* http = nullptr;
  const int made = nghttp2_session_server_new2(&http, callbacks(), this, options);
  nghttp2_option_del(options);
  CHECK(made == 0);
  http_.reset(http);
  const std::array<nghttp2_settings_entry, 3> settings{{
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits_.calls_max},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderBytesMax},
  }};
  nghttp2_submit_settings(http, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(http, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
}

// ---- what comes ---------------------------------------------------------------------------------

void Session::receive(std::string_view bytes) {
  if (is_broken_) return;
  const ssize_t taken = nghttp2_session_mem_recv(http_.get(), bytes_of(bytes), bytes.size());
  if (taken >= 0) return;
  is_broken_ = true;
  error_ = nghttp2_strerror(static_cast<int>(taken));
}

Call* Session::find(int32_t stream) {
  const auto found = calls_.find(stream);
  return found == calls_.end() ? nullptr : &found->second;
}

int Session::received_header(const nghttp2_frame& frame, std::string_view name,
                             std::string_view value) {
  Call* call = find(frame.hd.stream_id);
  if (call == nullptr || frame.headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
  call->header_bytes += name.size() + value.size() + kHeaderCostBytes;
  // Resets the stream.
  if (call->header_bytes > kHeaderBytesMax) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  if (name == ":path") call->path = value;
  if (name == ":method") call->verb = verb_of(value);
  if (name == "origin") call->has_origin = true;
  if (name == "accept-encoding") call->accepts_gzip |= http::accepts_gzip(value);
  if (name == "expect") call->expects_continue = value == "100-continue";
  if (name == "content-type") call->is_grpc = is_grpc_type(value);
  if (name == "hasleader" || name == "grpc-metadata-hasleader")
    call->needs_leader = value == "true";
  return 0;
}

void Session::received_frame(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_SETTINGS) is_greeted_ = true;
  if (frame.hd.type == NGHTTP2_PING && (frame.hd.flags & NGHTTP2_FLAG_ACK) == 0)
    received_ping(frame.ping);
  if (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA) return;
  const int32_t stream = frame.hd.stream_id;
  Call* call = find(stream);
  if (call == nullptr) return;
  if (frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST) {
    begin_call(stream, *call);
  }
  if (ends_stream(frame)) {
    if (!call->end) client_ended(stream, *call);
  } else if (frame.hd.type == NGHTTP2_DATA) {
    call->credit_bytes -= static_cast<int64_t>(frame.hd.length);
    credit_stream(stream, *call);
  }
  regulate_windows();
}

// grpc-go measures the bandwidth with a ping whenever data arrives and no such ping is outstanding.
// A prompt answer would therefore cost a read and a write for every response. The answer waits
// until there is enough data for the measurement to matter, or until `answer_held_ping`.
void Session::received_ping(const nghttp2_ping& ping) {
  const bool is_bulk = std::max(std::exchange(bytes_since_ping_, 0), unsent_bytes_) >= kBulkBytes;
  if (!is_bulk && !holds_ping_ && std::ranges::equal(ping.opaque_data, kBandwidthPing)) {
    holds_ping_ = true;
  } else {
    answer_ping(ping.opaque_data);
  }
}

void Session::answer_ping(const uint8_t* payload) {
  const int result = nghttp2_submit_ping(http_.get(), NGHTTP2_FLAG_ACK, payload);
  if (result == 0) return;
  is_broken_ = true;
  error_ = nghttp2_strerror(result);
}

bool Session::answer_held_ping() {
  if (!std::exchange(holds_ping_, false)) return false;
  answer_ping(kBandwidthPing.data());
  return true;
}

// When grpc-go closes a connection, its GOAWAY names a stream that this server never opened.
void Session::received_invalid_frame(const nghttp2_frame& frame, int error) {
  if (frame.hd.type == NGHTTP2_GOAWAY && frame.goaway.error_code == NGHTTP2_NO_ERROR) {
    has_client_left_ = true;
  } else {
    error_ = nghttp2_strerror(error);
  }
}

void Session::begin_call(int32_t stream, Call& call) {
  if (calls_.size() == limits_.calls_max) service_.calls_limit_reached();
  const std::string path = std::move(call.path);  // frees it
  if (call.verb != Call::Verb::kPost || !call.is_grpc) return begin_json(stream, call, path);
  const auto method = method_of(path);
  if (!method) return end(stream, call, method.error());
  call.method = *method;
  if (call.needs_leader && service_.lacks_leader_for(*method)) {
    end(stream, call, etcd::kNoLeader.status());
  }
}

void Session::received_data(int32_t stream, std::string_view bytes) {
  credit_connection(bytes.size());
  Call* call = find(stream);
  if (call == nullptr || call->end) return;
  gathered_bytes_ -= call->gathered_bytes();
  if (call->json) {
    read_body(stream, *call, bytes);
  } else {
    read_messages(stream, *call, bytes);
  }
  if (!call->end && gathered_bytes_ + call->gathered_bytes() > gathered_bytes_max()) {
    give_up(stream, *call, etcd::kTooManyRequests);
  }
  if (call->end) {
    call->reader.clear();
    call->request.reset();
  }
  gathered_bytes_ += call->gathered_bytes();
}

void Session::read_messages(int32_t stream, Call& call, std::string_view bytes) {
  while (!call.end) {
    std::string_view message;
    switch (call.reader.next(bytes, message)) {
      case MessageReader::Verdict::kMessage: take_message(stream, call, message); break;
      case MessageReader::Verdict::kNeedMore: return;
      case MessageReader::Verdict::kCompressed: end(stream, call, kCompressed.status()); return;
      case MessageReader::Verdict::kTooLong:
        service_.request_too_large();
        end(stream, call, kTooLarge.status());
        return;
    }
  }
}

void Session::take_message(int32_t stream, Call& call, std::string_view message) {
  if (!is_streaming(*call.method)) {
    if (call.request) {
      end(stream, call, kNotOneMessage.status());
    } else {
      call.request = message;  // given when the client has ended its part
    }
    return;
  }
  end_admission(stream, call);
  if (may_give()) {
    give(stream, call, message);
  } else {
    give_later(call, {stream, std::string(message)});
  }
}

void Session::client_ended(int32_t stream, Call& call) {
  gathered_bytes_ -= call.gathered_bytes();
  call.reader.clear();
  end_admission(stream, call);
  if (!call.request && !is_streaming(*call.method)) {
    end(stream, call, kNotOneMessage.status());
  } else if (may_give()) {
    give(stream, call, call.request);
  } else {
    give_later(call, {stream, std::move(call.request)});
  }
  call.request.reset();
}

// ---- flow control of requests -------------------------------------------------------------------

void Session::credit_connection(size_t bytes) {
  if (may_give()) {
    nghttp2_session_consume_connection(http_.get(), bytes);
  } else {
    owed_bytes_ += bytes;
  }
}

// Refills the stream's window when half of it is used, or queues the stream for admission.
void Session::credit_stream(int32_t stream, Call& call) {
  if (call.end) return;
  int64_t wanted = kWindowBytes;
  if (is_crowded_) {
    const size_t allowed = std::max<size_t>(call.admitted_bytes, kCrowdedWindowBytes);
    wanted = static_cast<int64_t>(allowed) - static_cast<int64_t>(call.gathered_bytes());
  }
  if (wanted <= 0) {
    if (call.admitted_bytes == 0) unadmitted_.insert(stream);
    return;
  }
  const int64_t window = call.credit_bytes + (is_crowded_ ? kCrowdedWindowBytes : kWindowBytes);
  if (window > wanted / 2 || nghttp2_session_get_stream_remote_close(http_.get(), stream) != 0) {
    return;
  }
  call.credit_bytes += wanted - window;
  nghttp2_submit_window_update(http_.get(), NGHTTP2_FLAG_NONE, stream,
                               static_cast<int32_t>(wanted - window));
}

void Session::regulate_windows() {
  const size_t crowded_bytes = kCrowdedMessages * limits_.message_bytes_max;
  if (!is_crowded_) {
    if (gathered_bytes_ <= crowded_bytes) return;
    set_crowded(true);
  }
  admit_requests();
  if (unadmitted_.empty() && gathered_bytes_ <= crowded_bytes / 2) set_crowded(false);
}

// A new initial window also changes the windows of all open streams, by the difference.
void Session::set_crowded(bool is_crowded) {
  is_crowded_ = is_crowded;
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                      is_crowded ? kCrowdedWindowBytes : kWindowBytes};
  nghttp2_submit_settings(http_.get(), NGHTTP2_FLAG_NONE, &window, 1);
  for (auto& [stream, call] : calls_) credit_stream(stream, call);
}

void Session::admit_requests() {
  while (!unadmitted_.empty()) {
    const int32_t stream = *unadmitted_.begin();
    Call& call = calls_.at(stream);
    // The length of a JSON body is unknown until it ends.
    const size_t missing =
        call.json ? limits_.body_bytes_max() - call.gathered_bytes() : call.reader.missing_bytes();
    if (reserved_bytes_ + missing > kAdmittedMessagesMax * limits_.message_bytes_max) return;
    unadmitted_.erase(unadmitted_.begin());
    reserved_bytes_ += missing;
    call.reserved_bytes = missing;
    // Some clients need an open window even for the empty frame that ends their stream.
    call.admitted_bytes = call.gathered_bytes() + missing + 1;
    credit_stream(stream, call);
  }
}

void Session::end_admission(int32_t stream, Call& call) {
  reserved_bytes_ -= std::exchange(call.reserved_bytes, 0);
  call.admitted_bytes = 0;
  if (is_crowded_) unadmitted_.erase(stream);
}

// Only a client that ignores the smaller windows can exceed this. Another client sends at most one
// frame and one window of the connection before it learns of them.
size_t Session::gathered_bytes_max() const {
  return (kCrowdedMessages + kAdmittedMessagesMax) * limits_.message_bytes_max +
         size_t{2} * kWindowBytes + calls_.size() * kCrowdedWindowBytes;
}

// ---- to the service -----------------------------------------------------------------------------

bool Session::has_service_room() const {
  return !is_paused_ && unsent_answers_bytes_ <= limits_.unsent_pause_bytes;
}

void Session::forget_unsent(Call& call) {
  change_unsent(call, [&](MessageQueue& unsent) {
    unsent = {};
    call.converting_bytes = 0;
  });
}

void Session::give(int32_t stream, Call& call, const std::optional<std::string_view>& message) {
  if (call.json) {
    give_json(stream, call, *message);
  } else if (message) {
    call.is_given = true;
    if (!service_.message(stream, *call.method, *message)) is_paused_ = true;
  } else if (call.is_given) {
    service_.ended(stream);
  } else {
    end(stream, call, {});  // it has asked for nothing
  }
}

void Session::give_later(const Call& call, Waiting waiting) {
  waiting_bytes_ += waiting.bytes();
  const bool is_renewal = call.method == replica::EtcdMethod::kLeaseKeepAlive;
  (is_renewal ? waiting_renewals_ : waiting_).push_back(std::move(waiting));
}

// A request without a body uses no window, so a client could otherwise add and reset them without
// end. The queue is searched only after a number of closed streams that pays for the search.
void Session::drop_waiting_of_closed() {
  if (++closed_since_search_ <= waiting_count() / 2) return;
  closed_since_search_ = 0;
  const auto forget_if_closed = [&](const Waiting& waiting) {
    if (calls_.contains(waiting.stream)) return false;
    waiting_bytes_ -= waiting.bytes();
    return true;
  };
  std::erase_if(waiting_, forget_if_closed);
  std::erase_if(waiting_renewals_, forget_if_closed);
}

void Session::give_waiting() {
  while (waiting_count() > 0 && has_service_room()) {
    std::deque<Waiting>& queue = waiting_renewals_.empty() ? waiting_ : waiting_renewals_;
    const Waiting next = std::move(queue.front());
    queue.pop_front();
    waiting_bytes_ -= next.bytes();
    Call* call = find(next.stream);
    if (call != nullptr && !call->end) give(next.stream, *call, next.message);
  }
  credit_connection(std::exchange(owed_bytes_, 0));
}

bool Session::step() {
  if (!converting_.empty()) convert_piece();
  bool has_told = !given_up_.empty() || !drained_.empty();
  for (const int32_t stream : std::exchange(drained_, {})) service_.drained(stream);
  for (const int32_t stream : std::exchange(given_up_, {})) service_.cancelled(stream);
  if (!is_paused_ && (waiting_count() > 0 || owed_bytes_ > 0)) {
    const size_t waited = waiting_count();
    give_waiting();
    has_told |= waiting_count() < waited;
  }
  return has_told;
}

void Session::resume() {
  is_paused_ = false;
  give_waiting();
}

// ---- what goes out ------------------------------------------------------------------------------

void Session::write(std::string& out, size_t bytes_max) {
  out_ = &out;
  out_bytes_max_ = bytes_max;
  while (!is_broken_ && out.size() < bytes_max) {
    const uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(http_.get(), &bytes);
    if (size == 0) return;
    if (size < 0) {
      is_broken_ = true;
      error_ = nghttp2_strerror(static_cast<int>(size));
      return;
    }
    out.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  }
}

void Session::answer(int32_t stream, std::optional<replica::ClientBytes> message,
                     const std::optional<EtcdStatus>& status) {
  Call* call = find(stream);
  if (call == nullptr || call->end) return;
  if (call->json) {
    send_part(stream, *call, call->json->answer(message, status));
    if (call->converting_bytes > 0) converting_.push_back(stream);
    if (call->end && !status) given_up_.push_back(stream);
    if (!call->end && call->unsent.size() > kWatcherUnsentBytesMax)
      give_up(stream, *call, kTooSlow);
    return;
  }
  if (message) {
    bytes_since_ping_ += message->size();
    if (bytes_since_ping_ >= kBulkBytes) answer_held_ping();
    change_unsent(*call, [&](MessageQueue& unsent) { unsent.add(std::move(*message)); });
  }
  if (status) {
    end(stream, *call, *status);
  } else if (call->unsent.size() > kWatcherUnsentBytesMax) {
    give_up(stream, *call, kTooSlow);
  } else {
    send_messages(stream, *call);
  }
}

void Session::respond(int32_t stream, Call& call, std::span<const nghttp2_nv> headers) {
  call.is_answered = true;
  nghttp2_data_provider source{};
  source.source.ptr = &call;
  source.read_callback = read_answer;
  nghttp2_submit_response(http_.get(), stream, headers.data(), headers.size(), &source);
}

void Session::send_messages(int32_t stream, Call& call) {
  if (!call.is_answered) {
    respond(stream, call, kAnswerHeaders);
  } else if (call.is_idle) {
    call.is_idle = false;
    nghttp2_session_resume_data(http_.get(), stream);
  }
}

// Says how long the next frame is; `send_answer` writes it, right afterwards.
ssize_t Session::read_answer(nghttp2_session* http, int32_t stream, uint8_t* /*room*/,
                             size_t length, uint32_t* flags, nghttp2_data_source* source,
                             void* self) {
  const Session& session = *static_cast<Session*>(self);
  if (session.out_->size() >= session.out_bytes_max_) return NGHTTP2_ERR_PAUSE;
  Call& call = *static_cast<Call*>(source->ptr);
  const size_t size = std::min(length, call.unsent.size());
  *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
  if (call.unsent.size() == size && call.end && call.json) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
  } else if (call.unsent.size() == size && call.end) {
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    const Trailers trailers(*call.end);
    nghttp2_submit_trailer(http, stream, trailers.headers.data(), trailers.count());
  } else if (size == 0) {
    call.is_idle = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  return static_cast<ssize_t>(size);
}

int Session::send_answer(nghttp2_session* /*http*/, nghttp2_frame* frame, const uint8_t* header,
                         size_t length, nghttp2_data_source* source, void* self) {
  Session& session = *static_cast<Session*>(self);
  session.out_->append(reinterpret_cast<const char*>(header), kHttp2FrameHeaderBytes);
  Call& call = *static_cast<Call*>(source->ptr);
  session.change_unsent(call, [&](MessageQueue& unsent) { unsent.take(length, *session.out_); });
  if (call.method == replica::EtcdMethod::kRangeStream && call.unsent.empty() && !call.end) {
    session.drained_.push_back(frame->hd.stream_id);
  }
  return 0;
}

void Session::end(int32_t stream, Call& call, EtcdStatus status) {
  if (call.json) return send_part(stream, call, call.json->end(std::move(status)));
  // Its client has asked to be told so, and goes on with another member.
  if (call.needs_leader && status == etcd::kLeaderChanged.status()) {
    status = etcd::kNoLeader.status();
  }
  service_.finished(call.method, status.code);
  status.text = status.text.substr(0, kStatusBytesMax);
  status.text.shrink_to_fit();
  call.end = std::move(status);
  if (call.is_answered || !call.unsent.empty()) {
    send_messages(stream, call);
    return;
  }
  // The only headers are the last ones.
  const Trailers trailers(*call.end);
  std::array<nghttp2_nv, kAnswerHeaders.size() + 2> headers{};
  const auto last = std::copy(kAnswerHeaders.begin(), kAnswerHeaders.end(), headers.begin());
  std::copy_n(trailers.headers.begin(), trailers.count(), last);
  nghttp2_submit_response(http_.get(), stream, headers.data(),
                          kAnswerHeaders.size() + trailers.count(), nullptr);
}

// The service may be in the middle of its own work: it hears of this later.
void Session::give_up(int32_t stream, Call& call, const etcd::Refusal& why) {
  if (call.is_awaited()) given_up_.push_back(stream);
  change_unsent(call, [](MessageQueue& unsent) { unsent.forget_unbegun(); });
  end(stream, call, why.status());
}

void Session::sent_frame(const nghttp2_frame& frame) {
  const int32_t stream = frame.hd.stream_id;
  if (frame.hd.type == NGHTTP2_GOAWAY && frame.goaway.error_code != NGHTTP2_NO_ERROR) {
    if (error_.empty() && !has_client_left_)
      error_ = nghttp2_http2_strerror(frame.goaway.error_code);
  }
  // A client that is still sending would go on for nothing.
  if ((frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) && ends_stream(frame) &&
      nghttp2_session_get_stream_remote_close(http_.get(), stream) == 0) {
    nghttp2_submit_rst_stream(http_.get(), NGHTTP2_FLAG_NONE, stream, NGHTTP2_NO_ERROR);
  }
}

void Session::closed_stream(int32_t stream) {
  Call* call = find(stream);
  if (call == nullptr) return;
  gathered_bytes_ -= call->gathered_bytes();
  forget_unsent(*call);
  if (call->is_awaited()) given_up_.push_back(stream);
  end_admission(stream, *call);
  calls_.erase(stream);
  if (waiting_count() > 0) drop_waiting_of_closed();
  regulate_windows();
}

void Session::go_away() {
  // The client may send later calls again elsewhere, so that nothing may be done for them here.
  has_gone_away_ = true;
  nghttp2_submit_goaway(http_.get(), NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(http_.get()), NGHTTP2_NO_ERROR,
                        nullptr, 0);
  waiting_.clear();
  waiting_renewals_.clear();
  waiting_bytes_ = 0;
  for (auto& [stream, call] : calls_) {
    const bool is_worked_on = call.is_given && !is_endless(*call.method);
    if (!call.end && !is_worked_on) give_up(stream, call, etcd::kStopped);
  }
}

void Session::end_streams_that_need_leader() {
  for (auto& [stream, call] : calls_) {
    if (call.needs_leader && !call.end && call.method && is_streaming(*call.method)) {
      give_up(stream, call, etcd::kNoLeader);
    }
  }
}

// A status would have to wait for the rest of a message. gRPC reports this reset as
// ResourceExhausted.
bool Session::reset_unread_watches() {
  bool has_reset = false;
  for (auto& [stream, call] : calls_) {
    if (call.method != replica::EtcdMethod::kWatch || call.unsent.empty() || !call.is_awaited())
      continue;
    nghttp2_submit_rst_stream(http_.get(), NGHTTP2_FLAG_NONE, stream, NGHTTP2_ENHANCE_YOUR_CALM);
    forget_unsent(call);
    call.end = EtcdStatus{etcd::kResourceExhausted, {}};
    service_.finished(call.method, call.end->code);
    given_up_.push_back(stream);
    has_reset = true;
  }
  return has_reset;
}

bool Session::ping() {
  nghttp2_submit_ping(http_.get(), NGHTTP2_FLAG_NONE, nullptr);
  return true;
}

void Session::forget_answers() {
  for (auto& [stream, call] : calls_) forget_unsent(call);
  converting_.clear();
}

bool Session::is_over() const {
  return is_broken_ || (nghttp2_session_want_read(http_.get()) == 0 &&
                        nghttp2_session_want_write(http_.get()) == 0);
}

}  // namespace topod::grpc
