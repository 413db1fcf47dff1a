// Implements SnapshotStore: connects sender and receiver with the links, the stored tree and the
// log. Loop thread only.
#pragma once

#include <functional>

#include <asio/io_context.hpp>

#include "server/config/config.h"
#include "server/loop/interfaces.h"
#include "server/loop/log_adapter.h"
#include "server/loop/snapshot_receiver.h"
#include "server/loop/snapshot_sender.h"
#include "server/loop/tree_adapter.h"
#include "server/zab/follower.h"

namespace topod::loop {

class SnapshotAdapter final : public SnapshotStore {
 public:
  // Called on the loop.
  struct Events {
    std::function<void(LinkId, Zxid, bool ok)> sent;
    std::function<void(LinkId, replica::ReceivedSnapshot)> received;
    std::function<MemoryStats()> memory;
  };

  // `net`, `tree` and `log` must outlive it.
  SnapshotAdapter(asio::io_context& io, PeerNet& net, TreeAdapter& tree, LogAdapter& log,
                  const config::Config& config, Events events);

  void send(LinkId link) override;
  bool receive(LinkId link, const peer::Message& part) override;
  void cancel(LinkId link) override;
  [[nodiscard]] uint64_t rejected_bytes() const override { return receiver_.rejected_bytes(); }
  // To be called before the tree is stopped.
  void stop();

 private:
  PeerNet& net_;
  const TreeAdapter& tree_;
  SnapshotSender sender_;
  SnapshotReceiver receiver_;
};

}  // namespace topod::loop
