// What the CA of an ensemble has signed and no longer counts. A plain value.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace topod::tls {

struct Withdrawn {
  // By the name of a client: its certificates that were made until then, in seconds since 1970.
  std::map<std::string, int64_t> made_until_s = {};
  // Where the CA has this name, all that its predecessor has signed.
  std::string sole_authority = {};
  bool operator==(const Withdrawn&) const = default;
};

}  // namespace topod::tls
