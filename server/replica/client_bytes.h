// Bytes on their way to one client: its own, and between them the bodies of long answers, which it
// may share with others and which are never copied. One thread.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/state/read/long_answers.h"

namespace topod::replica {

class ClientBytes {
 public:
  ClientBytes() = default;
  explicit ClientBytes(std::string bytes) : own(std::move(bytes)) {}

  // Appended to by whoever writes; what is in here stands behind all bodies added before it.
  std::string own;

  void add(state::SharedBody body) {
    shared_bytes_ += body->size();
    bodies_.push_back({own.size(), std::move(body)});
  }
  // Writes the length of the frame that began at this place of `own`, and may end with a body that
  // was added since; returns its length with the header.
  size_t end_frame(size_t place);
  // Moves all of `more`, of which nothing has been sent, behind what is here, and leaves it empty.
  void take(ClientBytes& more) {
    if (empty() && more.bodies_.empty()) {
      own.swap(more.own);
    } else {
      append(more);
      more.clear();
    }
  }
  // Appends a copy of `more`, of which nothing has been sent. Its long bodies are shared.
  void append(const ClientBytes& more);
  void clear();

  [[nodiscard]] size_t size() const { return own_size() + shared_bytes_; }
  [[nodiscard]] size_t own_size() const { return own.size() - own_sent_; }
  [[nodiscard]] bool empty() const { return size() == 0; }

  [[nodiscard]] bool is_in_one_piece() const { return bodies_.empty(); }
  [[nodiscard]] std::string_view only_piece() const {
    return std::string_view(own).substr(own_sent_);
  }
  // The next bytes to send, at most so many; returns the number of pieces, at least 3 must fit.
  [[nodiscard]] size_t next(std::span<std::string_view> pieces, size_t bytes_max) const;
  // So many bytes have been sent.
  void sent(size_t bytes);

  // Everything in one piece.
  [[nodiscard]] std::string text() const;

 private:
  struct Inserted {
    size_t place;  // in `own`
    state::SharedBody body;
  };
  void forget_sent();

  std::vector<Inserted> bodies_;
  size_t shared_bytes_ = 0;  // not sent
  size_t own_sent_ = 0;
  size_t body_sent_ = 0;  // of the first body
};

}  // namespace topod::replica
