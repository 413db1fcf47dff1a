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
#include "tools/ctl/history/changes.h"
#include "tools/ctl/ui/toposphere_monitor.h"

namespace topod::ctl::ui {

class HistoryQuestions {
 public:
  // `context` selects the global servers, and must not be the monitor's.
  HistoryQuestions(Context context, const ToposphereMonitor& monitor, bool can_write);
  ~HistoryQuestions();
  HistoryQuestions(const HistoryQuestions&) = delete;
  HistoryQuestions& operator=(const HistoryQuestions&) = delete;

  // Returns nothing for another route.
  [[nodiscard]] std::optional<http::Answer> answer(const http::Request& request);

  // Lets no further question read the history. Returns whether one is reading it now, which can
  // take minutes and changes nothing.
  [[nodiscard]] bool stop();

 private:
  struct Ensemble;

  [[nodiscard]] Result<Zxid> read(Ensemble& one, const ChangeFilter& filter, HistoryPoint since,
                                  ChangeSink& sink);
  [[nodiscard]] Result<std::shared_ptr<Ensemble>> ensemble(const std::string& name);
  [[nodiscard]] Result<Json> timeline(const std::string& query);
  [[nodiscard]] Result<Json> undo(const std::string& body);

  const ToposphereMonitor& monitor_;
  const bool can_write_;
  std::atomic<int> readers_ = 0;
  std::atomic<bool> is_stopped_ = false;
  std::mutex mutex_;  // of the two below
  Context context_;
  std::map<std::string, std::shared_ptr<Ensemble>> ensembles_;
};

}  // namespace topod::ctl::ui
