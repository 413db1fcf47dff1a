// The audit log: takes what the replica tells, and writes it down on a thread of its own. It never
// holds up the loop: what comes while too much waits is left out, and the server's log says how
// much that was. Loop thread only.
#pragma once

#include <atomic>
#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "proto/ids.h"
#include "server/config/config.h"
#include "server/config/text_file.h"
#include "server/loop/interfaces.h"

namespace topod::audit {

class AuditLog final : public loop::Auditor {
 public:
  // Without a path the lines go into the server's log.
  [[nodiscard]] static Result<std::unique_ptr<AuditLog>> open(std::string path,
                                                              config::AuditFormat format,
                                                              ServerId server);
  // Writes what waits.
  ~AuditLog() override { worker_.drain_and_stop(); }
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  void audited(std::vector<replica::AuditEvent>& records, int64_t wall_ms) override;
  // serverStart or serverStop.
  void note_server(std::string_view operation, int64_t wall_ms);

 private:
  struct Waiting {
    replica::AuditEvent record;
    int64_t wall_ms = 0;
    std::string_view server_operation;  // instead of a record
  };

  AuditLog(std::string path, config::AuditFormat format, ServerId server)
      : path_(std::move(path)), format_(format), server_(server) {}
  [[nodiscard]] Result<> open_file();
  // Counts a refusal, and tells whether its client has had too many in this minute.
  [[nodiscard]] bool exceeds_refusals(const replica::AuditEvent& record, int64_t wall_ms);
  // The caller holds the mutex.
  void enqueue(Waiting entry);
  void write_waiting();
  void write(const std::vector<Waiting>& batch);
  void write_file(const std::string& lines, size_t count);
  void tell_missing();

  const std::string path_;
  const config::AuditFormat format_;
  const ServerId server_;
  // Records that came too fast or could not be written, and that the log has not told yet.
  std::atomic<uint64_t> missing_ = 0;
  int64_t refusals_minute_ = 0;
  std::map<std::string, size_t> refusals_;  // in that minute, by client

  std::mutex mutex_;
  std::vector<Waiting> waiting_;
  size_t waiting_changes_ = 0;

  // Of the thread, once it runs.
  std::ofstream file_;
  config::FileMark mark_;  // of the file that is open
  bool is_broken_ = false;
  Worker worker_{"audit"};
};

}  // namespace topod::audit
