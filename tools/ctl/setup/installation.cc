#include "tools/ctl/setup/installation.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstring>
#include <filesystem>

#include "proto/base/codecs.h"
#include "server/config/text_file.h"
#include "server/tls/secrets.h"
#include "storage/atomic_file.h"
#include "storage/data_dir.h"
#include "storage/foreign_data.h"

namespace topod::ctl {

namespace {
constexpr const char* kServerUser = "topod";

tl::unexpected<Failure> not_written(const std::string& path, int error) {
  return failure(error == EACCES ? ExitCode::kForbidden : ExitCode::kFailed,
                 path + " cannot be written: " + std::strerror(error));
}
}  // namespace

FileOwner owner_of(const std::string& path) {
  struct stat found{};
  if (stat(path.c_str(), &found) != 0) return {};
  return {found.st_uid, found.st_gid, found.st_mode & 0777};
}

Result<void> write_owned(const std::string& path, std::string_view bytes, const FileOwner& owner) {
  const auto written = storage::write_whole_file(storage::posix_file_system(), path, bytes,
                                                 {storage::FileUse::kUser, owner});
  if (!written) return not_written(path, written.error().code);
  return {};
}

std::string new_secret() {
  constexpr size_t kSecretBytes = 32;
  return to_hex(tls::random_bytes(kSecretBytes)) + "\n";
}

std::string own_folder() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();
}

Result<Installation> Installation::at(const Where& where) {
  auto place = TRY(locate(where));
  TRY(place.must_be_changeable());
  return place;
}

Result<void> Installation::must_be_changeable() const {
  if (unit.empty()) return {};
  if (geteuid() != 0) return failure(ExitCode::kForbidden, "run this as root");
  if (getpwnam(kServerUser) != nullptr) return {};
  return failure(ExitCode::kFailed,
                 "there is no user topod: install the package, or give a directory with --dir");
}

Result<Installation> Installation::locate(const Where& where) {
  if (!where.dir.empty()) {
    std::error_code ignored;
    const std::string folder =
        std::filesystem::absolute(where.dir + "/", ignored).lexically_normal();
    return Installation{folder + "topod.cfg", folder + "data", folder + "topod.log", "", folder};
  }
  const std::string& name = where.name;
  const auto is_plain = [](unsigned char one) {
    return std::isalnum(one) != 0 || one == '-' || one == '_';
  };
  if (!std::ranges::all_of(name, is_plain) || name == "topod") {
    return failure(
        ExitCode::kUsage,
        "an instance name may contain only letters, digits, - and _, and cannot be \"topod\"");
  }
  const passwd* user = getpwnam(kServerUser);
  const FileOwner owner = user == nullptr ? FileOwner() : FileOwner{user->pw_uid, user->pw_gid};
  const std::string stem = name.empty() ? "topod" : name;
  return Installation{.config_file = "/etc/topod/" + stem + ".cfg",
                      .data_dir = "/var/lib/topod" + (name.empty() ? "" : "/" + name),
                      .log_file = "/var/log/topod/" + stem + ".log",
                      .unit = name.empty() ? "topod" : "topod@" + name,
                      .prefix = "/etc/topod/" + (name.empty() ? "" : name + "."),
                      .of_files = {0, owner.group, 0640},
                      .of_data = owner};
}

bool Installation::has_server() const {
  std::error_code ignored;
  if (!std::filesystem::exists(config_file, ignored)) return false;
  const auto sample = config::read_small_file(own_folder() + "/../share/topod/topod.cfg");
  return !sample || sample != config::read_small_file(config_file);
}

Result<void> Installation::must_be_free() const {
  if (has_server()) {
    return failure(ExitCode::kConflict, "this machine already has a server: " + config_file +
                                            ". To let others join it: topoctl invite");
  }
  storage::FileSystem& files = storage::posix_file_system();
  std::error_code error;
  if (std::filesystem::exists(data_dir, error)) {
    const bool is_new = TRY(storage::DataDir::is_new(files, data_dir));
    const bool has_remains = TRY(storage::holds_remains(files, data_dir));
    if (!is_new || has_remains || !storage::refuse_foreign(files, data_dir)) {
      return failure(ExitCode::kConflict, data_dir + " already holds data: move it away first");
    }
  }
  // Found out now, for a token can be used only once.
  const std::string folder = storage::parent_of(config_file);
  TRY(storage::make_dirs(files, folder));
  if (!unit.empty()) chmod(folder.c_str(), 0755);
  if (access(folder.c_str(), W_OK) != 0) return not_written(folder, errno);
  return {};
}

Result<void> Installation::write(const std::string& path, std::string_view bytes) const {
  return write_owned(path, bytes, of_files);
}

Result<void> Installation::hand_over_data() const {
  TRY(storage::make_dirs(storage::posix_file_system(), data_dir));
  std::vector<std::string> paths = {data_dir};
  if (unit.find('@') != std::string::npos) paths.push_back(storage::parent_of(data_dir));
  std::error_code ignored;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(data_dir, ignored)) {
    paths.push_back(entry.path());
  }
  if (chmod(data_dir.c_str(), 0700) != 0) return not_written(data_dir, errno);
  for (const std::string& path : paths) {
    if (lchown(path.c_str(), of_data.user, of_data.group) != 0) return not_written(path, errno);
  }
  return {};
}

}  // namespace topod::ctl
