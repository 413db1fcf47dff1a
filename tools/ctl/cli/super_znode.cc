#include "tools/ctl/cli/super_znode.h"

#include <algorithm>
#include <chrono>

#include "server/state/acl.h"
#include "server/state/path.h"

namespace topod::ctl {

namespace {

// The permissions that everybody else has.
constexpr int32_t kForSuper = 0;
constexpr auto kChangePatience = std::chrono::minutes(1);
// A server closes the connection at a request that is too large, as if it had failed.
constexpr int kLostWritesMax = 5;

// A client that may delete the znode could create it with any data, so its parent is closed, too.
Result<void> protect_for_super(Znodes& znodes, const std::string& path) {
  client::Client& client = znodes.client();
  const Acls for_super = {{.perms = kForSuper}};
  const auto parent = TRY(client.acls(state::kZookeeperPath));
  if (parent.acls == client::open_acls()) {
    TRY(client.set_acls(state::kZookeeperPath, {{.perms = kPermRead}}));
  }
  const auto found = TRY(client::if_there(client.acls(path)));
  if (found && found->acls == for_super) return {};
  if (found) TRY(client.remove(path, found->stat.version));
  const auto made = client.create(path, "", {.acls = for_super});
  if (made || made.error().is(ErrorCode::kNodeExists)) return {};
  return tl::unexpected(made.error());
}

Result<void> change_znode(Znodes& znodes, const std::string& path, const ZnodeChange& change,
                          int32_t perms) {
  client::Client& client = znodes.client();
  const auto deadline = std::chrono::steady_clock::now() + kChangePatience;
  const client::Acls acls = {{.perms = perms}};
  for (int losses = 0;;) {
    TRY(znodes.sync());
    const auto node = TRY(znodes.get_if_there(path));
    const std::string_view before = node ? node->bytes() : "";
    const auto data = TRY(change(before));
    if (data == before) return {};
    const auto written = node ? client.set(path, data, node->stat.version).map([](const auto&) {})
                              : client.create(path, data, {.acls = acls}).map([](const auto&) {});
    if (written) return {};
    const client::Error& error = written.error();
    const bool is_lost = error.failure == client::Failure::kConnectionLost;
    if (is_lost && ++losses == kLostWritesMax) {
      return failure(
          ExitCode::kFailed,
          "the servers closed the connection at every write of " + path + ", which would have " +
              std::to_string(data.size()) +
              " bytes. If that is near jute.maxbuffer, raise that setting on all members");
    }
    const bool may_pass =
        is_lost || error.is(ErrorCode::kBadVersion) || error.is(ErrorCode::kNodeExists);
    if (!may_pass || std::chrono::steady_clock::now() > deadline) {
      return tl::unexpected(error);
    }
  }
}

}  // namespace

Result<std::string> read_super_znode(Znodes& znodes, std::string_view path) {
  TRY(znodes.sync());
  const auto node = TRY(znodes.get_if_there(std::string(path)));
  return node ? std::string(node->bytes()) : "";
}

Result<void> change_super_znode(Znodes& znodes, std::string_view path, const ZnodeChange& change) {
  TRY(protect_for_super(znodes, std::string(path)));
  return change_znode(znodes, std::string(path), change, kForSuper);
}

Result<void> change_public_znode(Znodes& znodes, std::string_view path, const ZnodeChange& change) {
  return change_znode(znodes, std::string(path), change, kPermRead);
}

bool is_superuser(Znodes& znodes) {
  const auto identities = znodes.client().who_am_i();
  return identities && std::ranges::any_of(*identities, [](const client::Identity& identity) {
           return identity.scheme == state::kSchemeSuper;
         });
}

}  // namespace topod::ctl
