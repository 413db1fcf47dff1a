#include "server/loop/peer_channels.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"
#include "proto/limits.h"

namespace topod::loop {

namespace {

// The window is what the peer has received within this time, or within two round trips. That is
// also how long a heartbeat takes to be answered on a full link.
constexpr int64_t kWindowUs = 400'000;
constexpr size_t kFragmentsPerWindow = 16;
constexpr size_t kFragmentMinBytes = size_t{4} * 1024;
// A link can become slow at any time. At 1 Mbit/s, this much still arrives before it counts as
// silent.
constexpr size_t kFragmentMaxBytes = size_t{32} * 1024;
constexpr size_t kReportEveryBytes = PeerChannels::kWindowMinBytes / 4;

constexpr int64_t kPingEveryUs = 250'000;
constexpr size_t kPingsKept = 12;
// Single pings are late when the peer is busy, as it is after its start.
constexpr size_t kPingsNeeded = 4;

enum class Lane : uint8_t { kBulk, kOrdered, kUrgent };

Lane lane_of(std::string_view message) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                                            static_cast<int>(message.size()));
  constexpr int kWireTypeBits = 3;
  switch (in.ReadTag() >> kWireTypeBits) {
    case peer::Message::kPropose:
    case peer::Message::kForward:
    case peer::Message::kSnapshotChunk: return Lane::kBulk;
    // These state facts that hold whenever they arrive. Commits are sent only after the learner's
    // log is known to match, and a learner has no bulk messages until it has synchronised.
    case peer::Message::kHeartbeat:
    case peer::Message::kHeartbeatReply:
    case peer::Message::kAck:
    case peer::Message::kCommit:
    case peer::Message::kSyncRequest:
    case peer::Message::kSyncReply:
    case peer::Message::kBusy: return MUTANT(HeartbeatsWait) ? Lane::kOrdered : Lane::kUrgent;
    default: return Lane::kOrdered;
  }
}

}  // namespace

// ---- sending ---------------------------------------------------------------------------------

void PeerChannels::send(LinkId link, std::string_view message) {
  const auto found = channels_.find(link);
  if (found == channels_.end()) return;
  Channel& channel = found->second;
  if (channel.version != Version::kCurrent || lane_of(message) == Lane::kUrgent) {
    return net_->send(link, message);
  }
  size_t offset = 0;
  if (channel.queue.empty()) {
    offset = transmit(channel, message, 0);
    if (offset == message.size()) return;
    channel.front_offset = offset;
  }
  channel.queue.emplace_back(message);
  channel.queued_bytes += message.size() - offset;
  if (channel.queued_bytes > limits::kPeerQueueBytes) {
    close(link, "it does not read: " + std::to_string(channel.queued_bytes) + " bytes are queued");
  }
}

size_t PeerChannels::transmit(Channel& channel, std::string_view message, size_t offset) {
  if (lane_of(message) != Lane::kBulk) {
    net_->send(channel.link, message);
    return message.size();
  }
  const uint64_t window = std::max<uint64_t>(channel.recent_bytes, kWindowMinBytes);
  const size_t fragment_bytes =
      std::clamp<size_t>(channel.recent_bytes / kFragmentsPerWindow, kFragmentMinBytes,
                         MUTANT(FragmentsGrow) ? SIZE_MAX : kFragmentMaxBytes);
  while (offset < message.size() && channel.sent_bytes - channel.delivered_bytes < window) {
    // The peer reports the bytes in flight, and that resumes the sending.
    if (channel.sent_bytes - channel.delivered_bytes >= kWindowMinBytes &&
        is_socket_full(channel.link))
      break;
    const std::string_view part = message.substr(offset, fragment_bytes);
    offset += part.size();
    channel.sent_bytes += part.size();
    if (part.size() == message.size()) {
      net_->send(channel.link, message);
    } else {
      peer::Message wrapped;
      wrapped.mutable_fragment()->set_data(part.data(), part.size());
      wrapped.mutable_fragment()->set_is_last(offset == message.size());
      net_->send(channel.link, wrapped.SerializeAsString());
    }
  }
  return offset;
}

// The window stays wide for a moment after a link has become slow. Heartbeats can overtake only
// what has not been given to the socket.
bool PeerChannels::is_socket_full(LinkId link) {
  if (net_->queued_bytes(link) < kWindowMinBytes / 2 || MUTANT(FullSocketFed)) return false;
  net_->flush();
  return net_->queued_bytes(link) > 0;
}

void PeerChannels::set_deadline(LinkId link, int64_t within_ms) {
  const auto found = channels_.find(link);
  if (found == channels_.end() || found->second.deadline) return;
  Channel& channel = found->second;
  channel.deadline = {clock_.now().monotonic_us + within_ms * 1000 + channel.fastest_us.value_or(0),
                      channel.sent_bytes + channel.queued_bytes};
}

void PeerChannels::check_deadline(Channel& channel, int64_t now_us) {
  if (!channel.deadline || now_us < channel.deadline->at_us) return;
  const uint64_t due_bytes = std::exchange(channel.deadline, std::nullopt)->bytes;
  if (channel.delivered_bytes + kReportEveryBytes >= due_bytes) return;
  close(channel.link, "the leader has changed, and a backlog of " +
                          std::to_string(due_bytes - channel.delivered_bytes) +
                          " bytes would delay the election");
}

void PeerChannels::drain(Channel& channel) {
  for (; !channel.queue.empty(); channel.queue.pop_front(), channel.front_offset = 0) {
    const size_t offset = transmit(channel, channel.queue.front(), channel.front_offset);
    channel.queued_bytes -= offset - std::exchange(channel.front_offset, offset);
    if (offset < channel.queue.front().size()) return;
  }
}

