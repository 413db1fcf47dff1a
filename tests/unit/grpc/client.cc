#include "tests/unit/grpc/client.h"

#include <algorithm>
#include <array>

#include "proto/base/check.h"
#include "proto/jute.h"

namespace topod::grpc {

namespace {

// No valid name of a host; so etcd's client 3.5.0 writes it, which some years of Vitess have.
constexpr std::string_view kAuthority = "#initially=[topod:2181]";

nghttp2_nv header_of(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

std::string framed(std::string_view message) {
  std::string bytes(1, '\0');
  JuteWriter(bytes).write_int(static_cast<int32_t>(message.size()));
  return bytes.append(message);
}

Client::Client() {
  nghttp2_session_callbacks* callbacks = nullptr;
  CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks,
      [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
         const uint8_t* value, size_t value_size, uint8_t, void* self) {
        static_cast<Client*>(self)
            ->heard_[frame->hd.stream_id]
            .headers[{reinterpret_cast<const char*>(name), name_size}]
            .assign(reinterpret_cast<const char*>(value), value_size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks, [](nghttp2_session* http, uint8_t, int32_t stream, const uint8_t* bytes,
                    size_t size, void* self) {
        auto& client = *static_cast<Client*>(self);
        client.heard_[stream].body.append(reinterpret_cast<const char*>(bytes), size);
        if (client.is_taking_) nghttp2_session_consume(http, stream, size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_frame_recv_callback(
      callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
        auto& client = *static_cast<Client*>(self);
        const bool is_answer = (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0;
        if (frame->hd.type == NGHTTP2_PING && is_answer) ++client.pongs_;
        if (frame->hd.type == NGHTTP2_GOAWAY) client.last_stream_ = frame->goaway.last_stream_id;
        return 0;
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](nghttp2_session*, int32_t stream, uint32_t error, void* self) {
        static_cast<Client*>(self)->heard_[stream].closed = error;
        return 0;
      });
  nghttp2_option* options = nullptr;
  CHECK(nghttp2_option_new(&options) == 0);
  nghttp2_option_set_no_auto_window_update(options, 1);
  nghttp2_session* http = nullptr;
  CHECK(nghttp2_session_client_new2(&http, callbacks, this, options) == 0);
  nghttp2_option_del(options);
  nghttp2_session_callbacks_del(callbacks);
  http_.reset(http);
  nghttp2_submit_settings(http, NGHTTP2_FLAG_NONE, nullptr, 0);
}

ssize_t Client::read_body(nghttp2_session*, int32_t stream, uint8_t* room, size_t length,
                          uint32_t* flags, nghttp2_data_source*, void* self) {
  Request& request = static_cast<Client*>(self)->requests_[stream];
  const size_t size = std::min(length, request.body.size());
  std::copy_n(request.body.begin(), size, room);
  request.body.erase(0, size);
  if (request.body.empty() && request.ends) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
  } else if (size == 0) {
    request.is_idle = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  return static_cast<ssize_t>(size);
}

int32_t Client::call(std::string_view path, std::string body, bool ends, std::string_view type) {
  std::vector headers{header_of(":method", "POST"),    header_of(":scheme", "http"),
                      header_of(":path", path),        header_of(":authority", kAuthority),
                      header_of("content-type", type), header_of("te", "trailers")};
  if (requires_leader_) headers.push_back(header_of("hasleader", "true"));
  return submit(headers, std::move(body), ends);
}

int32_t Client::http(std::string_view method, std::string_view path, std::string body,
                     std::string_view name, std::string_view value) {
  const std::array headers{header_of(":method", method), header_of(":scheme", "https"),
                           header_of(":path", path), header_of(":authority", "topod"),
                           header_of(name, value)};
  return submit(headers, std::move(body), true);
}

int32_t Client::submit(std::span<const nghttp2_nv> headers, std::string body, bool ends) {
  nghttp2_data_provider source{};
  source.read_callback = read_body;
  const int32_t stream = nghttp2_submit_request(http_.get(), nullptr, headers.data(),
                                                headers.size(), &source, nullptr);
  CHECK(stream > 0);
  requests_[stream] = {std::move(body), ends, false};
  return stream;
}

void Client::send(int32_t stream, std::string_view body, bool ends) {
  Request& request = requests_[stream];
  request.body += body;
  request.ends = ends;
  if (std::exchange(request.is_idle, false)) nghttp2_session_resume_data(http_.get(), stream);
}

void Client::cancel(int32_t stream) {
  nghttp2_submit_rst_stream(http_.get(), NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
}

void Client::ping(const uint8_t* payload) {
  nghttp2_submit_ping(http_.get(), NGHTTP2_FLAG_NONE, payload);
}

std::string Client::status(int32_t stream) {
  const auto& headers = heard_[stream].headers;
  const auto found = headers.find("grpc-status");
  return found == headers.end() ? "none" : found->second;
}

std::string Client::output() {
  std::string out;
  while (true) {
    const uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(http_.get(), &bytes);
    CHECK(size >= 0);
    if (size == 0) return out;
    out.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  }
}

void Client::receive(std::string_view bytes) {
  const ssize_t taken = nghttp2_session_mem_recv(
      http_.get(), reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  CHECK(taken >= 0);
}

void Client::talk_to(Session& server, size_t piece) {
  while (true) {
    const std::string said = output();
    for (size_t i = 0; i < said.size(); i += std::min(piece, said.size() - i)) {
      server.receive(std::string_view(said).substr(i, piece));
    }
    std::string answered;
    server.write(answered, SIZE_MAX);
    const bool goes_on = server.step();
    if (said.empty() && answered.empty() && !goes_on) return;
    receive(answered);
  }
}

}  // namespace topod::grpc
