// What a stranger says at the port of members, what a person pastes, and the znodes of topoctl.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/check.h"
#include "server/join/client_list.h"
#include "server/join/invitations.h"
#include "server/join/messages.h"
#include "server/join/token.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/cli/deployment.h"

namespace topod::join_fuzz {

void test_input(const uint8_t* bytes, size_t size) {
  using namespace topod::join;
  const std::string_view input(reinterpret_cast<const char*>(bytes), size);
  const topod::config::Secret key("key");
  const JoinRequest request = decode_join_request(input).value_or(JoinRequest{"12"});
  CHECK(!is_proved(input, key, "session") && !decode_join_response(input, key, "session"));
  if (const auto token = parse_token(input)) CHECK(text_of(*token) == input);

  Invitations invitations = Invitations::parse(input, 0);
  static_cast<void>(invitations.use(request, "192.0.2.1", {1}));
  CHECK(Invitations::parse(invitations.text(), 0).text() == invitations.text());
  const ClientList clients = ClientList::parse(input);
  CHECK(ClientList::parse(clients.text()).text() == clients.text());
  for (const auto& [name, client] : clients.clients) static_cast<void>(client.ends_soon(0));
  ClientList merged;
  merged.merge_revocations(clients);
  static_cast<void>(merged.revocation_sum());
  const auto identity = state::ClusterIdentity::parse(input);
  CHECK(state::ClusterIdentity::parse(identity.text()) == identity);
  const ctl::Registry registry = ctl::parse_registry(input);
  CHECK(ctl::parse_registry(ctl::registry_text(registry)) == registry);
}

const fuzz::Target kTarget("join_fuzz", test_input);

}  // namespace topod::join_fuzz
