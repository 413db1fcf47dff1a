// Monitors a whole toposphere and publishes on the board what the page shows. Each ensemble has a
// copy of its znodes and a poller of its servers, and one thread evaluates their results.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/ui/board.h"
#include "tools/ctl/ui/changes.h"
#include "tools/ctl/ui/incidents.h"
#include "tools/ctl/ui/member_poller.h"
#include "tools/ctl/ui/stats.h"
#include "tools/ctl/ui/tree_copy.h"

namespace topod::ctl::ui {

class ToposphereMonitor {
 public:
  // The monitor uses the target on its own thread.
  [[nodiscard]] static Result<std::unique_ptr<ToposphereMonitor>> start(const Target& target,
                                                                        Board& board,
                                                                        bool can_write);
  ~ToposphereMonitor();
  ToposphereMonitor(const ToposphereMonitor&) = delete;
  ToposphereMonitor& operator=(const ToposphereMonitor&) = delete;

  // Any thread. Null: there is no such ensemble, or none yet.
  [[nodiscard]] std::shared_ptr<TreeCopy> tree(const std::string& ensemble) const;
  [[nodiscard]] std::optional<MemberPoller::Round> members(const std::string& ensemble) const;
  [[nodiscard]] std::vector<std::string> ensembles() const;

 private:
  struct Ensemble {
    std::string name;
    std::string addresses;
    std::string root;  // of its topology
    std::shared_ptr<TreeCopy> tree;
    bool was_too_large = false;  // for its copy; the user has been warned
    std::unique_ptr<MemberPoller> poller;

    uint64_t tree_seen = 0;  // versions that were judged
    uint64_t round_seen = 0;
    CellView view;                  // of a cell
    std::vector<Finding> troubles;  // found when its records were read
    std::vector<Queue> all_queues;  // Another name for the same servers has them too.
    EnsembleQueues queues;
    JudgedEnsemble judged;
    Stats stats;
    uint64_t records_seen = 0;
  };

  ToposphereMonitor(const Target& target, Board& board, std::string root);
  [[nodiscard]] Result<std::unique_ptr<Ensemble>> open(const std::string& name,
                                                       const std::string& root,
                                                       Result<client::Options> options);
  void wake();
  void put_tree(Ensemble& one);
  void run();
  // True: there was something new.
  [[nodiscard]] bool look_at_global();
  void follow_cells();
  [[nodiscard]] bool look_at_cell(Ensemble& cell);
  [[nodiscard]] bool look_at_members(Ensemble& one);
  // Takes the queues that no other name for the same servers shows.
  void take_own_queues(Ensemble& one);
  void note_past_holds(const std::string& ensemble, const std::vector<Queue>& before,
                       const std::vector<Queue>& now);
  void judge();
  [[nodiscard]] Topology whole_topology() const;

  const Target& target_;
  Board& board_;
  const std::string root_;
  const int64_t began_ms_;

  mutable std::mutex mutex_;  // of what other threads see: the ensembles by name, and the end
  std::condition_variable woken_;
  bool is_due_ = true;
  bool is_ended_ = false;
  std::map<std::string, std::unique_ptr<Ensemble>> cells_;
  std::unique_ptr<Ensemble> global_;

  // Of the thread.
  Topology topology_;  // the global one
  Topology whole_;     // with the cells, when its records were checked last
  std::vector<Finding> records_;
  bool must_check_ = true;
  std::map<std::string, std::vector<PastHold>> past_holds_;  // by ensemble and path
  Changes changes_;
  IncidentMemory memory_;
  std::thread thread_;
};

}  // namespace topod::ctl::ui
