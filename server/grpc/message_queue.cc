#include "server/grpc/message_queue.h"

#include <array>
#include <string_view>
#include <utility>

#include "proto/base/check.h"
#include "proto/jute.h"

namespace topod::grpc {

void MessageQueue::add(replica::ClientBytes&& message) {
  replica::ClientBytes& last = messages_.emplace_back(std::string(1, '\0'));  // not compressed
  JuteWriter(last.own).write_int(static_cast<int32_t>(message.size()));
  last.take(message);
  size_ += last.size();
  own_size_ += last.own_size();
}

void MessageQueue::add_text(std::string text) {
  if (text.empty()) return;
  size_ += text.size();
  own_size_ += text.size();
  messages_.emplace_back(std::move(text));
}

void MessageQueue::take(size_t bytes, std::string& out) {
  CHECK(bytes <= size_);
  size_ -= bytes;
  while (bytes > 0) {
    replica::ClientBytes& first = messages_.front();
    const size_t own_before = first.own_size();
    std::array<std::string_view, 3> pieces;
    const size_t count = first.next(pieces, bytes);
    size_t taken = 0;
    for (size_t i = 0; i < count; ++i) {
      out += pieces[i];
      taken += pieces[i].size();
    }
    first.sent(taken);
    bytes -= taken;
    own_size_ -= own_before - first.own_size();
    is_begun_ = !first.empty();
    if (!is_begun_) messages_.pop_front();
  }
}

void MessageQueue::forget_unbegun() {
  while (messages_.size() > (is_begun_ ? 1 : 0)) {
    size_ -= messages_.back().size();
    own_size_ -= messages_.back().own_size();
    messages_.pop_back();
  }
}

}  // namespace topod::grpc
