// What stands around an event loop in tests: a client port and a log, both in memory.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "proto/log_record.h"
#include "server/loop/interfaces.h"

namespace topod::loop {

class RecordingNet final : public ClientNet {
 public:
  size_t send(ConnectionId id, replica::ClientBytes& bytes) override {
    ++sends;
    const size_t unsent = takes_all ? 0 : bytes.size();
    sent[id] += bytes.text();
    bytes.clear();
    return unsent;
  }
  void close_after_sending(ConnectionId id) override { closed.insert(id); }
  void resume_reading(ConnectionId id) override {
    resumed.push_back(id);
    if (on_resume) on_resume(id);
  }
  void read_socket(ConnectionId id) override { read_sockets.push_back(id); }
  [[nodiscard]] size_t socket_count() const override { return 0; }
  [[nodiscard]] ClientSocket describe(ConnectionId) const override { return {}; }
  [[nodiscard]] const ClientPortStats& port_stats() const override { return stats; }

  bool takes_all = true;
  int sends = 0;
  std::map<ConnectionId, std::string> sent;
  std::set<ConnectionId> closed;
  std::vector<ConnectionId> resumed;
  std::vector<ConnectionId> read_sockets;
  std::function<void(ConnectionId)> on_resume;
  ClientPortStats stats;
};

class RecordingLog final : public LogStore {
 public:
  void add(const zab::Append& record) override {
    ++added;
    records.push_back({record.kind, record.zxid, record.number, std::string(record.payload)});
  }
  void submit() override { ++submissions; }
  void read_history(const zab::HistoryRead&) override {}
  [[nodiscard]] size_t queued_bytes() const override { return 0; }
  [[nodiscard]] FlushStats flushes() const override { return {}; }

  std::deque<LogRecord> records;
  uint64_t added = 0;
  int submissions = 0;
};

}  // namespace topod::loop
