// A member's links to the others that it knows, as its loop drives them: dialled again and again,
// introduced by who and which data directory is at the other end, at most one for each member at
// any time, pinged while they have nothing to say and ended when nothing is heard. The address of a
// member is the place with its number. Of one process. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/loop/interfaces.h"
#include "server/net/peer/copies.h"
#include "tests/sim/network.h"

namespace topod::sim {

// The release whose peer messages a member imitates.
enum class Release : uint8_t {
  kCurrent,
  kWithoutRevision,   // see Notification.revision
  kWithoutDetection,  // nor does it detect failures
};

class Links final : public loop::PeerNet {
 public:
  // `deliver`: runs something in the next turn of this process.
  using Deliver = std::function<void(std::function<void()>)>;

  // The monotonic clock of this machine.
  using Clock = std::function<int64_t()>;

  // What a process says about itself when it connects.
  struct Introduction {
    InstanceId instance{};
    uint64_t run = 0;
    Place server = 0;
    uint32_t is_probe = 0;
  };

  Links(World& world, Network& network, Place self, const Introduction& own, int64_t silence_max_us,
        Clock clock, Deliver deliver);

  void set_handler(loop::PeerHandler& handler) { handler_ = &handler; }
  // Whom it dials from now on. Who is none of them keeps its link, and may come again.
  void set_members(std::set<Place> members) { members_ = std::move(members); }
  // While `is_on` holds, a second process of a linked member is judged as the real server does it.
  // Otherwise a newer link always replaces the older one.
  void judge_copies(const bool& is_on, std::function<void()> called_a_copy) {
    judges_copies_ = &is_on;
    called_a_copy_ = std::move(called_a_copy);
  }
  // Messages travel as from and to this release, which may change.
  void imitate(const Release& release) { release_ = &release; }
  // Returns the last message that the loop has refused since the last call, or an empty string.
  [[nodiscard]] std::string take_refusal() { return std::exchange(refusal_, {}); }
  // Looks after the links that are missing; to be called now and then.
  void tick();

  // ---- from the network, in a turn -----------------------------------------------------------
  void opened(StreamId stream, Place from);
  // False: the stream is none of these.
  bool received(StreamId stream, const std::string& bytes);
  void trickles(StreamId stream);
  bool closed(StreamId stream);

  // ---- from the loop -------------------------------------------------------------------------
  void send(LinkId link, std::string_view message) override;
  void close(LinkId link, std::string_view reason) override;
  [[nodiscard]] size_t queued_bytes(LinkId link) const override;
  [[nodiscard]] int64_t round_trip_us(LinkId link) const override;

 private:
  enum class Phase : uint8_t { kDialled, kAccepted, kProbing, kUp };
  struct Link {
    Place peer = 0;
    Phase phase = Phase::kDialled;
    LinkId id;
    int64_t began_us = 0;
    int64_t heard_us = 0;
    int64_t sent_us = 0;
    Introduction other = {};
    int64_t round_trip_us = 0;  // when it came up
    int64_t reply_us = 0;       // of the last heartbeat reply that arrived
  };

  [[nodiscard]] std::string as_this_version_has_it(std::string_view message, Link& link,
                                                   bool is_sent) const;
  void ping();
  void dial();
  void come_up(StreamId stream, Link& link);
  void introduced(StreamId stream, Link& link, std::string_view bytes);
  // Empty: the connection may become the link.
  [[nodiscard]] std::string_view refusal_of(const Introduction& other);
  [[nodiscard]] const Link* link_with(Place peer) const;
  void end(StreamId stream);
  [[nodiscard]] std::string introduction(bool is_probe = false) const;
  [[nodiscard]] StreamId stream_of(LinkId link) const;

  World& world_;
  Network& network_;
  Place self_;
  Introduction own_;
  std::set<Place> members_;
  int64_t silence_max_us_;
  Clock clock_;
  Deliver deliver_;
  loop::PeerHandler* handler_ = nullptr;
  std::map<StreamId, Link> links_;
  std::map<Place, int64_t> next_dial_us_;
  uint64_t last_link_ = 0;
  std::string refusal_;
  const Release* release_ = nullptr;
  const bool* judges_copies_ = nullptr;
  std::function<void()> called_a_copy_;
  std::map<Place, net::PeerCopies> copies_;
};

}  // namespace topod::sim
