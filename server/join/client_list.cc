#include "server/join/client_list.h"

#include <sstream>

#include <fmt/format.h>

namespace topod::join {

ClientList ClientList::parse(std::string_view text) {
  ClientList list;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string kind;
    words >> kind >> std::ws;
    if (kind == "authority") std::getline(words, list.sole_authority);
    std::string name;
    ListedClient client;
    words >> name >> client.made_s >> client.until_s >> client.revoked_s >> client.digest;
    if (kind != "client" || !words) continue;
    if (client.digest == "-") client.digest.clear();
    std::getline(words >> std::ws, client.authority);
    const size_t slash = name.rfind('/');
    const auto access =
        slash == std::string::npos ? std::nullopt : tls::parse_access(name.substr(slash + 1));
    if (!access) {
      list.clients[name] = std::move(client);
      continue;
    }
    const auto restricted = list.clients.find(name.substr(0, slash));
    if (restricted != list.clients.end() && restricted->second.made_s == client.made_s) {
      restricted->second.access = *access;
    }
  }
  return list;
}

std::string ClientList::text() const {
  std::string lines;
  for (const auto& [name, client] : clients) {
    lines += fmt::format("client {} {} {} {} {} {}\n", name, client.made_s, client.until_s,
                         client.revoked_s, client.digest.empty() ? "-" : client.digest,
                         client.authority);
    if (client.access == tls::Access::kReadWrite) continue;
    lines += fmt::format("client {}/{} {} 0 0 -\n", name, tls::access_name(client.access),
                         client.made_s);
  }
  return sole_authority.empty() ? lines : lines + "authority " + sole_authority + "\n";
}

void ClientList::merge_revocations(const ClientList& other) {
  for (const auto& [name, theirs] : other.clients) {
    if (theirs.revoked_s <= 0) continue;
    ListedClient& client = clients[name];
    if (client.revoked_s >= theirs.revoked_s) continue;
    client.revoked_s = theirs.revoked_s;
    client.digest.clear();  // The list does not say when a password was issued.
    if (client.made_s > client.revoked_s) continue;
    client.until_s = 0;
    client.authority.clear();
  }
}

int64_t ClientList::revocation_sum() const {
  uint64_t sum = 0;
  for (const auto& [name, client] : clients) sum += static_cast<uint64_t>(client.revoked_s);
  return static_cast<int64_t>(sum);
}

tls::Withdrawn ClientList::withdrawn() const {
  tls::Withdrawn result{.sole_authority = sole_authority};
  for (const auto& [name, client] : clients) {
    if (client.revoked_s != 0) result.made_until_s[name] = client.revoked_s;
  }
  return result;
}

state::DigestUsers ClientList::digest_users() const {
  state::DigestUsers users;
  for (const auto& [name, client] : clients) {
    if (!client.digest.empty()) users.insert(client.digest);
  }
  return users;
}

}  // namespace topod::join
