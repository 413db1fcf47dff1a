// Turns replayed entries into the changes of a znode or a subtree, with their authors. It follows
// `State::changes` and not the watch events, because a change of an ACL has no event. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tools/ctl/archive/replay.h"
#include "tools/ctl/transfer/exported.h"
#include "tools/ctl/vitess/record_kinds.h"

namespace topod::ctl {

// One version of a znode. Its ACL has the hashes of passwords, which must not be shown. Its
// sequence counter keeps rising until the next version.
struct ZnodeImage : ExportedNode {
  std::string path;
  bool is_churn = false;  // the znode has only ever been an ephemeral or a `locks` directory
};

struct PastChange {
  int64_t time_ms = 0;
  Zxid zxid;
  std::vector<std::string> identities;          // without any hash of a password
  const char* via = "";                         // the protocol, or why the server made the change
  std::shared_ptr<const ZnodeImage> before;     // null for a create
  std::shared_ptr<const ZnodeImage> after;      // null for a delete
  std::shared_ptr<const VitessLock> lock = {};  // null unless Vitess held one over this record
  std::string cell = {};  // the name of the ensemble, if that was a cell of a deployment

  [[nodiscard]] const ZnodeImage& znode() const { return after ? *after : *before; }
  // create, set, set-acl or delete.
  [[nodiscard]] const char* operation() const;
  // The identities, separated by spaces.
  [[nodiscard]] std::string author() const;
  // A diff of the decoded data, or of the ACL.
  [[nodiscard]] std::vector<std::string> lines() const;
  // The memory that the change takes, roughly.
  [[nodiscard]] size_t bytes() const;
};

[[nodiscard]] bool is_lock_directory(const std::string& path, const ExportedNode& node);

// The decoded record, or null if the znode is null or corrupt.
[[nodiscard]] Json record_in(RecordType type, const ExportedNode* node);

// Either side may be null.
[[nodiscard]] std::vector<std::string> diff_lines(const std::string& path,
                                                  const ExportedNode* before,
                                                  const ExportedNode* after, bool of_acls);

// The changes that a user asks about.
struct ChangeFilter {
  std::string path;
  bool recursive = false;
  bool all = false;  // ephemerals and `locks` directories below the path too
  // Each is the printed author, one identity with or without its scheme and "CN=", or the `via`.
  std::vector<std::string> by = {};
  std::optional<std::string> author = {};  // exactly, as PastChange::author gives it

  [[nodiscard]] bool matches(const PastChange& change) const;
};

class ChangeSink {
 public:
  virtual ~ChangeSink() = default;
  // The history begins here, which is later than was asked for.
  virtual void begins_late(int64_t /*time_ms*/, Zxid /*zxid*/) {}
  virtual void changed(const PastChange& change) = 0;
  // Changes after this zxid are missing. `resumed` follows, unless the gap ends the history.
  virtual void gap(const Error& why, Zxid after) = 0;
  // The changes after this point are known. This comes before the first of them, too.
  virtual void resumed(int64_t /*time_ms*/, Zxid /*zxid*/) {}
};

// Passes on the changes after `since`, once a digest has confirmed them. They include more than the
// filter matches: the ancestors and children of its path, which an undo needs.
class ChangeTracker final : public ReplayObserver {
 public:
  ChangeTracker(const ChangeFilter& filter, HistoryPoint since, ChangeSink& sink)
      : path_(filter.path), is_recursive_(filter.recursive), since_(since), sink_(sink) {}

  void began(const Past& base) override;
  topod::Result<> evaluating(const HistorySource& source, const state::State& state, Zxid zxid,
                             const entry::Entry& entry) override;
  void evaluated(const state::State& state, const entry::Entry& entry) override;
  void confirmed() override;
  void interrupted(const Error& why) override;

 private:
  [[nodiscard]] bool is_tracked(const std::string& path) const;
  // Returns null for a znode that is not tracked.
  [[nodiscard]] std::shared_ptr<ZnodeImage> image_of(const state::State& state,
                                                     state::NodeSlot slot,
                                                     const ZnodeImage* before) const;

  const std::string path_;
  const bool is_recursive_;
  const HistoryPoint since_;
  ChangeSink& sink_;
  bool has_begun_ = false;
  bool is_in_range_ = false;
  bool has_images_ = false;  // they are taken only when the range begins
  std::unordered_map<NodeId, std::shared_ptr<ZnodeImage>> images_;
  std::vector<PastChange> held_;
  Zxid evaluated_;
  Zxid confirmed_;
};

}  // namespace topod::ctl
