// A session of this server with itself, by the operator's socket. So what a thread of the server
// reads and writes takes the way of every client's request, through a quorum. Each call waits, for
// a limited time; one thread, which is not the loop's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "proto/codes.h"
#include "proto/frame.h"

namespace topod::server {

class OwnSession {
 public:
  // kConnectionLoss: there was no answer.
  template <class T>
  using Answer = tl::expected<T, ErrorCode>;
  struct Node {
    std::string data;
    int32_t version = 0;
  };

  explicit OwnSession(const std::string& socket_path);
  ~OwnSession();
  OwnSession(const OwnSession&) = delete;
  OwnSession& operator=(const OwnSession&) = delete;

  // As it is after all that the ensemble has acknowledged.
  [[nodiscard]] Answer<Node> get(std::string_view path);
  [[nodiscard]] Answer<void> set(std::string_view path, std::string_view data, int32_t version);

 private:
  template <class Request>
  [[nodiscard]] Answer<std::string_view> call(OpCode op, const Request& request);
  // The answer is valid until the next one.
  [[nodiscard]] Answer<std::string_view> exchange(std::string_view payload);

  int socket_ = -1;
  int32_t xid_ = 0;
  FrameReader frames_{limits::kMaxSetWatchesFrameBytes};
};

}  // namespace topod::server
