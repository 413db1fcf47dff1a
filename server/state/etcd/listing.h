// The answer to a range request of etcd's API, written as its bytes. A long one is made in pieces,
// while the tree goes on changing: it hears of what happens between two pieces, and in the end it
// shows the state of that moment. Pure; one thread.
//
// At an old revision it is told what the keys were that have changed since, and takes these for
// those of the tree. A listing with another order than ascending keys is told in the same way, and
// so shows the state of its beginning. It keeps only as many keys as its limit asks for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/state/etcd/key_walk.h"
#include "server/state/etcd/read.h"
#include "server/state/etcd/wire.h"
#include "server/state/state.h"

namespace topod::state {

class EtcdListing {
 public:
  // In a log entry a sorted range is too long if all its keys are, whatever its limit: released
  // versions evaluate it that way.
  enum class Use : uint8_t { kRead, kLogEntry };

  // `state` must outlive it.
  EtcdListing(const State& state, etcd::RangeRequest request, Use use = Use::kRead);

  // Makes this a page of a longer listing, which ends after about so many bytes. The request must
  // name a revision, ask for ascending keys, and have no filter. Earlier pages had `keys_before`.
  void set_page(size_t bytes, uint64_t keys_before) {
    page_bytes_ = bytes;
    keys_before_ = keys_before;
  }
  // The request for the next page, once this one is complete. Nothing: this page is the last.
  [[nodiscard]] std::optional<etcd::RangeRequest> next_page() const;
  // The keys that this page and the earlier ones have counted.
  [[nodiscard]] uint64_t count() const { return keys_before_ + count_; }

  // Goes on for about as much work as it is to write so many bytes. True: the answer is complete.
  [[nodiscard]] EtcdResult<bool> step(const EtcdReader& reader, size_t work_bytes);
  // The tree has changed since then, and `changed` is told of each key, in the order of revisions.
  void tree_changed() { walk_.tree_changed(); }
  // `is_new`: there was no such key before; neither: it has another value now. False: this listing
  // is of no use any more, and another one has to begin.
  [[nodiscard]] bool changed(const EtcdReader& reader, std::string_view key, bool is_new,
                             bool is_deletion);
  [[nodiscard]] bool is_of_the_past() const { return request_.revision() > 0; }
  // It shows the revision that is asked for, or that of its beginning.
  [[nodiscard]] bool keeps_revision() const { return is_of_the_past() || !is_in_key_order_; }
  // It has seen all keys, and needs to hear of no more changes.
  [[nodiscard]] bool has_all_keys() const { return has_all_keys_; }
  // Such a one is told by `was` instead, also before it begins: of all changes after this revision,
  // and after its own.
  void knows_after(Zxid revision);
  [[nodiscard]] bool needs_past_of(std::string_view key) const;
  // What the key was before a change; nothing: there was none.
  void was(std::string_view key, std::optional<etcd::KeyValue> before, bool may_read);
  // The complete answer without its header, in the pieces that it was written in. Only once.
  [[nodiscard]] EtcdBody take();
  [[nodiscard]] const etcd::RangeRequest& request() const { return request_; }
  // Of the answer so far.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  // Returns one listed znode for each ACL, which is only valid while the tree is unchanged. A
  // client that may read these znodes may read the whole answer, if `has_all_acl_samples`.
  [[nodiscard]] const std::vector<NodeSlot>& acl_samples() const { return acl_samples_; }
  [[nodiscard]] bool has_all_acl_samples() const { return acl_samples_.size() < kAclSamplesMax; }
  // Returns a listing that starts the same request, or the same page, from its beginning.
  [[nodiscard]] EtcdListing restarted() const {
    EtcdListing listing(*state_, request_, use_);
    listing.set_page(page_bytes_, keys_before_);
    return listing;
  }

 private:
  static constexpr size_t kAclSamplesMax = 8;

  struct Earlier {
    std::optional<etcd::KeyValue> before;
    bool may_read;
  };
  // A key of a listing that is sorted.
  struct Row {
    int64_t number = 0;      // by which it is sorted,
    std::string value = {};  // or this
    std::string field = {};  // as it is sent
  };
  struct RowOrder {
    bool descends;
    bool operator()(const Row& a, const Row& b) const;
  };

  [[nodiscard]] ShownKey shown(NodeSlot slot, std::string_view key) const;
  [[nodiscard]] EtcdResult<void> add_found(const EtcdReader& reader);
  [[nodiscard]] bool is_readable(const EtcdReader& reader, NodeSlot slot);
  [[nodiscard]] EtcdResult<void> add_first_earlier();
  [[nodiscard]] EtcdResult<void> add(const ShownKey& key);
  [[nodiscard]] EtcdResult<void> add_row(const ShownKey& key);
  void write_first_row();
  void count_bytes(size_t bytes);
  [[nodiscard]] EtcdResult<void> finish();
  [[nodiscard]] EtcdResult<void> end_page_if_full();
  [[nodiscard]] EtcdResult<void> check_listed_deletions() const;
  [[nodiscard]] bool passes_filters(const ShownKey& key) const;
  void write(ShownKey shown, std::string& out) const;
  void replace(NodeSlot slot, std::string_view key);

  const State* state_;
  etcd::RangeRequest request_;
  uint64_t limit_;  // UINT64_MAX: none
  bool is_filtered_;
  bool is_in_key_order_;  // as keys are found; then nothing is written behind the limit
  Use use_;
  KeyWalk walk_;
  Zxid known_after_;
  Zxid floor_;                                           // older revisions are compacted
  std::map<std::string, Earlier, std::less<>> earlier_;  // those that lie ahead

  std::vector<NodeSlot> acl_samples_;
  Zxid sampled_at_;  // the last applied entry when `acl_samples_` began

  uint64_t count_ = 0;                 // before filters and limit
  uint64_t matching_ = 0;              // before the limit
  std::string last_;                   // the key that has reached the limit
  std::multiset<Row, RowOrder> rows_;  // equal ones in ascending order of their keys
  bool has_all_keys_ = false;
  size_t work_bytes_ = 0;  // in this step
  EtcdBody blocks_;        // of keys and values, each a whole field; never empty ones
  size_t bytes_ = 0;
  size_t page_bytes_ = SIZE_MAX;
  uint64_t keys_before_ = 0;
  bool has_next_page_ = false;  // it begins behind the key of `walk_`
};

}  // namespace topod::state
