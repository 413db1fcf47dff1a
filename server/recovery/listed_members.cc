#include "server/recovery/listed_members.h"

#include <algorithm>
#include <string>

#include "proto/base/text.h"
#include "server/state/configuration.h"
#include "storage/atomic_file.h"
#include "storage/file.h"

namespace topod::recovery {

namespace {

constexpr std::string_view kName = "listed";

// One id a line.
std::string ids_in_file(const config::Config& config) {
  std::string ids;
  for (const state::ConfiguredMember& member : config.members) {
    ids += std::to_string(member.id.value()) + "\n";
  }
  return ids;
}

std::string first_ids(const config::Config& config, const OpenedData& data) {
  std::string founders;
  for (const entry::Founding::Voter& voter : data.promises.founding.voters()) {
    if (!voter.instance().empty()) founders += std::to_string(voter.server()) + "\n";
  }
  const bool has_later_members = !state::configuration_of(*data.state).members.empty();
  return founders.empty() || has_later_members ? ids_in_file(config) : founders;
}

Result<> note(const config::Config& config, const std::string& ids) {
  return storage::replace_small_file(storage::posix_file_system(), config.data_dir, kName, ids);
}

}  // namespace

Result<std::set<ServerId>> newly_listed(const config::Config& config, const OpenedData& data) {
  std::set<ServerId> added;
  if (config.members.empty()) return added;
  storage::FileSystem& files = storage::posix_file_system();
  const std::string path = config.data_dir + "/" + std::string(kName);
  const auto is_known = TRY(files.exists(path));
  if (!is_known) TRY(note(config, first_ids(config, data)));
  const std::string noted = TRY(storage::read_small_file(files, path));
  const std::vector<std::string_view> before = split(noted, '\n');
  for (const state::ConfiguredMember& member : config.members) {
    const std::string id = std::to_string(member.id.value());
    if (std::find(before.begin(), before.end(), id) == before.end()) added.insert(member.id);
  }
  // A line that has gone may come back, and is new then.
  if (added.empty() && noted != ids_in_file(config)) TRY(note_listed(config));
  return added;
}

Result<> note_listed(const config::Config& config) { return note(config, ids_in_file(config)); }

}  // namespace topod::recovery
