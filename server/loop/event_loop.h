// The body of the event loop: takes inputs, steps the replica, and at the end of each turn carries
// out what it asks for, in this order: append to the log, note changes for the checkpoint, send to
// clients. Batches form by themselves in each turn; nothing waits for a timer to fill one.
//
// Uses sockets, disks, clocks and randomness only through interfaces.h. Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/peer.pb.h"
#include "server/loop/etcd_interfaces.h"
#include "server/loop/interfaces.h"
#include "server/loop/peer_channels.h"
#include "server/loop/request_intake.h"
#include "server/loop/slowest_request.h"
#include "server/replica/replica.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"

namespace topod::loop {

// Answers four-letter words; see server/admin.
class Administrator {
 public:
  virtual ~Administrator() = default;
  virtual WordAnswer answer(std::string_view word, std::string_view argument,
                            const std::vector<state::AuthId>& ids) = 0;
};

class EventLoop final : public ClientHandler, public EtcdHandler, public PeerHandler {
 public:
  EventLoop(LoopLimits limits, replica::Replica& replica, ClientNet& net, LogStore& log,
            TreeStore& tree, const system::Clock& clock, system::Entropy& entropy);

  void set_limits(const LoopLimits& limits) { intake_.set_limits(limits); }
  void set_administrator(Administrator& administrator) { administrator_ = &administrator; }
  // Of a member of an ensemble; a single server has neither.
  void set_peers(PeerNet& peers, SnapshotStore& snapshots) {
    peers_.set_net(peers);
    snapshots_ = &snapshots;
  }
  // Snapshots must be sent through this too, to keep their place among the other messages.
  [[nodiscard]] PeerNet& peer_channels() { return peers_; }

  // Needed where etcd's clients are served.
  void set_etcd(EtcdNet& etcd) {
    etcd_ = &etcd;
    intake_.set_etcd(etcd);
  }
  // Needed where SASL is served.
  void set_logins(Logins& logins) { logins_ = &logins; }
  // Both are optional.
  void set_auditor(Auditor& auditor) { auditor_ = &auditor; }
  void set_observer(Observer& observer) { observer_ = &observer; }

  // ---- inputs --------------------------------------------------------------------------------
  void client_opened(ConnectionId id, std::string_view address, uint16_t port) override;
  void client_proved(ConnectionId id, std::vector<state::AuthId> ids) override;
  void client_secured(ConnectionId id) override { replica_.client_secured(id); }
  [[nodiscard]] bool may_read_socket(ConnectionId id) override {
    return intake_.may_read_socket(id);
  }
  [[nodiscard]] bool has_waiting_input() const override { return intake_.has_ready(); }
  void note_socket_read(size_t bytes) override { intake_.note_socket_read(bytes); }
  [[nodiscard]] ClientId client_of(ConnectionId id) const override;
  bool client_frame(ConnectionId id, std::string_view frame) override;
  void client_closed(ConnectionId id, std::string_view reason) override;
  void client_drained(ConnectionId id) override;
  void client_alive(ConnectionId id) override;
  [[nodiscard]] bool has_session(ConnectionId id) const override;
  void connection_rejected(std::string_view address, uint16_t port,
                           std::string_view limit) override;
  void note_failure(const Failure& failure) override {
    if (observer_ != nullptr) observer_->note_failure(failure);
  }
  WordAnswer four_letter_word(std::string_view word, std::string_view argument,
                              const std::vector<state::AuthId>& ids) override;
  void etcd_opened(ConnectionId id, std::string_view address, uint16_t port,
                   std::string url) override;
  void etcd_proved(ConnectionId id, std::vector<state::AuthId> ids) override;
  [[nodiscard]] bool etcd_has_memory_for(ConnectionId id) const override;
  bool etcd_message(replica::EtcdStream stream, replica::EtcdMethod method,
                    std::string_view message) override;
  [[nodiscard]] std::optional<int64_t> etcd_leaderless_ms() const override;
  void etcd_download_asked(replica::EtcdStream stream) override;
  void etcd_download_decided(replica::EtcdMethod method, std::vector<state::AuthId> ids,
                             bool has_begun) override;
  void etcd_ended(replica::EtcdStream stream) override;
  void etcd_cancelled(replica::EtcdStream stream) override;
  void etcd_congested(replica::EtcdStream stream) override;
  void etcd_drained(replica::EtcdStream stream) override;
  void etcd_proxied(ConnectionId id, const HostPort& proxy) override;
  void etcd_full(ConnectionId id, bool is_full) override;
  [[nodiscard]] size_t etcd_shared_bytes() const override;
  void etcd_closed(ConnectionId id) override;
  void login_answered(replica::LoginAnswer answer);
  void peer_connected(LinkId link, const PeerIdentity& peer) override;
  bool peer_frame(LinkId link, std::string_view bytes) override;
  bool peer_partial_frame(LinkId link) override;
  void peer_disconnected(LinkId link) override;
  [[nodiscard]] bool has_admitted(ServerId server, const InstanceId& instance) const override;
  void history_read(LinkId link, std::vector<zab::HistoryEntry> entries, bool gone);
  void snapshot_sent(LinkId link, Zxid zxid, bool ok);
  void snapshot_received(LinkId link, replica::ReceivedSnapshot snapshot);
  void log_durable(uint64_t record_number);
  void tick();

