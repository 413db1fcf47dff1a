#include "server/net/client_sends.h"

#include <array>
#include <cerrno>
#include <span>
#include <utility>

namespace topod::net {

void ClientSends::add(ClientSocket& socket, replica::ClientBytes& bytes) {
  if (!is_allowed_ || is_refused_ || bytes.empty() || !bytes.is_in_one_piece()) return;
  if (bytes.size() > kAnswerBytesMax) return;
  const int descriptor = socket.bare_descriptor();
  if (descriptor < 0) return;
  answers_.push_back({&socket, &bytes});
  writes_.push_back({descriptor, std::as_bytes(std::span(bytes.only_piece()))});
  if (answers_.size() == system::Aio::kWritesMax) send();
}

void ClientSends::send() {
  if (answers_.size() >= kAnswersMin) write();
  answers_.clear();
  writes_.clear();
}

void ClientSends::allow_aio(bool is_allowed) {
  is_allowed_ = is_allowed;
  if (!is_allowed) system::Aio::close(std::move(aio_));
}

void ClientSends::write() {
  if (aio_ == nullptr) aio_ = system::Aio::open();
  std::array<system::Aio::Ended, system::Aio::kWritesMax> all;
  const auto ended = std::span(all).first(aio_ == nullptr ? 0 : aio_->begin(writes_));
  is_refused_ = ended.empty();
  if (is_refused_) return;
  aio_->finish(ended);  // at once: the sockets do not block
  for (const auto& [index, result] : ended) {
    // Kernels of sandboxes write only files in this way.
    if (result == -ESPIPE || result == -EINVAL) is_refused_ = true;
    if (result <= 0) continue;
    answers_[index].bytes->own.erase(0, static_cast<size_t>(result));
    answers_[index].socket->note_written(static_cast<size_t>(result));
  }
}

}  // namespace topod::net
