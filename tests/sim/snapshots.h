// Whole trees from one member's stored tree to another's: begun, sent in pieces that take time,
// checked, and kept as the next generation until the log makes it the current one. Of one process.
// One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/config/config.h"
#include "server/loop/interfaces.h"
#include "server/loop/log_index.h"
#include "server/loop/tree_adapter.h"
#include "server/zab/follower.h"
#include "storage/snapshot_stream.h"
#include "tests/sim/links.h"

namespace topod::sim {

class Snapshots final : public loop::SnapshotStore {
 public:
  // Called in a turn of this process.
  struct Events {
    std::function<void(LinkId, Zxid, bool ok)> sent;
    std::function<void(LinkId, replica::ReceivedSnapshot)> received;
  };

  // `feature_level`: what this member knows.
  Snapshots(World& world, const loop::TreeAdapter& tree, loop::LogIndex& log,
            const config::Config& config, uint32_t feature_level, Links::Deliver deliver,
            Events events)
      : world_(world),
        tree_(tree),
        log_(log),
        config_(config),
        feature_level_(feature_level),
        last_generation_(tree.generation()),
        deliver_(std::move(deliver)),
        events_(std::move(events)) {}

  void set_net(loop::PeerNet& net) { net_ = &net; }
  void send(LinkId link) override;
  bool receive(LinkId link, const peer::Message& part) override;
  void cancel(LinkId link) override;

 private:
  // A tree on its way out: it is what it was when the sending began.
  struct Sending {
    LinkId link;
    Zxid zxid;
    std::vector<std::string> messages;
    size_t next = 0;
  };

  void send_piece(const std::shared_ptr<Sending>& sending);
  void end_sending(LinkId link);
  [[nodiscard]] bool begin(LinkId link, const peer::SnapshotBegin& part);
  void remove(uint64_t generation);
  void finish_receiving();
  [[nodiscard]] World::Action alive(std::function<void()> action);

  World& world_;
  loop::PeerNet* net_ = nullptr;
  const loop::TreeAdapter& tree_;
  loop::LogIndex& log_;
  const config::Config& config_;
  uint32_t feature_level_;
  uint64_t last_generation_;
  Links::Deliver deliver_;
  Events events_;
  std::map<LinkId, std::shared_ptr<Sending>> sending_;
  LinkId receiving_;  // 0: nothing
  LinkId held_;       // the link of a tree that is whole
  uint64_t held_generation_ = 0;
  std::unique_ptr<storage::SnapshotSink> sink_;
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace topod::sim
