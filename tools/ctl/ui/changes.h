// What changed, for somebody who comes after it: facts of one moment are compared with those of the
// moment before, and their differences told as sentences. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/ui/messages.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl::ui {

// Something that is so, and may be otherwise a moment later.
struct Fact {
  enum class Kind : uint8_t {
    kPrimary,
    kTablet,
    kVschema,
    kKeyspace,
    kRules,
    kLock,
    kServer,
    kLeader
  };
  Kind kind = Kind::kPrimary;
  std::string where;
  std::string value;
  int64_t since_ms = 0;  // 0: nobody has told
};
// By what it is about. A part of them, such as those of a cell, is compared by itself.
using Facts = std::map<std::string, Fact>;

[[nodiscard]] Facts facts_of(const Topology& global);
[[nodiscard]] Facts facts_of(const CellView& cell);
[[nodiscard]] Facts facts_of(const std::string& ensemble, const MemberList& members);
[[nodiscard]] Facts facts_of(std::string_view root, const EnsembleQueues& queues);

class Changes {
 public:
  explicit Changes(int64_t now_ms);

  // Facts that are known since `part` was read last. The first time their own times tell the past.
  void take(const std::string& part, Facts facts, int64_t now_ms);
  [[nodiscard]] Json message() const;

 private:
  struct Event {
    int64_t at_ms = 0;
    std::string where;
    std::string what;
    const char* kind = "";
  };
  void add(Event event);
  void compare(const Facts& before, const Facts& now, int64_t now_ms);

  std::map<std::string, Facts> parts_;
  std::vector<Event> events_;  // the newest first
};

}  // namespace topod::ctl::ui
