#include "tools/ctl/archive/remote_history.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "tools/ctl/archive/temporary_files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/gateway.h"

namespace topod::ctl {

namespace {

int64_t number_at(const Json& message, const char* pointer) {
  return parse_number(text_at_pointer(message, pointer)).value_or(0);
}

// A member that was rebuilt has a shorter history than the others.
struct LongestHistory {
  std::string server;
  Zxid begin = HistoryPoint().zxid;
};

// Unless `longest` is null, a history that begins too late is only noted there.
Result<HistorySource> fetch_history(Console& console, const GatewayServer& server,
                                    const HistoryNeed& need, LongestHistory* longest,
                                    bool& is_final) {
  const auto files = std::make_shared<TemporaryFiles>();
  HistorySource source;
  source.files = files.get();
  source.downloaded = files;
  source.data_dir = server.address.text();
  const std::string directory = source.data_dir + "/" + std::string(storage::kHistoryName) + "/";
  uint64_t expected = 0;
  uint64_t received = 0;
  const auto take = [&](const Json& message) -> Result<void> {
    if (const std::string oldest = text_at_pointer(message, "/result/oldest"); !oldest.empty()) {
      source.oldest = storage::parse_history_name(oldest);
      expected = static_cast<uint64_t>(number_at(message, "/result/bytes"));
      const storage::HistoryFile first = source.oldest.value_or(storage::HistoryFile());
      if (longest != nullptr && first.through != Zxid() &&
          need.point.is_before(first.through, first.time_ms)) {
        if (first.through < longest->begin) *longest = {source.data_dir, first.through};
        return failure(ExitCode::kFailed, source.data_dir + ": the history begins too late");
      }
    }
    source.log.applied = Zxid(number_at(message, "/result/header/revision"));
    source.is_current = message.contains("/result/complete"_json_pointer);
    const std::string name = text_at_pointer(message, "/result/file");
    if (name.empty()) return {};
    const auto bytes = from_base64(text_at_pointer(message, "/result/blob"));
    if (!bytes || !storage::parse_history_name(name)) {
      return failure(ExitCode::kFailed, source.data_dir + " sent a malformed part of its history");
    }
    const auto written = files->append(directory + name, *bytes);
    is_final = !written && written.error().kind == Error::kNoSpace;
    TRY(written);
    received += bytes->size();
    console.show_progress("downloading the history: " + size_text(received) + " of " +
                          size_text(std::max(expected, received)));
    return {};
  };
  // The replay may find a base too late by the leader's clock, and then needs the one before.
  const Json request = {{"zxid", std::to_string(need.point.zxid.value())},
                        {"time_ms", std::to_string(need.point.time_ms - kClockSkewMaxMs)},
                        {"continues", need.continues}};
  auto called = call_gateway(server, "topod/history", request, take);
  const bool lacks_route =
      called ? source.log.applied == Zxid() : called.error().what.ends_with(": Not Found");
  if (lacks_route) {
    return failure(ExitCode::kFailed,
                   source.data_dir +
                       " sent no history: it may be an older topod, or not serve etcd's API. Run "
                       "the command on a member");
  }
  if (!called && called.error().code == ExitCode::kForbidden) {
    is_final = true;
    return failure(ExitCode::kForbidden,
                   source.data_dir +
                       " gives its history only to the superuser. Connect with a certificate from "
                       "`topoctl client NAME --admin`, which needs a deployment (see `topoctl "
                       "cells adopt --help`)");
  }
  TRY(called);
  if (!source.is_current) {
    return failure(ExitCode::kUnreachable,
                   source.data_dir + ": the download of the history was cut off: try again");
  }
  if (!source.oldest) return tl::unexpected(Failure(no_history(source)));
  return source;
}

}  // namespace

Result<HistorySource> download_history(const Target& target, const HistoryNeed& need) {
  const std::string servers = TRY(target.addresses());
  HistorySource source;
  const auto download = [&](const std::string& from, LongestHistory* longest) {
    const auto fetch = [&](const GatewayServer& server, const ClusterIdentity&,
                           bool& is_final) -> Result<void> {
      source = TRY(fetch_history(target.console(), server, need, longest, is_final));
      return {};
    };
    return download_from_any(target, from, "its history can be read on its own machine", fetch);
  };
  LongestHistory longest;
  const bool has_choice = servers.find(',') != std::string::npos && !need.continues;
  auto done = download(servers, has_choice ? &longest : nullptr);
  if (!done && !longest.server.empty()) done = download(longest.server, nullptr);
  TRY(done);
  return source;
}

}  // namespace topod::ctl
