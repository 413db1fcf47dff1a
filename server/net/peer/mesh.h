// The links to the other members: listens, dials, authenticates, and keeps one link to each
// member. Loop thread only.
//
// The members may change. Who is none any more is not dialed, but keeps its link, and may come
// again as a guest if it has the secret: it decides nothing, and the ensemble serves it.
//
// Both ends dial whenever there is no link: at once if a link that worked breaks, later with
// jittered back-off. The member with the higher id decides which connection becomes the link. A new
// connection replaces an existing link only if the other end has lost that link or it has gone
// silent, and only from the same data directory; so a second process with the same myid cannot
// disturb the first. If the second came while the first was away, the directory that votes gets
// its link back. A second process on a copy of the same directory is told so, if that can be shown
// (copies.h). Idle links are pinged. After a second of silence a new connection is dialed
// beside the link, because TCP's back-off keeps the old one mute for seconds after a repair; after
// syncLimit the link is closed. After a change of whom to trust, links whose certificate no longer
// holds are made anew, one at a time.
//
// Errors of one connection end only that connection. Handlers may be queued after `stop`; the
// object must live until the loop has run them or is gone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "server/loop/interfaces.h"
#include "server/loop/peer_stats.h"
#include "server/net/acceptor.h"
#include "server/net/peer/copies.h"
#include "server/net/peer/dialer.h"
#include "server/net/peer/keys.h"
#include "server/net/peer/link.h"
#include "server/net/peer/options.h"
#include "server/net/peer/pending_handshakes.h"
#include "server/net/peer/refusals.h"
#include "server/net/peer/renewal.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"

namespace topod::net {

class PeerMesh final : public loop::PeerNet, public loop::PeerView, private PeerLinkOwner {
 public:
  PeerMesh(asio::io_context& io, PeerOptions options, system::Entropy& entropy);

  // Reads the keys of TLS, binds and listens; the error says which file or address, and why. Nobody
  // is accepted or dialed before `start`.
  [[nodiscard]] Result<> listen();
  void start(loop::PeerHandler& handler);
  // Closes everything for good; links are reported as disconnected.
  void stop();

  // A name server has not answered yet: its thread cannot be ended.
  [[nodiscard]] bool awaits_name() const {
    return std::any_of(members_.begin(), members_.end(),
                       [](const auto& member) { return member->dialer.awaits_name(); });
  }

  // The other members from now on, as the ensemble has agreed on them. So nobody compares the
  // voters of files any more.
  void set_members(std::vector<PeerMember> members);
  // The ensemble is founded, and its voters are those of its data, whatever files say.
  void compare_no_voters() { hello_.voters_hash = 0; }
  // Members that do not know this feature level are refused from now on.
  void require_level(uint32_t level) { required_level_ = level; }
  // The ensemble that is named in handshakes from now on; id 0: not known yet.
  void set_ensemble(EnsembleId ensemble, bool founded);
  // Whose link is the last to be made anew.
  void set_leader(std::optional<ServerId> leader) { leader_ = leader; }
  [[nodiscard]] PeerKeys& keys() { return keys_; }
  // Replaces, one at a time, the links whose certificate or secret is no longer accepted.
  void renew_distrusted_links() { renewal_.begin(link_clock_ms()); }
  // The bound ports of the configured addresses, in their order.
  [[nodiscard]] std::vector<uint16_t> ports() const;

  void flush() override;
  void send(LinkId link, std::string_view message) override;
  void close(LinkId link, std::string_view reason) override;
  void refuse(LinkId link, std::string_view reason, LinkFault fault) override;
  [[nodiscard]] size_t queued_bytes(LinkId link) const override;
  [[nodiscard]] int64_t round_trip_us(LinkId link) const override;

  [[nodiscard]] std::vector<loop::PeerStats> peers() const override;
  [[nodiscard]] const loop::RefusalStats& refusals() const override { return refusals_.stats(); }

 private:
  using LinkPointer = std::shared_ptr<PeerLink>;

