#include "tools/ctl/transfer/from_zookeeper.h"

#include <utility>

#include "proto/limits.h"
#include "server/recovery/rewind.h"
#include "server/state/state.h"
#include "tools/ctl/base/text.h"
#include "tools/zookeeper/conversion.h"

namespace topod::ctl {

namespace {

struct Converted {
  ZookeeperData data;
  state::State state;
  int64_t time_ms = 0;  // of the last change; 0: unknown
};

Result<Converted> read_zookeeper(const zookeeper::Source& source, const zookeeper::Report& report) {
  auto rebuilt = TRY(zookeeper::rebuild(source, report));
  Converted converted;
  converted.data.snapshot = rebuilt.snapshot;
  converted.data.zxid = rebuilt.zxid;
  converted.time_ms = rebuilt.time_ms;
  converted.data.keeps_sessions = !rebuilt.may_lack_writes;
  auto state = TRY(zookeeper::convert(std::move(rebuilt), report));
  // A snapshot without a log has no transaction time.
  if (converted.time_ms == 0) converted.time_ms = recovery::last_change_ms(state);
  if (!converted.data.keeps_sessions && state.sessions.size() > 0) {
    report(
        "these files may lack ZooKeeper's last writes, so the restore expires all sessions and "
        "deletes their ephemeral znodes. To keep the sessions, restore the complete data "
        "directory of a stopped server");
  }
  converted.data.znodes = state.tree.size();
  converted.data.data_bytes = state.tree.data_bytes();
  converted.data.sessions = state.sessions.size();
  converted.data.ephemerals = state.sessions.ephemeral_count();
  converted.state = std::move(state);
  return converted;
}

// New sessions get their zxid as their id. So the epochs that follow must not be those in which the
// id of a kept session lies.
uint32_t epochs_clear_of_sessions(const Converted& converted) {
  const uint32_t last = epoch_of(converted.data.zxid).value();
  uint32_t left_out = limits::kRestoredEpochs + epochs_since(converted.time_ms);
  for (const auto& [id, session] : converted.state.sessions) {
    const uint32_t taken = epoch_of(Zxid(id.value())).value();
    const uint32_t begin = last + left_out;
    if (taken > begin && taken <= begin + limits::kRestoredEpochs) left_out = taken - last;
  }
  return left_out;
}

}  // namespace

Json to_json(const ZookeeperData& data) {
  Json json;
  json["snapshot"] = data.snapshot;
  json["zxid"] = hex_number(data.zxid.value());
  json["znodes"] = data.znodes;
  json["dataBytes"] = data.data_bytes;
  json["sessions"] = data.sessions;
  json["ephemerals"] = data.ephemerals;
  json["keepsSessions"] = data.keeps_sessions;
  return json;
}

Result<ZookeeperData> check_zookeeper(const zookeeper::Source& source,
                                      const zookeeper::Report& report) {
  return read_zookeeper(source, report).map([](const Converted& converted) {
    return converted.data;
  });
}

Result<ZookeeperData> restore_zookeeper(const zookeeper::Source& source, RestoreTarget target,
                                        const zookeeper::Report& report) {
  auto converted = TRY(read_zookeeper(source, report));
  uint32_t left_out = epochs_clear_of_sessions(converted);
  if (epoch_of(converted.data.zxid).value() + left_out >= kEpochMax) {
    return failure(ExitCode::kFailed, "zxid " + hex_number(converted.data.zxid.value()) +
                                          " is too high: topod has no epochs left above it");
  }
  if (!converted.data.keeps_sessions) {
    recovery::rewind(converted.state);
    left_out = epochs_since(converted.time_ms);
  }
  TRY(make_data_dir(std::move(target), converted.state, left_out));
  return converted.data;
}

}  // namespace topod::ctl
