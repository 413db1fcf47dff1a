// The one-shot watches of a client, as its requests, replies and events show them. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "proto/records.h"

namespace topod::ctl::proxy {

class Watches {
 public:
  // The server has answered this request with this error code.
  void answered(OpCode op, std::string_view body, ErrorCode error);
  void fired(EventType type, std::string_view path);

  // Restores all watches, and fires those whose znodes have changed after `zxid`.
  [[nodiscard]] SetWatchesRequest request(int64_t zxid) const;
  // Roughly the memory in use; 0 if there is no watch.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  enum Table { kData, kExistence, kChildren };

  void add(Table table, std::string_view path);
  void remove(Table table, std::string_view path);

  std::array<std::set<std::string, std::less<>>, 3> tables_;
  size_t bytes_ = 0;
};

}  // namespace topod::ctl::proxy
