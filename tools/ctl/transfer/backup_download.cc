#include "tools/ctl/transfer/backup_download.h"

#include <chrono>
#include <filesystem>
#include <utility>

#include "proto/base/codecs.h"
#include "proto/limits.h"
#include "storage/archive_format.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

constexpr std::string_view kSnapshotRequest =
    "POST /v3/maintenance/snapshot HTTP/1.1\r\nHost: topod\r\nConnection: close\r\n"
    "Content-Length: 2\r\n\r\n{}";

std::string text_at_pointer(const Json& json, const char* pointer) {
  const Json::json_pointer place(pointer);
  return json.contains(place) && json[place].is_string() ? json[place].get<std::string>() : "";
}

// The server sends each message as a line in a chunk of its own, so the lines that do not begin
// with a brace are HTTP's.
Result<std::string> file_in_response(const std::string& response, const std::string& server) {
  const bool is_denied =
      response.starts_with("HTTP/1.1 403") || response.starts_with("HTTP/1.1 401");
  std::string file;
  for (const std::string& line : split(response, '\n')) {
    if (!line.starts_with('{')) continue;
    const Json message = Json::parse(line, nullptr, false);
    const std::string why =
        text_at_pointer(message, "/error/message") + text_at_pointer(message, "/message");
    if (!why.empty()) {
      return failure(is_denied ? ExitCode::kForbidden : ExitCode::kFailed, server + ": " + why);
    }
    file += from_base64(text_at_pointer(message, "/result/blob")).value_or("");
  }
  if (!file.empty()) return file;
  return failure(ExitCode::kFailed,
                 server + " sent no backup: it may be an older topod, not serve etcd's API, or " +
                     "need TLS. On a member itself, use `topoctl backup` without --servers");
}

Result<std::string> fetch_backup(Context& context, const client::Address& server) {
  const auto tls = TRY(context.tls());
  // The transfer may take minutes, so a shorter request first shows that the server is reachable.
  const auto response =
      client::four_letter_word(server, "ruok", std::chrono::milliseconds(context.timeout_ms()),
                               tls.get())
          .and_then([&](const std::string&) {
            return client::four_letter_word(server, kSnapshotRequest,
                                            std::chrono::milliseconds(limits::kSnapshotMaxMs),
                                            tls.get());
          });
  if (!response) return failure(ExitCode::kUnreachable, response.error());
  return file_in_response(*response, server.text());
}

Result<Manifest> store_download(std::string file, const std::string& path) {
  storage::FileSystem& files = storage::posix_file_system();
  const std::string unverified = path + ".new-download";
  TRY(storage::make_dirs(files, storage::parent_of(path)));
  TRY(storage::write_whole_file(files, unverified, [&](std::string& bytes) -> topod::Result<bool> {
    bytes = std::exchange(file, {});
    return false;
  }));
  auto manifest = check_backup(unverified);
  if (!manifest) {
    static_cast<void>(files.remove(unverified));
    return failure(ExitCode::kFailed, "the transfer was cut off or corrupted: repeat the backup (" +
                                          manifest.error().what + ")");
  }
  TRY(files.rename(unverified, path));
  TRY(files.sync_dir(storage::parent_of(path)));
  return manifest;
}

}  // namespace

Result<Manifest> download_backup(Context& context, const std::string& servers,
                                 const std::string& path) {
  std::error_code error;
  if (std::filesystem::exists(path, error)) {
    return failure(ExitCode::kConflict, path + " already exists");
  }
  const auto addresses = client::parse_addresses(servers);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  Failure last{ExitCode::kUsage, "no server is named"};
  for (const client::Address& server : *addresses) {
    auto file = fetch_backup(context, server);
    if (file) return store_download(std::move(*file), path);
    if (last.code == ExitCode::kUsage || file.error().code != ExitCode::kUnreachable) {
      last = file.error();
    }
  }
  return tl::unexpected(last);
}

}  // namespace topod::ctl
