#include "tools/ctl/proxy/grpc_client.h"

#include <nghttp2/nghttp2.h>

#include <array>

#include "proto/base/check.h"
#include "proto/jute.h"

namespace topod::ctl::proxy {

namespace {

// A compression flag and a length precede each message.
constexpr size_t kGrpcPrefixBytes = 5;

std::string_view text_of(const uint8_t* bytes, size_t length) {
  return {reinterpret_cast<const char*>(bytes), length};
}

// nghttp2 copies the strings, and does not change them.
nghttp2_nv header_of(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

GrpcClient::GrpcClient() : session_(nullptr, nghttp2_session_del) {
  nghttp2_session_callbacks* callbacks = nullptr;
  CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks,
      [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_length,
         const uint8_t* value, size_t value_length, uint8_t, void* self) {
        if (text_of(name, name_length) != "grpc-status") return 0;
        static_cast<GrpcClient*>(self)->call_of(frame->hd.stream_id).status =
            text_of(value, value_length);
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks,
      [](nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t length, void* self) {
        static_cast<GrpcClient*>(self)->received_data(id, text_of(bytes, length));
        return 0;
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](nghttp2_session*, int32_t id, uint32_t, void* self) {
        static_cast<GrpcClient*>(self)->closed(id);
        return 0;
      });
  nghttp2_session* session = nullptr;
  CHECK(nghttp2_session_client_new(&session, callbacks, this) == 0);
  nghttp2_session_callbacks_del(callbacks);
  session_.reset(session);
  const nghttp2_settings_entry no_push{NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
  CHECK(nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, &no_push, 1) == 0);
}

void GrpcClient::call(std::string_view path, std::string_view message) {
  submit(unary_, path, message);
}

void GrpcClient::subscribe(std::string_view path) { submit(subscription_, path, ""); }

void GrpcClient::submit(Call& call, std::string_view path, std::string_view message) {
  call.request.assign(1, '\0');
  JuteWriter(call.request).write_buffer(message);
  const std::array headers = {header_of(":method", "POST"),
                              header_of(":scheme", "http"),
                              header_of(":authority", "topod"),
                              header_of(":path", path),
                              header_of("content-type", "application/grpc"),
                              header_of("te", "trailers")};
  nghttp2_data_provider body{};
  body.read_callback = [](nghttp2_session*, int32_t id, uint8_t* out, size_t room, uint32_t* flags,
                          nghttp2_data_source*, void* self) {
    std::string& request = static_cast<GrpcClient*>(self)->call_of(id).request;
    const size_t length = request.copy(reinterpret_cast<char*>(out), room);
    if (request.erase(0, length).empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(length);
  };
  call.id = nghttp2_submit_request(session_.get(), nullptr, headers.data(), headers.size(), &body,
                                   nullptr);
  has_failed_ |= call.id < 0;
}

void GrpcClient::received_data(int32_t id, std::string_view bytes) {
  std::string& body = call_of(id).body;
  if (body.size() <= kGrpcResponseBytesMax) body += bytes;
  while (id == subscription_.id && body.size() >= kGrpcPrefixBytes) {
    JuteReader in(std::string_view(body).substr(1));
    const auto message = in.read_buffer();
    if (!in.ok()) return;
    update_ = Response{"", std::string(message.value_or(""))};
    body.erase(0, body.size() - in.remaining());
  }
}

void GrpcClient::closed(int32_t id) {
  const bool is_unary = id != subscription_.id;
  const Call call = std::exchange(call_of(id), {});
  Response& response = (is_unary ? response_ : update_).emplace(Response{call.status, {}});
  const bool is_whole =
      call.body.size() >= kGrpcPrefixBytes && call.body.size() <= kGrpcResponseBytesMax;
  if (is_unary && call.status == "0" && is_whole)
    response.message = call.body.substr(kGrpcPrefixBytes);
}

bool GrpcClient::receive(std::string_view bytes) {
  const auto* data = reinterpret_cast<const uint8_t*>(bytes.data());
  return !has_failed_ && nghttp2_session_mem_recv(session_.get(), data, bytes.size()) >= 0 &&
         nghttp2_session_check_request_allowed(session_.get()) != 0;
}

std::string GrpcClient::take_output() {
  std::string output;
  const uint8_t* bytes = nullptr;
  for (ssize_t length = 0; (length = nghttp2_session_mem_send(session_.get(), &bytes)) > 0;) {
    output += text_of(bytes, static_cast<size_t>(length));
  }
  return output;
}

}  // namespace topod::ctl::proxy