  // ---- the end of a turn ---------------------------------------------------------------------
  // True: call again at once, because paused connections can be read or answered again.
  bool end_turn();

  // Everything that was read has been logged, applied and answered.
  [[nodiscard]] bool idle() const;
  [[nodiscard]] Moment now();
  // Since the last call.
  [[nodiscard]] SlowestRequest take_slowest_request() { return std::exchange(slowest_, {}); }
  // Number of refused connections by the limit that refused them.
  [[nodiscard]] const std::map<std::string, uint64_t, std::less<>>& rejections() const {
    return rejections_;
  }

 private:
  [[nodiscard]] replica::EtcdClients& etcd();
  void flush_output();
  [[nodiscard]] bool take_peer_frame(LinkId link, std::string_view bytes);
  void tell_peers_busy();
  void audit(replica::Output& output);
  void flush_peer_output(replica::Output& output);
  void send_to_clients(replica::Output& output);
  // `why`: the field that stands first.
  void log_about(ConnectionId id, system::LogLevel level, std::string_view sentence,
                 const system::LogField& why);
  void log_expired(const replica::ExpiredSession& expired);
  void resume_answers();

  replica::Replica& replica_;
  ClientNet& net_;
  LogStore& log_;
  TreeStore& tree_;
  const system::Clock& clock_;
  system::Entropy& entropy_;
  RequestIntake intake_;
  Administrator* administrator_ = nullptr;
  Auditor* auditor_ = nullptr;
  std::set<ConnectionId> audited_supers_;
  PeerChannels peers_{clock_};
  SnapshotStore* snapshots_ = nullptr;  // null without peers
  Logins* logins_ = nullptr;
  EtcdNet* etcd_ = nullptr;
  Observer* observer_ = nullptr;
  int64_t unobserved_frames_ = 0;  // until it wants to see the next
  peer::Message received_;         // reused to keep its memory
  std::string sent_;
  bool is_peer_tick_due_ = false;
  int64_t told_busy_ms_ = 0;
  SlowestRequest slowest_;  // only for the log

  std::optional<Moment> turn_began_;   // the clock is read once per turn
  std::vector<ConnectionId> drained_;  // the replica holds answers back until it hears of them
  // Carrying out the replica's outputs has given it no new input.
  bool is_settled_ = true;
  std::map<std::string, uint64_t, std::less<>> rejections_;
  system::RateLimitedLog client_log_{"client"};
};

}  // namespace topod::loop
