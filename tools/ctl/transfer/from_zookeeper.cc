#include "tools/ctl/transfer/from_zookeeper.h"

#include <utility>

#include "proto/limits.h"
#include "server/config/text_file.h"
#include "server/recovery/rewind.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/transfer/zookeeper_process.h"
#include "tools/zookeeper/conversion.h"
#include "tools/zookeeper/files.h"

namespace topod::ctl {

namespace {

config::FileMarks marks_of_logs(const zookeeper::Source& source) {
  config::FileMarks marks;
  if (const auto files = zookeeper::find_files(source.data_dir, source.log_dir)) {
    for (const zookeeper::DataFile& log : files->logs) marks[log.path] = config::mark_of(log.path);
  }
  return marks;
}

// New sessions get their zxid as their id. So the epochs that follow must not be those in which the
// id of a kept session lies.
uint32_t epochs_clear_of_sessions(const ConvertedTree& converted) {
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

Result<ConvertedTree> read_zookeeper(const zookeeper::Source& source,
                                     const zookeeper::Report& report, int32_t max_frame_bytes) {
  auto rebuilt = TRY(zookeeper::rebuild(source, report));
  ConvertedTree converted;
  converted.data.snapshot = rebuilt.snapshot;
  converted.data.zxid = rebuilt.zxid;
  converted.time_ms = rebuilt.time_ms;
  converted.data.keeps_sessions = !rebuilt.may_lack_writes;
  auto state = TRY(zookeeper::convert(std::move(rebuilt), report, max_frame_bytes));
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

Result<ConvertedTree> read_stopped_zookeeper(const zookeeper::Source& source,
                                             const zookeeper::Report& report) {
  TRY(refuse_running_zookeeper(source.data_dir));
  // A server in another container is invisible, but its writes are not.
  const config::FileMarks before = marks_of_logs(source);
  auto converted = read_zookeeper(source, report);
  if (marks_of_logs(source) == before) return converted;
  return failure(ExitCode::kConflict,
                 "the log of " + source.data_dir +
                     " changed while it was read, so ZooKeeper is still running. Stop it first");
}

Result<void> store_converted(ConvertedTree converted, RestoreTarget target) {
  uint32_t left_out = epochs_clear_of_sessions(converted);
  if (epoch_of(converted.data.zxid).value() + left_out >= kEpochMax) {
    return failure(ExitCode::kFailed, "zxid " + hex_number(converted.data.zxid.value()) +
                                          " is too high: topod has no epochs left above it");
  }
  if (!converted.data.keeps_sessions) {
    recovery::rewind(converted.state);
    left_out = epochs_since(converted.time_ms);
  }
  return make_data_dir(std::move(target), converted.state, left_out);
}

// Debian's package installs a `myid` without a number, which a standalone server never reads.
uint32_t id_of_zookeeper(const zookeeper::Source& source) {
  const bool names_files = name_in(source.data_dir) == zookeeper::kVersionFolder;
  const auto id = read_my_id(names_files ? source.data_dir + "/.." : source.data_dir);
  return id.value_or(std::nullopt).value_or(1);
}

}  // namespace topod::ctl
