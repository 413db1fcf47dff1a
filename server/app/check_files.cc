#include "server/app/check_files.h"

#include <filesystem>
#include <string>
#include <system_error>

#include "proto/base/escape.h"
#include "server/app/options.h"
#include "server/http/tokens.h"
#include "server/sasl/credentials.h"
#include "server/system/logging.h"
#include "server/tls/port_keys.h"
#include "storage/data_dir.h"
#include "storage/foreign_data.h"
#include "storage/identity.h"

namespace topod::server {

namespace {

// Who checks need not be allowed to look into it.
Result<> check_data_dir(const std::string& path) {
  storage::FileSystem& files = storage::posix_file_system();
  if (!storage::DataDir::is_new(files, path).value_or(false)) return {};
  auto ours = storage::refuse_foreign(files, path);
  return ours || ours.error().kind != Error::kForeign ? Result<>() : ours;
}

Result<> check_audit_file(const config::Config& config) {
  if (!config.audits || config.audit_file.empty()) return {};
  const std::filesystem::path folder = std::filesystem::path(config.audit_file).parent_path();
  std::error_code error;
  if (folder.empty() || std::filesystem::is_directory(folder, error)) return {};
  return failure("auditFile: " + folder.string() + " is not a directory");
}

}  // namespace

Result<> check_files(const config::Config& config) {
  TRY(check_data_dir(config.data_dir));
  TRY(check_audit_file(config));
  if (config.secure_client_port >= 0 || config.client_port_takes_tls) {
    TRY(tls::PortKeys::load(config.client_tls, "ssl."));
  }
  if (config.metrics_https_port >= 0) {
    TRY(tls::PortKeys::load(metrics_tls(config), "metricsProvider.ssl."));
  }
  if (config.status_port >= 0 && (config.status_needs_tls || config.status_takes_tls)) {
    const auto keys = tls::PortKeys::load(status_tls(config), "ssl.quorum.");
    // A start goes on without it, too.
    if (!keys) {
      system::log_error("monitoring", "the HTTP status cannot be served",
                        {{"why", keys.error().text()}});
    }
  }
  // Members make keys of their own if none are named.
  const bool members_by_tls = config.dials_peers_by_tls || config.peer_port_takes_both;
  if (members_by_tls && !config.peer_tls.keys.path.empty()) {
    TRY(tls::PortKeys::load(config.peer_tls, "ssl.quorum."));
  }
  TRY(sasl::read_credentials(config));
  if (!config.http_token_file.empty()) TRY(http::Tokens::load(config.http_token_file));
  return {};
}

std::string why_start_fails(const config::LoadResult& loaded) {
  if (!loaded) return config::to_string(loaded.error().front());
  // A start continues without the HTTP status, and the check would log its error each time.
  config::Config needed = loaded->config;
  needed.status_port = -1;
  if (const auto usable = check_files(needed); !usable) return escaped(usable.error().text());
  const auto identity =
      storage::read_identity(storage::posix_file_system(), needed.data_dir).value_or(std::nullopt);
  if (!identity || identity->server == needed.server_id) return "";
  return escaped(needed.data_dir) + " holds the data of server " +
         std::to_string(identity->server.value()) + ", but serverId or myid is now " +
         std::to_string(needed.server_id.value());
}

}  // namespace topod::server
