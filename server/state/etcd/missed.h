// What a watch has missed, as far as the state tells: the last value of each key that was put
// since, and each listed deletion, in the order of their revisions. Values in between are not
// known. The search may pause while the tree goes on changing; it tells only of what had happened
// when it began. Pure; one thread.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <queue>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/state/acl.h"
#include "server/state/etcd/key_walk.h"
#include "server/state/etcd/keys.h"
#include "server/state/state.h"

namespace topod::state {

class MissedChanges {
 public:
  // A key that was put may have changed again by now: then this is not to be told.
  struct Change {
    Zxid zxid;
    std::string key;
    bool is_deletion = false;
    Acl acl = {};  // who may know of a deletion; empty: everybody
    bool operator>(const Change& other) const {
      // A key that one entry has deleted and put again is deleted first.
      return std::tie(zxid, key, other.is_deletion) > std::tie(other.zxid, other.key, is_deletion);
    }
  };

  // Returns the latest revision at which a deletion of the range's single key may be guessed. The
  // caller knows the key's later changes, and the key must not have existed then.
  using LastGuess = std::function<Zxid()>;

  // `state` must outlive the search. `from` is the first revision that is wanted.
  MissedChanges(const State& state, const KeyRange& range, Zxid from, LastGuess last_guess)
      : state_(state),
        walk_(state, range),
        from_(from),
        until_(state.changed),
        last_guess_(std::move(last_guess)) {}

  // Goes on for about as much work as it is to write so many bytes, and returns that work.
  [[nodiscard]] size_t search(size_t work_bytes);
  [[nodiscard]] bool is_searching() const { return is_searching_; }

  // ---- after the search ----------------------------------------------------------------------
  // Keys may have been deleted that nobody knows of: the first revision that would do instead.
  [[nodiscard]] std::optional<Zxid> compacted() const { return compacted_; }
  // False if a key may have been deleted that is not listed.
  [[nodiscard]] bool has_all_deletions() const { return has_all_deletions_; }
  // Whether the range is known to be unchanged after this revision, up to `until`.
  [[nodiscard]] bool is_quiet_after(Zxid revision) const { return latest_ <= revision; }
  [[nodiscard]] bool empty() const { return changes_.empty(); }
  [[nodiscard]] const Change& front() const { return changes_.top(); }
  void pop() { changes_.pop(); }
  // The last revision that it tells of.
  [[nodiscard]] Zxid until() const { return until_; }

 private:
  [[nodiscard]] size_t add_deletions();
  void guess_deletion(Zxid latest);

  const State& state_;
  KeyWalk walk_;
  Zxid from_;
  Zxid until_;
  LastGuess last_guess_;
  Zxid latest_;  // of the changes that were seen or are possible, including those after `until_`
  bool is_searching_ = true;
  bool has_all_deletions_ = true;
  std::optional<Zxid> compacted_;
  // A heap, so that a million are not sorted at once.
  std::priority_queue<Change, std::vector<Change>, std::greater<>> changes_;
};

}  // namespace topod::state
