// What a connection of etcd's API is made of, whichever way the client speaks: bytes in, bytes out,
// and calls between them. One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/address.h"
#include "proto/etcd_status.h"
#include "proto/limits.h"
#include "server/replica/etcd/calls.h"

namespace topod::grpc {

// The first bytes of a client that speaks HTTP/2. Others begin with a word of HTTP/1.1.
inline constexpr std::string_view kHttp2 = "PRI ";
inline constexpr std::array<std::string_view, 3> kHttp1{"GET ", "HEAD", "POST"};

// Concurrent calls of one gRPC connection. etcd has no limit, and its clients keep one stream open
// for each context that watches. A stream with one watch takes about 1.4 kB.
inline constexpr uint32_t kCallsPerConnectionMax = 50'000;

// The longest request unless jute.maxbuffer is set. This is etcd's default.
inline constexpr size_t kEtcdRequestBytes = size_t{1'536} * 1024;
// Clients compare this text with etcd's, so only the server's log can name the setting.
inline constexpr etcd::Refusal kTooLarge{etcd::kInvalidArgument, "request is too large"};

struct SessionLimits {
  size_t message_bytes_max = kEtcdRequestBytes;
  // Answers that are not with the socket yet, beyond which no more is asked of the service.
  size_t unsent_pause_bytes = limits::kUnsentPauseBytes;
  uint32_t calls_max = kCallsPerConnectionMax;

  // Of a request in JSON, where base64 and the names of fields make a message longer.
  [[nodiscard]] size_t body_bytes_max() const { return 2 * message_bytes_max; }
};

// A session tells it of calls from within `receive`, `resume` and `step`. It never answers from
// within these functions.
class Service {
 public:
  virtual ~Service() = default;
  // The first message begins the call. False: no more is to be given until `resume`.
  virtual bool message(int32_t stream, replica::EtcdMethod method, std::string_view message) = 0;
  // No more messages will come, in a call that takes any number of them.
  virtual void ended(int32_t stream) = 0;
  // Nobody waits for this call's answer any more.
  virtual void cancelled(int32_t stream) = 0;
  // All responses of a RangeStream call so far have been written, so the next one is due.
  virtual void drained(int32_t /*stream*/) {}
  // The connection comes from `topoctl proxy`, which its client has reached at this address.
  virtual void proxied(const HostPort& /*proxy*/) {}
  // For stats: a call has got its status. No method: it is none that is served. The only one that
  // is also called from within `answer` and `go_away`.
  virtual void finished(std::optional<replica::EtcdMethod> /*method*/, int32_t /*code*/) {}
  // A call has arrived that requires a leader. True: it must be refused with "no leader".
  [[nodiscard]] virtual bool lacks_leader_for(replica::EtcdMethod /*method*/) { return false; }
  // The client has as many calls as it may. HTTP/2 makes it hold back the next until one ends.
  virtual void calls_limit_reached() {}
  // A call has been refused with `kTooLarge`.
  virtual void request_too_large() {}
  // GET /metrics. True: the answer will be the whole page. False: the client may not see it.
  virtual bool scrape(int32_t /*stream*/, const std::string& /*query*/, bool /*with_gzip*/) {
    return false;
  }
};

class ClientSession {
 public:
  virtual ~ClientSession() = default;

  virtual void receive(std::string_view bytes) = 0;
  // Appends what is to be sent until `out` holds about so many bytes.
  virtual void write(std::string& out, size_t bytes_max) = 0;
  // To be called after `receive` and `write`: tells of calls that nobody waits for any more, and
  // gives messages that have waited for room. True: the service has been told something.
  virtual bool step() = 0;
  // The work of `step` since the last call, in bytes that would take as long to send.
  [[nodiscard]] virtual size_t take_work_bytes() { return 0; }
  // The service takes messages again.
  virtual void resume() = 0;
  // Does nothing for a call that is over. Nothing follows an end.
  virtual void answer(int32_t stream, std::optional<replica::ClientBytes> message,
                      const std::optional<replica::EtcdStatus>& end) = 0;
  // Takes no new calls, and ends those that the service does not work on, or that would never end.
  virtual void go_away() = 0;
  // Ends the streams that require a leader with "no leader". Other calls keep waiting for their
  // result, because a write may still be committed.
  virtual void end_streams_that_need_leader() = 0;
  // Frees the unsent events of watch streams, and ends those streams with an error that their
  // client does not retry. Returns false if there are none.
  virtual bool reset_unread_watches() { return false; }
  // Asks the client whether it lives. False: it cannot be asked.
  virtual bool ping() = 0;
  // Must be called about twice a second. Returns true if it has produced output.
  virtual bool answer_held_ping() { return false; }
  // Whether the last response went to a script that may be reading until the connection closes.
  [[nodiscard]] virtual bool may_await_close() const { return false; }
  // The connection is gone, and nothing will be written any more: frees what was to be.
  virtual void forget_answers() = 0;

  // `write` would give something.
  [[nodiscard]] virtual bool has_output() const = 0;
  // The client has said what it must say first.
  [[nodiscard]] virtual bool is_greeted() const = 0;
  // Once all is written, the connection is to be closed.
  [[nodiscard]] virtual bool is_over() const = 0;
  // What the client has done wrong, if that ends the connection.
  [[nodiscard]] virtual const std::string& error() const = 0;
  // Requests that are incomplete, or that wait for the service.
  [[nodiscard]] virtual size_t request_bytes() const = 0;
  [[nodiscard]] virtual size_t unsent_bytes() const = 0;
  [[nodiscard]] virtual size_t unsent_bytes_of(int32_t /*stream*/) const { return unsent_bytes(); }
  // Of these, what takes memory for this session alone.
  [[nodiscard]] virtual size_t own_unsent_bytes() const = 0;
  // Without the events of watches: whoever reads these later goes on with other calls.
  [[nodiscard]] virtual size_t unsent_answers_bytes() const = 0;
  // The unsent responses of RangeStream calls, which `unsent_answers_bytes` leaves out.
  [[nodiscard]] virtual size_t unsent_page_bytes() const { return 0; }
  [[nodiscard]] virtual size_t calls() const = 0;
};

}  // namespace topod::grpc
