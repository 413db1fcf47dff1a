// Gathers what four-letter words and monitoring show from the parts of a running node, and carries
// out the changes that words ask for. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/admin/four_letter.h"
#include "server/admin/view.h"
#include "server/config/config.h"
#include "server/loop/event_loop.h"
#include "server/loop/housekeeper.h"
#include "server/loop/interfaces.h"
#include "server/loop/peer_stats.h"
#include "server/monitor/lock_tracker.h"
#include "server/monitor/recorder.h"
#include "server/replica/replica.h"
#include "server/system/clock.h"

namespace topod::monitor {

class Administration final : public loop::Administrator, public admin::AdminSource {
 public:
  // What is known once the server has started.
  struct Facts {
    uint16_t client_port = 0;  // as bound
    uint16_t secure_client_port = 0;
    uint16_t metrics_port = 0;
    uint16_t metrics_https_port = 0;
    std::string log_dir;
    Moment started;
    admin::StartStats start;
  };

  Administration(const config::Config& config, Facts facts, replica::Replica& replica,
                 const loop::ClientNet& net, const loop::LogStore& log, const loop::TreeStore& tree,
                 const system::Clock& clock);

  // Of a member of an ensemble; a single server has none.
  void set_peers(const loop::PeerView& peers, const loop::PeerNet& channels,
                 const loop::SnapshotStore& snapshots) {
    peers_ = &peers;
    channels_ = &channels;
    snapshots_ = &snapshots;
  }

  void set_memory(const loop::MemoryStats& memory) { memory_ = &memory; }
  void set_history(std::function<loop::HistoryStats()> history) { history_ = std::move(history); }

  // These three are called before the first word.
  void set_housekeeper(const loop::Housekeeper& housekeeper) { housekeeper_ = &housekeeper; }
  void set_recorder(const Recorder& recorder) { recorder_ = &recorder; }
  void set_locks(const LockTracker& locks) { locks_ = &locks; }

  // Of the ports with TLS, as they are now and later.
  void set_certificates(const std::vector<admin::CertificateStats>& certificates) {
    certificates_ = &certificates;
  }

  loop::WordAnswer answer(std::string_view word, std::string_view argument,
                          const std::vector<state::AuthId>& ids) override;

  // The configuration has other ones.
  void words_changed() { whitelist_.set(config_.four_letter_words); }

  // Why the server could not start with its files as they are now; empty if it could.
  void set_restart_error(const std::string& why) { restart_error_ = why; }

  // From now on the server reports that it is stopping.
  void set_stopping() { is_stopping_ = true; }

  [[nodiscard]] admin::Stats stats() const override;  // stats.cc
  [[nodiscard]] admin::MachineStats machine_stats() const override;
  [[nodiscard]] std::vector<admin::NamespaceQuota> quotas() const override;
  [[nodiscard]] int64_t trace_mask() const override { return trace_mask_; }
  [[nodiscard]] admin::Settings settings() const override;
  [[nodiscard]] admin::DirectorySizes directory_sizes() const override;
  [[nodiscard]] admin::Environment environment() const override;
  [[nodiscard]] admin::SessionTables session_tables() const override;
  [[nodiscard]] state::Watches::Summary watch_summary() const override;
  [[nodiscard]] std::optional<admin::ConnectionInfo> next_connection(
      state::Cursor& cursor) const override;
  [[nodiscard]] std::optional<admin::SessionInfo> next_session(
      state::Cursor& cursor) const override;
  [[nodiscard]] std::optional<admin::SessionInfo> next_local_session(
      state::Cursor& cursor) const override;
  [[nodiscard]] std::vector<std::string> ephemerals(SessionId owner,
                                                    state::Cursor& cursor) const override;
  [[nodiscard]] std::vector<std::string> watched_paths(ConnectionId connection,
                                                       state::Cursor& cursor) const override;
  [[nodiscard]] std::map<std::string, std::set<SessionId>> watches_by_path(
      state::Cursor& cursor) const override;
  [[nodiscard]] admin::LongText etcd_locks() const override;
  [[nodiscard]] admin::LongText etcd_leases() const override;
  [[nodiscard]] std::vector<replica::ExceededShare> exceeding_prefixes() const override {
    return replica_.tenants().exceeding();
  }
  [[nodiscard]] admin::LongText etcd_watches() const override;
  [[nodiscard]] std::vector<admin::DigestEntry> digest_log() const override;
  [[nodiscard]] std::string past(int64_t since_ms) const override {
    return recorder_->past(since_ms, clock_.now());
  }
  void reset_connection_stats() const override { replica_.clients().reset_connection_stats(); }
  void reset_server_stats() const override { replica_.clients().reset_stats(); }
  // Of the fuller one of its disks.
  [[nodiscard]] int64_t free_bytes() const;

 private:
  [[nodiscard]] std::string lease_line(const state::Session& lease) const;
  [[nodiscard]] std::vector<admin::Guest> guests() const;
  [[nodiscard]] system::FileSample files() const {
    return housekeeper_ == nullptr ? system::FileSample{} : housekeeper_->sample();
  }

  const config::Config& config_;
  Facts facts_;
  replica::Replica& replica_;
  const loop::ClientNet& net_;
  const loop::LogStore& log_;
  const loop::TreeStore& tree_;
  const system::Clock& clock_;
  const loop::Housekeeper* housekeeper_ = nullptr;
  const Recorder* recorder_ = nullptr;
  const LockTracker* locks_ = nullptr;
  const loop::MemoryStats* memory_ = nullptr;
  const loop::PeerView* peers_ = nullptr;
  const loop::PeerNet* channels_ = nullptr;
  const loop::SnapshotStore* snapshots_ = nullptr;
  const std::vector<admin::CertificateStats>* certificates_ = nullptr;
  std::function<loop::HistoryStats()> history_;
  admin::Whitelist whitelist_;
  admin::Environment environment_;
  std::string restart_error_;
  bool is_stopping_ = false;
  int64_t trace_mask_;  // shown and set as in ZooKeeper; traces nothing
};

}  // namespace topod::monitor
