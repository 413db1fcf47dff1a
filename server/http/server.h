// A small HTTP/1.1 server, with or without TLS. One thread serves the connections of all its ports;
// port.h says who makes the answers.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "proto/base/worker.h"
#include "server/http/port.h"

namespace topod::http {

class Server {
 public:
  // `tokens`: null if nobody needs one.
  explicit Server(std::shared_ptr<Tokens> tokens = nullptr);
  // Waits until no handler is running; who has no answer by then gets none.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // For the acceptors.
  [[nodiscard]] asio::io_context& io() { return io_; }
  // At an acceptor that listens; returns its port.
  uint16_t serve(asio::ip::tcp::acceptor acceptor, Service service);

 private:
  const std::shared_ptr<Tokens> tokens_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  std::vector<std::unique_ptr<Port>> ports_;
  Worker worker_{"http"};
};

}  // namespace topod::http
