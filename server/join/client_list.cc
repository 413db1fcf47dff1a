#include "server/join/client_list.h"

#include <sstream>

#include <fmt/format.h>

namespace topod::join {

namespace {

constexpr std::string_view kPrefixMark = "prefix=";
constexpr size_t kLongListNames = 1'000;
constexpr int64_t kExpiredKeptS = int64_t{30} * 86'400;

// Returns nothing unless `suffix`, which follows the slash in a listed name, states a right.
std::optional<tls::Rights> with_suffix(tls::Rights rights, const std::string& suffix) {
  if (const auto access = tls::parse_access(suffix)) {
    rights.access = *access;
    return rights;
  }
  if (!suffix.starts_with(kPrefixMark)) return std::nullopt;
  rights.prefix = "/" + suffix.substr(kPrefixMark.size());
  return rights;
}

}  // namespace

ClientList ClientList::parse(std::string_view text) {
  ClientList list;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string kind;
    words >> kind >> std::ws;
    if (kind == "authority") std::getline(words, list.sole_authority);
    if (kind == "global") words >> list.global_servers;
    std::string name;
    words >> name;
    if (kind == "restore" && list.clients.contains(name)) words >> list.clients[name].restore;
    ListedClient client;
    words >> client.made_s >> client.until_s >> client.revoked_s >> client.digest;
    if (kind != "client" || !words) continue;
    if (client.digest == "-") client.digest.clear();
    std::getline(words >> std::ws, client.authority);
    const size_t slash = name.rfind('/');
    const std::string suffix = slash == std::string::npos ? "" : name.substr(slash + 1);
    if (!with_suffix({}, suffix)) {
      list.clients[name] = std::move(client);
      continue;
    }
    const auto restricted = list.clients.find(name.substr(0, slash));
    if (restricted != list.clients.end() && restricted->second.made_s == client.made_s) {
      restricted->second.rights = *with_suffix(restricted->second.rights, suffix);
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
    const auto& [access, prefix] = client.rights;
    if (access != tls::Access::kReadWrite) {
      lines +=
          fmt::format("client {}/{} {} 0 0 -\n", name, tls::access_name(access), client.made_s);
    }
    if (!prefix.empty()) {
      lines += fmt::format("client {}/{}{} {} 0 0 -\n", name, kPrefixMark, prefix.substr(1),
                           client.made_s);
    }
    if (client.restore != 0) lines += fmt::format("restore {} {}\n", name, client.restore);
  }
  if (!global_servers.empty()) lines += "global " + global_servers + "\n";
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

void ClientList::merge_restrictions(const ClientList& cell) {
  for (const auto& [name, theirs] : cell.clients) {
    if (!tls::is_restricted(theirs.rights.access) && theirs.rights.prefix.empty()) continue;
    ListedClient& client = clients[name];
    if (client.has_credentials() || client.made_s >= theirs.made_s) continue;
    client.made_s = theirs.made_s;
    client.rights = theirs.rights;
    if (theirs.made_s <= client.revoked_s) continue;
    client.until_s = theirs.until_s;
    client.authority = theirs.authority;
  }
}

void ClientList::drop_expired(int64_t now_s) {
  if (clients.size() <= kLongListNames) return;
  std::erase_if(clients, [&](const auto& entry) {
    const ListedClient& client = entry.second;
    return client.until_s < now_s - kExpiredKeptS && client.digest.empty() &&
           client.revoked_s == 0 && !tls::is_restricted(client.rights.access) &&
           client.rights.prefix.empty();
  });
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
