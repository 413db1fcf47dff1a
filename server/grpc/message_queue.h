// Messages on their way to a client in one call, with the prefix of each. Used by one thread.
#pragma once

#include <cstddef>
#include <list>
#include <string>

#include "server/replica/client_bytes.h"

namespace topod::grpc {

class MessageQueue {
 public:
  void add(replica::ClientBytes&& message);
  // Without the prefix, for a response that is not gRPC.
  void add_text(std::string text);
  // Appends the next bytes to `out`: so many, of which there must be enough.
  void take(size_t bytes, std::string& out);
  // Forgets all messages of which nothing has been taken.
  void forget_unbegun();
  // Not taken yet.
  [[nodiscard]] size_t size() const { return size_; }
  // Of these, what takes memory for this queue alone.
  [[nodiscard]] size_t own_size() const { return own_size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }

 private:
  // Most calls have one, and a deque takes memory before it has any.
  std::list<replica::ClientBytes> messages_;
  bool is_begun_ = false;  // the first one
  size_t size_ = 0;
  size_t own_size_ = 0;
};

}  // namespace topod::grpc
