#include "tools/ctl/transfer/backup_download.h"

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>

#include "proto/base/codecs.h"
#include "storage/atomic_file.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/cli/member.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/transfer/gateway.h"

namespace topod::ctl {

namespace {

// This applies without --request-timeout. A server writes a checkpoint before it sends anything.
constexpr int64_t kDownloadIdleMs = 60'000;
constexpr auto kProgressInterval = std::chrono::milliseconds(200);

// Writes a backup as it arrives, and shows the progress on a terminal.
class Download {
 public:
  explicit Download(const std::string& path)
      : path_(path), file_(storage::posix_file_system(), path, {storage::FileUse::kUser}) {}
  ~Download() {
    draft_to_remove_ = nullptr;
    if (bytes_ > 0) show("");
  }

  Result<void> append(std::string_view piece) {
    if (piece.empty()) return {};
    const auto written =
        (bytes_ == 0 ? begin() : topod::Result<>()).and_then([&] { return file_.append(piece); });
    has_disk_error_ = !written;
    TRY(written);
    bytes_ += piece.size();
    if (const auto now = std::chrono::steady_clock::now(); now >= next_progress_) {
      show(size_text(bytes_) + " received");
      next_progress_ = now + kProgressInterval;
    }
    return {};
  }

  Result<Manifest> finish(const client::Address& server) {
    show(size_text(bytes_) + " received, verifying");
    auto manifest = check_backup_hashes(file_.draft());
    if (!manifest) {
      return failure(ExitCode::kFailed,
                     server.text() + ": the transfer was cut off or corrupted: repeat the backup");
    }
    draft_to_remove_ = nullptr;
    const auto committed = file_.commit();
    has_disk_error_ = !committed;
    TRY(committed);
    return manifest;
  }

  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  [[nodiscard]] bool has_disk_error() const { return has_disk_error_; }

 private:
  topod::Result<> begin() {
    TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(path_)));
    TRY(file_.append(""));
    draft_to_remove_ = file_.draft().c_str();
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
      if (std::signal(number, on_signal) == SIG_IGN) std::signal(number, SIG_IGN);
    }
    return {};
  }

  static void on_signal(int number) {
    if (const char* draft = draft_to_remove_) ::unlink(draft);
    std::signal(number, SIG_DFL);
    std::raise(number);
  }

  static void show(const std::string& line) {
    if (isatty(STDERR_FILENO) == 1) std::fprintf(stderr, "\r%-40s\r", line.c_str());
  }

  static inline std::atomic<const char*> draft_to_remove_ = nullptr;
  const std::string path_;
  storage::AtomicFile file_;
  uint64_t bytes_ = 0;
  bool has_disk_error_ = false;
  std::chrono::steady_clock::time_point next_progress_;
};

// A server that does not answer mntr gets the benefit of the doubt, and its backup has no name.
Result<ClusterIdentity> cluster_at(Context& context, const client::Address& server,
                                   const client::Tls* tls) {
  MemberReport report;
  const std::chrono::milliseconds timeout(context.timeout_ms());
  if (!read_mntr(client::four_letter_word(server, "mntr", timeout, tls).value_or(""), report))
    return {};
  const ClusterIdentity expected = context.expected_identity();
  const ClusterIdentity found = report.cluster();
  if (expected.empty() || found.id == expected.id) return found;
  return failure(ExitCode::kConflict, server.text() + " is a server of " +
                                          name_beside(found, expected) + ", not of " +
                                          name_beside(expected, found));
}

Result<Manifest> fetch_backup(Context& context, const client::Address& server, Download& download) {
  const auto tls = TRY(context.tls());
  // The transfer may take minutes, so a shorter request first shows that the server is reachable.
  // It also reveals an older topod without a quorum, which would send its stale data.
  const auto status = client::four_letter_word(
      server, "srvr", std::chrono::milliseconds(context.timeout_ms()), tls.get());
  if (!status) return failure(ExitCode::kUnreachable, status.error());
  if (srvr_lacks_quorum(*status)) {
    return failure(ExitCode::kUnreachable,
                   server.text() +
                       " has no quorum (to salvage its data, run `topoctl backup` on its machine)");
  }
  const auto cluster = TRY(cluster_at(context, server, tls.get()));
  const auto append = [&](const Json& message) {
    return download.append(from_base64(text_at_pointer(message, "/result/blob")).value_or(""));
  };
  const int64_t idle_ms =
      context.options().is_timeout_explicit ? context.timeout_ms() : kDownloadIdleMs;
  TRY(call_gateway({server, tls.get(), idle_ms}, "maintenance/snapshot", Json::object(), append));
  if (download.bytes() > 0) {
    Manifest manifest = TRY(download.finish(server));
    manifest.cluster = cluster;
    return manifest;
  }
  return failure(ExitCode::kFailed,
                 server.text() +
                     " sent no backup: it may be an older topod, not serve etcd's API, or " +
                     "need TLS. On a member itself, use `topoctl backup` without --servers");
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
    Download download(path);
    auto fetched = fetch_backup(context, server, download);
    if (fetched) return fetched;
    const Failure& why = fetched.error();
    if (why.code == ExitCode::kUsage || download.has_disk_error()) return tl::unexpected(why);
    if (why.code != ExitCode::kUnreachable) all.code = why.code;
    all.what += (all.what.empty() ? "" : "; ") + why.what;
  }
  return tl::unexpected(all);
}

}  // namespace topod::ctl
