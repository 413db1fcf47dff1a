// The TLS handshakes of clients, on threads of their own: each takes about a millisecond, and when
// a server comes back thousands of clients do, too. Called on the loop's thread, which also hears
// of the results.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "proto/base/worker.h"
#include "server/net/client/handshake.h"
#include "server/net/client/refusal_log.h"
#include "server/net/failed_handshakes.h"
#include "server/system/logging.h"

namespace topod::net {

class ClientHandshakes {
 public:
  // Called once for each that was begun; without a session it has failed, which is logged already.
  using Ended = std::function<void(HandshakeResult result)>;

  ClientHandshakes(asio::io_context& loop, const ClientTls& tls, loop::ClientPortStats& stats,
                   Ended ended);
  ~ClientHandshakes() { stop(); }
  ClientHandshakes(const ClientHandshakes&) = delete;
  ClientHandshakes& operator=(const ClientHandshakes&) = delete;

  void begin(asio::ip::tcp::socket socket, NewClient client);
  // Closes those that are under way and ends the threads.
  void stop();
  // To be called now and then.
  void tick(int64_t now_ms) { log_.tick(now_ms); }

 private:
  struct Thread {
    explicit Thread(const ClientTls& tls) : queue(io, tls) {}
    asio::io_context io{1};
    ClientHandshakeQueue queue;
    asio::executor_work_guard<asio::io_context::executor_type> work{io.get_executor()};
    Worker worker{"tls-handshake"};
  };

  void ended(HandshakeResult result);
  void note_failure(const HandshakeResult& result);

  asio::io_context& loop_;
  const ClientTls& tls_;
  loop::ClientPortStats& stats_;
  Ended ended_;
  FailedHandshakes failed_;
  RefusalLog refusals_;
  system::RateLimitedLog log_{"client"};
  std::vector<std::unique_ptr<Thread>> threads_;
  size_t next_ = 0;  // thread
};

}  // namespace topod::net
