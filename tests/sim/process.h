// What a crash of a member's process destroys: the replica, the loop around it and its client
// port. Internal to Member.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>

#include "server/loop/etcd_interfaces.h"
#include "server/loop/tree_adapter.h"
#include "tests/sim/leadership_rules.h"
#include "tests/sim/links.h"
#include "tests/sim/member.h"
#include "tests/sim/snapshots.h"

namespace topod::sim {

// The client port, as the loop drives it.
class Member::Sockets final : public loop::ClientNet {
 public:
  explicit Sockets(Member& member) : member_(member) {}

  // ---- from the network, in a turn -----------------------------------------------------------
  void opened(StreamId stream, Place from);
  void received(StreamId stream, const std::string& frame);
  void closed(StreamId stream);
  // Oracle: no client keeps being served under a session that the cluster has expired.
  void tick();

  // ---- from the loop -------------------------------------------------------------------------
  size_t send(ConnectionId id, replica::ClientBytes& bytes) override;
  void close_after_sending(ConnectionId id) override;
  void resume_reading(ConnectionId id) override;
  void read_socket(ConnectionId id) override { resume_reading(id); }
  [[nodiscard]] size_t socket_count() const override { return sockets_.size(); }
  [[nodiscard]] loop::ClientSocket describe(ConnectionId) const override { return {}; }
  [[nodiscard]] const loop::ClientPortStats& port_stats() const override { return stats_; }

 private:
  struct Socket {
    StreamId stream = 0;
    bool is_read = true;
    std::optional<int> expired_ticks;  // since its first request after the expiry
    std::deque<std::string> unread;
  };
  void read(ConnectionId id, Socket& socket, const std::string& frame);

  Member& member_;
  std::map<ConnectionId, Socket> sockets_;
  std::map<StreamId, ConnectionId> ids_;
  uint64_t last_id_ = 0;
  loop::ClientPortStats stats_;
};

// The member's connections to etcd clients. Their streams are congested now and then.
class Member::EtcdSockets final : public loop::EtcdNet {
 public:
  explicit EtcdSockets(Member& member) : member_(member) {}

  void opened(StreamId stream, Place from);
  // False: it is none of these.
  bool received(StreamId stream, const std::string& text);
  void closed(StreamId stream);

  void answer_etcd(replica::EtcdAnswer answer) override;
  void resume_etcd(ConnectionId id) override;

 private:
  void read(StreamId stream, const std::string& text);
  void congest(const replica::EtcdStream& call);

  Member& member_;
  uint64_t streamed_ = 0;  // responses that did not end their call
  std::map<StreamId, std::deque<std::string>> unread_;
  std::set<StreamId> paused_;
};

struct Member::Process {
  Process(Member& member, replica::ReplicaConfig config, recovery::OpenedData opened);

  asio::io_context io;  // where the stored tree tells that a checkpoint is done
  asio::executor_work_guard<asio::io_context::executor_type> work = asio::make_work_guard(io);
  recovery::OpenedData data;
  Links::Deliver deliver;
  Sockets sockets;
  EtcdSockets etcd_sockets;
  Links links;
  replica::Replica replica;
  loop::TreeAdapter tree;
  LogStore log;
  Snapshots snapshots;
  loop::EventLoop event_loop;
  LeadershipRules rules;

  std::vector<std::function<void()>> inbox;
  std::function<void()> stopped;  // It is set while the process shuts down.
  int64_t stop_deadline_us = 0;
  bool is_tick_overdue = false;
  bool turn_is_due = false;
  bool awaits_listed = true;  // servers of the edited file may not have joined yet
  // By frames of this turn, of which its first half could not know yet.
  std::vector<SessionId> heard;
  // Entries that are in the log and not applied, in order.
  std::deque<std::pair<Zxid, std::string>> logged;
  uint64_t generation;          // of the tree that its state goes on from
  uint64_t followed = 0;        // Membership::revision, by its links
  std::set<ServerId> departed;  // which its links do not dial
};

}  // namespace topod::sim
