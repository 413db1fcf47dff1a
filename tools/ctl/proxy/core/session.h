// Carries the ZooKeeper session of one client over a series of connections to members, while the
// client stays connected. Pure: frames go in without their length, and come out with it.
//
// Resuming a session fences its old connection, so the outcome of every unanswered write is final
// from then on. Three rules keep those outcomes easy to tell:
//
// - A write waits for earlier reads, so that a repeated read never shows a later write.
// - A request that creates or deletes an ephemeral znode is the only write in flight.
// - A write is only sent to a member that has answered since the write arrived. A ping provides
//   that answer, so that few writes are lost in a member that has already gone silent.
//
// No write is applied behind a *lost* one, which is one whose outcome is unknown. The client hears
// of the loss only when it has stopped sending writes, and all writes up to then fail with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/records.h"
#include "tools/ctl/proxy/core/request.h"
#include "tools/ctl/proxy/core/watches.h"

namespace topod::ctl::proxy {

// A session with more watches and credentials than this does not move. The limit stays below that
// of a setWatches request.
inline constexpr size_t kSessionStateBytesMax = size_t{15} * 1024 * 1024;
// A request that breaks its connection, such as an oversized one, must not be sent for ever.
inline constexpr int kSendsMax = 3;
// The most writes that fail together while their client stays connected. Vitess's zk2 has at most
// this many requests in flight. A longer pipeline may continue in the client's own queue.
inline constexpr int kFailedWritesMax = 64;

class Session {
 public:
  enum class Event { kResumed, kWriteApplied, kWriteResent, kWriteUnknown };
  // The caller takes all three after each input.
  struct Output {
    std::string to_client;
    std::string to_server;
    std::vector<Event> events;
  };

  Session() = default;
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  void from_client(std::string_view frame);
  // A new connection to a member is open. Call this only after the client's first frame.
  void connected();
  void from_server(std::string_view frame);
  void disconnected();
  // A draining session sends no further requests on its connection, which can then be closed
  // without a loss.
  void set_draining(bool is_draining);
  // The client has stopped sending writes, so it gets the failures that were held back.
  void report_failures();

  [[nodiscard]] Output& output() { return output_; }
  // Once this is set, the caller sends `to_client` and closes both connections. The text is empty
  // if the server has ended the session in a way that the client knows of.
  [[nodiscard]] const std::optional<std::string>& close_reason() const { return close_reason_; }
  [[nodiscard]] bool has_connect_request() const { return !connect_request_.empty(); }
  [[nodiscard]] bool is_serving() const { return phase_ == Phase::kServing; }
  [[nodiscard]] bool is_drained() const { return is_draining_ && sent_.empty(); }
  // Returns whether another member could take the session while its client stays connected.
  [[nodiscard]] bool can_move() const;
  // The number of failed writes that wait for `report_failures`.
  [[nodiscard]] int held_failures() const { return held_failures_; }
  // 0 until the client has its connect response.
  [[nodiscard]] int32_t timeout_ms() const { return timeout_ms_; }
  // The memory of unanswered requests. The caller stops reading from the client when it is large.
  [[nodiscard]] size_t pending_bytes() const;
  // 0 while the client waits for a new session.
  [[nodiscard]] int64_t id() const { return id_; }
  [[nodiscard]] const std::string& password() const { return password_; }

 private:
  enum class Phase { kDisconnected, kConnecting, kRestoring, kServing };
  using Handler = std::function<void(ErrorCode, JuteReader&)>;

  struct Request {
    RequestHeader header;
    std::string body;
    RequestKind kind = RequestKind::kRepeatable;
    Handler handler = {};      // only the proxy's own requests have one
    uint64_t number = 0;       // counts the client's requests
    int sends = 0;             // how many connections it was sent on
    bool is_in_doubt = false;  // a write that was sent on a connection that broke
    bool has_failed = false;   // a write that is lost, or has arrived behind a lost one
    // Of a create, the last zxid before it was sent. Of a delete, the czxid of its znode.
    int64_t zxid = 0;
    bool is_own = false;  // it deletes an ephemeral znode of this session
    [[nodiscard]] OpCode op() const { return static_cast<OpCode>(header.op); }
  };

  void connect_answered(std::string_view frame);
  void restore();
  void serve();
  void answered(const ReplyHeader& header, std::string_view frame, JuteReader& in);
  void remember(const Request& request, ErrorCode error);
  void advance();
  [[nodiscard]] bool prepare(Request& next);
  void find_owner(Request& removal);
  void settle_create(Request& create);
  void settle_delete(Request& removal);
  void settled(Event outcome, std::string_view body = {});
  void fail_write(Request& request);
  [[nodiscard]] bool may_fail(Request& write);
  void reply_to_first(ErrorCode error, std::string_view body = {});
  void send(Request request);
  void send_ping();
  void ask(OpCode op, std::string body, Handler handler);
  void ask_stat(std::string_view path, std::function<void(ErrorCode, const Stat&)> handler);
  void pin(std::string reason);
  void close(std::string reason);

  Output output_;
  Phase phase_ = Phase::kDisconnected;
  std::optional<std::string> close_reason_;
  std::optional<std::string> pin_reason_;  // the close reason for the next disconnect

  std::string connect_request_;  // the client's
  int connect_sends_ = 0;
  bool is_open_ = false;  // the client has its connect response
  int64_t id_ = 0;
  std::string password_;
  int32_t timeout_ms_ = 0;
  int64_t zxid_ = 0;  // the client has had all events up to this one
  bool has_ephemerals_ = false;
  bool needs_stored_members_ = false;  // the client is topoctl, and may write the members back
  Watches watches_;
  std::vector<std::string> credentials_;  // bodies of the auth requests that succeeded
  size_t credential_bytes_ = 0;
  // Events that the client's own setWatches has fired before its reply.
  std::vector<std::pair<EventType, std::string>> early_events_;

  std::deque<Request> waiting_;  // not sent on this connection yet
  std::deque<Request> sent_;     // unanswered; the server answers in this order
  std::deque<bool> pings_;       // unanswered, and true if the client's; they overtake requests
  bool has_own_ping_ = false;
  bool is_draining_ = false;
  int held_failures_ = 0;
  size_t request_bytes_ = 0;
  uint64_t last_number_ = 0;
  uint64_t heard_number_ = 0;  // `last_number_` when the server last answered
};

}  // namespace topod::ctl::proxy
