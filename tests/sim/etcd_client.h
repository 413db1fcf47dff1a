// A client of etcd's API: calls without their framing, over one connection that it makes anew at
// any server. It writes and reads a few keys, watches one or all, and keeps a lease for a
// while, with which it puts some of them. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/replica/etcd/calls.h"
#include "tests/sim/history.h"
#include "tests/sim/network.h"

namespace topod::sim {

// What passes over the connection: a call's number, and what is said in it.
struct EtcdFrame {
  enum class Kind : uint8_t { kMessage, kEnd, kCancelled };
  int32_t call = 0;
  Kind kind = Kind::kMessage;
  uint8_t method_or_code = 0;  // of a message the method, of an end the status
  std::string bytes;

  [[nodiscard]] std::string text() const;
  [[nodiscard]] static EtcdFrame of(const std::string& text);
};

class EtcdClient final : public StreamHandler {
 public:
  EtcdClient(World& world, Network& network, History& history, Place place,
             const std::vector<Place>& servers);

  void start() { step_after(0); }
  void stop_asking() { is_asking_ = false; }
  // Everything is answered, and its watch knows all that has happened.
  [[nodiscard]] bool is_quiet() const;
  [[nodiscard]] std::string describe() const { return "etcd's client " + std::to_string(place_); }

  void stream_received(StreamId stream, std::string bytes) override;
  void stream_closed(StreamId stream) override;

 private:
  using Method = replica::EtcdMethod;
  struct Call {
    Method method = Method::kRange;
    std::string body;
    std::string key;
    Zxid floor;
    int64_t sent_us = 0;
  };

  void step();
  void step_after(int64_t us);
  void connect();
  void ask();
  template <class Request>
  void call(Method method, const Request& request, std::string key = {});
  void take(const Call& call, const std::string& message);
  void take_watched(const etcd::WatchResponse& response);
  void watch();
  [[nodiscard]] bool wants_past() const { return place_ % 4 >= 2; }
  [[nodiscard]] std::string some_key();

  World& world_;
  Network& network_;
  EtcdOracle& oracle_;
  Place place_;
  const std::vector<Place>& servers_;
  bool is_asking_ = true;
  StreamId stream_ = 0;
  int32_t last_call_ = 0;
  uint64_t writes_ = 0;  // makes values unique
  std::map<int32_t, Call> calls_;
  int64_t lease_ = 0;
  std::string watched_;       // a key, or their directory
  std::optional<Zxid> told_;  // everything of it up to here; nothing: it must be read first
  int32_t watch_call_ = 0;    // 0: none
};

}  // namespace topod::sim
