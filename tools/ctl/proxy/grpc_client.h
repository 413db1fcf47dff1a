// Unary gRPC calls on one connection, one at a time, without a socket. One thread.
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
  // Returns false if the bytes are not HTTP/2, or if the server takes no further calls.
  [[nodiscard]] bool receive(std::string_view bytes);
  [[nodiscard]] std::string take_output();
  [[nodiscard]] std::optional<Response> take_response() { return std::exchange(response_, {}); }

 private:
  std::unique_ptr<nghttp2_session, void (*)(nghttp2_session*)> session_;
  bool has_failed_ = false;
  std::string request_;  // the part that has not been sent
  std::string body_;
  std::string status_;
  std::optional<Response> response_;
};

}  // namespace topod::ctl::proxy
