// What the page is to know, as messages with names. A message takes the place of the one before it,
// and whoever follows the board is given what is new to him: who was away, or is slow, gets the
// last of each. Any thread.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "tools/ctl/base/json.h"

namespace topod::ctl::ui {

class Board {
 public:
  // Who is to have a message.
  enum class For : uint8_t {
    kEverybody,
    kNewcomers,  // those who have seen nothing yet: a history whose end the others have
  };
  void put(const std::string& name, const Json& message, For whom = For::kEverybody);
  void remove(const std::string& name);

  // One who follows it. Only the board looks inside.
  class Follower {
   private:
    friend Board;
    uint64_t seen_ = 0;
    bool is_sent_away_ = false;
  };
  // What is new to him, as server-sent events; he waits for it, and after `wait` is told that all
  // is as it was. Nothing: there will be no more for him.
  [[nodiscard]] std::optional<std::string> next(Follower& follower, std::chrono::milliseconds wait);
  void send_away(Follower& follower);
  // Nobody is told anything any more.
  void close();

 private:
  struct Message {
    std::string text;
    uint64_t number = 0;
    For whom = For::kEverybody;
  };

  std::mutex mutex_;
  std::condition_variable changed_;
  uint64_t last_ = 0;  // number of a message
  bool is_closed_ = false;
  std::map<std::string, Message> messages_;
};

}  // namespace topod::ctl::ui
