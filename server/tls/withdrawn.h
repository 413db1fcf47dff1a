// What the CA of an ensemble has signed and no longer counts. A plain value.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace topod::tls {

struct Withdrawn {
  // By the name of a client: its certificates that were made until then, in seconds since 1970.
  std::map<std::string, int64_t> made_until_s = {};
  // All certificates that the predecessors of the CA with this name have signed.
  std::string sole_authority = {};

  [[nodiscard]] bool revokes(const std::string& name, int64_t made_s) const {
    const auto revoked = made_until_s.find(name);
    return revoked != made_until_s.end() && made_s <= revoked->second;
  }
  bool operator==(const Withdrawn&) const = default;
};

}  // namespace topod::tls
