// gRPC on one connection, without a socket: one unary call at a time, and one subscription, which
// is a call with a stream of responses. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

struct nghttp2_session;

namespace topod::ctl::proxy {

// A longer response is discarded, and its call fails.
inline constexpr size_t kGrpcResponseBytesMax = size_t{4} * 1024 * 1024;

class GrpcClient {
 public:
  struct Response {
    std::string status;                  // the trailer grpc-status
    std::optional<std::string> message;  // only if the call has succeeded
  };

  GrpcClient();
  GrpcClient(const GrpcClient&) = delete;
  GrpcClient& operator=(const GrpcClient&) = delete;

  void call(std::string_view path, std::string_view message);
  // Starts the subscription, with an empty request.
  void subscribe(std::string_view path);
  // Returns false if the bytes are not HTTP/2, or if the server takes no further calls.
  [[nodiscard]] bool receive(std::string_view bytes);
  [[nodiscard]] std::string take_output();
  [[nodiscard]] std::optional<Response> take_response() { return std::exchange(response_, {}); }
  [[nodiscard]] bool is_subscribed() const { return subscription_.id != 0; }
  // Returns the latest response of the subscription, or its status without a message if it has
  // ended.
  [[nodiscard]] std::optional<Response> take_update() { return std::exchange(update_, {}); }

 private:
  struct Call {
    int32_t id = 0;
    std::string request;  // the part that has not been sent
    std::string body;
    std::string status;
  };

  void submit(Call& call, std::string_view path, std::string_view message);
  [[nodiscard]] Call& call_of(int32_t id) {
    return id == subscription_.id ? subscription_ : unary_;
  }
  void received_data(int32_t id, std::string_view bytes);
  void closed(int32_t id);

  std::unique_ptr<nghttp2_session, void (*)(nghttp2_session*)> session_;
  bool has_failed_ = false;
  Call unary_;
  Call subscription_;
  std::optional<Response> update_;
  std::optional<Response> response_;
};

}  // namespace topod::ctl::proxy
