#include "storage/verify.h"

#include <algorithm>
#include <optional>
#include <unordered_set>
#include <utility>

#include "storage/archive.h"
#include "storage/data_dir.h"
#include "storage/loader.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_recovery.h"

namespace topod::storage {

namespace {

std::string counted(uint64_t number, const std::string& what) {
  return std::to_string(number) + " " + what + (number == 1 ? "" : "s");
}

// Checks that need no state: every znode but the root has a parent, and each has an access control
// list.
class Shape final : public LoadVisitor {
 public:
  bool acl(const AclRow& row, std::string&) override {
    acls_.insert(row.id);
    return true;
  }
  bool node(const NodeRow& row, std::string& why) override {
    const bool is_root = row.parent.value() == 0;
    if (is_root == root_seen_) why = is_root ? "a second root" : "the root is missing";
    if (!is_root && !nodes_.contains(row.parent)) {
      why = "its parent " + std::to_string(row.parent.value()) + " is missing";
    }
    if (!acls_.contains(row.acl)) {
      why = "its ACL " + std::to_string(row.acl.value()) + " is missing";
    }
    root_seen_ = true;
    nodes_.insert(row.id);
    return why.empty();
  }

 private:
  std::unordered_set<AclId> acls_;
  std::unordered_set<NodeId> nodes_;
  bool root_seen_ = false;
};

class Examination {
 public:
  Examination(DataDir dir, std::string log_dir)
      : dir_(std::move(dir)), log_dir_(std::move(log_dir)) {}

  VerifyReport run() {
    describe_directory();
    examine_trees();
    examine_log();
    const bool is_history_intact = examine_history();
    report_.intact = report_.intact && report_.examined;
    const char* verdict = "DAMAGED";
    if (report_.intact) verdict = is_history_intact ? "intact" : "DAMAGED, but only the history";
    report_.intact = report_.intact && is_history_intact;
    if (!report_.examined) verdict = "could not be examined in full";
    say("verdict", verdict);
    return std::move(report_);
  }

 private:
  void say(const std::string& subject, const std::string& what) {
    std::string line = subject;
    line.resize(std::max<size_t>(subject.size() + 1, 10), ' ');
    report_.lines.push_back(line + what);
  }
  void say_failure(const std::string& subject, const Error& error) {
    if (error.kind == Error::kDamaged) {
      report_.intact = false;
      say(subject, "DAMAGED: " + error.what);
    } else {
      report_.examined = false;
      say(subject, "not examined: " + error.what);
    }
  }

  void describe_directory();
  void examine_trees();
  void examine_tree(uint64_t generation);
  void examine_log();
  bool examine_history();

