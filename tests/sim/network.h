// Who can reach whom, and the connections over it. A place is a member (1, 2, ...) or a client
// (kFirstClient, ...). Connections behave as TCP: in order, complete until they break; a cut
// direction holds bytes back and gives them out when it heals; a machine that loses its power says
// nothing. Links among pairs of places are independent, so messages overtake each other between
// them. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tests/sim/world.h"

namespace topod::sim {

using Place = int;
inline constexpr Place kFirstClient = 100;
// Clients from this place on speak etcd's API.
inline constexpr Place kFirstEtcdClient = 500;

// One end of a connection.
using StreamId = uint64_t;  // both ends have the same

class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  // Somebody wants to talk; false: nobody listens.
  virtual bool stream_opened(StreamId, Place) { return false; }
  virtual void stream_received(StreamId stream, std::string bytes) = 0;
  // Bytes have arrived that complete no message.
  virtual void stream_trickles(StreamId) {}
  // The other end has closed or is no more. Not called for an end that closed itself.
  virtual void stream_closed(StreamId stream) = 0;
};

struct NetworkSpeed {
  int64_t delay_min_us = 50;
  int64_t delay_max_us = 400;
  int64_t bytes_per_ms = 100'000;
};

class Network {
 public:
  explicit Network(World& world) : world_(world) {}

  void attach(Place place, StreamHandler* handler) { handlers_[place] = handler; }

  // ---- connections ---------------------------------------------------------------------------
  // Opens towards a place; what is sent at once arrives if it is accepted.
  StreamId open(Place from, Place to);
  void send(StreamId stream, Place from, std::string bytes);
  void close(StreamId stream, Place from);
  // Closes all of a place's ends. A machine without power does not say so to the others.
  void drop_all(Place place, bool says_so);
  // Breaks a connection for both.
  void reset(StreamId stream);
  void reset_all(Place one, Place other);
  [[nodiscard]] std::vector<StreamId> streams() const;
  [[nodiscard]] size_t held_bytes(StreamId stream, Place from) const;

  // ---- faults --------------------------------------------------------------------------------
  void cut(Place from, Place to) { cuts_.insert({from, to}); }
  void heal(Place from, Place to);
  void heal_all();
  [[nodiscard]] bool is_cut(Place from, Place to) const { return cuts_.contains({from, to}); }
  // These three concern only connections between members, and `heal_all` ends the first two.
  // Messages take turns at this rate, and arrive piece by piece. 0 ends the fault.
  void narrow(int64_t bytes_per_ms) { narrow_bytes_per_ms_ = bytes_per_ms; }
  // A message from or to this place that fills a packet stops its connection, as with a wrong MTU.
  void drop_large(std::optional<Place> place) { drops_large_ = place; }
  // The next frame announces more bytes than will ever come.
  void damage_length(Place from, Place to);
  // Narrows only the links of one member, until `heal_all` or a rate of 0.
  void narrow(Place member, int64_t bytes_per_ms) { narrow_members_[member] = bytes_per_ms; }
  [[nodiscard]] bool is_narrow(Place member) const { return rate_between(member, member) > 0; }
  // A narrow link takes this many bytes from its sender. The rest counts as `held_bytes`.
  void set_buffer_bytes(size_t bytes) { buffer_bytes_ = bytes; }
  // Returns true if no fault has hit the connections between two members since that time.
  [[nodiscard]] bool is_sound(Place one, Place other, int64_t since_us) const;
  // The connection delivers no more messages to this place, but a new one would.
  [[nodiscard]] bool is_replaceable(StreamId stream, Place at) const;
  void set_speed(const NetworkSpeed& speed) { speed_ = speed; }
  // Half of it is added to the delay in each direction.
  void set_round_trip(Place one, Place other, int64_t us) {
    round_trips_us_[std::minmax(one, other)] = us;
  }
  [[nodiscard]] int64_t round_trip_us(Place one, Place other) const {
    const auto found = round_trips_us_.find(std::minmax(one, other));
    return found == round_trips_us_.end() ? 0 : found->second;
  }

 private:
  struct Direction {
    int64_t last_arrival_us = 0;
    int64_t busy_until_us = 0;  // of a narrow link
    bool is_stuck = false;
    bool is_damaged = false;
    std::deque<std::pair<bool, std::string>> held;  // while cut: (is the end, bytes)
    size_t held_bytes = 0;
  };
  struct Stream {
    Place ends[2] = {};
    bool open[2] = {true, true};
    Direction directions[2];  // 0: from ends[0] to ends[1]
  };

  void transmit(StreamId id, Stream& stream, int side, bool is_end, std::string bytes);
  void arrive(StreamId id, int from_side, bool is_end, std::string bytes);
  // Returns 0 unless the link is narrow.
  [[nodiscard]] int64_t rate_between(Place one, Place other) const;
  void trickle(StreamId id, int side);
  void tell_closed(StreamId id, int side);
  [[nodiscard]] static int side_of(const Stream& stream, Place place) {
    return stream.ends[0] == place ? 0 : 1;
  }

  World& world_;
  NetworkSpeed speed_;
  int64_t narrow_bytes_per_ms_ = 0;
  std::map<Place, int64_t> narrow_members_;
  size_t buffer_bytes_ = size_t{128} * 1024;
  std::map<std::pair<Place, Place>, int64_t> reset_us_;
  std::optional<Place> drops_large_;
  std::unordered_map<Place, StreamHandler*> handlers_;
  std::unordered_map<StreamId, Stream> streams_;  // looked up, never iterated but sorted
  StreamId last_stream_ = 0;
  std::set<std::pair<Place, Place>> cuts_;
  std::map<std::pair<Place, Place>, int64_t> round_trips_us_;
};

}  // namespace topod::sim
