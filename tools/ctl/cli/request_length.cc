#include "tools/ctl/cli/request_length.h"

#include <algorithm>
#include <utility>

#include "proto/limits.h"

namespace topod::ctl {

namespace {

constexpr size_t kHeaderBytes = 8;  // number and kind of a request

}  // namespace

size_t length_of(const client::Request& request) { return kHeaderBytes + request.body.size(); }

std::optional<bool> is_taken(client::Client& client, size_t length) {
  // Keeper would take the padding for another request.
  if (client.is_keeper()) return std::nullopt;
  client::Request request = client::exists_request("/");
  // Servers skip what follows the fields that they know.
  request.body.resize(std::max(request.body.size(), length - std::min(length, kHeaderBytes)));
  request.is_asked_once = true;
  const auto reply = client.call(std::move(request));
  if (reply || reply.error().failure == client::Failure::kRefused) return true;
  if (reply.error().failure == client::Failure::kConnectionLost) return false;
  return std::nullopt;
}

std::optional<size_t> longest_taken(client::Client& client, size_t refused) {
  // Most servers have the usual limit; else it is between these two.
  constexpr size_t kUsual = limits::kMaxFrameBytes;
  size_t taken = 0;
  while (refused - taken > 1) {
    const size_t half = taken + (refused - taken) / 2;
    const size_t length = taken < kUsual && kUsual < refused        ? kUsual
                          : taken == kUsual && kUsual + 1 < refused ? kUsual + 1
                                                                    : half;
    const auto is = is_taken(client, length);
    if (!is) return std::nullopt;
    (*is ? taken : refused) = length;
  }
  return taken;
}

}  // namespace topod::ctl
