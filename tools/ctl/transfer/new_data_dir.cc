#include "tools/ctl/transfer/new_data_dir.h"

#include <fmt/format.h>

#include <filesystem>
#include <random>
#include <set>
#include <system_error>

#include "proto/base/address.h"
#include "server/recovery/rewind.h"
#include "server/state/server_lines.h"
#include "storage/backup.h"
#include "storage/data_dir.h"
#include "storage/foreign_data.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/cli/target.h"
#include "tools/zookeeper/stored_copy.h"

namespace topod::ctl {

namespace {

namespace fs = std::filesystem;

storage::DirectoryIdentity fresh_identity(uint32_t server_id) {
  std::random_device random;
  storage::DirectoryIdentity identity;
  identity.server = ServerId(server_id);
  identity.ensemble = EnsembleId(uint64_t{random()} << 32 | random());
  for (uint8_t& byte : identity.instance) byte = static_cast<uint8_t>(random());
  return identity;
}

std::set<fs::path> contents(const RestoreTarget& target) {
  std::set<fs::path> found;
  std::error_code error;
  for (const std::string& directory : {target.data_dir, target.log_dir}) {
    for (const auto& entry : fs::directory_iterator(directory, error)) found.insert(entry.path());
  }
  return found;
}

// Finds out which server it is for, and leaves nothing that exists in danger.
Result<void> prepare_target(RestoreTarget& target) {
  const fs::path my_id = fs::path(target.data_dir) / "myid";
  std::error_code error;
  for (const std::string& directory : {target.data_dir, target.log_dir}) {
    storage::FileSystem& files = storage::posix_file_system();
    const auto is_new = storage::DataDir::is_new(files, directory);
    if (!is_new || !fs::exists(directory, error)) continue;  // the rest finds out
    if (!*is_new) return failure(ExitCode::kConflict, directory + " already holds data");
    if (auto ours = storage::refuse_foreign(files, directory); !ours) {
      return failure(ExitCode::kConflict, ours.error().what);
    }
  }
  const auto named = TRY(read_my_id(target.data_dir));
  if (!target.server_id) target.server_id = named.value_or(target.default_id);
  if (named == target.server_id) return {};
  if (named) {
    return failure(ExitCode::kConflict, fmt::format("{} names server {}, not {}", my_id.string(),
                                                    *named, *target.server_id));
  }
  TRY(storage::make_dirs(storage::posix_file_system(), target.data_dir));
  return write_file(my_id.string(), std::to_string(*target.server_id) + "\n");
}

Result<void> fill(const RestoreTarget& target, const state::State& state, uint32_t skipped_epochs) {
  storage::DirectoryIdentity identity = fresh_identity(*target.server_id);
  if (target.takeover != 0) identity.takeover = {target.takeover, epoch_of(state.applied)};
  const auto directory = TRY(
      storage::DataDir::open_or_create(storage::posix_file_system(), target.data_dir, identity));
  // Durable before the long writing: where topod sees it, it does not begin.
  const std::string draft = target.data_dir + "/" + std::string(storage::kRestoredDraftName);
  std::error_code error;
  fs::create_directories(draft, error);
  TRY(storage::posix_file_system().sync_dir(target.data_dir));
  TRY(zookeeper::write_state(state, draft));
  const std::string log_dir = target.log_dir.empty() ? directory.wal_path() : target.log_dir;
  TRY(storage::adopt_tree(directory, log_dir, draft, skipped_epochs));
  return {};
}

}  // namespace

Result<void> make_data_dir(RestoreTarget target, const state::State& state,
                           uint32_t skipped_epochs) {
  TRY(prepare_target(target));
  const std::set<fs::path> before = contents(target);
  auto filled = fill(target, state, skipped_epochs);
  // topod would serve what is there as an empty tree. A conflict is with a server that has begun to
  // use the directory meanwhile: then it is that one's.
  if (!filled && filled.error().code != ExitCode::kConflict) {
    std::error_code error;
    for (const fs::path& path : contents(target)) {
      if (!before.contains(path)) fs::remove_all(path, error);
    }
  }
  return filled;
}

Result<std::optional<uint32_t>> read_my_id(const std::string& directory) {
  const std::string my_id = fs::path(directory) / "myid";
  std::error_code error;
  const bool exists = fs::exists(my_id, error);
  if (error) return failure(ExitCode::kFailed, my_id + ": " + error.message());
  if (!exists) return std::nullopt;
  const auto text = TRY(read_file(my_id).and_then(
      [&](const std::string& bytes) { return written_text(bytes, my_id); }));
  const auto id = parse_number(trimmed(text));
  if (!id || *id < 0 || *id > state::kServerIdMax) {
    return failure(ExitCode::kConflict, my_id + " does not contain a server id");
  }
  return static_cast<uint32_t>(*id);
}

uint32_t epochs_since(int64_t time_ms) {
  return time_ms == 0 ? 0 : recovery::epochs_for_age(wall_ms() - time_ms);
}

}  // namespace topod::ctl
