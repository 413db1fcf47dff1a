#include "server/http/server.h"

#include <utility>

#include <asio/post.hpp>

namespace topod::http {

Server::Server(std::shared_ptr<Tokens> tokens) : tokens_(std::move(tokens)) {
  worker_.post([this] { io_.run(); });
}

Server::~Server() {
  for (const auto& port : ports_) port->stop_answering();
  io_.stop();
  worker_.stop();
}

uint16_t Server::serve(asio::ip::tcp::acceptor acceptor, Service service) {
  asio::error_code ignored;
  const uint16_t port = acceptor.local_endpoint(ignored).port();
  ports_.push_back(std::make_unique<Port>(std::move(acceptor), std::move(service), tokens_.get()));
  asio::post(io_, [added = ports_.back().get()] { added->start(); });
  return port;
}

}  // namespace topod::http
