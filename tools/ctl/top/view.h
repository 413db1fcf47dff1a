// One screen of `topoctl top`: the servers, their clients added up, and the busiest paths. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/output.h"
#include "tools/ctl/doctor/records.h"

namespace topod::ctl::top {

// What clients are sorted by.
struct Measure {
  char key;               // on the keyboard
  std::string_view name;  // on the command line
  std::string_view heading;
  std::string_view json_key;
  int64_t doctor::ClientUse::* metric;
  bool is_rate;
};
inline constexpr std::array<Measure, 9> kMeasures = {{
    {'r', "requests", "REQ/s", "requestsPerSecond", &doctor::ClientUse::requests, true},
    {'k', "bytes", "BYTES/s", "bytesPerSecond", &doctor::ClientUse::bytes, true},
    {'s', "sessions", "SESS", "sessions", &doctor::ClientUse::sessions, false},
    {'n', "new", "NEW/s", "newPerSecond", &doctor::ClientUse::begun, true},
    {'l', "left", "LEFT/s", "leftPerSecond", &doctor::ClientUse::left, true},
    {'f', "refused", "REFUSED", "refused", &doctor::ClientUse::refused, false},
    {'w', "watches", "WATCH", "watches", &doctor::ClientUse::watches, false},
    {'z', "znodes", "ZNODES", "znodes", &doctor::ClientUse::znodes, false},
    {'o', "locks", "LOCKS", "locks", &doctor::ClientUse::locks, false},
}};
// The place of the one that has this name or key.
[[nodiscard]] std::optional<size_t> measure_named(std::string_view word);

struct Server {
  std::string cell;  // of its ensemble
  int64_t id = 0;    // 0: not known
  std::string address;
  std::optional<doctor::Minute> time = {};
  std::string why = {};  // there is none, in a word or two
  bool is_estimated = false;
  bool is_unrecorded = false;  // it was not silent, so a missing `time` is a gap in its record
  std::string withheld = {};   // why it does not list its clients to this topoctl
};

// Each with its minute of that moment.
[[nodiscard]] std::vector<Server> servers_at(const std::string& cell,
                                             const std::vector<doctor::Record>& records,
                                             int64_t at_ms);

struct View {
  std::vector<Server> servers;
  size_t sorted_by = 0;
  bool is_by_cells = false;  // a line for each ensemble
  bool is_past = false;
  size_t clients_max = 20;
  size_t width = SIZE_MAX;  // of the terminal
};

// Also gives the page of `topoctl ui` the clients of a minute.
[[nodiscard]] Json to_json(const View& view);
// Returns a sentence for each server whose clients are missing for lack of credentials.
[[nodiscard]] std::vector<std::string> omissions(const View& view);
// As text only the clients.
void print(Output& out, const View& view);

}  // namespace topod::ctl::top
