// One port of the HTTP server: accepts connections, says who may ask what, and has the answers made
// on threads of its own, so that slow ones hold up neither the connections nor the other ports.
// The server's thread only, but for the constructor and what is said otherwise.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/worker.h"
#include "server/http/answer.h"
#include "server/http/connection.h"
#include "server/http/request.h"
#include "server/http/tokens.h"
#include "server/system/logging.h"
#include "server/tls/port_keys.h"

namespace topod::http {

// At this number of connections, a port closes the oldest one that awaits no response. Idle
// connections from browsers and port scanners therefore delay no probe and no scrape.
inline constexpr size_t kConnectionsMax = 64;

struct Service {
  using Handler = std::function<Answer(const Request&)>;

  Handler handler = {};                           // called on so many threads at a time
  size_t threads = 1;                             // further requests wait
  std::shared_ptr<tls::PortKeys> keys = nullptr;  // null: TLS is not spoken
  bool needs_tls = false;                         // else plain requests are answered, too
  bool needs_certificate = false;                 // or a token, if there are any
  Timeouts timeouts = {};
  size_t body_bytes_max = 0;          // of POST; 0: only GET and HEAD are served
  std::string_view method_hint = {};  // appended to the refusal of another method
};

class Port {
 public:
  // `acceptor` listens already. `tokens`: null if there are none; else whoever has no certificate
  // needs one of them.
  Port(asio::ip::tcp::acceptor acceptor, Service service, Tokens* tokens);
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  void start();
  // Any thread. Waits until no handler runs, and none will run any more.
  void stop_answering() { workers_.stop(); }

  // For its connections.
  void ask(std::shared_ptr<Connection> who, Request request);
  // For the next piece of an answer that goes on.
  void ask_more(std::shared_ptr<Connection> who, decltype(Answer::more) more);
  void closed(const Connection& connection);
  [[nodiscard]] const Timeouts& timeouts() const { return service_.timeouts; }
  [[nodiscard]] std::string_view method_hint() const { return service_.method_hint; }
  [[nodiscard]] size_t body_bytes_max() const { return service_.body_bytes_max; }
  // For one more session; null: the port does not speak TLS.
  [[nodiscard]] tls::ContextPtr tls_context() const;
  void note_failed_tls(const std::string& peer, const std::string& why);

 private:
  void accept();
  void accepted(asio::ip::tcp::socket socket);
  void accept_later();
  void schedule_log_summary();
  [[nodiscard]] bool has_room();
  // Whether the certificate of this session is still trusted, and not revoked.
  [[nodiscard]] bool trusts(const tls::Session& session) const;
  // Adds the client's credentials to the request. Returns the refusal if they are not enough.
  [[nodiscard]] std::optional<Answer> authenticate(const Connection& who, Request& request);

  asio::ip::tcp::acceptor acceptor_;
  asio::ip::tcp::endpoint peer_;  // of the connection that is being accepted
  asio::steady_timer pause_;
  asio::steady_timer log_timer_;
  const Service service_;
  Tokens* const tokens_;
  system::RateLimitedLog log_{"http"};
  std::vector<std::shared_ptr<Connection>> connections_;  // the oldest first
  Worker workers_;
};

}  // namespace topod::http
