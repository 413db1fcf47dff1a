#include "server/admin/http_status.h"

#include <deque>
#include <fstream>
#include <memory>

#include "server/admin/command_json.h"

namespace topod::admin {

namespace {

constexpr std::string_view kCommandsPath = "/commands";
constexpr std::streamsize kRecordPieceBytes = 256 * 1024;
constexpr int kNoContent = 204;
constexpr const char* kJson = "application/json; charset=utf-8";

http::Answer unavailable(LoopSilence silence) {
  switch (silence) {
    case LoopSilence::kStarting: return {.status = 503, .body = "starting\n"};
    case LoopSilence::kStopping: return {.status = 503, .body = "stopping\n"};
    case LoopSilence::kNoAnswer: break;
  }
  return {.status = 503, .body = "the event loop is not responding\n"};
}

// With `drains`, the status 404 asks HAProxy to keep its connections, but to send no new ones.
http::Answer readiness(const AdminSource& source, bool drains) {
  const Stats stats = source.stats();
  if (stats.is_stopping) return {.status = 503, .body = "stopping\n"};
  if (!serves_clients(stats)) {
    return {.status = 503, .body = "not serving: no quorum, or not up to date with its leader\n"};
  }
  if (stats.is_read_only) return {.status = 503, .body = "read-only: there is no quorum\n"};
  // A follower that is cut off keeps its role until syncLimit closes its link.
  if (stats.outage_since_ms) return {.status = 503, .body = "not serving: the leader is silent\n"};
  if (stats.is_fuller_than_others) {
    return {.status = 503, .body = "no space: writes that other members accept are refused\n"};
  }
  if (stats.is_at_connection_limit) {
    return {.status = drains ? 404 : 503, .body = "the connection limit is reached\n"};
  }
  // While all members are full, clients must be able to connect, to read and to delete.
  switch (stats.disk_space) {
    case zab::DiskSpace::kEnough: break;
    case zab::DiskSpace::kReserve:
      return {.body = "ready, but no disk space: all writes except deletes are refused\n"};
    case zab::DiskSpace::kNone:
      return {.body = "ready, but no disk space: writes and new sessions are refused\n"};
  }
  if (stats.memory.space != zab::MemorySpace::kEnough) {
    return {.body = "ready, but a memory limit is reached: writes that add data are refused\n"};
  }
  return {.body = "ready\n"};
}

}  // namespace

http::Answer HttpStatus::answer(std::string_view path, std::string_view query,
                                const Reader& reader) const {
  if (path == "/healthz" || path == "/livez") return healthz();
  if (path == "/readyz") return readyz(query == "drain=404");
  if (path == "/record") return record(reader);
  if (path == kCommandsPath || path == "/commands/") {
    return {.type = "text/html; charset=utf-8", .body = command_links(words_, reader)};
  }
  if (path.starts_with(kCommandsPath) && path[kCommandsPath.size()] == '/') {
    return command(path.substr(kCommandsPath.size() + 1), reader);
  }
  return {.status = 404, .body = "not found: try /healthz, /readyz, /commands or /record\n"};
}

http::Answer HttpStatus::healthz() const {
  auto answer = loop_([](const AdminSource&) { return http::Answer{.body = "ok\n"}; });
  if (answer) return std::move(*answer);
  // Loading a large tree or stopping does not mean that the server is unhealthy.
  if (answer.error() == LoopSilence::kStarting) return {.body = "starting\n"};
  if (answer.error() == LoopSilence::kStopping) return {.body = "stopping\n"};
  return unavailable(answer.error());
}

http::Answer HttpStatus::readyz(bool drains) const {
  auto answer = loop_([drains](const AdminSource& source) { return readiness(source, drains); });
  return answer ? std::move(*answer) : unavailable(answer.error());
}

// The loop is not asked: that of a server which hangs is wanted most.
http::Answer HttpStatus::record(const Reader& reader) const {
  if (!words_.allows(Word::kPast)) {
    return {.status = 403, .body = "past is not in 4lw.commands.whitelist\n"};
  }
  if (const std::string why = words_.refusal(Word::kPast, reader); !why.empty()) {
    return {.status = 403, .body = why + "\n"};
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

http::Answer HttpStatus::command(std::string_view name, const Reader& reader) const {
  // With status 200, a backup job would keep the error text as its backup.
  if (auto error = unsupported_command(name)) {
    return {.status = 501, .type = kJson, .body = std::move(*error)};
  }
  const Command* known = find_command(name);
  // As ZooKeeper: what went wrong stands in the answer.
  if (known == nullptr) return {.type = kJson, .body = unknown_command(name)};
  if (auto error = refused_command(*known, words_, reader)) {
    return {.type = kJson, .body = std::move(*error)};
  }
  auto answer = loop_([this, known, reader](const AdminSource& source) {
    http::Answer first{.type = kJson};
    if (MoreText rest = run(*known, source, reader).start(first.body)) {
      first.more = pieces_of(std::move(rest));
    }
    return first;
  });
  return answer ? std::move(*answer) : unavailable(answer.error());
}

// Asks the loop for one piece at a time. A piece whose request has timed out may have been produced
// all the same, so the loop keeps the last one until the next number is asked for.
std::function<std::optional<std::string>()> HttpStatus::pieces_of(MoreText rest) const {
  struct Listing {
    MoreText rest;  // these three belong to the loop
    uint64_t produced = 0;
    std::string last = {};
    uint64_t taken = 0;
  };
  return [this, listing = std::make_shared<Listing>(Listing{std::move(rest)})] {
    auto piece = loop_([listing, number = listing->taken + 1](const AdminSource&) {
      if (listing->produced < number) {
        if (!listing->rest) return http::Answer{.status = kNoContent};
        listing->produced = number;
        listing->last.clear();
        if (!listing->rest(listing->last)) listing->rest = nullptr;
      }
      return http::Answer{.body = listing->last};
    });
    std::optional<std::string> text;
    if (piece && piece->status != kNoContent) {
      ++listing->taken;
      text = std::move(piece->body);
    } else if (!piece && piece.error() == LoopSilence::kNoAnswer) {
      text = "";  // the connection asks again
    }
    return text;
  };
}

}  // namespace topod::admin
