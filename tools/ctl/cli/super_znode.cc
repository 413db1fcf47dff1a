#include "tools/ctl/cli/super_znode.h"

#include "server/state/path.h"

namespace topod::ctl {

namespace {

// A client that may delete the znode could create it with any data, so its parent is closed, too.
Result<void> protect_for_super(Znodes& znodes, const std::string& path) {
  client::Client& client = znodes.client();
  const Acls for_super = {{.perms = 0}};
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

}  // namespace

Result<std::string> read_super_znode(Znodes& znodes, std::string_view path) {
  TRY(znodes.sync());
  const auto node = TRY(znodes.get_if_there(std::string(path)));
  return node ? std::string(node->bytes()) : "";
}

Result<void> change_super_znode(Znodes& znodes, std::string_view path, const ZnodeChange& change) {
  TRY(protect_for_super(znodes, std::string(path)));
  while (true) {
    TRY(znodes.sync());
    const auto node = TRY(znodes.get(std::string(path)));
    const auto data = TRY(change(node.bytes()));
    if (data == node.bytes()) return {};
    const auto set = znodes.client().set(path, data, node.stat.version);
    if (set) return {};
    const bool is_lost = set.error().failure == client::Failure::kConnectionLost;
    if (!is_lost && !set.error().is(ErrorCode::kBadVersion)) return tl::unexpected(set.error());
  }
}

}  // namespace topod::ctl
