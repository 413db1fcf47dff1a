#include "tools/ctl/data/lockout.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

constexpr const char* kUnknownHash = ":x";  // as masked lists have it

// Nothing: servers refuse it.
std::optional<state::Acl> as_stored(const Acls& acls, const std::vector<state::AuthId>& ids) {
  const Acls shown = masked(acls);
  std::vector<AclEntry> entries;
  entries.reserve(shown.size());
  for (const client::Acl& acl : shown) entries.push_back({acl.perms, acl.scheme, acl.id});
  auto list = state::normalise_acl(entries, ids);
  if (!list) return std::nullopt;
  return std::move(*list);
}

}  // namespace

std::vector<state::AuthId> own_ids(client::Client& client, const std::vector<std::string>& users) {
  const auto identities = client.who_am_i();
  if (identities) return ids_of(*identities, users);
  // ZooKeeper before 3.7 cannot say it, and closes the connection behind its answer. What is asked
  // next is lost with it, and only a read is asked again.
  (void)client.exists("/");
  return {};
}

std::vector<state::AuthId> ids_of(const std::vector<client::Identity>& identities,
                                  const std::vector<std::string>& users) {
  std::vector<state::AuthId> ids;
  for (const client::Identity& one : identities) {
    const bool is_digest = one.scheme == state::kSchemeDigest;
    ids.push_back({one.scheme, is_digest ? one.name + kUnknownHash : one.name});
  }
  for (const std::string& user : users) {
    ids.push_back({std::string(state::kSchemeDigest), user + kUnknownHash});
  }
  return ids;
}

std::string lockout(const Acls& was, const Acls& becomes, const std::vector<state::AuthId>& ids) {
  const auto is_super = [](const state::AuthId& id) { return id.scheme == state::kSchemeSuper; };
  if (std::ranges::any_of(ids, is_super)) return "";
  if (std::ranges::none_of(becomes,
                           [](const client::Acl& acl) { return (acl.perms & kPermAdmin) != 0; })) {
    return "nobody has the admin permission (a) in the new ACL: only the superuser can change it "
           "again";
  }
  const auto before = as_stored(was, ids);
  const auto after = as_stored(becomes, ids);
  if (ids.empty() || !before || !after) return "";
  // Not all servers read subjects as they are meant, so the new list has to have them as they are.
  if (!state::permits(state::with_subjects_meant(*before), kPermAdmin, ids) ||
      state::permits(*after, kPermAdmin, ids)) {
    return "";
  }
  std::string who;
  for (const state::AuthId& id : ids) {
    const std::string name =
        id.id.substr(0, id.scheme == state::kSchemeDigest ? id.id.find(':') : std::string::npos);
    who += (who.empty() ? "" : ", ") + id.scheme + ":" + name;
  }
  return "the new ACL gives the admin permission (a) only to others: you (" + who +
         ") cannot change it again";
}

}  // namespace topod::ctl
