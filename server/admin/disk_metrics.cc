// Metrics of what an operator needs to keep the data: free space, backups and the history.
#include <charconv>

#include "server/admin/metrics.h"

namespace topod::admin {

using prometheus::MetricType;

namespace {

void add_space(const MachineStats& machine, MetricFamilies& families) {
  const auto add = [&](const char* name, const char* help, int64_t system::DiskSize::* bytes) {
    families.family(name, MetricType::Gauge, help);
    const auto add_disk = [&](const char* directory, const std::optional<system::DiskSize>& disk) {
      if (disk) families.add(static_cast<double>(*disk.*bytes), {{"directory", directory}});
    };
    add_disk("data", machine.data_disk);
    add_disk("log", machine.log_disk);
  };
  add("topod_disk_free_bytes", "Free space on the file system of the data or the log directory.",
      &system::DiskSize::free_bytes);
  add("topod_disk_size_bytes", "Size of the file system of the data or the log directory.",
      &system::DiskSize::total_bytes);
  families.gauge("topod_quarantined_bytes",
                 "Size of the damaged-N directories, which only an operator removes.",
                 static_cast<double>(machine.damaged_bytes));
  if (!machine.free_inodes) return;
  families.gauge(
      "topod_disk_free_inodes",
      "Free inodes on the file system of the data or the log directory, whichever has fewer.",
      static_cast<double>(*machine.free_inodes));
}

void add_history(const loop::HistoryStats& history, MetricFamilies& families) {
  families.gauge("topod_history_retention_seconds",
                 "How long this server is configured to keep history; 0 if it keeps none.",
                 static_cast<double>(history.retain_ms) / 1'000);
  families.gauge("topod_history_start_time_seconds",
                 "Unix time since which this server's history has no gap; 0 if it has none.",
                 static_cast<double>(history.begin_ms) / 1'000);
  families.gauge("topod_history_bytes", "Disk space that the history uses.",
                 static_cast<double>(history.bytes));
  families.counter("topod_history_failures_total", "Errors while writing or verifying the history.",
                   static_cast<double>(history.failures));
  families.gauge("topod_history_no_disk_space",
                 "1 if the history is paused for lack of disk space, otherwise 0.",
                 history.lacks_space ? 1 : 0);
}

}  // namespace

void add_disk_metrics(const MetricsView& view, MetricFamilies& families) {
  add_space(view.machine, families);
  families.gauge("topod_data_directory_lost",
                 "1 if the data directory was deleted while this server was running, otherwise 0.",
                 view.stats.has_lost_data_directory ? 1 : 0);
  if (const auto& times = view.backup_times) {
    int64_t last_s = 0;
    std::from_chars(times->data(), times->data() + times->size(), last_s);
    families.gauge("topod_last_backup_time_seconds",
                   "Unix time of the last backup of this server; 0 if there was none.",
                   static_cast<double>(last_s));
  }
  families.gauge(
      "topod_last_backup_failed",
      "1 if a scheduled backup of this server has failed since its last backup, otherwise 0.",
      view.has_backup_failed ? 1 : 0);
  add_history(view.stats.history, families);
}

}  // namespace topod::admin
