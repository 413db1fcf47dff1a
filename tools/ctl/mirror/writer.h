// Copies changed znodes from a mirror's source to its target, in batches. Each write names the
// version that it replaces, so a change by another client is noticed. Each written znode is read
// back and compared, so its Stats alone prove later that both sides are equal. The class is not
// thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"

namespace topod::ctl {

class MirrorWriter {
 public:
  // A root is removed only if the source's servers may have reaped it. `overwrite` allows replacing
  // what other clients wrote.
  MirrorWriter(MirrorSide& from, MirrorSide& to, MirrorLedger& ledger,
               std::vector<std::string> roots, bool overwrite)
      : from_(from),
        to_(to),
        ledger_(ledger),
        roots_(std::move(roots)),
        overwrite_(overwrite),
        may_write_(overwrite) {}

  // Until this is called, a writer without `overwrite` changes no existing znode.
  void allow_writes() { may_write_ = true; }
  // Copies one batch of these znodes, and removes it from the set.
  [[nodiscard]] Result<void> copy_some(std::set<std::string>& changed);
  // Returns the highest zxid at which the source was read.
  [[nodiscard]] int64_t newest_zxid() const { return newest_zxid_; }

 private:
  using Entry = MirrorLedger::Entry;
  using State = MirrorLedger::State;
  using Content = MirrorSide::Content;

  struct Item {
    std::optional<Content> from;  // empty if the znode is missing, or is not mirrored
    bool has_read_target = false;
    std::optional<Content> to;
    bool is_written = false;
    bool has_failed = false;
    bool is_denied = false;
    // The source's ACL protects the children, but may have been opened since the last read.
    bool was_opened = false;
    bool writes_acl = false;
    bool holds_acl_back = false;
  };
  using Items = std::map<std::string, Item>;
  struct Step {
    std::string relative;
    client::Request request;
  };

  [[nodiscard]] Result<Items> read_source(const std::vector<std::string>& batch);
  [[nodiscard]] bool is_mirrored(const std::string& relative, const Content& content);
  [[nodiscard]] Result<void> read_target(Items& items);

  [[nodiscard]] Result<void> plan(const std::string& relative, Item& item);
  void plan_copy(const std::string& relative, Item& item);
  void plan_repair(const std::string& relative, Item& item, Entry& entry, bool has_changed);
  void plan_removal(const std::string& relative, const Item& item);
  // Returns the ACL to write, which is a temporary one if the source's ACL must be held back.
  [[nodiscard]] Acls plan_acls(const std::string& relative, Item& item);
  void add_creation(const std::string& relative, Item& item, Entry& entry);
  void add_updates(const std::string& relative, Item& item, Entry& entry, bool data, bool acl);
  [[nodiscard]] bool is_root(const std::string& relative) const;
  [[nodiscard]] bool has_same_data(const Content& one, const Content& other) const;
  [[nodiscard]] bool may_replace(const std::string& relative, const Entry& entry, const Item& item);

  [[nodiscard]] Result<void> write(Items& items);
  void take_reply(const std::string& relative, Item& item,
                  const client::Result<client::Reply>& reply);
  void take_refusal(const std::string& relative, Item& item, const client::Error& error);
  // Returns false if the znode has been denied too often.
  [[nodiscard]] bool retry_denied(const std::string& relative, Item& item);
  [[nodiscard]] Result<void> read_back(const Items& items);
  [[nodiscard]] Result<void> find_remaining_children(const std::string& relative);
  void warn_once(const std::string& what);
  void mark_different(const std::string& relative, const std::string& what);

  MirrorSide& from_;
  MirrorSide& to_;
  MirrorLedger& ledger_;
  const std::vector<std::string> roots_;
  const bool overwrite_;
  bool may_write_;
  int64_t newest_zxid_ = 0;
  Acl own_acl_;  // lets the mirror finish a znode whose ACL is held back
  std::vector<Step> steps_;
  std::vector<Step> removals_;
  std::vector<std::string> not_empty_;  // znodes whose removal failed because of a child
  std::set<std::string> warned_;
  size_t batch_size_ = 16;
};

}  // namespace topod::ctl
