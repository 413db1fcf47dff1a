// A client session of this server with itself, over the operator socket. Its reads and writes take
// the same path as those of any client, through a quorum. Each call blocks, with a timeout. For one
// thread, which must not be the event loop's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "proto/codes.h"
#include "proto/frame.h"

namespace topod::server {

class LoopbackSession {
 public:
  // kConnectionLoss: there was no answer.
  template <class T>
  using Answer = tl::expected<T, ErrorCode>;
  struct Node {
    std::string data;
    int32_t version = 0;
  };

  explicit LoopbackSession(const std::string& socket_path);
  ~LoopbackSession();
  LoopbackSession(const LoopbackSession&) = delete;
  LoopbackSession& operator=(const LoopbackSession&) = delete;

  // A linearizable read.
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
