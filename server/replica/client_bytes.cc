#include "server/replica/client_bytes.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/frame.h"
#include "proto/jute.h"
#include "proto/limits.h"

namespace topod::replica {

size_t ClientBytes::end_frame(size_t place) {
  size_t bytes = own.size() - place;
  if (!bodies_.empty() && bodies_.back().place > place) bytes += bodies_.back().body->size();
  JuteWriter(own).patch_int(place, static_cast<int32_t>(bytes - kFrameHeaderBytes));
  return bytes;
}

void ClientBytes::append(const ClientBytes& more) {
  for (const Inserted& inserted : more.bodies_) {
    bodies_.push_back({own.size() + inserted.place, inserted.body});
  }
  own.append(more.own);
  shared_bytes_ += more.shared_bytes_;
}

void ClientBytes::clear() {
  own.clear();
  bodies_.clear();
  shared_bytes_ = own_sent_ = body_sent_ = 0;
}

size_t ClientBytes::next(std::span<std::string_view> pieces, size_t bytes_max) const {
  size_t count = 0;
  const auto add = [&](std::string_view piece) {
    piece = piece.substr(0, bytes_max);
    bytes_max -= piece.size();
    if (!piece.empty()) pieces[count++] = piece;
  };
  const std::string_view mine = own;
  size_t place = own_sent_;
  size_t skipped = body_sent_;
  for (const Inserted& inserted : bodies_) {
    if (count + 3 > pieces.size() || bytes_max == 0) return count;
    add(mine.substr(place, inserted.place - place));
    for (size_t offset = std::exchange(skipped, 0); offset < inserted.body->size();) {
      if (count + 1 == pieces.size() || bytes_max == 0) return count;
      const std::string_view piece = inserted.body->piece_at(offset);
      add(piece);
      offset += piece.size();
    }
    place = inserted.place;
  }
  add(mine.substr(place));
  return count;
}

void ClientBytes::sent(size_t bytes) {
  if (is_in_one_piece()) {
    own_sent_ += bytes;
    forget_sent();
    return;
  }
  auto body = bodies_.begin();
  for (; body != bodies_.end(); ++body) {
    const size_t before = std::min(bytes, body->place - own_sent_);
    own_sent_ += before;
    bytes -= before;
    const size_t of_body = std::min(bytes, body->body->size() - body_sent_);
    body_sent_ += of_body;
    shared_bytes_ -= of_body;
    bytes -= of_body;
    if (own_sent_ < body->place || body_sent_ < body->body->size()) break;
    body_sent_ = 0;
  }
  bodies_.erase(bodies_.begin(), body);
  own_sent_ += bytes;
  forget_sent();
}

// Frees memory that a slow client would otherwise hold; what it has read little of stays in place.
void ClientBytes::forget_sent() {
  if (own_sent_ == own.size()) {
    own.clear();
    if (own.capacity() > limits::kReadChunkBytes) own.shrink_to_fit();
  } else if (own_sent_ > limits::kReadChunkBytes && own_sent_ > own.size() / 2) {
    own.erase(0, own_sent_);
  } else {
    return;
  }
  for (Inserted& inserted : bodies_) inserted.place -= own_sent_;
  own_sent_ = 0;
}

std::string ClientBytes::text() const {
  std::string text;
  ClientBytes rest = *this;
  std::array<std::string_view, 3> pieces;
  while (!rest.empty()) {
    const size_t before = text.size();
    const size_t count = rest.next(pieces, rest.size());
    for (size_t i = 0; i < count; ++i) text += pieces[i];
    rest.sent(text.size() - before);
  }
  return text;
}

}  // namespace topod::replica
