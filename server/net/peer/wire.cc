#include "server/net/peer/wire.h"

#include <algorithm>
#include <utility>

namespace topod::net {

namespace {
// Encrypted at a time: what the network does not take stays as it is, and costs nothing yet.
constexpr size_t kEncryptBytes = size_t{256} * 1024;
// A longer queue is given back when it is empty.
constexpr size_t kKeepBytes = size_t{1} * 1024 * 1024;
}  // namespace

void PeerWire::Queue::take(size_t count) {
  left_ += count;
  if (left_ == bytes_.size()) {
    clear();
  } else if (left_ > bytes_.size() / 2) {  // moves less than has left
    bytes_.erase(0, left_);
    left_ = 0;
  }
}

void PeerWire::Queue::clear() {
  bytes_.clear();
  left_ = 0;
  if (bytes_.capacity() > kKeepBytes) bytes_.shrink_to_fit();
}

std::span<char> PeerWire::writable(size_t bytes_min) {
  if (session_ == nullptr) return reader_.writable(bytes_min);
  if (input_.size() < bytes_min) input_.resize(bytes_min);
  return input_;
}

PeerWire::Status PeerWire::received(size_t bytes) {
  if (session_ != nullptr) return decrypt({input_.data(), bytes});
  reader_.filled(bytes);
  return Status::kOpen;
}

PeerWire::Status PeerWire::decrypt(std::string_view bytes) {
  plaintext_.clear();
  const Status status = session_->receive(bytes, plaintext_);
  if (!plaintext_.empty()) {
    const std::span<char> room = reader_.writable(plaintext_.size());
    std::copy(plaintext_.begin(), plaintext_.end(), room.begin());
    reader_.filled(plaintext_.size());
  }
  return status;
}

PeerFrameReader::Next PeerWire::next() {
  is_begun_ = true;
  return reader_.next();
}

bool PeerWire::is_asked_for_tls() const {
  // A frame begins with 0 until the other end is authenticated, for such frames are short.
  return !is_begun_ && session_ == nullptr && reader_.rest().starts_with(tls::kHandshakeRecord);
}

PeerWire::Status PeerWire::encrypt(std::unique_ptr<tls::Session> session) {
  session_ = std::move(session);
  session_->keep_buffers();
  const std::string begun(reader_.rest());
  reader_.drop_rest();
  return decrypt(begun);
}

std::string_view PeerWire::output() {
  if (session_ == nullptr) return said_.rest();
  if (encrypted_.size() == 0) {
    if (session_->is_established()) {
      const std::string_view next = said_.rest().substr(0, kEncryptBytes);
      session_->send(next);
      said_.take(next.size());
    }
    encrypted_.append(session_->output());
    session_->output().clear();
  }
  return encrypted_.rest();
}

void PeerWire::sent(size_t bytes) { (session_ == nullptr ? said_ : encrypted_).take(bytes); }

void PeerWire::drop_output() {
  said_.clear();
  encrypted_.clear();
}

}  // namespace topod::net
