// Follows ZooKeeper's log from a snapshot to its end, and notices what is missing. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "tools/zookeeper/files.h"
#include "tools/zookeeper/log.h"
#include "tools/zookeeper/rebuilt_tree.h"
#include "tools/zookeeper/transactions.h"

namespace topod::zookeeper {

// Takes sentences about what was found that is not as it should be.
using Report = std::function<void(const std::string&)>;

class Replay {
 public:
  // `tree` holds everything up to `applied`, and something of what came until `shown`.
  Replay(RebuiltTree& tree, Zxid applied, Zxid shown, const Report& report)
      : tree_(tree), applied_(applied), shown_(shown), report_(report) {}

  // All of these, or until something is missing. Fails only if a file cannot be read.
  Result<> follow(const std::vector<DataFile>& logs);

  [[nodiscard]] Zxid applied() const { return applied_; }
  // The latest transaction in the logs, if they were needed.
  [[nodiscard]] Zxid last_read() const { return last_read_; }
  // Of the last transaction, if there was one.
  [[nodiscard]] int64_t time_ms() const { return time_ms_; }
  // What is missing, and where; empty: nothing. The tree holds all that came before it.
  [[nodiscard]] const std::string& loss() const { return loss_; }
  // From this zxid to the end ZooKeeper's digests are not those of the tree; 0: they are.
  [[nodiscard]] Zxid differs_from() const { return differs_from_; }

 private:
  Result<> follow(const std::string& path);
  // What is wrong with it; empty: nothing.
  [[nodiscard]] std::string apply(std::string_view record);

  RebuiltTree& tree_;
  Zxid applied_;
  Zxid last_read_;
  Zxid shown_;
  const Report& report_;
  int64_t time_ms_ = 0;
  std::string loss_;
  Zxid differs_from_;
};

// Of the first transaction in this log; 0: it has none.
[[nodiscard]] Result<Zxid> first_zxid(const std::string& path);

}  // namespace topod::zookeeper
