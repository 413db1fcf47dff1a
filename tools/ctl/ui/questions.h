// What the page asks when somebody looks: znodes with their values, and search over names and
// values. With `--write` also changes, each of them only to what the asker has seen. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "server/http/answer.h"
#include "server/http/request.h"
#include "tools/ctl/ui/toposphere_monitor.h"

namespace topod::ctl::ui {

// The value of `name` in "name=value&...", decoded; nothing: it is not there, or malformed.
[[nodiscard]] std::optional<std::string> value_in_query(std::string_view query,
                                                        std::string_view name);

// A JSON document, or the failure as {"why": ...} with a matching status.
[[nodiscard]] http::Answer answer_of(Result<std::string> found);

// The values of records as text, to search in. Each is decoded once for each time it was written.
class DecodedValues {
 public:
  [[nodiscard]] std::string of(const std::string& ensemble, const Znode& znode);

 private:
  struct Text {
    int64_t mzxid = 0;
    std::string text;
  };
  std::mutex mutex_;
  std::map<std::string, Text> texts_;  // by ensemble and path
};

class TreeQuestions {
 public:
  TreeQuestions(const ToposphereMonitor& watch, Console& console, bool can_write)
      : watch_(watch), console_(console), can_write_(can_write) {}

  // Nothing: there is no such question.
  [[nodiscard]] std::optional<http::Answer> answer(const http::Request& request) const;

 private:
  [[nodiscard]] Result<Json> ask(const http::Request& request) const;
  [[nodiscard]] Result<Json> change(const http::Request& request) const;
  [[nodiscard]] Json search(const std::string& words) const;

  const ToposphereMonitor& watch_;
  Console& console_;
  const bool can_write_;
  mutable DecodedValues values_;
};

}  // namespace topod::ctl::ui
