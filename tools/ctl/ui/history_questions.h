// The page's questions about the history: the timeline of a znode or a subtree and, with `--write`,
// the plan and the execution of an undo. Any thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "server/http/answer.h"
#include "server/http/request.h"
#include "tools/ctl/history/deployment_undo.h"
#include "tools/ctl/history/recent_changes.h"
#include "tools/ctl/ui/toposphere_monitor.h"

namespace topod::ctl::ui {

class HistoryQuestions {
 public:
  // `context` selects the global servers, and must not be the monitor's.
  HistoryQuestions(const Target& target, const ToposphereMonitor& monitor, bool can_write);

  // Returns nothing for another route.
  [[nodiscard]] std::optional<http::Answer> answer(const http::Request& request);

  // Lets no further question read the history. Returns whether one is reading it now, which can
  // take minutes and changes nothing.
  [[nodiscard]] bool stop();

 private:
  // Questions wait for each other. The page's other requests need threads too, so few may wait.
  [[nodiscard]] Result<std::unique_lock<std::mutex>> await_turn();
  // The page names an ensemble by its cell.
  [[nodiscard]] Result<Target> target_of(const std::string& cell);
  [[nodiscard]] ReadChanges reader(Ensembles& ensembles);
  [[nodiscard]] Result<Json> timeline(const std::string& query);
  [[nodiscard]] Result<Json> undo(const std::string& body);

  const ToposphereMonitor& monitor_;
  const bool can_write_;
  std::atomic<int> readers_ = 0;
  std::atomic<int> waiting_ = 0;
  std::atomic<bool> is_stopped_ = false;
  std::mutex mutex_;  // of the two below
  Target target_;
  struct KeptChanges {
    std::string addresses;
    std::unique_ptr<RecentChanges> changes;
  };
  std::map<std::string, KeptChanges> kept_;  // by ensemble
  std::mutex progress_mutex_;
  std::string progress_;
};

}  // namespace topod::ctl::ui
