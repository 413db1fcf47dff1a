// Flow control and timing of the peer links, between the replica's messages and the frames.
//
// Entries and snapshots are *bulk* messages. They wait here, and enter the network in fragments at
// the rate at which the peer reports them as received. The queues of the kernel, of proxies and of
// routers therefore stay short, and whole frames keep arriving on a narrow link. Heartbeats,
// acknowledgments, commits and syncs overtake what waits here. All other messages keep their order.
//
// Earlier versions know none of this, and get every message whole and at once. Loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/peer.pb.h"
#include "server/loop/interfaces.h"
#include "server/system/clock.h"

namespace topod::loop {

class PeerChannels final : public PeerNet {
 public:
  // So much may always be in the network. It takes a second at 1 Mbit/s.
  static constexpr size_t kWindowMinBytes = size_t{128} * 1024;

  enum class Received : uint8_t {
    kInvalid,
    kNothing,
    kProgress,  // a bulk message has advanced, in either direction
    kMessage,
  };

  explicit PeerChannels(const system::Clock& clock) : clock_(clock) {}
  void set_net(PeerNet& net) { net_ = &net; }

  void connected(LinkId link) { channels_[link].link = link; }
  void disconnected(LinkId link) { channels_.erase(link); }
  // Takes a frame. `message` is valid only with kMessage.
  [[nodiscard]] Received receive(LinkId link, std::string_view frame, peer::Message& message);
  // The peer is an earlier version, so one frame can take seconds.
  [[nodiscard]] bool has_long_frames(LinkId link) const;
  // Closes the link unless the peer receives the backlog within this time, plus a round trip.
  void set_deadline(LinkId link, int64_t within_ms);
  // Sends pings and checks deadlines. The greeting of each link must have been sent.
  void tick();

  void send(LinkId link, std::string_view message) override;
  void close(LinkId link, std::string_view reason) override { net_->close(link, reason); }
  void refuse(LinkId link, std::string_view reason, LinkFault fault) override {
    net_->refuse(link, reason, fault);
  }
  void flush() override { net_->flush(); }
  [[nodiscard]] size_t queued_bytes(LinkId link) const override;
  // The fastest ping of the last three seconds. Without pings, the time of the TCP handshake.
  [[nodiscard]] int64_t round_trip_us(LinkId link) const override;

 private:
  enum class Version : uint8_t { kUnknown, kEarlier, kCurrent };
  struct Delivery {
    int64_t at_us = 0;
    uint64_t bytes = 0;
  };
  struct Channel {
    LinkId link;
    Version version = Version::kUnknown;

    std::deque<std::string> queue;
    size_t front_offset = 0;  // so much of the first message has been sent
    size_t queued_bytes = 0;
    uint64_t sent_bytes = 0;
    uint64_t delivered_bytes = 0;
    std::deque<Delivery> recent;
    uint64_t recent_bytes = 0;         // their sum
    std::optional<Delivery> deadline;  // `delivered_bytes` must reach this by then.

    std::string fragments;
    uint64_t received_bytes = 0;
    uint64_t reported_bytes = 0;

    std::optional<int64_t> ping_us;  // of the unanswered ping
    int64_t next_ping_us = 0;
    std::deque<int64_t> round_trips_us;
    std::optional<int64_t> fastest_us;  // in the life of the link
  };

  // Sends the message from `offset` on as far as the window allows, and returns the new offset.
  size_t transmit(Channel& channel, std::string_view message, size_t offset);
  [[nodiscard]] bool is_socket_full(LinkId link);
  void check_deadline(Channel& channel, int64_t now_us);
  void drain(Channel& channel);
  [[nodiscard]] Received take_fragment(Channel& channel, peer::Message& message);
  [[nodiscard]] Received take_status(Channel& channel, const peer::LinkStatus& status);
  void count_received(Channel& channel, size_t bytes);
  void send_status(Channel& channel, bool ping, bool pong);

  const system::Clock& clock_;
  PeerNet* net_ = nullptr;
  std::map<LinkId, Channel> channels_;
};

}  // namespace topod::loop
