// A connection of ZooKeeper's protocol: turns bytes into frames and writes replies. Reads until
// told to pause; writes what is short at once, and what is long in turn with the other connections.
// Of requests it knows only the length, and that a connection may begin with a four-letter word.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "proto/frame.h"
#include "proto/ids.h"
#include "server/loop/interfaces.h"
#include "server/net/client/socket.h"
#include "server/net/client/wire.h"

namespace topod::net {

class ClientConnection final : public ClientSocket {
 public:
  ClientConnection(ClientListener& listener, ConnectionId id, ClientWire wire, std::string address,
                   uint16_t port, int64_t now_ms);

  // `plaintext` has been read already.
  void start(std::string_view plaintext = {});
  void send(replica::ClientBytes& bytes);
  void resume();
  void resume_reading() override;
  void stop_reading() override { draining_ = true; }
  void close_after_sending() override;
  [[nodiscard]] std::optional<std::string> overdue(int64_t now_ms) override;
  // Called as often. True: requests are not read, but that is not because the client is dead: it
  // takes its replies, or there are none to take and only the server is busy (for a limited time).
  [[nodiscard]] bool lives_unread(int64_t now_ms);
  // Much is unsent, and the client has taken nothing for a while.
  [[nodiscard]] bool has_stalled(int64_t now_ms) const;
  void drop() override;
  void tell_closed(std::string_view reason) override;

  [[nodiscard]] loop::ClientSocket describe() const override;
  [[nodiscard]] size_t unsent_bytes() const override { return out_.size() + wire_.unsent_bytes(); }
  [[nodiscard]] size_t own_unsent_bytes() const override {
    return out_.own_size() + wire_.unsent_bytes();
  }

 private:
  void read();
  void receive() override;
  void process_frames();
  // True: the next request has to wait, for its address has asked for too much.
  [[nodiscard]] bool must_slow_down();
  // True: the rest of a large frame has to wait until the large frames of others are through.
  [[nodiscard]] bool must_wait_for_memory();
  void note_buffer(size_t bytes);
  // True: the first bytes were a word and have been dealt with.
  [[nodiscard]] bool process_word();
  // The first bytes begin a TLS handshake.
  void begin_tls();
  // False: too much is unsent, and the connection has been closed for it.
  bool settle_unsent();
  // So much is unsent that no more requests should be read.
  [[nodiscard]] bool over_pause_mark() const;
  void bad_frame(int32_t length);
  void begin_writing();
  size_t write(size_t bytes_max);
  size_t resume_sending(size_t bytes_max) override;
  // Whether the client's machine has acknowledged anything since the last call.
  [[nodiscard]] bool has_taken_more(int64_t now_ms);

  // Since when requests are not read and all replies are sent, as noticed by `lives_unread`.
  int64_t paused_since_ms_ = -1;
  uint64_t taken_ = 0;  // of what was written, acknowledged by the client's machine when last asked
  int64_t took_ms_ = 0;  // when it was last known to take some

  // Of a long answer to a four-letter command. A piece is produced when the last one is sent.
  std::function<bool(std::string&)> rest_of_answer_;

  FrameReader reader_;
  size_t read_bytes_;  // asked of the kernel at a time; grows with what comes
  size_t noted_buffer_bytes_ = 0;
  size_t reserved_bytes_ = 0;  // for a large frame, until the connection is read again after it
  bool is_in_large_frame_ = false;

  bool any_frame_ = false;       // the first bytes have been seen
  bool is_noted_plain_ = false;  // where TLS is spoken, too
  bool four_letter_ = false;
  bool paused_ = false;       // by the handler or by unsent bytes
  bool slowed_down_ = false;  // its address asks for too much
  bool is_late_ = false;      // the next request has waited for that
  bool draining_ = false;     // the server stops: nothing new is read
};

}  // namespace topod::net
