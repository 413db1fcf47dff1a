#include "tools/client/four_letter.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <utility>

#include <asio/connect.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>

#include "tools/client/core/tls_end.h"
#include "tools/client/local_link.h"

namespace topod::client {

namespace {

// One question to one server. The handlers take turns: something is sent, then something read.
class Inquiry {
 public:
  Inquiry(const Address& server, std::string_view word, const Tls* tls)
      : server_(server), tls_(tls), unsent_(word), resolver_(io_), socket_(io_) {}

  tl::expected<std::string, std::string> run(std::chrono::milliseconds timeout) {
    if (server_.is_local()) {
      if (!fails("connect", open_local_link(socket_, server_.host))) send();
    } else {
      resolver_.async_resolve(server_.host, server_.port,
                              [this](asio::error_code error, auto endpoints) {
                                if (!fails("resolve", error)) connect(endpoints);
                              });
    }
    io_.run_for(timeout);
    if (!trouble_) trouble_ = is_connecting_ ? "connect: timed out" : "timed out";
    if (!trouble_->empty()) return tl::unexpected(server_.text() + ": " + *trouble_);
    return std::move(answer_);
  }
  [[nodiscard]] bool is_refused() const { return is_refused_; }

 private:
  bool fails(const char* what, asio::error_code error) {
    if (error) trouble_ = std::string(what) + ": " + error.message();
    return static_cast<bool>(error);
  }

  void connect(const asio::ip::tcp::resolver::results_type& endpoints) {
    is_connecting_ = true;
    asio::async_connect(socket_, endpoints, [this](asio::error_code error, const auto&) {
      is_connecting_ = false;
      if (fails("connect", error)) return;
      if (tls_ != nullptr) {
        end_ = tls_->begin(server_.host);
        end_->send(std::exchange(unsent_, {}));
      }
      send();
    });
  }

  void send() {
    if (end_) unsent_.swap(end_->output());
    asio::async_write(socket_, asio::buffer(unsent_), [this](asio::error_code error, size_t) {
      if (fails("send", error)) return;
      unsent_.clear();
      receive();
    });
  }

  void receive() {
    socket_.async_read_some(asio::buffer(piece_), [this](asio::error_code error, size_t bytes) {
      const std::string_view piece(piece_.data(), bytes);
      const bool goes_on = !end_ || end_->receive(piece, answer_);
      if (!end_) answer_ += piece;
      const bool is_over = !goes_on || error == asio::error::eof;
      if (end_ && (end_->has_failed() || ((is_over || error) && !end_->has_answered()))) {
        const TlsEnd::Ending ending = end_->ending();
        trouble_ = ending.why;
        is_refused_ = ending.is_refused;
        // It tells the server why.
        asio::error_code ignored;
        socket_.write_some(asio::buffer(end_->output()), ignored);
      } else if (is_over) {
        trouble_ = !end_ && is_tls(answer_) ? why_unanswered(answer_) : "";
      } else if (!fails("receive", error)) {
        send();
      }
    });
  }

  const Address server_;
  const Tls* const tls_;
  std::string unsent_;
  std::string answer_;
  std::optional<std::string> trouble_;  // empty: it went well
  bool is_connecting_ = false;
  bool is_refused_ = false;
  std::array<char, 16'384> piece_{};
  std::unique_ptr<TlsEnd> end_;
  asio::io_context io_;
  asio::ip::tcp::resolver resolver_;
  asio::ip::tcp::socket socket_;
};

}  // namespace

tl::expected<std::string, std::string> four_letter_word(const Address& server,
                                                        std::string_view word,
                                                        std::chrono::milliseconds timeout,
                                                        const Tls* tls, bool* is_refused) {
  Inquiry inquiry(server, word, tls);
  auto answer = inquiry.run(timeout);
  if (is_refused != nullptr) *is_refused = inquiry.is_refused();
  return answer;
}

}  // namespace topod::client
