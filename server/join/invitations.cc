#include "server/join/invitations.h"

#include <algorithm>
#include <limits>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "proto/base/codecs.h"
#include "server/tls/secrets.h"

namespace topod::join {

Invitations Invitations::parse(std::string_view text, int64_t now_ms) {
  Invitations all;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string kind;
    words >> kind;
    if (kind == "last") words >> all.last_server;
    Invitation one;
    int64_t replaces = -1;
    words >> one.id >> one.until_ms;
    if (kind == "cell") {
      words >> one.new_cell;
      one.new_cell = from_base64(one.new_cell).value_or("");
    } else {
      words >> one.machines >> replaces;
    }
    const bool is_known = kind == "invitation" || !one.new_cell.empty();
    if (!is_known || !words || one.until_ms <= now_ms) continue;
    if (replaces >= 0) one.replaces = static_cast<uint32_t>(replaces);
    for (std::string address; words >> address;) one.used_by.push_back(address);
    all.open.push_back(std::move(one));
  }
  return all;
}

std::string Invitations::text() const {
  std::string lines = fmt::format("last {}\n", last_server);
  for (const Invitation& one : open) {
    if (!one.new_cell.empty()) {
      lines += fmt::format("cell {} {} {} {}\n", one.id, one.until_ms, to_base64(one.new_cell),
                           fmt::join(one.used_by, " "));
      continue;
    }
    lines += fmt::format("invitation {} {} {} {} {}\n", one.id, one.until_ms, one.machines,
                         one.replaces ? int64_t{*one.replaces} : -1, fmt::join(one.used_by, " "));
  }
  return lines;
}

JoinResponse Invitations::use(const JoinRequest& request, const std::string& address,
                              const std::vector<uint32_t>& members) {
  using enum JoinResponse::Verdict;
  constexpr std::string_view kAnother = ". To get a new one, run topoctl invite on a member";
  const auto found = std::ranges::find(open, to_hex(request.token_id), &Invitation::id);
  if (found == open.end())
    return {kNotInvited, fmt::format("this token has expired or was cancelled{}", kAnother)};
  if (found->used_by.size() >= found->machines) {
    return {kNotInvited,
            fmt::format("this token was used by {}{}", fmt::join(found->used_by, ", "), kAnother)};
  }
  if (request.creates_cell == found->new_cell.empty()) {
    return {kAskOtherwise, request.creates_cell
                               ? "this token adds a member: use it with topoctl join"
                               : "this token creates a cell: use it with topoctl init --global"};
  }
  if (request.creates_cell) {
    found->used_by.push_back(address);
    return {.new_cell = found->new_cell};
  }
  uint32_t last = last_server;
  for (const uint32_t member : members) last = std::max(last, member);
  if (!request.server && last == std::numeric_limits<uint32_t>::max()) {
    return {kAskOtherwise, "no higher server id is available: choose one with --number"};
  }
  const uint32_t server = request.server.value_or(last + 1);
  if (server != found->replaces && std::ranges::find(members, server) != members.end()) {
    return {kAskOtherwise,
            fmt::format("server {} is already a member: choose another --number", server)};
  }
  found->used_by.push_back(address);
  last_server = std::max(last, server);
  return {.server = server, .replaces = found->replaces};
}

}  // namespace topod::join
