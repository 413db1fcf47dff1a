#include "server/recovery/open_directory.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/recovery/log_place.h"
#include "server/recovery/lost_data.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"
#include "storage/lost_identity.h"

namespace topod::recovery {

namespace {

// A new data directory can have no log yet. Refused before the directory is made.
Result<> refuse_older_log(const config::Config& config, const StartOptions& options) {
  const std::string log_dir = log_folder(config);
  storage::DirectoryIdentity nobody;
  nobody.server = config.server_id;
  TRY(check_log_owner(*options.log_files, log_dir, nobody, true));
  if (options.discard_damaged || has_other_voters(config)) return {};
  const auto has_log = TRY(holds_log(*options.log_files, log_dir));
  if (!has_log) return {};
  return damaged(config.data_dir + " is new, but " + log_dir +
                 " already holds a transaction log. If a disk is not mounted, mount it. If the "
                 "data directory is lost, --discard-damaged recovers what the log still holds. If "
                 "the log belongs to another server, use another dataLogDir");
}

// All but the log is lost, and the log may still reach back to the beginning.
std::optional<storage::DirectoryIdentity> identity_of_older_log(const config::Config& config,
                                                                storage::FileSystem& log_files) {
  const std::string log_dir = log_folder(config);
  if (!holds_log(log_files, log_dir).value_or(false)) return std::nullopt;
  auto found =
      storage::find_identity(storage::posix_file_system(), config.data_dir, log_files, {log_dir});
  if (found && found->server != config.server_id) return std::nullopt;
  return found;
}

}  // namespace

bool has_other_voters(const config::Config& config) {
  const auto voters = std::count_if(
      config.members.begin(), config.members.end(),
      [](const state::ConfiguredMember& m) { return m.role == state::MemberRole::kParticipant; });
  const bool is_voter = std::any_of(
      config.members.begin(), config.members.end(), [&](const state::ConfiguredMember& m) {
        return m.id == config.server_id && m.role == state::MemberRole::kParticipant;
      });
  return voters > (is_voter ? 1 : 0);
}

Result<storage::DataDir> open_directory(const config::Config& config, const StartOptions& options,
                                        system::Entropy& entropy) {
  storage::FileSystem& files = storage::posix_file_system();
  if (!config.create_data_dir) {
    const auto exists = TRY(files.exists(config.data_dir));
    if (!exists) {
      return failure(config.data_dir + " does not exist and datadir.autocreate=false");
    }
  }
  TRY(refuse_copy(config));
  const auto draft =
      TRY(files.exists(config.data_dir + "/" + std::string(storage::kRestoredDraftName)));
  if (draft) {
    const auto names = TRY(files.list(config.data_dir));
    const bool has_data = std::any_of(names.begin(), names.end(), [](const std::string& name) {
      return name.starts_with("tree.") || name.starts_with("damaged-");
    });
    return failure(config.data_dir +
                   (has_data
                        ? ": a restore or topoctl member recover was interrupted. The directory "
                          "still contains data, possibly in the newest damaged-N: do not delete it"
                        : ": a restore was interrupted; empty the directory and restore again"));
  }
  storage::DirectoryIdentity identity = fresh_identity(config.server_id, entropy);
  const std::string log_dir = log_folder(config);
  const auto is_new = TRY(storage::DataDir::is_new(files, config.data_dir));
  if (is_new) {
    identity.replaces_lost = !config.begins_empty;
    TRY(refuse_older_log(config, options));
    if (options.discard_damaged && !has_other_voters(config)) {
      identity = identity_of_older_log(config, *options.log_files).value_or(identity);
    }
  }
  auto dir = TRY(storage::DataDir::open_or_create(files, config.data_dir, identity,
                                                  {options.log_files, log_dir}));
  if (!dir.identity_damage().empty()) {
    system::log_warn("start",
                     dir.is_identified() ? "the data directory's identity file is corrupt or "
                                           "missing; recovering it from the transaction log"
                                         : "the data directory's identity is lost, and the "
                                           "transaction log cannot be read without it",
                     {{"why", dir.identity_damage()}});
  }
  return dir;
}

}  // namespace topod::recovery