size_t PeerChannels::queued_bytes(LinkId link) const {
  const auto found = channels_.find(link);
  return found == channels_.end() ? 0 : found->second.queued_bytes + net_->queued_bytes(link);
}

// ---- receiving -------------------------------------------------------------------------------

PeerChannels::Received PeerChannels::receive(LinkId link, std::string_view frame,
                                             peer::Message& message) {
  if (!message.ParseFromArray(frame.data(), static_cast<int>(frame.size()))) {
    message.Clear();
    return Received::kInvalid;
  }
  const auto found = channels_.find(link);
  if (found == channels_.end()) return Received::kNothing;
  Channel& channel = found->second;
  if (message.has_fragment()) return take_fragment(channel, message);
  if (message.has_link_status()) return take_status(channel, message.link_status());
  if (message.has_notification() && channel.version == Version::kUnknown) {
    channel.version = message.notification().revision() > 0 ? Version::kCurrent : Version::kEarlier;
  }
  if (lane_of(frame) == Lane::kBulk) count_received(channel, frame.size());
  return Received::kMessage;
}

PeerChannels::Received PeerChannels::take_fragment(Channel& channel, peer::Message& message) {
  const std::string& data = message.fragment().data();
  if (channel.fragments.size() + data.size() > limits::kMaxPeerFrameBytes) {
    return Received::kInvalid;
  }
  channel.fragments += data;
  count_received(channel, data.size());
  if (!message.fragment().is_last()) return Received::kProgress;
  const std::string whole = std::exchange(channel.fragments, {});
  return lane_of(whole) == Lane::kBulk && message.ParseFromString(whole) ? Received::kMessage
                                                                         : Received::kInvalid;
}

void PeerChannels::count_received(Channel& channel, size_t bytes) {
  if (channel.version != Version::kCurrent) return;
  channel.received_bytes += bytes;
  if (channel.received_bytes - channel.reported_bytes >= kReportEveryBytes) {
    send_status(channel, /*ping=*/false, /*pong=*/false);
  }
}

bool PeerChannels::has_long_frames(LinkId link) const {
  const auto found = channels_.find(link);
  return (found != channels_.end() && found->second.version == Version::kEarlier) ||
         MUTANT(PartialFrameIsLife);
}

// ---- the status of the link ------------------------------------------------------------------

void PeerChannels::send_status(Channel& channel, bool ping, bool pong) {
  channel.reported_bytes = channel.received_bytes;
  peer::Message message;
  peer::LinkStatus& status = *message.mutable_link_status();
  status.set_received_bytes(channel.received_bytes);
  status.set_ping(ping);
  status.set_pong(pong);
  net_->send(channel.link, message.SerializeAsString());
  // The rest of the turn must not count as distance.
  if (ping || pong) net_->flush();
}

PeerChannels::Received PeerChannels::take_status(Channel& channel, const peer::LinkStatus& status) {
  // The first ping of version 0.2.0 can overtake its notification.
  if (channel.version == Version::kUnknown && !MUTANT(PingBeforeGreeting))
    channel.version = Version::kCurrent;
  const uint64_t delivered = status.received_bytes();
  if (channel.version != Version::kCurrent || delivered < channel.delivered_bytes ||
      delivered > channel.sent_bytes) {
    return Received::kInvalid;
  }
  const int64_t now_us = clock_.now().monotonic_us;
  if (status.ping()) send_status(channel, /*ping=*/false, /*pong=*/true);
  if (status.pong() && channel.ping_us) {
    const int64_t us = std::max<int64_t>(now_us - *channel.ping_us, 1);
    channel.ping_us.reset();
    channel.fastest_us = std::min(channel.fastest_us.value_or(us), us);
    channel.round_trips_us.push_back(us);
    if (channel.round_trips_us.size() > kPingsKept) channel.round_trips_us.pop_front();
  }
  const uint64_t bytes = delivered - std::exchange(channel.delivered_bytes, delivered);
  if (bytes == 0) return Received::kNothing;
  channel.recent.push_back({now_us, bytes});
  channel.recent_bytes += bytes;
  drain(channel);
  return Received::kProgress;
}

void PeerChannels::tick() {
  for (auto& [link, channel] : channels_) {
    if (channel.version != Version::kCurrent) continue;
    const int64_t now_us = clock_.now().monotonic_us;
    check_deadline(channel, now_us);
    // Recent round trips would not do, because they include the queue that the window allows.
    const int64_t since_us = now_us - std::max(kWindowUs, 2 * channel.fastest_us.value_or(0));
    while (!channel.recent.empty() && channel.recent.front().at_us < since_us) {
      channel.recent_bytes -= channel.recent.front().bytes;
      channel.recent.pop_front();
    }
    const bool pings = !channel.ping_us && now_us >= channel.next_ping_us;
    if (pings) {
      channel.ping_us = now_us;
      channel.next_ping_us = now_us + kPingEveryUs;
    }
    if (pings || channel.received_bytes > channel.reported_bytes) {
      send_status(channel, pings, /*pong=*/false);
    }
  }
}

int64_t PeerChannels::round_trip_us(LinkId link) const {
  const auto found = channels_.find(link);
  if (found == channels_.end() || found->second.round_trips_us.size() < kPingsNeeded ||
      MUTANT(RoundTripKept)) {
    return net_->round_trip_us(link);
  }
  return std::ranges::min(found->second.round_trips_us);
}

}  // namespace topod::loop
