// Changes of the members. The leader has made the whole new configuration; what can have changed
// since then is checked again.
#include "proto/instance.h"
#include "server/state/configuration.h"
#include "server/state/evaluation.h"
#include "server/state/path.h"

namespace topod::state {

bool may_reconfigure(const State& state, const entry::ClientWrite& write) {
  if (write.skip_acl()) return true;
  std::vector<AuthId> ids;
  for (const entry::AuthId& id : write.auth_ids()) ids.push_back({id.scheme(), id.id()});
  const NodeFields fields = state.tree.fields(state.tree.find(kConfigPath));
  return permits(state.checked_acl(fields.acl), kPermWrite, ids);
}

ErrorCode Evaluation::reconfigure(const entry::Entry& entry) {
  const entry::Configuration& wanted = entry.configuration();
  const bool may_write = may_reconfigure(state_, entry.write());
  if (state_.feature_level < kConfigurationLevel || !entry.has_configuration() ||
      (!may_write && !entry.write().reconfig_enabled())) {
    return ErrorCode::kReconfigDisabled;
  }
  if (wanted.error() != 0) return static_cast<ErrorCode>(wanted.error());
  if (!replaces_present(wanted)) return ErrorCode::kBadVersion;
  if (!may_write) return ErrorCode::kNoAuth;
  configure(wanted);
  JuteWriter writer(effects_.body);
  const NodeSlot slot = state_.tree.find(kConfigPath);
  writer.write_buffer(state_.tree.data(slot));
  state_.tree.stat(slot).write(writer);
  return ErrorCode::kOk;
}

void Evaluation::configure_first(const entry::Configuration& wanted) {
  if (state_.feature_level >= kConfigurationLevel && replaces_present(wanted)) configure(wanted);
}

bool Evaluation::replaces_present(const entry::Configuration& wanted) const {
  return Zxid(wanted.base()) == configuration_of(state_).version;
}

void Evaluation::configure(const entry::Configuration& wanted) {
  const NodeSlot slot = state_.tree.find(kConfigPath);
  NodeFields fields = state_.tree.fields(slot);  // its version stays -1, as in ZooKeeper
  fields.mzxid = zxid_;
  fields.mtime_ms = time_ms_;
  writer_.set_fields(slot, fields);
  writer_.set_data(slot, wanted.text() + version_line(zxid_));
  const size_t offset = effects_.event_paths.size();
  effects_.event_paths.append(kConfigPath);
  tell(EventType::kNodeDataChanged, offset, kConfigPath.size(), fields.acl);

  std::map<ServerId, InstanceId> directories;
  // Who has left votes from none, but keeps its row: its requests may still come.
  for (const auto& [server, member] : state_.members) directories[server] = {};
  for (const entry::Founding::Voter& voter : wanted.voters()) {
    directories[ServerId(voter.server())] = to_instance(voter.instance());
  }
  for (const auto& [server, directory] : directories) admit(state_, server, directory);
}

}  // namespace topod::state