  struct Member {
    Member(asio::io_context& io, Worker& resolver, PeerMember configured,
           const std::string& dial_from, PeerDialer::Events events);

    PeerMember config;
    PeerDialer dialer;
    asio::steady_timer retry_timer;
    LinkPointer greeting;            // the connection that was dialed, in its handshake
    LinkPointer link;                // open
    LinkId lost;                     // the last link, until its end is reported
    PeerCopies copies;               // while it probes, `dialer` and `greeting` serve the probe
    std::optional<uint64_t> probed;  // the run that has answered at its first address
    uint64_t last_link = 0;
    int attempts = 0;     // that failed since the last link that worked
    int brief_links = 0;  // So many links in a row have ended within kPeerWorkedMs.
    int64_t dialed_ms = 0;
    bool is_redialing = false;  // beside a silent link
    bool was_refused = false;   // the last attempt got as far as the handshake
    bool told_unreachable = false;
    loop::PeerStats stats;  // of links that are gone
  };

  [[nodiscard]] bool is_member(ServerId id) const;
  // Of a server that may be new.
  Member& entry_of(ServerId id);
  void accepted(asio::ip::tcp::socket socket, const std::string& address);
  void dial(Member& member);
  void dialed(Member& member, asio::ip::tcp::socket socket, const std::string& address);
  void dial_failed(Member& member, const std::string& why, LinkFault fault);
  void retry(Member& member);
  void stop_dialing(Member& member);
  // Connections.
  // `dialed` is null for one that was accepted.
  [[nodiscard]] LinkPointer connection(asio::ip::tcp::socket socket, const std::string& address,
                                       const Member* dialed);
  tl::expected<tls::ContextPtr, std::string> link_asks_for_tls(PeerLink& link) override;
  [[nodiscard]] std::vector<ServerId> link_certifies(const PeerLink& link) const override;
  void link_requested_join(PeerLink& link, std::string_view request) override {
    options_.door ? options_.door(link, request) : link.answer_join_request({});
  }
  void link_verified(PeerLink& link) override;
  void link_open(PeerLink& link) override;
  bool link_frame(PeerLink& link, std::string_view payload) override;
  bool link_partial_frame(PeerLink& link) override;
  void link_heard(PeerLink& link) override;
  void link_failed(PeerLink& link, std::string_view reason) override;
  [[nodiscard]] int64_t link_clock_ms() const override;
  [[nodiscard]] Refusal judge(const PeerLink& link, Member& member);
  // A probe tries all addresses of the member, one connection after the other.
  void note_probed(Member& member, const PeerLink& probe);
  void end_probe(Member& member);
  void note_refusal(const PeerLink& link, const Member* dialed, std::string_view reason);
  // `code` states the reason for `topoctl doctor`. The flight recorder omits an empty one.
  void lose(Member& member, std::string_view reason, const system::LogField& code = {"", ""});
  void report_lost(Member& member);
  // Periodically.
  void sweep();
  void look_after(Member& member, int64_t now_ms);
  void renew_distrusted_link(int64_t now_ms);

  [[nodiscard]] Member* find(ServerId id);
  [[nodiscard]] Member* find(LinkId id);
  [[nodiscard]] const Member* find(LinkId id) const;

  asio::io_context& io_;
  PeerOptions options_;
  system::Entropy& entropy_;
  loop::PeerHandler* handler_ = nullptr;
  Hello hello_;                                   // the part that is the same in all of our hellos
  std::vector<std::unique_ptr<Member>> members_;  // and guests; handlers refer to them: none goes
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  asio::steady_timer sweep_timer_;
  PeerKeys keys_;
  PendingHandshakes pending_handshakes_;
  PeerRefusals refusals_;
  PeerRenewal renewal_;
  std::optional<ServerId> leader_;
  uint32_t required_level_ = 0;

  uint64_t last_link_id_ = 0;
  int64_t ping_ms_ = 0;
  int64_t sweep_due_ms_ = 0;
  bool flush_scheduled_ = false;
  bool stopped_ = false;
  Worker resolver_{"resolver"};
};

}  // namespace topod::net
