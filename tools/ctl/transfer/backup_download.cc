#include "tools/ctl/transfer/backup_download.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <memory>
#include <utility>

#include "proto/base/codecs.h"
#include "storage/atomic_file.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/gateway.h"

namespace topod::ctl {

namespace {

constexpr const char* kBackupWithoutQuorum =
    "to salvage its data, run `topoctl backup` on its machine";

tl::unexpected<Failure> broken_transfer(const GatewayServer& server) {
  return failure(
      ExitCode::kFailed,
      server.address.text() + ": the transfer was cut off or corrupted: repeat the backup");
}

// Writes a backup as it arrives.
class Download {
 public:
  explicit Download(const std::string& path)
      : path_(path), file_(storage::posix_file_system(), path, {storage::FileUse::kUser}) {}
  ~Download() { draft_to_remove_ = nullptr; }

  Result<void> append(std::string_view piece) {
    const auto written =
        (std::exchange(has_begun_, true) ? topod::Result<>() : begin()).and_then([&] {
          return file_.append(piece);
        });
    has_disk_error_ = !written;
    TRY(written);
    return {};
  }

  Result<Manifest> finish(const GatewayServer& server) {
    auto manifest = check_backup_hashes(file_.draft());
    if (!manifest) return broken_transfer(server);
    draft_to_remove_ = nullptr;
    const auto committed = file_.commit();
    has_disk_error_ = !committed;
    TRY(committed);
    return manifest;
  }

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

  static inline std::atomic<const char*> draft_to_remove_ = nullptr;
  const std::string path_;
  storage::AtomicFile file_;
  bool has_begun_ = false;
  bool has_disk_error_ = false;
};

// Returns the zxid of the backup.
Result<Zxid> fetch_backup(Console& console, const GatewayServer& server, const ByteSink& sink) {
  uint64_t bytes = 0;
  Zxid zxid;
  const auto take = [&](const Json& message) -> Result<void> {
    const std::string piece = from_base64(text_at_pointer(message, "/result/blob")).value_or("");
    if (piece.empty()) return {};
    zxid = Zxid(parse_number(text_at_pointer(message, "/result/header/revision")).value_or(0));
    TRY(sink(piece));
    console.show_progress(size_text(bytes += piece.size()) + " received");
    return {};
  };
  TRY(call_gateway(server, "maintenance/snapshot", Json::object(), take));
  if (bytes > 0) return zxid;
  return failure(
      ExitCode::kFailed,
      server.address.text() +
          " sent no backup: it may be a proxy or an older topod, not serve etcd's API, or " +
          "need TLS. On a member itself, use `topoctl backup` without --servers");
}

}  // namespace

Result<Manifest> download_backup(const Target& target, const std::string& servers,
                                 const std::string& path) {
  std::error_code error;
  if (std::filesystem::exists(path, error)) {
    return failure(ExitCode::kConflict, path + " already exists");
  }
  Manifest manifest;
  const auto save = [&](const GatewayServer& server, const ClusterIdentity& cluster,
                        bool& is_final) -> Result<void> {
    // The server records a backup once it has sent it, so a full or unwritable disk is found first.
    is_final = true;
    TRY(Download(path).append(std::string(storage::kDirectAlignBytes, '\0')));
    Download download(path);
    const auto saved = fetch_backup(target.console(), server, [&](std::string_view piece) {
                         return download.append(piece);
                       }).and_then([&](Zxid) { return download.finish(server); });
    is_final = download.has_disk_error();
    manifest = TRY(saved);
    manifest.cluster = cluster;
    return {};
  };
  TRY(download_from_any(target, servers, kBackupWithoutQuorum, save));
  return manifest;
}

Result<Zxid> stream_backup(const Target& target, const std::string& servers, const ByteSink& sink) {
  Zxid zxid;
  const auto pass_on = [&](const GatewayServer& server, const ClusterIdentity&,
                           bool& is_final) -> Result<void> {
    const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free);
    EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr);
    std::string expected(SHA256_DIGEST_LENGTH, '\0');
    std::string trailer;  // the last bytes so far, which are not hashed
    const auto take = [&](std::string_view piece) {
      is_final = true;
      trailer += piece;
      const size_t hashed = trailer.size() - std::min(trailer.size(), expected.size());
      EVP_DigestUpdate(hash.get(), trailer.data(), hashed);
      trailer.erase(0, hashed);
      return sink(piece);
    };
    zxid = TRY(fetch_backup(target.console(), server, take));
    EVP_DigestFinal_ex(hash.get(), reinterpret_cast<unsigned char*>(expected.data()), nullptr);
    if (trailer != expected) return broken_transfer(server);
    return {};
  };
  TRY(download_from_any(target, servers, kBackupWithoutQuorum, pass_on));
  return zxid;
}

}  // namespace topod::ctl
