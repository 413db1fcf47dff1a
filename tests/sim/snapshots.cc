#include "tests/sim/snapshots.h"

#include <utility>

#include "proto/base/check.h"
#include "proto/peer.pb.h"
#include "server/loop/snapshot_sender.h"
#include "server/recovery/stored_tree.h"
#include "storage/data_dir.h"

namespace topod::sim {

namespace {
constexpr size_t kChunkBytes = 16'384;
}  // namespace

World::Action Snapshots::alive(std::function<void()> action) {
  return [is_alive = std::weak_ptr<bool>(is_alive_), moved = std::move(action)] {
    if (!is_alive.expired()) moved();
  };
}

// ---- sending -------------------------------------------------------------------------------

void Snapshots::send(LinkId link) {
  auto source = storage::SnapshotSource::open(*tree_.store()->snapshot(), kChunkBytes);
  CHECK(source.has_value());
  auto sending = std::make_shared<Sending>();
  sending->link = link;
  const storage::CheckpointMeta& meta = source->meta();
  sending->zxid = meta.zxid;
  log_.hold(link, {meta.log_segment, meta.log_offset_bytes});
  peer::Message message = loop::first_message(*source);
  net_->send(link, message.SerializeAsString());
  while (!message.has_snapshot_end()) {
    message = loop::next_message(*source).value();
    sending->messages.push_back(message.SerializeAsString());
  }
  world_.note("sends a tree", sending->zxid, sending->messages.size());
  sending_[link] = sending;
  send_piece(sending);
}

void Snapshots::send_piece(const std::shared_ptr<Sending>& sending) {
  const int64_t pause_us = world_.random().skewed(100, 30 * kMillisecond);
  world_.after(pause_us, alive([this, sending] {
                 const auto under_way = sending_.find(sending->link);
                 if (under_way == sending_.end() || under_way->second != sending) return;
                 net_->send(sending->link, sending->messages[sending->next++]);
                 if (sending->next < sending->messages.size()) return send_piece(sending);
                 end_sending(sending->link);
                 deliver_([this, sending] { events_.sent(sending->link, sending->zxid, true); });
               }));
}

void Snapshots::end_sending(LinkId link) {
  if (sending_.erase(link) > 0) log_.end_hold(link, world_.now_us() / kMillisecond);
}

// ---- receiving -----------------------------------------------------------------------------

bool Snapshots::receive(LinkId link, const peer::Message& part) {
  if (part.has_snapshot_begin()) return begin(link, part.snapshot_begin());
  if (receiving_ != link) return true;  // of one that was given up
  if (part.has_snapshot_chunk()) {
    const peer::SnapshotChunk& chunk = part.snapshot_chunk();
    return sink_->add({chunk.number(), chunk.rows(), chunk.hash()}).has_value();
  }
  if (part.has_snapshot_end()) {
    const peer::SnapshotEnd& end = part.snapshot_end();
    if (!sink_->finish({end.chunks(), end.rows(), end.hash()})) return false;
    const int64_t work_us = world_.random().skewed(1 * kMillisecond, 300 * kMillisecond);
    world_.after(work_us, alive([this, number = last_generation_] {
                   if (receiving_ != LinkId{} && number == last_generation_) finish_receiving();
                 }));
  }
  return true;
}

bool Snapshots::begin(LinkId link, const peer::SnapshotBegin& part) {
  cancel(receiving_);
  auto sink = storage::SnapshotSink::create(
      storage::tree_path(config_.data_dir, ++last_generation_), {.map_bytes = config_.map_bytes},
      part.meta(), config_.server_id);
  if (!sink) return false;
  receiving_ = link;
  sink_ = std::move(*sink);
  return true;
}

void Snapshots::finish_receiving() {
  sink_.reset();
  auto tree = recovery::load_stored_tree(storage::tree_path(config_.data_dir, last_generation_),
                                         feature_level_);
  if (!tree) {
    world_.violated("snapshots", "a received tree cannot be loaded: " + tree.error().what);
    return;
  }
  auto snapshot = std::make_shared<replica::ReceivedSnapshot>();
  snapshot->zxid = tree->meta.zxid;
  snapshot->generation = last_generation_;
  snapshot->digest = system::hex(static_cast<int64_t>(tree->meta.digest_low));
  snapshot->state = std::make_unique<state::State>(std::move(tree->state));
  world_.note("has received a tree", snapshot->zxid, last_generation_);
  held_generation_ = last_generation_;
  const LinkId link = held_ = std::exchange(receiving_, LinkId{});
  deliver_([this, link, snapshot] {
    // As in SnapshotReceiver, the loop hears nothing of a tree that it has given up meanwhile.
    if (held_ == link) events_.received(link, std::move(*snapshot));
  });
}

void Snapshots::cancel(LinkId link) {
  end_sending(link);
  if (receiving_ == link && sink_ != nullptr) {
    sink_.reset();
    receiving_ = LinkId{};
    remove(last_generation_);
  }
  if (held_ != link) return;
  held_ = LinkId{};
  if (held_generation_ > tree_.generation()) remove(held_generation_);
}

void Snapshots::remove(uint64_t generation) {
  const std::string tree = storage::tree_path(config_.data_dir, generation);
  storage::FileSystem& files = storage::posix_file_system();
  if (files.exists(tree).value()) CHECK(storage::remove_folder(files, tree).has_value());
}

}  // namespace topod::sim
