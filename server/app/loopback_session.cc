#include "server/app/loopback_session.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <utility>

#include "proto/base/local_socket.h"
#include "proto/records.h"

namespace topod::server {

namespace {
constexpr int32_t kPatienceS = 15;
}  // namespace

LoopbackSession::LoopbackSession(const std::string& socket_path)
    : socket_(connect_locally(socket_path).value_or(-1)) {
  const timeval patience{kPatienceS, 0};
  fcntl(socket_, F_SETFL, 0);
  setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  std::string request;
  JuteWriter out(request);
  ConnectRequest{.timeout_ms = kPatienceS * 1'000, .password = ""}.write(out);
  static_cast<void>(exchange(request));  // the first call finds out
}

LoopbackSession::~LoopbackSession() {
  static_cast<void>(call(OpCode::kCloseSession, PathRequest{}));
  if (socket_ >= 0) close(socket_);
}

LoopbackSession::Answer<LoopbackSession::Node> LoopbackSession::get(std::string_view path) {
  if (const auto synced = call(OpCode::kSync, PathRequest{path}); !synced) {
    return tl::unexpected(synced.error());
  }
  return call(OpCode::kGetData, PathWatchRequest{path}).map([](std::string_view reply) {
    JuteReader in(reply);
    const std::string_view data = in.read_buffer().value_or("");
    Stat stat;
    stat.read(in);
    return Node{std::string(data), stat.version};
  });
}

LoopbackSession::Answer<void> LoopbackSession::set(std::string_view path, std::string_view data,
                                                   int32_t version) {
  return call(OpCode::kSetData, SetDataRequest{path, data, version}).map([](std::string_view) {});
}

template <class Request>
LoopbackSession::Answer<std::string_view> LoopbackSession::call(OpCode op, const Request& request) {
  std::string payload;
  JuteWriter out(payload);
  RequestHeader{++xid_, static_cast<int32_t>(op)}.write(out);
  request.write(out);
  const auto reply = exchange(payload);
  if (!reply) return reply;
  JuteReader in(*reply);
  ReplyHeader header;
  header.read(in);
  if (header.error != ErrorCode::kOk) return tl::unexpected(header.error);
  return in.rest();
}

LoopbackSession::Answer<std::string_view> LoopbackSession::exchange(std::string_view payload) {
  std::string frame;
  JuteWriter(frame).write_buffer(payload);
  bool goes_on = send(socket_, frame.data(), frame.size(), MSG_NOSIGNAL) == std::ssize(frame);
  while (goes_on) {
    const FrameReader::Next next = frames_.next();
    if (next.verdict == FrameReader::Verdict::kFrame) return next.frame;
    const std::span<char> room = frames_.writable(limits::kReadChunkBytes);
    const ssize_t count = recv(socket_, room.data(), room.size(), 0);
    goes_on = count > 0 && next.verdict == FrameReader::Verdict::kNeedMore;
    if (goes_on) frames_.filled(static_cast<size_t>(count));
  }
  if (socket_ >= 0) close(std::exchange(socket_, -1));
  return tl::unexpected(ErrorCode::kConnectionLoss);
}

}  // namespace topod::server
