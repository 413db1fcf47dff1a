#include "server/recovery/forced_recovery.h"

#include <algorithm>
#include <utility>

#include "server/config/config.h"
#include "server/recovery/lost_data.h"
#include "server/recovery/rewind.h"
#include "server/recovery/stopped_tree.h"
#include "server/recovery/stored_tree.h"
#include "server/state/evaluate.h"
#include "storage/backup.h"
#include "storage/data_dir.h"

namespace topod::recovery {

namespace {

// Each is named on every link and in every file of the log.
constexpr int kPredecessorsMax = 16;

const state::ConfiguredMember* find_member(const state::Configuration& agreed, ServerId id) {
  const auto found = std::find_if(agreed.members.begin(), agreed.members.end(),
                                  [&](const auto& member) { return member.id == id; });
  return found == agreed.members.end() ? nullptr : &*found;
}

// As if the ensemble had agreed on it.
Result<> name_only_voter(state::State& state, const storage::DirectoryIdentity& identity,
                         int64_t wall_ms) {
  state::Configuration agreed = state::configuration_of(state);
  const state::ConfiguredMember* known = find_member(agreed, identity.server);
  if (known == nullptr) {
    return failure("server " + std::to_string(identity.server.value()) +
                   " was not a member of its ensemble");
  }
  state::ConfiguredMember alone = *known;
  alone.role = state::MemberRole::kParticipant;
  alone.weight = 1;
  alone.group.reset();
  agreed.members = {std::move(alone)};
  agreed.directories = {{identity.server, identity.instance}};
  entry::Entry entry;
  entry.set_time_ms(wall_ms);
  *entry.mutable_configuration() = state::to_entry(agreed);
  state::Effects effects;
  state::evaluate(state, Zxid(state.applied.value() + 1), entry, effects);
  state.changes.clear();
  return {};
}

entry::Founding successor_of(const entry::Founding& given_up,
                             const storage::DirectoryIdentity& identity) {
  entry::Founding founding = founding_alone(identity, identity.ensemble);
  auto& succeeds = *founding.mutable_succeeds() = given_up.succeeds();
  if (given_up.ensemble() != 0) succeeds.Add(given_up.ensemble());
  if (succeeds.size() > kPredecessorsMax) succeeds.erase(succeeds.begin());
  return founding;
}

}  // namespace

Result<ForcedRecovery> plan_forced_recovery(const std::string& data_dir) {
  const auto dir = TRY(storage::DataDir::open_existing(storage::posix_file_system(), data_dir));
  const StoppedData data = TRY(read_stopped(dir));
  return ForcedRecovery{.server = dir.identity().server,
                        .epoch = data.promises.current_epoch,
                        .last = data.tree.state.applied,
                        .log_dir = data.log_dir,
                        .agreed = state::configuration_of(data.tree.state),
                        .has_undecided_change = data.has_undecided_change};
}

Result<std::string> force_recovery(const std::string& data_dir, int64_t wall_ms,
                                   system::Entropy& entropy) {
  storage::FileSystem& files = storage::posix_file_system();
  auto dir = TRY(storage::DataDir::open_existing(files, data_dir));
  StoppedData data = TRY(read_stopped(dir));
  state::State& state = data.tree.state;
  const storage::DirectoryIdentity fresh = fresh_identity(dir.identity().server, entropy);
  rewind(state, data.promises.accepted_epoch);
  TRY(name_only_voter(state, fresh, wall_ms));
  // While it is there, no server begins in this directory as if it were empty.
  const std::string draft = dir.path() + "/" + std::string(storage::kRestoredDraftName);
  TRY(remove_unfinished(files, draft));
  TRY(create_stored_tree(draft, {.map_bytes = storage::kToolMapBytes}, state,
                         checkpoint_meta(state, data.promises, fresh, {})));
  TRY(files.sync_dir(dir.path()));

  config::Config config;
  if (data.log_dir != dir.wal_path()) config.log_dir = data.log_dir;
  const auto aside = TRY(put_aside(config, files, dir, fresh));
  TRY(storage::adopt_tree(dir, data.log_dir, draft, 0,
                          successor_of(data.promises.founding, fresh).SerializeAsString()));
  return aside;
}

}  // namespace topod::recovery
