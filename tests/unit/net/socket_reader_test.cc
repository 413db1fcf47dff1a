// A reader that never reads an empty socket must still see all input, and the end of the stream.
#include "server/net/socket_reader.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <array>
#include <string>

#include <asio/io_context.hpp>
#include <asio/write.hpp>

namespace topod::net {
namespace {

class SocketReading : public testing::Test {
 protected:
  SocketReading() {
    asio::ip::tcp::acceptor acceptor(io_, {asio::ip::address_v4::loopback(), 0});
    client_.connect(acceptor.local_endpoint());
    acceptor.accept(server_);
    read_on();
    io_.poll();
    reads_ = 0;
  }
  void read_on() {
    reader_.wait(server_, [this] {
      std::array<char, 4> room{};
      ++reads_;
      received_.append(room.data(), reader_.read(server_, room, error_));
      if (!error_) read_on();
    });
  }
  void send(const std::string& bytes) { asio::write(client_, asio::buffer(bytes)); }
  // Runs the reader once the kernel has this event.
  void run_after(short event) {
    pollfd awaited{server_.native_handle(), event, 0};
    ASSERT_EQ(poll(&awaited, 1, 60'000), 1);
    io_.poll();
  }

  asio::io_context io_;
  asio::ip::tcp::socket client_{io_};
  asio::ip::tcp::socket server_{io_};
  SocketReader reader_;
  std::string received_;
  asio::error_code error_;
  int reads_ = 0;
};

TEST_F(SocketReading, EachArrivalTakesOnlyTheReadsThatItsSizeNeeds) {
  for (const char* bytes : {"ab", "cdef", "ghijk"}) {
    send(bytes);
    run_after(POLLIN);
  }
  EXPECT_EQ(received_, "abcdefghijk");
  EXPECT_EQ(reads_, 4);
}

TEST_F(SocketReading, AnEndThatArrivesWithTheLastBytesIsSeen) {
  send("ab");
  client_.close();
  run_after(POLLRDHUP);
  EXPECT_EQ(received_, "ab");
  EXPECT_EQ(error_, asio::error::eof);
}

TEST_F(SocketReading, AResetThatArrivesWithTheLastBytesIsSeen) {
  send("ab");
  client_.set_option(asio::socket_base::linger(true, 0));
  client_.close();
  run_after(POLLRDHUP);
  EXPECT_EQ(error_, asio::error::connection_reset);
}

}  // namespace
}  // namespace topod::net
