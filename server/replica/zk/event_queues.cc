#include "server/replica/zk/event_queues.h"

#include <utility>

namespace topod::replica {

namespace {
constexpr size_t kEventBatchBytesMax = size_t{64} * 1024;
// The memory of a batch without its frames, and of a reference in a partly filled vector.
constexpr size_t kEventBatchOverheadBytes = 96;
constexpr size_t kEventBatchReferenceBytes = 24;
}  // namespace

void EventQueues::add(std::string_view frame, const std::vector<Connection*>& connections,
                      const state::Acl& acl) {
  if (connections.empty()) return;
  const auto batch = std::make_shared<EventBatch>(EventBatch{std::string(frame), 1});
  last_ = batch.get();
  last_acl_ = acl;
  last_connections_.clear();
  for (Connection* const connection : connections) {
    if (connection->events.empty()) waiting_.push_back(connection->id);
    connection->events.push_back(batch);
    last_connections_.push_back(connection->id);
  }
  undelivered_bytes_ += frame.size() * connections.size();
  memory_bytes_ +=
      kEventBatchOverheadBytes + frame.size() + connections.size() * kEventBatchReferenceBytes;
}

bool EventQueues::extend(std::string_view frame, const std::vector<ConnectionId>& connections,
                         const state::Acl& acl) {
  if (last_ == nullptr || last_->frames.size() + frame.size() > kEventBatchBytesMax ||
      connections != last_connections_ || acl != last_acl_) {
    return false;
  }
  last_->frames += frame;
  ++last_->count;
  undelivered_bytes_ += frame.size() * connections.size();
  memory_bytes_ += frame.size();
  return true;
}

void EventQueues::clear(Connection& connection) {
  for (const auto& batch : std::exchange(connection.events, {})) {
    if (batch.get() == last_) last_ = nullptr;
    undelivered_bytes_ -= batch->frames.size();
    memory_bytes_ -= kEventBatchReferenceBytes;
    if (batch.use_count() == 1) memory_bytes_ -= kEventBatchOverheadBytes + batch->frames.size();
  }
}

Connection* EventQueues::next(ConnectionTable& connections) {
  while (!waiting_.empty()) {
    Connection* const connection = connections.find(waiting_.front());
    waiting_.pop_front();
    if (connection != nullptr && !connection->events.empty()) return connection;
  }
  return nullptr;
}

}  // namespace topod::replica
