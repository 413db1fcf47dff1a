#include "server/app/restart_check.h"

#include <filesystem>
#include <system_error>

#include <asio/post.hpp>

#include "proto/base/escape.h"
#include "server/app/check_files.h"
#include "server/system/logging.h"
#include "storage/identity.h"

namespace topod::server {

namespace {

constexpr int64_t kRestartCheckPeriodMs = 10'000;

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

}  // namespace

RestartCheck::RestartCheck(asio::io_context& loop, const std::string& file, ConfigReader::Read read)
    : loop_(loop) {
  std::error_code ignored;
  if (std::filesystem::is_regular_file(file, ignored)) read_ = std::move(read);
}

void RestartCheck::tick(int64_t now_ms, loop::Housekeeper& housekeeper) {
  if (due_ms_ < 0) due_ms_ = now_ms + kRestartCheckPeriodMs;
  if (!read_ || is_checking_ || now_ms < due_ms_) return;
  is_checking_ = true;
  due_ms_ = now_ms + kRestartCheckPeriodMs;
  housekeeper.post(
      [this] { asio::post(loop_, [this, error = why_start_fails(read_())] { take(error); }); });
}

void RestartCheck::take(const std::string& error) {
  is_checking_ = false;
  if (error == error_) return;
  error_ = error;
  if (error_.empty()) {
    system::log_info("config", "the configuration and key files are usable again");
  } else {
    system::log_warn("config", "this server would not survive a restart", {{"why", error_}});
  }
}

}  // namespace topod::server
