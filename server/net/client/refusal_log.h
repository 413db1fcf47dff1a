// Decides which refusals of strangers the log has to name: each address and reason once a minute,
// however often they come back. One thread; times are monotonic milliseconds.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace topod::net {

class RefusalLog {
 public:
  static constexpr int64_t kPeriodMs = 60'000;
  // That are remembered; beyond it all are forgotten.
  static constexpr size_t kEntriesMax = 4'096;

  // Notes a refusal. How many there were since the last line, with this one; nothing: no line yet.
  [[nodiscard]] std::optional<uint64_t> times_to_log(const std::string& address,
                                                     std::string_view reason, int64_t now_ms);

 private:
  struct Entry {
    int64_t logged_ms = 0;
    uint64_t times = 0;  // since then
  };

  std::map<std::pair<std::string, std::string>, Entry> entries_;
};

}  // namespace topod::net
