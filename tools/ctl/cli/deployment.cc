#include "tools/ctl/cli/deployment.h"

#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>

#include "server/config/text_file.h"
#include "server/tls/secrets.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/super_znode.h"

namespace topod::ctl {

namespace {

constexpr size_t kClusterIdBytes = 8;

// Servers that refuse the read, such as a ZooKeeper that requires a login, are in no deployment.
Result<std::string> read_if_permitted(Znodes& znodes, std::string_view path) {
  const auto node = znodes.get_if_there(std::string(path));
  if (!node && node.error().code == ExitCode::kUnreachable) return tl::unexpected(node.error());
  return node && *node ? std::string((*node)->bytes()) : "";
}

Result<bool> change_registry(Znodes& global, const std::function<Result<void>(Registry&)>& change) {
  bool has_changed = false;
  const auto rewrite = [&](std::string_view text) -> Result<std::string> {
    const Registry before = parse_registry(text);
    Registry after = before;
    TRY(change(after));
    has_changed |= after != before;
    return after == before ? std::string(text) : registry_text(after);
  };
  TRY(change_public_znode(global, kRegistryPath, rewrite));
  return has_changed;
}

}  // namespace

Registry parse_registry(std::string_view text) {
  Registry registry;
  for (const std::string& line : split<std::string>(text, '\n')) {
    const std::vector<std::string> words = split<std::string>(line, ' ');
    if (words.size() < 5 || words[0] != "cell" || words[4].empty()) continue;
    if (!std::all_of(words.begin() + 1, words.begin() + 4, state::is_cluster_name)) continue;
    registry[words[1]] = {words[2], words[3], words[4]};
  }
  return registry;
}

std::string registry_text(const Registry& registry) {
  std::string text;
  for (const auto& [cell, entry] : registry) {
    text += fmt::format("cell {} {} {} {}\n", cell, entry.cluster, entry.id, entry.servers);
  }
  return text;
}

std::string addresses_text(const std::vector<client::Address>& addresses) {
  std::string text;
  for (const client::Address& address : addresses)
    text += (text.empty() ? "" : ",") + address.text();
  return text;
}

std::string loopback_port(const std::string& recorded) {
  const auto addresses = client::parse_addresses(recorded);
  if (!addresses || addresses->size() != 1) return "";
  const client::Address& only = addresses->front();
  return only.host == "127.0.0.1" || only.host == "localhost" ? only.port : "";
}

std::string direct_servers(const Registry& registry, const std::string& cell,
                           const std::string& recorded) {
  const auto found = registry.find(cell);
  return found == registry.end() || loopback_port(recorded).empty() ? recorded
                                                                    : found->second.servers;
}

bool share_server(const std::string& one, const std::string& other) {
  const std::vector<std::string> addresses = split<std::string>(one, ',');
  return std::ranges::find_first_of(addresses, split<std::string>(other, ',')) != addresses.end();
}

bool names_proxy(const std::string& recorded, const std::string& servers) {
  const std::string port = loopback_port(recorded);
  return !port.empty() &&
         std::ranges::none_of(split<std::string>(servers, ','),
                              [&](const std::string& one) { return loopback_port(one) == port; });
}

ClusterIdentity Deployment::identity_of(const std::string& cell) const {
  const auto found = cells.find(cell);
  if (found == cells.end()) return {};
  return {identity.deployment, found->second.cluster, found->second.id};
}

ClusterIdentity new_identity(const std::string& deployment, const std::string& name) {
  return {deployment, name, to_hex(tls::random_bytes(kClusterIdBytes))};
}

std::string trouble_with_deployment_name(const std::string& name) {
  if (state::is_cluster_name(name)) return "";
  return fmt::format(
      "a name has up to {} letters, digits, dots, - and _, and begins with a letter "
      "or digit",
      state::kClusterNameLengthMax);
}

std::string trouble_with_cell_name(const std::string& name) {
  return name == state::kGlobalName ? "a cell cannot be named global"
                                    : trouble_with_deployment_name(name);
}

std::string name_beside(const ClusterIdentity& one, const ClusterIdentity& other) {
  if (one.empty()) return "an ensemble outside the deployment";
  if (one.full_name() != other.full_name()) return one.full_name();
  return one.full_name() + " (id " + one.id + ")";
}

Result<ClusterIdentity> read_identity(Znodes& znodes) {
  return read_if_permitted(znodes, state::kClusterPath).map(ClusterIdentity::parse);
}

Result<Deployment> read_deployment(Znodes& znodes) {
  Deployment deployment{TRY(read_identity(znodes)), {}};
  if (!deployment.identity.is_global()) return deployment;
  if (!znodes.client().is_read_only()) TRY(znodes.sync());
  deployment.cells = parse_registry(TRY(read_if_permitted(znodes, kRegistryPath)));
  return deployment;
}

Result<bool> register_cell(Znodes& global, const std::string& cell, const RegisteredCell& entry,
                           bool may_move) {
  if (const std::string trouble = trouble_with_cell_name(cell); !trouble.empty()) {
    return failure(ExitCode::kUsage, "cell " + cell + " cannot be registered: " + trouble);
  }
  if (entry.cluster == state::kGlobalName && entry.id != TRY(read_identity(global)).id) {
    return failure(ExitCode::kConflict,
                   "the servers of cell " + cell +
                       " were adopted without --as, as another global ensemble. On one "
                       "of them, run topoctl cells adopt with --undo, and then with --as " +
                       cell);
  }
  const auto addresses = client::parse_addresses(entry.servers);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  const RegisteredCell written{entry.cluster, entry.id, addresses_text(*addresses)};
  if (written.servers.find_first_of(" \n") != std::string::npos) {
    return failure(ExitCode::kUsage, "the addresses of cell " + cell + " contain white space");
  }
  return change_registry(global, [&](Registry& registry) -> Result<void> {
    for (const auto& [name, known] : registry) {
      // Cells that share an ensemble get its new id one after another.
      const bool moves_too = may_move && known.servers == written.servers;
      const bool is_taken = name == cell ? !may_move : known.cluster == entry.cluster && !moves_too;
      if (!is_taken || known.id == entry.id) continue;
      return failure(ExitCode::kConflict,
                     fmt::format("cell {} is already served by an ensemble named {}, at {}", name,
                                 known.cluster, known.servers));
    }
    registry[cell] = written;
    return {};
  });
}

Result<bool> unregister_cell(Znodes& global, const std::string& cell) {
  return change_registry(global, [&](Registry& registry) {
    registry.erase(cell);
    return Result<void>();
  });
}

Result<bool> replace_registered_servers(Znodes& global, const RegisteredCell& before,
                                        const std::string& servers) {
  return change_registry(global, [&](Registry& registry) {
    for (auto& [cell, entry] : registry) {
      if (entry == before) entry.servers = servers;
    }
    return Result<void>();
  });
}

std::string cache_file(std::string_view kind, const std::string& servers) {
  const char* named = std::getenv("XDG_CACHE_HOME");
  const bool is_named = named != nullptr && *named == '/';
  std::error_code ignored;
  if (!is_named && !std::filesystem::is_directory(home_directory(), ignored)) return "";
  return fmt::format("{}/topoctl/{}-{}", is_named ? named : home_directory() + "/.cache", kind,
                     to_hex(tls::hmac_sha256("", servers).substr(0, kClusterIdBytes)));
}

void cache_deployment(const std::string& servers, const Deployment& deployment) {
  const std::string path = cache_file("cells", servers);
  if (path.empty()) return;
  std::error_code ignored;
  if (!deployment.identity.is_global()) {
    std::filesystem::remove(path, ignored);
    return;
  }
  const std::string text = deployment.identity.text() + registry_text(deployment.cells);
  if (config::read_small_file(path) == text) return;
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
  static_cast<void>(write_file(path, text));
}

std::optional<Deployment> cached_deployment(const std::string& servers) {
  const std::string text = config::read_small_file(cache_file("cells", servers)).value_or("");
  Deployment cached{ClusterIdentity::parse(text), parse_registry(text), true};
  if (!cached.identity.is_global()) return std::nullopt;
  return cached;
}

}  // namespace topod::ctl
