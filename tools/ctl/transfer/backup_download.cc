#include "tools/ctl/transfer/backup_download.h"

#include <chrono>
#include <filesystem>
#include <utility>

#include "proto/base/codecs.h"
#include "proto/limits.h"
#include "storage/archive_format.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/transfer/gateway.h"

namespace topod::ctl {

namespace {

Result<std::string> fetch_backup(Context& context, const client::Address& server) {
  const auto tls = TRY(context.tls());
  // The transfer may take minutes, so a shorter request first shows that the server is reachable.
  // It also reveals an older topod without a quorum, which would send its stale data.
  const auto status = client::four_letter_word(
      server, "srvr", std::chrono::milliseconds(context.timeout_ms()), tls.get());
  if (!status) return failure(ExitCode::kUnreachable, status.error());
  if (status->find("not currently serving") != std::string::npos ||
      status->find("Mode: read-only") != std::string::npos) {
    return failure(ExitCode::kUnreachable,
                   server.text() +
                       " has no quorum (to salvage its data, run `topoctl backup` on its machine)");
  }
  std::string file;
  const auto append = [&](const Json& message) {
    file += from_base64(text_at_pointer(message, "/result/blob")).value_or("");
  };
  TRY(call_gateway({server, tls.get(), limits::kSnapshotMaxMs}, "maintenance/snapshot",
                   Json::object(), append));
  if (!file.empty()) return file;
  return failure(ExitCode::kFailed,
                 server.text() +
                     " sent no backup: it may be an older topod, not serve etcd's API, or " +
                     "need TLS. On a member itself, use `topoctl backup` without --servers");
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
  Failure all{ExitCode::kUnreachable, ""};
  for (const client::Address& server : *addresses) {
    auto file = fetch_backup(context, server);
    if (file) return store_download(std::move(*file), path);
    if (file.error().code == ExitCode::kUsage) return tl::unexpected(file.error());
    if (file.error().code != ExitCode::kUnreachable) all.code = file.error().code;
    all.what += (all.what.empty() ? "" : "; ") + file.error().what;
  }
  return tl::unexpected(all);
}

}  // namespace topod::ctl
