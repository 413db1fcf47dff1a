// Server owns and connects the parts of one running topod. The event loop and the replica run on
// the thread that calls `start` and `run`. server/README.md lists the other threads.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <asio/io_context.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "server/app/credentials.h"
#include "server/app/ensemble_log.h"
#include "server/app/member_links.h"
#include "server/app/monitoring.h"
#include "server/app/readiness.h"
#include "server/audit/audit_log.h"
#include "server/config/config.h"
#include "server/loop/archiver.h"
#include "server/loop/disk_monitor.h"
#include "server/loop/event_loop.h"
#include "server/loop/heap_trimmer.h"
#include "server/loop/housekeeper.h"
#include "server/loop/log_adapter.h"
#include "server/loop/login_adapter.h"
#include "server/loop/memory_monitor.h"
#include "server/loop/reloader.h"
#include "server/loop/tree_adapter.h"
#include "server/monitor/administration.h"
#include "server/monitor/quota_warning.h"
#include "server/monitor/recorder.h"
#include "server/monitor/slow_turns.h"
#include "server/net/client/listener.h"
#include "server/recovery/replay.h"
#include "server/recovery/startup.h"
#include "server/replica/replica.h"
#include "server/system/clock.h"
#include "server/system/core_sharing.h"
#include "server/system/entropy.h"
#include "server/system/service_manager.h"

namespace topod::server {

class Server {
 public:
  // `read_config` reads the same configuration again; any thread may call it.
  Server(config::Config config, std::function<config::LoadResult()> read_config,
         bool discard_damaged);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Binds the port, loads the data, and serves when it returns.
  [[nodiscard]] Result<> start();
  // The bound client port in decimal, of a server with TLS alone the secure one; the file appears
  // whole or not at all.
  [[nodiscard]] Result<> write_port_file(const std::string& path) const;
  // Until a signal or a fatal error; the exit status.
  int run();

 private:
  [[nodiscard]] Result<> listen();
  [[nodiscard]] Result<> prepare_logins();
  [[nodiscard]] Result<> load(recovery::OpenedData& data);
  void wire_components(recovery::OpenedData data);
  void serve();
  void serve_operator();
  void warn_of_what_keeps_it_from_voting() const;
  void serve_monitoring();
  void turn();
  void look_at_memory(int64_t now_ms);
  void schedule_tick();
  void watch_config();
  void await_signal();
  void take_config(const config::LoadResult& result);
  void apply_limits();
  void set_restart_error(const std::string& error);
  void begin_stop(int signal);
  void dismiss_proxies();
  void serve_waiting_requests();
  void stop_serving();
  [[nodiscard]] bool stopped() const;
  [[nodiscard]] bool is_alone() const { return replica_->zab().membership().is_alone(); }
  void note_listed();
  void note_members();
  void note_quorum(bool has_quorum);
  void finish();
  void log_summary(const recovery::OpenedData& data, const recovery::Replayed& replayed) const;

  config::Config config_;
  std::function<config::LoadResult()> read_config_;
  bool discard_damaged_;
  asio::io_context io_{1};
  system::SystemClock clock_;
  record::RecorderStore record_;
  record::LogCopy log_copy_{record_, clock_, config_.metrics_path_depth};
  system::SystemEntropy entropy_;
  system::ServiceManager service_manager_ = system::ServiceManager::of_environment();
  uint64_t open_files_max_ = 0;

  // Reading the configuration touches the data directory. It has its own thread, so that a hung
  // data disk does not delay the reload of keys.
  loop::Reloader config_reloader_{io_, "config-reloader"};
  std::string config_error_;
  std::string restart_error_;
  Credentials credentials_{io_, config_};
  std::unique_ptr<net::ClientListener> listener_;
  std::optional<storage::DataDir> dir_;  // holds the lock
  std::optional<replica::Replica> replica_;
  std::unique_ptr<loop::LogAdapter> log_;
  std::unique_ptr<loop::TreeAdapter> tree_;
  std::optional<loop::DiskMonitor> disk_monitor_;
  std::optional<loop::Housekeeper> housekeeper_;
  std::optional<loop::Archiver> archiver_;
  system::CoreSharing core_sharing_{clock_};
  loop::MemoryMonitor memory_monitor_;
  std::unique_ptr<loop::LoginAdapter> logins_;  // null: everybody is believed
  std::optional<loop::EventLoop> loop_;
  std::optional<monitor::Administration> administration_;
  std::optional<monitor::Meters> meters_;
  std::optional<monitor::Recorder> recorder_;
  std::optional<monitor::SlowTurns> slow_turns_;
  std::optional<EnsembleLog> ensemble_log_;
  std::optional<Readiness> readiness_;  // from `run` on
  MemberLinks links_{io_, config_, entropy_, credentials_};
  std::unique_ptr<audit::AuditLog> audit_log_;

  asio::steady_timer tick_timer_{io_};
  asio::steady_timer stop_timer_{io_};
  asio::signal_set signals_{io_};
  std::pair<int64_t, Zxid> resources_checked_;  // the time and the last applied entry
  bool more_to_do_ = false;                     // without waiting for anything
  admin::StartStats loaded_;
  bool awaits_listed_ = false;  // servers of the edited file have not joined yet
  std::string noted_members_;
  std::optional<bool> noted_quorum_;
  monitor::QuotaWarning quota_warning_;
  loop::HeapTrimmer heap_trimmer_;
  bool stopping_ = false;
  bool stop_overdue_ = false;
  Monitoring monitoring_{io_, config_};  // last: its threads end before what they ask of
};

}  // namespace topod::server
