// Holds the watch events of ZooKeeper clients from the entry that fires them until their delivery.
//
// An event is encoded once. Consecutive events for the same connections form one batch, and each
// connection has a queue of references to batches. A burst of writes therefore costs little until
// it is delivered, and each connection then gets it in one write. Pure; one thread.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/connection_table.h"
#include "server/state/acl.h"

namespace topod::replica {

struct EventBatch {
  std::string frames;
  size_t count = 0;
};

class EventQueues {
 public:
  // Queues an event for these connections, all of which may read znodes with this ACL.
  void add(std::string_view frame, const std::vector<Connection*>& connections,
           const state::Acl& acl);
  // Appends an event to the last batch, if that has the same connections and ACL, and none of the
  // connections has taken it. Returns false otherwise.
  [[nodiscard]] bool extend(std::string_view frame, const std::vector<ConnectionId>& connections,
                            const state::Acl& acl);
  // Empties the queue of a connection.
  void clear(Connection& connection);
  // Returns the connection that has waited longest, or null. The caller must clear its queue.
  [[nodiscard]] Connection* next(ConnectionTable& connections);

  // Returns the size of the queued events, counted once for each of their connections.
  [[nodiscard]] size_t undelivered_bytes() const { return undelivered_bytes_; }
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }

 private:
  EventBatch* last_ = nullptr;  // null once a connection has taken the batch
  std::vector<ConnectionId> last_connections_;
  state::Acl last_acl_;
  std::deque<ConnectionId> waiting_;  // a reply may have taken the events of some of these
  size_t undelivered_bytes_ = 0;
  size_t memory_bytes_ = 0;
};

}  // namespace topod::replica
