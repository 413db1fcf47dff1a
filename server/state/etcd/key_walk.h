// Goes through the keys of a range in the order of their bytes. It may pause after any step while
// the tree goes on changing, if it hears of the keys that are new. Pure; one thread.
//
// A small directory is sorted at once, and a large one is read block by block from its index.
// Escaped names and renamed locks do not sort like their keys. Their keys are gathered, also step
// by step, before the first key of their directory is returned.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/state/etcd/keys.h"
#include "server/state/state.h"

namespace topod::state {

class KeyWalk {
 public:
  enum class Step : uint8_t {
    kKey,   // `key` and `slot` are those of the next one
    kNone,  // this step has found no key
    kEnd,
  };

  // `state` must outlive it.
  KeyWalk(const State& state, KeyRange range);

  [[nodiscard]] Step next();
  [[nodiscard]] const std::string& key() const { return is_apart_ ? apart_key_ : path_; }
  [[nodiscard]] NodeSlot slot() const { return slot_; }
  [[nodiscard]] const KeyRange& range() const { return range_; }
  // The work since the last call, in bytes that would take as long to write.
  [[nodiscard]] size_t take_work_bytes() { return std::exchange(work_bytes_, 0); }

  // The tree has changed since the last step.
  void tree_changed() { has_paused_ = true; }
  // Whether this key lies behind, if it exists.
  [[nodiscard]] bool has_passed(std::string_view key) const;
  // At its end: no key of the range was deleted after this revision, as the marks on the znodes
  // show. Creations leave the same marks.
  [[nodiscard]] Zxid last_loss() const;
  // A new key that lies ahead.
  void add(std::string_view key) { apart_.emplace(key); }

 private:
  // A znode is ahead as a key and as a directory separately, since between /a and /a/b stands /a-b.
  enum class Kind : uint8_t {
    kKey,
    kDirectory,
    kGather,  // its key, and those below it, go into `apart_`
    kScan,    // the next block of this directory
  };
  struct Item {
    NodeId id;
    NodeSlot slot;
    Kind kind;
    bool is_covered = false;  // all keys below the directory are in the range
    uint32_t path_size = 0;   // of the directory it lies in
  };
  struct Named {
    std::string_view name;
    Item item;
  };
  // A pass through the index of a directory.
  struct Scan {
    enum class Does : uint8_t { kList, kGatherRegular, kGatherIrregular };
    Does does;
    std::string from;         // the next name
    std::string prefix = {};  // of the keys of regular children
    // Children below `from` whose subtrees sort behind it.
    std::vector<NodeId> earlier = {};
  };

  void open(NodeSlot directory, bool is_covered);
  void gather(NodeSlot slot);
  void begin_scans(NodeSlot directory, Scan::Does does, std::string prefix, bool is_covered);
  void scan_irregular(const Item& item, Scan scan);
  void scan_regular(const Item& item, Scan scan);
  void push_scan(const Item& item, Scan scan);
  void push_gather(NodeSlot slot);
  void push_named();
  void consider(NodeSlot slot, size_t path_size, bool is_covered);
  [[nodiscard]] bool is_irregular(NodeSlot slot, bool is_in_queue) const;
  void count_work(size_t units);
  [[nodiscard]] Zxid loss_at(NodeSlot slot) const;
  [[nodiscard]] Zxid loss_above(std::string_view directory) const;
  static bool is_after(const Named& a, const Named& b);
  [[nodiscard]] Step next_apart();

  const State* state_;
  KeyRange range_;
  std::vector<Item> items_;  // the next one is the last
  std::vector<Scan> scans_;  // one for each item of that kind
  std::string path_;         // of the last item; it begins with those of all directories above
  bool is_in_directory_ = true;
  NodeSlot slot_ = kNoNode;

  Zxid last_loss_;
  bool has_begun_ = false;
  bool has_paused_ = false;  // slots of items may have gone
  // Keys ahead that are found by name: new ones, locks, and what is escaped, which have another
  // place in the tree.
  std::set<std::string, std::less<>> apart_;
  std::string apart_key_;
  bool is_apart_ = false;  // the last key was one of them

  size_t work_bytes_ = 0;

  // Only to use their memory again.
  std::vector<Named> named_;
  std::vector<NodeSlot> slots_;
  std::string place_;  // begins with the prefix of the directory that is being read
};

}  // namespace topod::state
