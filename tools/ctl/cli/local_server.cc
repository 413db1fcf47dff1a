#include "tools/ctl/cli/local_server.h"

#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>

#include "proto/base/local_socket.h"
#include "server/config/config.h"
#include "server/config/text_file.h"
#include "server/tls/authority.h"
#include "tools/client/four_letter.h"

namespace topod::ctl {

namespace {

bool is_served_at_usual_port(const config::Config& server) {
  constexpr int32_t kUsualPort = 2181;
  if (server.secure_client_port == kUsualPort) return false;
  const std::string& address = server.client_address;
  if (server.client_port == kUsualPort) {
    return address.empty() || is_any_address(address) || is_loopback(address);
  }
  // By another server, such as the ZooKeeper that this one is to replace.
  const auto answer = client::four_letter_word({"127.0.0.1"}, "srvr", std::chrono::seconds(1));
  return answer || answer.error().find(": connect: ") == std::string::npos;
}

}  // namespace

std::string usual_topod_config() {
  constexpr const char* kOfContainer = "/var/lib/topod/topod.cfg";
  // Elsewhere the server can write there, and must not tell root what to do.
  struct stat found {};
  const bool is_ours =
      lstat(kOfContainer, &found) == 0 && S_ISREG(found.st_mode) && found.st_uid == geteuid();
  return is_ours ? kOfContainer : kUsualTopodConfig;
}

std::string socket_of(const config::Config& server) {
  std::error_code ignored;
  return std::filesystem::absolute(server.data_dir, ignored) / kOperatorSocketName;
}

std::shared_ptr<client::Tls> tls_of(const config::Config& server) {
  if (server.client_port >= 0) return nullptr;
  const config::TlsOptions& files = server.client_tls;
  if (!files.trusted.path.empty()) {
    return client::Tls::load({files.trusted.path, files.keys.path}).value_or(nullptr);
  }
  const std::string& path = files.authority_file;
  const auto authority = config::read_small_file(path).and_then(tls::Authority::parse);
  if (!authority) return nullptr;
  // No client of `topoctl client` can have this name. `topoctl ui` may run for long.
  constexpr int kDays = 365;
  const std::string own = tls::to_pem(*authority->sign_client("topoctl of a member", kDays));
  return client::Tls::of({path, path}, tls::to_pem(authority->trusted()), own).value_or(nullptr);
}

LocalAccess local_access(const std::string& topod_config) {
  const bool is_named = !topod_config.empty();
  const auto loaded = config::load_config(is_named ? topod_config : usual_topod_config(), {}, {});
  if (!loaded) return {};
  const config::Config& server = loaded->config;
  const std::string socket = socket_of(server);
  // A closed server that is down is looked for there, too: that gives the right complaint.
  const bool is_closed = server.client_port < 0 && !server.client_tls.authority_file.empty();
  if (access(socket.c_str(), W_OK) != 0 && !is_closed) return {};
  if (!is_named && is_served_at_usual_port(server)) return {};
  return {socket, tls_of(server)};
}

}  // namespace topod::ctl
