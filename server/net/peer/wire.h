// The bytes of one connection between members, between the frames that are said and what travels:
// the same bytes, or TLS around them. An accepted connection begins without; its first byte tells.
//
// No socket, clock or thread; one thread at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/net/peer/frame.h"
#include "server/net/peer/handshake.h"
#include "server/tls/session.h"

namespace topod::net {

class PeerWire {
 public:
  // Of the stream; frames that came before its end count.
  using Status = tls::Session::Status;

  // Room for at least `bytes_min` bytes from the network; then, how many it gave.
  [[nodiscard]] std::span<char> writable(size_t bytes_min);
  Status received(size_t bytes);
  // The next frame of what was received.
  [[nodiscard]] PeerFrameReader::Next next();
  void set_payload_bytes_max(size_t bytes) { reader_.set_payload_bytes_max(bytes); }

  // Whether the other end has begun with TLS, which frames never look like. To be asked before the
  // first frame.
  [[nodiscard]] bool is_asked_for_tls() const;
  // From now on inside this session, which takes what has arrived. What was said and is not with
  // the network yet goes out inside, too.
  Status encrypt(std::unique_ptr<tls::Session> session);
  // Null: without TLS.
  [[nodiscard]] const tls::Session* session() const { return session_.get(); }

  // Frames to be sent.
  void say(std::string_view frames) { said_.append(frames); }
  // For a frame that is made in its place.
  [[nodiscard]] std::string& said() { return said_.bytes(); }
  // What the network is to get next; empty: nothing more for now. Then, how much of it went out.
  [[nodiscard]] std::string_view output();
  void sent(size_t bytes);
  [[nodiscard]] size_t queued_bytes() const { return said_.size() + encrypted_.size(); }
  void drop_output();

 private:
  // Bytes that are added at the end and leave at the front.
  class Queue {
   public:
    [[nodiscard]] std::string& bytes() { return bytes_; }
    void append(std::string_view bytes) { bytes_ += bytes; }
    [[nodiscard]] std::string_view rest() const { return std::string_view(bytes_).substr(left_); }
    [[nodiscard]] size_t size() const { return bytes_.size() - left_; }
    void take(size_t count);
    void clear();

   private:
    std::string bytes_;
    size_t left_ = 0;  // bytes that have left and are still in the string
  };

  Status decrypt(std::string_view bytes);

  PeerFrameReader reader_{kMaxHandshakeFrameBytes};
  bool is_begun_ = false;  // frames have been asked for
  Queue said_;
  // With TLS.
  std::unique_ptr<tls::Session> session_;
  Queue encrypted_;
  std::vector<char> input_;
  std::string plaintext_;
};

}  // namespace topod::net
