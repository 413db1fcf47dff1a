#include "tests/sim/links.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "proto/limits.h"
#include "proto/peer.pb.h"
#include "server/net/peer/options.h"
#include "server/state/state.h"

namespace topod::sim {

namespace {
constexpr int64_t kPingUs = 250 * kMillisecond;
// The member with the lower number dials when it has waited for so long: the other one may not know
// it.
constexpr int64_t kWaitsUs = 1 * kSecond;
// No message of the replicas is one byte long.
constexpr std::string_view kPing = "p";
// Answers to an introduction.
constexpr std::string_view kRefused = "r";
constexpr std::string_view kRefusedAsCopy = "c";
}  // namespace

Links::Links(World& world, Network& network, Place self, const Introduction& own,
             int64_t silence_max_us, Clock clock, Deliver deliver)
    : world_(world),
      network_(network),
      self_(self),
      own_(own),
      silence_max_us_(silence_max_us),
      clock_(std::move(clock)),
      deliver_(std::move(deliver)) {}

std::string Links::introduction(bool is_probe) const {
  Introduction own = own_;
  own.is_probe = is_probe ? 1 : 0;
  std::string bytes(sizeof own, '\0');
  std::memcpy(bytes.data(), &own, sizeof own);
  return bytes;
}

std::string Links::as_this_version_has_it(std::string_view message, Link& link,
                                          bool is_sent) const {
  std::string bytes(message);
  peer::Message parsed;
  if (*release_ == Release::kCurrent || !parsed.ParseFromString(bytes)) return bytes;
  if (parsed.has_up_to_date()) parsed.mutable_up_to_date()->clear_state();
  if (parsed.has_heartbeat() && is_sent) parsed.mutable_heartbeat()->set_echo_us(link.reply_us);
  if (parsed.has_heartbeat_reply()) {
    if (!is_sent) link.reply_us = parsed.heartbeat_reply().sent_us();
    parsed.mutable_heartbeat_reply()->clear_state_check();
  }
  if (parsed.has_follower_info()) parsed.mutable_follower_info()->clear_round();
  if (parsed.has_notification()) {
    parsed.mutable_notification()->clear_revision();
    parsed.mutable_notification()->clear_farthest();
  }
  if (!parsed.has_notification() || *release_ == Release::kWithoutRevision) {
    return parsed.SerializeAsString();
  }
  peer::Notification& notification = *parsed.mutable_notification();
  notification.clear_heartbeat_ms();
  notification.clear_suspects_leader();
  notification.clear_has_pre_votes();
  notification.clear_distance();
  notification.clear_successor();
  notification.clear_has_slow_disk();
  return parsed.SerializeAsString();
}

int64_t Links::round_trip_us(LinkId link) const {
  const StreamId stream = stream_of(link);
  return stream == 0 ? 0 : links_.at(stream).round_trip_us;
}

void Links::tick() {
  ping();
  dial();
}

void Links::ping() {
  const int64_t now_us = clock_();
  std::vector<StreamId> silent;
  for (auto& [stream, link] : links_) {
    const bool is_late = now_us - link.began_us > limits::kPeerHandshakeMs * kMillisecond;
    if (link.phase == Phase::kProbing && is_late) silent.push_back(stream);
    if (link.phase != Phase::kUp) continue;
    if (now_us - link.heard_us > silence_max_us_) {
      silent.push_back(stream);
    } else if (now_us - link.heard_us > net::kPeerAnswersMs * kMillisecond &&
               network_.is_replaceable(stream, self_)) {
      network_.reset(stream);  // the real mesh dials beside a silent link
    } else if (now_us - link.sent_us >= kPingUs) {
      link.sent_us = now_us;
      network_.send(stream, self_, std::string(kPing));
    }
  }
  for (const StreamId stream : silent) end(stream);
}

void Links::dial() {
  const int64_t now_us = clock_();
  for (const Place peer : members_) {
    const int64_t waits_us = peer > self_ ? kWaitsUs : 0;
    int64_t& next_us = next_dial_us_.try_emplace(peer, now_us + waits_us).first->second;
    const auto known = std::find_if(links_.begin(), links_.end(),
                                    [&](const auto& link) { return link.second.peer == peer; });
    if (known != links_.end()) {
      next_us = std::max(next_us, now_us + waits_us);
      const bool is_late =
          known->second.phase == Phase::kDialled &&
          now_us - known->second.began_us > limits::kPeerHandshakeMs * kMillisecond;
      if (is_late) end(known->first);
      continue;
    }
    if (now_us < next_us) continue;
    next_us =
        now_us + world_.random().between(limits::kPeerRetryMinMs, limits::kPeerRetryMaxMs / 4) *
                     kMillisecond;
    const StreamId stream = network_.open(self_, peer);
    links_[stream] = {peer, Phase::kDialled, LinkId{}, now_us, now_us, now_us};
    network_.send(stream, self_, introduction());
  }
}

void Links::opened(StreamId stream, Place from) {
  const int64_t now_us = clock_();
  links_[stream] = {from, Phase::kAccepted, LinkId{}, now_us, now_us, now_us};
}

bool Links::received(StreamId stream, const std::string& bytes) {
  const auto found = links_.find(stream);
  if (found == links_.end()) return false;
  Link& link = found->second;
  link.heard_us = clock_();
  if (link.phase == Phase::kUp) {
    if (bytes == kPing) return true;
    if (world_.trace().prints()) {
      peer::Message message;
      message.ParseFromString(bytes);
      world_.note("message", link.peer, self_, message.ShortDebugString().substr(0, 160));
    }
    if (!handler_->peer_frame(link.id, as_this_version_has_it(bytes, link, /*is_sent=*/false))) {
      peer::Message message;
      message.ParseFromString(bytes);
      refusal_ = message.ShortDebugString().substr(0, 60) + " from " + std::to_string(link.peer);
      world_.note("refuses a message", self_, link.peer);
      end(stream);
    }
    return true;
  }
  introduced(stream, link, bytes);
  return true;
}

void Links::trickles(StreamId stream) {
  const auto found = links_.find(stream);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (link.phase != Phase::kUp) return end(stream);  // frames of the handshake are short
  if (handler_->peer_partial_frame(link.id)) link.heard_us = clock_();
}

void Links::introduced(StreamId stream, Link& link, std::string_view bytes) {
  if (bytes == kRefusedAsCopy) called_a_copy_();
  if (bytes.size() != sizeof link.other) return end(stream);
  std::memcpy(&link.other, bytes.data(), bytes.size());
  if (link.phase == Phase::kProbing) return end(stream);
  if (link.phase == Phase::kAccepted) {
    const bool is_probe = link.other.is_probe != 0;
    const std::string_view refusal = is_probe ? std::string_view() : refusal_of(link.other);
    network_.send(stream, self_, refusal.empty() ? introduction() : std::string(refusal));
    if (is_probe || !refusal.empty()) return end(stream);
  }
  link.peer = link.other.server;
  come_up(stream, link);
}

// As PeerMesh::judge does it.
std::string_view Links::refusal_of(const Introduction& other) {
  if (judges_copies_ == nullptr || !*judges_copies_) return {};
  net::PeerCopies& copies = copies_[other.server];
  if (copies.is_copy(other.run)) return kRefusedAsCopy;
  const Link* const linked = link_with(other.server);
  const int64_t now_us = clock_();
  if (linked == nullptr || linked->other.instance != other.instance ||
      linked->other.run == other.run ||
      now_us - linked->heard_us > net::kPeerAnswersMs * kMillisecond) {
    return {};
  }
  static_cast<void>(copies.suspect(other.run, now_us / kMillisecond));
  if (copies.begin_probe()) {
    world_.note("probes", self_, other.server);
    const StreamId probe = network_.open(self_, other.server);
    links_[probe] = {other.server, Phase::kProbing, LinkId{}, now_us, now_us, now_us};
    network_.send(probe, self_, introduction(/*is_probe=*/true));
  }
  return kRefused;
}

const Links::Link* Links::link_with(Place peer) const {
  for (const auto& [stream, link] : links_) {
    if (link.phase == Phase::kUp && link.peer == peer) return &link;
  }
  return nullptr;
}

// A newer link to the same member takes the place of the older one.
void Links::come_up(StreamId stream, Link& link) {
  const Place peer = link.peer;
  std::vector<StreamId> older;
  for (const auto& [id, other] : links_) {
    if (id != stream && other.peer == peer) older.push_back(id);
  }
  for (const StreamId id : older) end(id);
  link.phase = Phase::kUp;
  link.id = LinkId(++last_link_);
  link.round_trip_us = network_.round_trip_us(self_, peer);
  loop::PeerIdentity identity;
  identity.server = ServerId(static_cast<uint32_t>(peer));
  identity.instance = link.other.instance;
  identity.feature_level = state::kFeatureLevel;
  world_.note("link", self_, peer, link.id.value());
  handler_->peer_connected(link.id, identity);
}

void Links::end(StreamId stream) {
  const auto found = links_.find(stream);
  if (found == links_.end()) return;
  const Link link = found->second;
  links_.erase(found);
  network_.close(stream, self_);
  if (link.phase == Phase::kProbing) {
    const Link* const linked = link_with(link.peer);
    copies_[link.peer].end_probe(
        link.other.run != 0 ? std::optional(link.other.run) : std::nullopt,
        linked != nullptr ? std::optional(linked->other.run) : std::nullopt);
  }
  if (link.phase != Phase::kUp) return;
  world_.note("link ends", self_, link.peer, link.id.value());
  handler_->peer_disconnected(link.id);
  // The real mesh dials at once when a link breaks, which races with the election.
  if (link.peer < self_ && world_.random().chance(700)) {
    next_dial_us_[link.peer] = 0;
    if (clock_() - link.began_us > net::kPeerWorkedMs * kMillisecond) deliver_([this] { dial(); });
  }
}

bool Links::closed(StreamId stream) {
  if (!links_.contains(stream)) return false;
  end(stream);
  return true;
}

StreamId Links::stream_of(LinkId id) const {
  for (const auto& [stream, link] : links_) {
    if (link.phase == Phase::kUp && link.id == id) return stream;
  }
  return 0;
}

void Links::send(LinkId link, std::string_view message) {
  const StreamId stream = stream_of(link);
  if (stream == 0) return;
  links_.at(stream).sent_us = clock_();
  network_.send(stream, self_,
                as_this_version_has_it(message, links_.at(stream), /*is_sent=*/true));
  if (network_.held_bytes(stream, self_) > limits::kPeerQueueBytes) close(link, "queue is full");
}

// In the next turn: the loop is in the middle of one.
void Links::close(LinkId link, std::string_view reason) {
  const StreamId stream = stream_of(link);
  if (stream == 0) return;
  world_.note("closes link", self_, links_.at(stream).peer, reason);
  deliver_([this, stream] { end(stream); });
}

size_t Links::queued_bytes(LinkId link) const {
  return network_.held_bytes(stream_of(link), self_);
}

}  // namespace topod::sim
