// Changes the data directories of a ZooKeeper server: it fences them, and installs an export.
//
// The fence is a file with the name of the last possible log, and a text as its content. ZooKeeper
// refuses to start with it, whoever starts it. Each function can be repeated after a crash, is
// durable when it returns, and acts as the owner of the directories. None deletes ZooKeeper's data.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "server/state/state.h"
#include "server/zab/journal.h"
#include "storage/file.h"

namespace topod::zookeeper {

class Directories {
 public:
  // `log_dir` is empty if the server has no dataLogDir.
  Directories(const std::string& data_dir, const std::string& log_dir);

  [[nodiscard]] std::string fence_path() const;
  // Returns the text of the fence, if there is one.
  [[nodiscard]] std::optional<std::string> fence() const;
  [[nodiscard]] Result<> set_fence(std::string_view text) const;
  [[nodiscard]] Result<> lift_fence() const;

  // Writes an export beside ZooKeeper's files, which stay in force.
  [[nodiscard]] Result<> stage(const state::State& state, const zab::Promises& promises) const;
  [[nodiscard]] Result<> discard_staged() const;
  // Moves ZooKeeper's files into version-2/before-topod-N, and the staged export into their place.
  // Nothing happens if no export is staged. The directories must be fenced.
  [[nodiscard]] Result<> install_staged() const;
  // Keeps ZooKeeper's data, but makes its next epoch higher than any that topod has promised.
  [[nodiscard]] Result<> raise_accepted_epoch(const zab::Promises& promises) const;

 private:
  [[nodiscard]] Result<> create() const;
  [[nodiscard]] Result<> move_aside() const;

  std::string snapshots_;  // These two are the directories version-2, and may be the same.
  std::string logs_;
  storage::FileOwner owner_;
};

}  // namespace topod::zookeeper
