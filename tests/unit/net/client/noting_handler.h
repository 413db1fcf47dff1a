// Stands for the event loop behind the client ports, and notes what it hears.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/loop/interfaces.h"

namespace topod::net {

inline constexpr std::string_view kGone = "the connection's memory";

// Keeps for each connection the bytes that it has to send, as the replica does, and gives them up
// when it hears that the connection is closed.
class NotingHandler final : public loop::ClientHandler {
 public:
  void client_opened(ConnectionId id, std::string_view, uint16_t) override { out[id]; }
  void client_proved(ConnectionId, std::vector<state::AuthId> ids) override { proved = ids; }
  bool client_frame(ConnectionId, std::string_view frame) override {
    ++frames;
    last_frame = frame;
    return false;
  }
  void client_closed(ConnectionId id, std::string_view reason) override {
    out.at(id).own = kGone;
    closed.emplace_back(reason);
  }
  [[nodiscard]] bool has_waiting_input() const override { return is_input_waiting; }
  void client_drained(ConnectionId) override {}
  void client_alive(ConnectionId) override { ++signs_of_life; }
  [[nodiscard]] bool has_session(ConnectionId) const override { return true; }
  void connection_rejected(std::string_view, uint16_t, std::string_view limit) override {
    rejected.emplace_back(limit);
  }
  loop::WordAnswer four_letter_word(std::string_view, std::string_view,
                                    const std::vector<state::AuthId>&) override {
    return {word.empty() ? loop::WordAnswer::Kind::kNoWord : loop::WordAnswer::Kind::kAnswer, word};
  }

  bool is_input_waiting = false;
  int frames = 0;
  std::string last_frame;
  int signs_of_life = 0;
  std::string word;  // the answer to any
  std::map<ConnectionId, replica::ClientBytes> out;
  std::vector<state::AuthId> proved;
  std::vector<std::string> closed;    // reasons
  std::vector<std::string> rejected;  // by which limit
};

}  // namespace topod::net