  DataDir dir_;
  std::string log_dir_;
  VerifyReport report_{.intact = true, .examined = true, .lines = {}};
  std::optional<CheckpointMeta> checkpoint_;  // of the newest generation, if it is intact
};

void Examination::describe_directory() {
  const std::string& damage = dir_.identity_damage();
  if (!dir_.is_identified()) {
    report_.intact = false;
    say("directory", dir_.path());
    say("identity", "DAMAGED: " + damage + ", and without it the log cannot be read");
    return;
  }
  const DirectoryIdentity& identity = dir_.identity();
  say("directory", dir_.path() + ": server " + std::to_string(identity.server.value()));
  if (!damage.empty()) {
    say("identity", damage + "; the next start recovers it from the log");
  }
}

void Examination::examine_trees() {
  const auto generations = dir_.generations();
  if (!generations) return say_failure("tree", generations.error());
  if (generations->empty()) say("tree", "none yet");
  for (const uint64_t generation : *generations) examine_tree(generation);
}

void Examination::examine_tree(uint64_t generation) {
  const std::string subject = "tree." + std::to_string(generation);
  checkpoint_.reset();
  Shape shape;
  const Result<Loaded> loaded = load_tree(dir_.tree_path(generation), shape);
  if (!loaded) return say_failure(subject, loaded.error());
  const CheckpointMeta& meta = loaded->meta;
  say(subject, "checkpoint at zxid " + to_hex(meta.zxid) + ", digest " + to_hex(meta.digest_low) +
                   ", ensemble " + to_hex(meta.ensemble.value()) + ": " +
                   counted(loaded->nodes, "znode") + ", " + counted(loaded->acls, "acl") + ", " +
                   counted(loaded->sessions, "session") + ", " +
                   counted(loaded->members, "member") + ", " + counted(loaded->bytes, "byte") +
                   ", all rows intact");
  const DirectoryIdentity& identity = dir_.identity();
  if (dir_.is_identified() && meta.server != identity.server) {
    report_.intact = false;
    say(subject, "DAMAGED: belongs to server " + std::to_string(meta.server.value()) +
                     " of ensemble " + to_hex(meta.ensemble.value()));
  }
  checkpoint_ = meta;
}

void Examination::examine_log() {
  const Result<std::string> found = dir_.find_log(log_dir_);
  if (!found) return say_failure("log", found.error());
  const std::string& dir = *found;
  const LogIdentity identity{dir_.identity().instance, dir_.identity().server};
  std::optional<LogPosition> from;
  if (checkpoint_ && checkpoint_->log_segment > 0) {
    from = LogPosition{checkpoint_->log_segment, checkpoint_->log_offset_bytes};
  }
  const Result<LogScan> scan = scan_log(posix_file_system(), dir, identity, from);
  if (!scan) return say_failure("log", scan.error());
  if (scan->segments.empty()) {
    say("log", "none yet in " + dir);
  } else {
    say("log", dir + ": segments " + std::to_string(scan->segments.front()) + " to " +
                   std::to_string(scan->segments.back()) + ", read from segment " +
                   std::to_string(scan->begin.segment) + ": " +
                   counted(scan->transactions, "transaction") + " in " +
                   std::to_string(scan->batches) + " batches, last zxid " +
                   to_hex(scan->contents.last_zxid()));
  }
  if (scan->damage) {
    report_.intact = false;
    return say("log",
               "DAMAGED: " + scan->damage->describe(checkpoint_ ? checkpoint_->zxid : Zxid()));
  }
  if (scan->verdict == LogVerdict::kTornTail) {
    say("log", "its last batch was interrupted by a crash and had not been acknowledged: normal");
  }
  if (checkpoint_ && scan->contents.last_zxid() < checkpoint_->zxid) {
    report_.intact = false;
    say("log", "DAMAGED: it ends at zxid " + to_hex(scan->contents.last_zxid()) +
                   ", before the checkpoint at " + to_hex(checkpoint_->zxid));
  }
}

// Returns false if a file is corrupt. A history that cannot be read does not affect the verdict.
bool Examination::examine_history() {
  const auto files = list_history(posix_file_system(), dir_.path());
  if (!files) {
    say("history", "not examined: " + files.error().what);
    return true;
  }
  bool is_intact = true;
  for (const HistoryFile& file : *files) {
    const auto verified = verify_archive_file(posix_file_system(), file.path);
    if (verified) continue;
    if (verified.error().kind == Error::kDamaged) {
      is_intact = false;
      say("history", "DAMAGED: " + verified.error().what +
                         ". The server can start, and does not need this file");
    } else {
      say("history", "not examined: " + verified.error().what);
    }
  }
  return is_intact;
}

}  // namespace

VerifyReport verify(const std::string& data_dir, const std::string& log_dir) {
  Result<DataDir> dir = DataDir::open_existing(posix_file_system(), data_dir, log_dir);
  if (dir) return Examination(std::move(*dir), log_dir).run();
  const bool damaged = dir.error().kind == Error::kDamaged;
  return {.intact = false,
          .examined = damaged,
          .lines = {(damaged ? "DAMAGED: " : "not examined: ") + dir.error().what}};
}

}  // namespace topod::storage
