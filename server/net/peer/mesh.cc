#include "server/net/peer/mesh.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/check.h"
#include "server/net/listening_socket.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"

namespace topod::net {

using asio::ip::tcp;
using std::chrono::milliseconds;

namespace {

// The sweep comes several times for each ping.
constexpr int64_t kSweepsPerPing = 3;
// Tolerates a few late pings before a link counts as silent.
constexpr int64_t kPingsPerSilence = 5;
// Between attempts to connect to a member that is down or cut off.
constexpr int64_t kRedialMs = 250;
// One of so many attempts gets the full timeout, in case the route has become slower.
constexpr int kAttemptsPerSlowConnect = 16;

std::string name_of(ServerId id) { return "server " + std::to_string(id.value()); }

int64_t rank_of(const PeerOptions& options) {
  return std::count_if(options.members.begin(), options.members.end(),
                       [&](const PeerMember& member) { return member.id < options.self; });
}

}  // namespace

PeerMesh::Member::Member(asio::io_context& io, Worker& resolver, PeerMember configured,
                         const std::string& dial_from, PeerDialer::Events events)
    : config(std::move(configured)),
      dialer(io, resolver, config.addresses, dial_from, std::move(events)),
      retry_timer(io) {
  stats.server = config.id;
}

PeerMesh::PeerMesh(asio::io_context& io, PeerOptions options, system::Entropy& entropy)
    : io_(io),
      options_(std::move(options)),
      entropy_(entropy),
      sweep_timer_(io),
      keys_(options_),
      pending_handshakes_(io, keys_),
      renewal_(rank_of(options_)) {
  ping_ms_ = std::clamp<int64_t>(options_.silence_max_ms / kPingsPerSilence, 1, kPeerPingMs);
  hello_.server = options_.self;
  hello_.run = entropy_.number();
  hello_.instance = options_.instance;
  hello_.voters_hash = options_.voters_hash;
  hello_.feature_level = options_.feature_level;
  for (const PeerMember& configured : options_.members) {
    Member& known = entry_of(configured.id);
    known.config = configured;
    known.dialer.set_addresses(configured.addresses);
  }
}

PeerMesh::Member& PeerMesh::entry_of(ServerId id) {
  if (Member* const known = find(id)) return *known;
  CHECK(id != options_.self);
  Member& added = *members_.emplace_back(std::make_unique<Member>(
      io_, resolver_, PeerMember{id, {}}, options_.dial_from,
      PeerDialer::Events{
          .connected =
              [this, id](tcp::socket socket, const std::string& address) {
                dialed(*find(id), std::move(socket), address);
              },
          .failed = [this, id](const std::string& why,
                               LinkFault fault) { dial_failed(*find(id), why, fault); }}));
  added.stats.since_ms = link_clock_ms();
  return added;
}

bool PeerMesh::is_member(ServerId id) const {
  return std::any_of(options_.members.begin(), options_.members.end(),
                     [&](const PeerMember& known) { return known.id == id; });
}

void PeerMesh::set_members(std::vector<PeerMember> members) {
  hello_.voters_hash = 0;
  options_.members = std::move(members);
  renewal_.set_rank(rank_of(options_));
  for (const PeerMember& known : options_.members) entry_of(known.id);
  for (const auto& known : members_) {
    const auto told =
        std::find_if(options_.members.begin(), options_.members.end(),
                     [&](const PeerMember& each) { return each.id == known->config.id; });
    auto addresses = told == options_.members.end() ? std::vector<HostPort>() : told->addresses;
    const bool has_left = told == options_.members.end() || told->has_left;
    if (addresses == known->config.addresses && has_left == known->config.has_left) continue;
    known->config.addresses = addresses;
    known->config.has_left = has_left;
    stop_dialing(*known);
    known->dialer.set_addresses(std::move(addresses));
    known->attempts = 0;
    known->told_unreachable = false;
    dial(*known);
  }
}

Result<> PeerMesh::listen() {
  TRY(keys_.load());
  for (const HostPort& address : options_.listen) {
    auto acceptor = std::make_unique<Acceptor>(io_, "peer");
    const auto listening = listening_place(address).and_then(
        [&](const HostPort& place) { return acceptor->listen(place); });
    if (!listening) return failure("for other members: " + listening.error().what);
    system::log_info("peer", "listening for members", {{"address", text_of(acceptor->endpoint())}});
    acceptors_.push_back(std::move(acceptor));
  }
  return {};
}

std::vector<uint16_t> PeerMesh::ports() const {
  std::vector<uint16_t> ports;
  ports.reserve(acceptors_.size());
  for (const auto& acceptor : acceptors_) ports.push_back(acceptor->port());
  return ports;
}

void PeerMesh::start(loop::PeerHandler& handler) {
  handler_ = &handler;
  const int64_t now = link_clock_ms();
  for (const auto& acceptor : acceptors_) {
    acceptor->start([this](tcp::socket socket, const tcp::endpoint& peer) {
      accepted(std::move(socket), text_of(peer));
    });
  }
  for (const auto& member : members_) {
    member->stats.since_ms = now;
    dial(*member);
  }
  sweep();
}

void PeerMesh::stop() {
  stopped_ = true;
  for (const auto& acceptor : acceptors_) acceptor->stop();
  sweep_timer_.cancel();
  pending_handshakes_.close_all();
  for (const auto& member : members_) {
    stop_dialing(*member);
    lose(*member, "this server stops");
    report_lost(*member);
  }
}

void PeerMesh::set_ensemble(EnsembleId ensemble, bool founded) {
  hello_.ensemble = ensemble;
  hello_.founded = founded;
}

// ---- dialing --------------------------------------------------------------------------------

void PeerMesh::dial(Member& member) {
  if (stopped_ || handler_ == nullptr || member.config.addresses.empty()) return;
  if (member.config.has_left || member.greeting || member.dialer.is_busy()) return;
  if (member.link && !member.is_redialing) return;
  member.dialed_ms = link_clock_ms();
  member.was_refused = false;
  // The kernel repeats a lost SYN only after a second, so a short timeout finds a repair sooner.
  const int64_t round_trip_ms = member.stats.round_trip_us / 1000;
  const bool is_quick =
      member.stats.links > 0 && (member.attempts + 1) % kAttemptsPerSlowConnect != 0;
  member.dialer.dial(is_quick ? std::clamp(3 * round_trip_ms, kRedialMs, kPeerConnectMs)
                              : kPeerConnectMs);
}

void PeerMesh::dialed(Member& member, tcp::socket socket, const std::string& address) {
  member.greeting = connection(std::move(socket), address, &member);
  const tls::ContextPtr tls = options_.tls.dials ? keys_.context() : nullptr;
  member.greeting->start(tls.get());
}

void PeerMesh::dial_failed(Member& member, const std::string& why, LinkFault fault) {
  if (member.copies.is_probing()) return end_probe(member);
  member.stats.last_error = why;
  member.stats.fault = fault;
  // Once in a while is enough: everybody dials everybody until it works.
  system::log(member.told_unreachable ? system::LogLevel::kDebug : system::LogLevel::kInfo, "peer",
              "no link yet", {{"peer", name_of(member.config.id)}, {"why", why}});
  member.told_unreachable = true;
  retry(member);
}

// Doubled each time, then a random value of its upper half, so that members do not retry in step.
void PeerMesh::retry(Member& member) {
  if (stopped_ || (member.link && !member.is_redialing) || member.config.addresses.empty()) return;
  const int64_t max_ms =
      member.was_refused ? options_.retry_max_ms : std::min(options_.retry_max_ms, kRedialMs);
  int64_t delay_ms = options_.retry_min_ms;
  for (int i = 0; i < member.attempts && delay_ms < max_ms; ++i) delay_ms *= 2;
  delay_ms = std::min(delay_ms, max_ms);
  delay_ms -= static_cast<int64_t>(entropy_.number() % static_cast<uint64_t>(delay_ms / 2 + 1));
  if (!member.was_refused) delay_ms -= std::min(delay_ms, link_clock_ms() - member.dialed_ms);
  ++member.attempts;
  member.retry_timer.expires_after(milliseconds(delay_ms));
  member.retry_timer.async_wait([this, &member](const asio::error_code& error) {
    if (!error) dial(member);
  });
}

void PeerMesh::stop_dialing(Member& member) {
  member.is_redialing = false;
  member.retry_timer.cancel();
  member.dialer.cancel();
  member.copies.end_probe(std::nullopt, std::nullopt);
  if (member.greeting) {
    member.greeting->close();
    member.greeting.reset();
  }
}

// ---- connections ----------------------------------------------------------------------------

void PeerMesh::accepted(tcp::socket socket, const std::string& address) {
  pending_handshakes_.add(connection(std::move(socket), address, nullptr), link_clock_ms());
}

PeerMesh::LinkPointer PeerMesh::connection(tcp::socket socket, const std::string& address,
                                           const Member* dialed) {
  Hello own = hello_;
  entropy_.fill(own.nonce);
  if (dialed != nullptr) {
    own.target = dialed->config.id;
    own.last_link = dialed->last_link;
  }
  const auto side =
      dialed != nullptr ? PeerHandshake::Side::kDialer : PeerHandshake::Side::kAcceptor;
  std::vector<ServerId> members;
  members.reserve(options_.members.size());
  for (const PeerMember& known : options_.members) members.push_back(known.id);
  PeerHandshake handshake(side, own, std::move(members), keys_.secrets().own);
  if (options_.accepts_guests && !keys_.secrets().own.empty()) handshake.accept_guests();
  handshake.accept_too(keys_.secrets().next);
  if (dialed == nullptr && !options_.tls.accepts_plain) handshake.require_tls();
  if (dialed != nullptr && dialed->copies.is_probing()) handshake.only_probe();
  PeerLinkOwner& owner = *this;
  return std::make_shared<PeerLink>(owner, std::move(socket), address, side, std::move(handshake));
}

tl::expected<tls::ContextPtr, std::string> PeerMesh::link_asks_for_tls(PeerLink&) {
  return pending_handshakes_.context();
}

std::vector<ServerId> PeerMesh::link_certifies(const PeerLink& link) const {
  return keys_.certified(*link.session(), options_.members);
}

void PeerMesh::link_open(PeerLink& link) {
  const LinkPointer opened = link.shared_from_this();
  Member& member = *find(link.peer().server);
  pending_handshakes_.remove(link, link_clock_ms());
  if (member.greeting == opened) member.greeting.reset();
  lose(member, "replaced by a new link", {"replaced", 1});
  report_lost(member);
  stop_dialing(member);
  opened->set_id(LinkId(++last_link_id_));
  member.link = opened;
  member.last_link = link.handshake().link_name();
  member.told_unreachable = false;
  member.stats.since_ms = opened->began_ms();
  member.stats.round_trip_us = opened->round_trip_us();
  ++member.stats.links;
  const bool dialed = link.side() == PeerHandshake::Side::kDialer;
  system::log(system::Event::kLinkMade, system::LogLevel::kInfo, "peer", "linked",
              {{"peer", name_of(member.config.id)},
               {"address", link.address()},
               {"tls", link.session() != nullptr},
               {"dialedBy", name_of(dialed ? options_.self : member.config.id)}},
              {{"member", member.config.id.value()}});
  handler_->peer_connected(opened->id(), {.server = member.config.id,
                                          .instance = link.peer().instance,
                                          .feature_level = link.peer().feature_level});
}

bool PeerMesh::link_frame(PeerLink& link, std::string_view payload) {
  return handler_->peer_frame(link.id(), payload);
}

bool PeerMesh::link_partial_frame(PeerLink& link) {
  return handler_->peer_partial_frame(link.id());
}

void PeerMesh::link_heard(PeerLink& link) {
  Member* const member = find(link.id());
  if (member != nullptr && member->is_redialing) stop_dialing(*member);
}

void PeerMesh::link_failed(PeerLink& link, std::string_view reason) {
  const LinkPointer failed = link.shared_from_this();
  const auto dialed = std::find_if(members_.begin(), members_.end(),
                                   [&](const auto& member) { return member->greeting == failed; });
  note_refusal(link, dialed == members_.end() ? nullptr : dialed->get(), reason);
  pending_handshakes_.remove(link, link_clock_ms());
  for (const auto& member : members_) {
    if (member->link == failed) {
      lose(*member, reason);
      report_lost(*member);
    } else if (member->greeting == failed) {
      note_probed(*member, link);
      member->greeting.reset();
      member->was_refused = true;
      member->stats.refusal = reason;
      member->dialer.next(link.address() + ": " + std::string(reason), link.fault());
    }
  }
  if (link.handshake().is_called_a_copy() && options_.called_a_copy) {
    options_.called_a_copy(link.handshake().explanation());
  }
}

// Ends the member's link, if there is one, and schedules the next. `report_lost` tells the handler
// later, because the caller may be the handler itself.
void PeerMesh::lose(Member& member, std::string_view reason, const system::LogField& code) {
  if (!member.link) return;
  const LinkPointer link = std::exchange(member.link, nullptr);
  link->close();
  if (member.copies.is_probing()) stop_dialing(member);
  const int64_t now = link_clock_ms();
  member.stats.bytes_received += link->bytes_received();
  member.stats.bytes_sent += link->bytes_sent();
  member.stats.last_error = reason;
  member.stats.fault = LinkFault::kUnknown;
  member.stats.since_ms = now;
  CHECK(member.lost == LinkId{});
  member.lost = link->id();
  system::log(system::Event::kLinkLost, system::LogLevel::kInfo, "peer", "link lost",
              {{"peer", name_of(member.config.id)}, {"address", link->address()}, {"why", reason}},
              {{"member", member.config.id.value()}, code});
  member.is_redialing = false;
  if (now - link->began_ms() < kPeerWorkedMs) {
    // The failed attempts of a partition say nothing about the link that has followed it.
    member.attempts = member.brief_links++;
    member.was_refused = true;
    retry(member);
    return;
  }
  member.attempts = member.brief_links = 0;
  asio::post(io_, [this, &member] { dial(member); });
}

void PeerMesh::report_lost(Member& member) {
  const LinkId lost = std::exchange(member.lost, LinkId{});
  if (lost != LinkId{}) handler_->peer_disconnected(lost);
}

void PeerMesh::note_refusal(const PeerLink& link, const Member* dialed, std::string_view reason) {
  const int64_t now = link_clock_ms();
  const PeerHandshake& handshake = link.handshake();
  const auto member = dialed == nullptr ? std::nullopt : std::optional(dialed->config.id);
  if (link.is_refused_by_tls()) {
    const std::string who = dialed == nullptr ? "" : name_of(dialed->config.id) + ": ";
    refusals_.note("no TLS with another server", who + std::string(reason), link.address(), now,
                   member);
  } else if (handshake.refusal() != Refusal::kNone &&
             handshake.refusal() != Refusal::kAlreadyLinked) {  // normal: two connections crossed
    refusals_.note(
        handshake.refused_by_peer() ? "refused by another server" : "refused another server",
        handshake.explanation(), link.address(), now, member);
    const Refusal refusal = handshake.refusal();
    if (!handshake.refused_by_peer() &&
        (refusal == Refusal::kSecondProcess || refusal == Refusal::kCopy)) {
      handler_->note_failure({.kind = loop::Failure::Kind::kClone,
                              .address = link.address(),
                              .why = handshake.explanation(),
                              .server = link.peer().server});
    }
  }
}

// ---- the loop's side ------------------------------------------------------------------------

void PeerMesh::send(LinkId id, std::string_view message) {
  Member* member = find(id);
  if (member == nullptr) return;
  PeerLink& link = *member->link;
  if (link.queued_bytes() + message.size() > options_.queue_bytes_max) {
    close(id, "it does not read: " + std::to_string(link.queued_bytes()) + " bytes are queued");
    return;
  }
  link.send(message);
  if (flush_scheduled_) return;
  flush_scheduled_ = true;
  asio::post(io_, [this] { flush(); });
}

void PeerMesh::flush() {
  flush_scheduled_ = false;
  for (const auto& member : members_) {
    if (member->link) member->link->flush();
  }
}

void PeerMesh::close(LinkId id, std::string_view reason) {
  refuse(id, reason, LinkFault::kUnknown);
}

void PeerMesh::refuse(LinkId id, std::string_view reason, LinkFault fault) {
  Member* member = find(id);
  if (member == nullptr) return;
  lose(*member, reason);
  member->stats.fault = fault;
  member->stats.refusal = reason;
  asio::post(io_, [this, member] { report_lost(*member); });
}

size_t PeerMesh::queued_bytes(LinkId id) const {
  const Member* member = find(id);
  return member == nullptr ? 0 : member->link->queued_bytes();
}

int64_t PeerMesh::round_trip_us(LinkId id) const {
  const Member* member = find(id);
  return member == nullptr ? 0 : member->link->round_trip_us();
}

std::vector<loop::PeerStats> PeerMesh::peers() const {
  std::vector<loop::PeerStats> all;
  for (const auto& member : members_) {
    if (!member->link && (member->config.has_left || !is_member(member->config.id))) continue;
    loop::PeerStats stats = member->stats;
    if (member->link) {
      const PeerLink& link = *member->link;
      stats.state = loop::PeerState::kLinked;
      stats.address = link.address();
      stats.heard_ms = link.heard_ms();
      stats.is_silent = link_clock_ms() - link.heard_ms() > kPeerAnswersMs;
      stats.bytes_received += link.bytes_received();
      stats.bytes_sent += link.bytes_sent();
      stats.queued_bytes = link.queued_bytes();
    } else if (member->greeting) {
      stats.state = loop::PeerState::kGreeting;
    } else if (member->dialer.is_busy()) {
      stats.state = loop::PeerState::kConnecting;
    }
    all.push_back(std::move(stats));
  }
  return all;
}

// ---- now and then ---------------------------------------------------------------------------

void PeerMesh::sweep() {
  const int64_t period_ms = std::max<int64_t>(ping_ms_ / kSweepsPerPing, 1);
  sweep_due_ms_ = link_clock_ms() + period_ms;
  sweep_timer_.expires_after(milliseconds(period_ms));
  sweep_timer_.async_wait([this](const asio::error_code& error) {
    if (error || stopped_) return;
    const int64_t now = link_clock_ms();
    // While this process was suspended it could not read what the others sent.
    const int64_t late_ms = now - sweep_due_ms_;
    for (const auto& member : members_) {
      if (late_ms > ping_ms_ && member->link) member->link->forgive(late_ms, now);
      look_after(*member, now);
    }
    pending_handshakes_.drop_slow(options_.handshake_max_ms, now);
    refusals_.tick(now);
    renew_distrusted_link(now);
    sweep();
  });
}

void PeerMesh::look_after(Member& member, int64_t now_ms) {
  if (const LinkPointer greeting = member.greeting;
      greeting && now_ms - greeting->began_ms() > options_.handshake_max_ms) {
    greeting->close();
    link_failed(*greeting, "the handshake took too long");
  }
  if (!member.link) return;
  if (now_ms - member.link->heard_ms() > options_.silence_max_ms) {
    lose(member, "nothing was heard for " + std::to_string(options_.silence_max_ms) + " ms",
         {"silentMs", options_.silence_max_ms});
    report_lost(member);
    return;
  }
  if (now_ms - member.link->heard_ms() > kPeerAnswersMs && !member.is_redialing &&
      !member.copies.is_probing()) {
    member.is_redialing = true;
    member.attempts = 0;
    dial(member);
  }
  if (now_ms - member.link->spoke_ms() >= ping_ms_ && member.link->queued_bytes() == 0) {
    member.link->send({});
    member.link->flush();
  }
}

void PeerMesh::renew_distrusted_link(int64_t now_ms) {
  if (!renewal_.is_due(now_ms)) return;
  std::vector<PeerRenewal::Link> links;
  for (const auto& member : members_) {
    if (!member->link) continue;
    const bool is_retired = keys_.is_retired(member->link->handshake().shown_secret());
    if (is_retired && !is_member(member->config.id)) {
      close(member->link->id(), PeerRenewal::kOldSecret);  // nobody waits for a guest
    } else {
      links.push_back({member->config.id, keys_.certifying(member->link->session()), is_retired});
    }
  }
  const auto next = renewal_.next(links, *keys_.context(), leader_, now_ms);
  if (!next) return;
  Member& member = *find(next->member);
  lose(member, next->why);
  report_lost(member);
}

PeerMesh::Member* PeerMesh::find(ServerId id) {
  for (const auto& member : members_) {
    if (member->config.id == id) return member.get();
  }
  return nullptr;
}

const PeerMesh::Member* PeerMesh::find(LinkId id) const {
  for (const auto& member : members_) {
    if (member->link && member->link->id() == id) return member.get();
  }
  return nullptr;
}

PeerMesh::Member* PeerMesh::find(LinkId id) {
  return const_cast<Member*>(std::as_const(*this).find(id));
}

int64_t PeerMesh::link_clock_ms() const {
  return std::chrono::duration_cast<milliseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

// ---- choosing a link, and detecting copies --------------------------------------------------

// Whether this connection may replace the member's link, given what both ends know of that link.
Refusal PeerMesh::judge(const PeerLink& link, Member& member) {
  const Hello& peer = link.peer();
  if (peer.feature_level < required_level_) return Refusal::kLowLevel;
  for (const auto& other : members_) {
    if (other.get() != &member && other->link && other->link->peer().instance == peer.instance) {
      return Refusal::kCopiedDirectory;
    }
  }
  if (member.copies.is_copy(peer.run)) return Refusal::kCopy;
  if (!member.link) return Refusal::kNone;
  const Hello& linked = member.link->peer();
  const bool is_silent = link_clock_ms() - member.link->heard_ms() > kPeerAnswersMs;
  const bool takes_over = linked.instance == peer.instance
                              ? is_silent
                              : handler_->has_admitted(peer.server, peer.instance);
  if (takes_over) return Refusal::kNone;
  if (linked.run != peer.run) {
    if (linked.instance != peer.instance) return Refusal::kSecondProcess;
    if (member.is_redialing) stop_dialing(member);
    const PeerCopies::Verdict verdict = member.copies.suspect(peer.run, link_clock_ms());
    if (member.copies.begin_probe()) {
      member.probed.reset();
      member.dialer.dial();
    }
    // The process dials again in a moment, and gets the verdict then.
    const bool is_pending = verdict == PeerCopies::Verdict::kPending;
    return is_pending ? Refusal::kAlreadyLinked : Refusal::kSecondProcess;
  }
  // Where the other end decides, it knows why it wants another connection. Where this one does,
  // the other end may have dialed before it saw the link, or after it lost it.
  if (!link.handshake().has_last_word()) return Refusal::kNone;
  return peer.last_link == member.last_link ? Refusal::kNone : Refusal::kAlreadyLinked;
}

void PeerMesh::link_verified(PeerLink& link) {
  const Refusal refusal = judge(link, entry_of(link.peer().server));
  if (refusal == Refusal::kNone) {
    link.proceed();
  } else {
    link.refuse(refusal);
  }
}

// The member's line names its address first. Those behind it may come from an outdated file.
void PeerMesh::note_probed(Member& member, const PeerLink& probe) {
  if (!member.copies.is_probing()) return;
  member.copies.acquit(probe.peer().run);
  if (probe.handshake().refusal() == Refusal::kAlreadyLinked &&
      member.dialer.is_at_first_address()) {
    member.probed = probe.peer().run;
  }
}

void PeerMesh::end_probe(Member& member) {
  std::optional<uint64_t> linked;
  if (member.link) linked = member.link->peer().run;
  member.copies.end_probe(member.probed, linked);
}

}  // namespace topod::net
