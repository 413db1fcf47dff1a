#include "server/admin/http_status.h"

#include <deque>
#include <fstream>
#include <memory>

#include "server/admin/command_json.h"

namespace topod::admin {

namespace {

constexpr std::string_view kCommandsPath = "/commands";
constexpr std::streamsize kRecordPieceBytes = 256 * 1024;
constexpr const char* kJson = "application/json; charset=utf-8";

http::Answer unavailable(LoopSilence silence) {
  switch (silence) {
    case LoopSilence::kStarting: return {.status = 503, .body = "starting\n"};
    case LoopSilence::kStopping: return {.status = 503, .body = "stopping\n"};
    case LoopSilence::kNoAnswer: break;
  }
  return {.status = 503, .body = "the event loop does not answer\n"};
}

http::Answer readiness(const AdminSource& source) {
  const Stats stats = source.stats();
  if (stats.is_stopping) return {.status = 503, .body = "stopping\n"};
  if (!serves_clients(stats)) {
    return {.status = 503, .body = "not serving: no quorum, or not up to date with its leader\n"};
  }
  if (stats.is_read_only) return {.status = 503, .body = "read-only: there is no quorum\n"};
  switch (stats.disk_space) {
    case zab::DiskSpace::kEnough: break;
    // Clients must be able to come, or nobody could delete anything.
    case zab::DiskSpace::kReserve:
      return {.body = "ready, but no disk space: writes are refused but for deletes\n"};
    case zab::DiskSpace::kNone:
      return {.status = 503, .body = "no disk space: writes and new sessions are refused\n"};
  }
  return {.body = "ready\n"};
}

}  // namespace

http::Answer HttpStatus::answer(std::string_view path) const {
  if (path == "/healthz") return healthz();
  if (path == "/readyz") return readyz();
  if (path == "/record") return record();
  if (path == kCommandsPath || path == "/commands/") {
    return {.type = "text/html; charset=utf-8", .body = command_links(words_)};
  }
  if (path.starts_with(kCommandsPath) && path[kCommandsPath.size()] == '/') {
    return command(path.substr(kCommandsPath.size() + 1));
  }
  return {.status = 404, .body = "served are /healthz, /readyz, /commands and /record\n"};
}

http::Answer HttpStatus::healthz() const {
  auto answer = loop_([](const AdminSource&) { return http::Answer{.body = "ok\n"}; });
  if (answer) return std::move(*answer);
  // Loading a large tree or stopping does not mean that the server is unhealthy.
  if (answer.error() == LoopSilence::kStarting) return {.body = "starting\n"};
  if (answer.error() == LoopSilence::kStopping) return {.body = "stopping\n"};
  return unavailable(answer.error());
}

http::Answer HttpStatus::readyz() const {
  auto answer = loop_(readiness);
  return answer ? std::move(*answer) : unavailable(answer.error());
}

// The loop is not asked: that of a server which hangs is wanted most.
http::Answer HttpStatus::record() const {
  if (!words_.allows(Word::kPast)) {
    return {.status = 403, .body = "past is not in 4lw.commands.whitelist\n"};
  }
  // All are opened now, for one may get the name of the other meanwhile.
  auto files = std::make_shared<std::deque<std::ifstream>>();
  for (const std::string& path : record_files_) files->emplace_back(path, std::ios::binary);
  const auto more = [files]() -> std::optional<std::string> {
    std::string piece(kRecordPieceBytes, '\0');
    for (; !files->empty(); files->pop_front()) {
      const auto bytes = files->front().read(piece.data(), kRecordPieceBytes).gcount();
      if (bytes > 0) return piece.substr(0, static_cast<size_t>(bytes));
    }
    return std::nullopt;
  };
  return {.type = "application/x-ndjson", .more = more};
}

http::Answer HttpStatus::command(std::string_view name) const {
  const Command* known = find_command(name);
  // As ZooKeeper: what went wrong stands in the answer.
  if (known == nullptr) return {.type = kJson, .body = unknown_command(name)};
  if (!is_allowed(*known, words_)) return {.type = kJson, .body = disallowed_command(*known)};
  auto answer = loop_([known](const AdminSource& source) {
    return http::Answer{.type = kJson, .body = run(*known, source)};
  });
  return answer ? std::move(*answer) : unavailable(answer.error());
}

}  // namespace topod::admin
