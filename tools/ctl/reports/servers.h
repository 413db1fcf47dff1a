// The servers that a command is to ask by four-letter words, and how.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/reports/discovery.h"

namespace topod::ctl {

struct Servers {
  std::vector<client::Address> addresses;
  std::shared_ptr<client::Tls> tls;
  Asking asking;
};

[[nodiscard]] inline Result<Servers> find_servers(const Target& target) {
  const auto list = TRY(target.addresses());
  auto addresses = client::parse_addresses(list);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  const auto tls = TRY(target.tls());
  return Servers{
      std::move(*addresses),
      tls,
      {target.timeout_ms(), tls.get(), target.local_server(), target.expected_identity()}};
}

}  // namespace topod::ctl
