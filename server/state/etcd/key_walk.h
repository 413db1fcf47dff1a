// Goes through the keys of a range in the order of their bytes. It may pause after any step while
// the tree goes on changing, if it hears of the keys that are new. Pure; one thread.
//
// What lies directly in one directory is sorted at once, as for ZooKeeper's clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "server/state/etcd/keys.h"
#include "server/state/state.h"

namespace topod::state {

class KeyWalk {
 public:
  enum class Step : uint8_t {
    kKey,   // `key` and `slot` are those of the next one
    kNone,  // a znode without a key was passed
    kEnd,
  };

  // A step takes about as long as writing so many bytes.
  static constexpr size_t kStepWorkBytes = 128;

  // `state` must outlive it.
  KeyWalk(const State& state, KeyRange range);

  [[nodiscard]] Step next();
  [[nodiscard]] const std::string& key() const { return is_apart_ ? apart_key_ : path_; }
  [[nodiscard]] NodeSlot slot() const { return slot_; }
  [[nodiscard]] const KeyRange& range() const { return range_; }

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
  // A znode that lies ahead: as a key, or as the directory of others. These are two, since between
  // /a and /a/b stands /a-b.
  struct Item {
    NodeId id;
    NodeSlot slot;
    uint32_t path_size;  // of the directory it lies in
    bool is_directory;
    bool is_covered;  // all keys below the directory are in the range
  };
  struct Named {
    uint64_t order = 0;  // most of them differ in this
    std::string_view name;
    Item item;
  };

  void open(NodeSlot directory, bool is_covered);
  void gather(NodeSlot top);
  [[nodiscard]] Zxid loss_at(NodeSlot slot) const;
  [[nodiscard]] Zxid loss_above(std::string_view directory) const;
  static bool is_after(const Named& a, const Named& b);
  static void sort(std::vector<Named>& named);
  [[nodiscard]] Step next_apart();

  const State* state_;
  KeyRange range_;
  std::vector<Item> items_;  // the next one is the last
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

  std::vector<Named> named_;  // only to use its memory again
};

}  // namespace topod::state
