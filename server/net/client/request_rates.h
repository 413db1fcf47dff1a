// How many requests a second come from each client address. Each is paid for with its part of a
// second, and an address may be ahead of the time by one second: so much may come at once. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

namespace topod::net {

class RequestRates {
 public:
  // Whether it has not been ahead for more than it may.
  [[nodiscard]] bool may_ask(const std::string& address, int64_t now_ms) const;
  void asked(const std::string& address, uint32_t per_second_max, int64_t now_ms);
  // To be called now and then: forgets addresses that are not ahead.
  void tick(int64_t now_ms);
  [[nodiscard]] size_t size() const { return paid_until_us_.size(); }

 private:
  std::unordered_map<std::string, int64_t> paid_until_us_;
};

}  // namespace topod::net
