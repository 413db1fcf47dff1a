#include "server/audit/audit_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "server/audit/audit_line.h"
#include "server/system/logging.h"

namespace topod::audit {

namespace {
// Changes that may wait for the disk; those of one request wait together.
constexpr size_t kWaitingMax = 100'000;
// A refusal costs its client almost nothing, so only so many of each client are written in a
// minute.
constexpr size_t kRefusalsPerMinuteMax = 100;
// Further clients in that minute share one allowance.
constexpr size_t kRefusedClientsMax = 100;
constexpr int64_t kRefusalsMinuteMs = 60'000;
// The owner and his group read who has done what.
constexpr int kMode = 0640;
}  // namespace

Result<std::unique_ptr<AuditLog>> AuditLog::open(std::string path, config::AuditFormat format,
                                                 ServerId server) {
  std::unique_ptr<AuditLog> log(new AuditLog(std::move(path), format, server));
  if (!log->path_.empty()) TRY(log->open_file());
  return log;
}

Result<> AuditLog::open_file() {
  // For its mode: a stream would let everybody read it.
  const int made = ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, kMode);
  if (made < 0) return failure("auditFile: " + path_ + ": " + std::strerror(errno));
  ::close(made);
  file_.close();
  file_.clear();
  file_.open(path_, std::ios::app | std::ios::binary);
  if (!file_) return failure("auditFile: " + path_ + ": " + std::strerror(errno));
  mark_ = config::mark_of(path_);
  return {};
}

bool AuditLog::exceeds_refusals(const replica::AuditEvent& record, int64_t wall_ms) {
  if (record.kind != replica::AuditEvent::Kind::kRefusal) return false;
  const int64_t minute = wall_ms / kRefusalsMinuteMs;
  if (std::exchange(refusals_minute_, minute) != minute) refusals_.clear();
  // A client can invent digest identities, but neither a certificate nor its address.
  auto id = std::ranges::find(record.ids, state::kSchemeX509, &state::AuthId::scheme);
  if (id == record.ids.end()) {
    id = std::ranges::find(record.ids, state::kSchemeIp, &state::AuthId::scheme);
  }
  const bool is_tracked = id != record.ids.end() &&
                          (refusals_.size() < kRefusedClientsMax || refusals_.contains(id->id));
  const std::string client = is_tracked ? id->id : "others";
  const size_t count = ++refusals_[client];
  if (count == kRefusalsPerMinuteMax + 1) {
    system::log_warn(
        "audit",
        "a client is refused too often, so the audit log omits its further refusals in this minute",
        {{"client", client}, {"limit", kRefusalsPerMinuteMax}});
  }
  return count > kRefusalsPerMinuteMax;
}

void AuditLog::audited(std::vector<replica::AuditEvent>& records, int64_t wall_ms) {
  std::erase_if(records, [&](const auto& record) { return exceeds_refusals(record, wall_ms); });
  const std::lock_guard lock(mutex_);
  for (replica::AuditEvent& record : records) {
    if (waiting_changes_ < kWaitingMax) {
      waiting_changes_ += std::max<size_t>(record.items.size(), 1);
      enqueue({std::move(record), wall_ms, {}});
    } else {
      ++missing_;
    }
  }
  records.clear();
}

void AuditLog::note_server(std::string_view operation, int64_t wall_ms) {
  const std::lock_guard lock(mutex_);
  enqueue({{}, wall_ms, operation});
}

void AuditLog::enqueue(Waiting entry) {
  if (waiting_.empty()) worker_.post([this] { write_waiting(); });
  waiting_.push_back(std::move(entry));
}

void AuditLog::write_waiting() {
  std::unique_lock lock(mutex_);
  const std::vector<Waiting> batch = std::exchange(waiting_, {});
  waiting_changes_ = 0;
  lock.unlock();
  write(batch);
  tell_missing();
}

void AuditLog::write(const std::vector<Waiting>& batch) {
  std::string lines;
  for (const Waiting& one : batch) {
    if (one.server_operation.empty()) {
      write_lines(one.record, one.wall_ms, server_, format_, lines);
    } else {
      write_server_line(one.server_operation, one.wall_ms, server_, format_, lines);
    }
  }
  if (!path_.empty()) {
    write_file(lines, batch.size());
    return;
  }
  for (size_t begin = 0; begin < lines.size();) {
    const size_t end = lines.find('\n', begin);
    system::log_of_client(system::LogLevel::kInfo, "audit",
                          std::string_view(lines).substr(begin, end - begin));
    begin = end + 1;
  }
}

void AuditLog::write_file(const std::string& lines, size_t count) {
  // Whoever rotates logs moves the file away and expects a new one.
  const config::FileMark now = config::mark_of(path_);
  const bool is_same = now.device == mark_.device && now.inode == mark_.inode;
  Result<> opened = is_same && !is_broken_ ? Result<>() : open_file();
  if (opened) {
    file_ << lines;
    if (!file_.flush()) opened = failure("auditFile: " + path_ + ": " + std::strerror(errno));
  }
  if (!opened) missing_ += count;
  if (!opened && !is_broken_) {
    system::log_error("audit",
                      "cannot write the audit log: changes are not audited until this is fixed",
                      {{"why", opened.error().text()}});
  } else if (opened && is_broken_) {
    system::log_info("audit", "the audit log is being written again");
  }
  is_broken_ = !opened;
}

void AuditLog::tell_missing() {
  if (is_broken_) return;  // that has been told, and the number grows
  const uint64_t missing = missing_.exchange(0);
  if (missing == 0) return;
  system::log_warn("audit", "some changes are missing from the audit log", {{"missing", missing}});
}

}  // namespace topod::audit
