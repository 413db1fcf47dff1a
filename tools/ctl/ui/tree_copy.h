// The znodes of one ensemble as they are now: names and stats of all, data of Vitess's records and
// of what is ephemeral, such as locks. One recursive watch on the root tells what to read again;
// after a lost connection everything is. The copy has a thread of its own; any thread may ask.
//
// The copy is bounded. It takes the topology first and leaves out the children of directories that
// no longer fit; `children` reads those from the servers when they are asked for.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "tools/ctl/cli/znodes.h"

namespace topod::ctl::ui {

class TreeCopy {
 public:
  // The subtree at `topology_root` is copied first. `on_change` is called on other threads and
  // must not block.
  TreeCopy(client::Options options, std::string topology_root, std::function<void()> on_change);
  ~TreeCopy();
  TreeCopy(const TreeCopy&) = delete;
  TreeCopy& operator=(const TreeCopy&) = delete;

  // 0: it has not been read yet. Greater after each change.
  [[nodiscard]] uint64_t version() const;
  [[nodiscard]] bool is_connected() const;
  // Why it is not; empty: nobody has said.
  [[nodiscard]] std::string why() const;

  // Its end begins, and the destructor waits for it: several can end together.
  void end() { is_ended_ = true; }

  // The root and what lies below it, in the order of their paths.
  [[nodiscard]] std::vector<Znode> below(const std::string& root) const;
  [[nodiscard]] std::optional<Znode> find(const std::string& path) const;
  // False if the subtree at `topology_root` did not fit.
  [[nodiscard]] bool has_whole_topology() const { return has_whole_topology_; }

  // A child that we may not read has only its path and this version.
  static constexpr int32_t kNeverRead = -1;
  struct Page {
    std::vector<Znode> first;  // in the order of their names
    size_t count = 0;          // of all children
  };
  [[nodiscard]] Page children(const std::string& path, size_t most) const;
  // Calls `look` with each until it returns false.
  void visit(const std::function<bool(const Znode&)>& look) const;
  [[nodiscard]] size_t size() const;
  // To ask the servers themselves; null: there is none. Not to be kept longer than the copy.
  [[nodiscard]] std::shared_ptr<Znodes> session() const;

 private:
  void run();
  [[nodiscard]] bool connect();
  // False: the connection was lost meanwhile.
  [[nodiscard]] bool read_all(Znodes& session);
  void follow(Znodes& session);
  void read_again(Znodes& session, const std::vector<std::string>& paths);
  // Takes the lock. Returns the znode that has to be read again after an event for `path`.
  [[nodiscard]] std::string affected_by(const std::string& path) const;
  // With the lock held.
  void put(Znode znode);
  void remove(const std::string& path);

  const client::Options options_;
  const std::string topology_root_;
  const std::function<void()> on_change_;
  std::atomic<bool> is_ended_ = false;
  std::atomic<bool> is_watched_ = true;
  std::atomic<bool> must_read_all_ = true;
  std::atomic<bool> has_whole_topology_ = true;
  int64_t all_read_ms_ = 0;  // when that was; of the thread

  mutable std::mutex mutex_;
  std::map<std::string, Znode> znodes_;  // `stat.num_children` is kept current
  std::set<std::string> unlisted_;       // directories whose children are not copied
  size_t bytes_ = 0;                     // of paths and data
  uint64_t version_ = 0;
  std::string why_;
  std::shared_ptr<Znodes> session_;
  std::thread thread_;
};

}  // namespace topod::ctl::ui
