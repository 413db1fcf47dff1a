#include "tools/ctl/cli/walk.h"

#include <algorithm>
#include <list>
#include <optional>
#include <utility>

#include "proto/jute.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// A round handles this many entries at the front of the queue, or fewer if memory is short.
constexpr size_t kWindowMax = 1'000;
constexpr size_t kWindowMin = 16;
// The limit for queued entries and for the listings of directories that are not entered yet.
constexpr size_t kReadAheadBytes = size_t{8} << 20;
// The limit for the data that one round reads.
constexpr size_t kRoundDataBytes = size_t{8} << 20;
// A Stat gives the number of children but not the length of their names.
constexpr size_t kAssumedNameBytes = 256;

// The queue holds the next znodes in the order of the visit. Each round adds entries near its
// front, reads their Stats, lists the directories among them and visits what is complete. The Stat
// comes first because it tells how large the other replies will be.
class Walk {
 public:
  Walk(Znodes& znodes, const Znodes::WalkOptions& options, const Visitor& visitor)
      : znodes_(znodes), options_(options), visitor_(visitor) {}

  Result<void> run(const std::string& root) {
    TRY(read_stats({insert(queue_.end(), root, 0, queue_.end())}));
    while (!queue_.empty()) {
      TRY(read_stats(fill_window()));
      TRY(read_listings());
      Queue ready = TRY(take_ready());
      TRY(visit(std::move(ready)));
    }
    if (!has_root_) return failure(ExitCode::kNotFound, root + ": there is no such znode");
    return {};
  }

 private:
  struct Entry;
  using Queue = std::list<Entry>;
  using Place = Queue::iterator;

  // A znode, or the end of a directory. The end stands behind the directory's queued children and
  // holds the names of the others.
  struct Entry {
    Znode znode;
    int depth = 0;
    Place parent_end;
    bool needs_listing = false;
    bool is_last = false;
    const Listing* children = nullptr;

    std::optional<Listing> listing;  // only an end has one
    size_t next_name = 0;
    size_t queued_children = 0;

    [[nodiscard]] bool is_end() const { return listing.has_value(); }
    [[nodiscard]] bool has_names() const { return is_end() && next_name < listing->size(); }
    [[nodiscard]] bool is_ready() const { return !needs_listing && !has_names(); }
    [[nodiscard]] size_t bytes() const {
      return sizeof(Entry) + znode.path.size() + (children == nullptr ? 0 : children->bytes());
    }
  };

  Place insert(Place before, std::string path, int depth, Place parent_end) {
    const auto place = queue_.emplace(before);
    place->znode.path = std::move(path);
    place->depth = depth;
    place->parent_end = parent_end;
    queued_bytes_ += place->bytes();
    return place;
  }

  Place insert_next_child(Place end) {
    ++end->queued_children;
    return insert(end, join_path(end->znode.path, (*end->listing)[end->next_name++]),
                  end->depth + 1, end);
  }

  // Succeeds if the error only means that the znode is left out.
  Result<void> tolerate(const Entry& entry, const client::Error& error) {
    if (error.is(ErrorCode::kNoNode)) return {};
    if (entry.depth > 0 && znodes_.leaves_out(entry.znode.path, error)) return {};
    return tl::unexpected(error);
  }

  Result<void> drop(Place place, const client::Error& error) {
    TRY(tolerate(*place, error));
    if (place->depth > 0) --place->parent_end->queued_children;
    queued_bytes_ -= place->bytes();
    queue_.erase(place);
    return {};
  }

  std::vector<Place> fill_window() {
    std::vector<Place> added;
    size_t seen = 0;
    const auto has_room = [&] {
      return seen < (queued_bytes_ < kReadAheadBytes ? kWindowMax : kWindowMin);
    };
    for (auto place = queue_.begin(); place != queue_.end() && has_room(); ++place, ++seen) {
      for (; place->has_names() && has_room(); ++seen) added.push_back(insert_next_child(place));
    }
    return added;
  }

  Result<std::vector<client::Result<client::Reply>>> ask_about(
      const std::vector<Place>& places, client::Request (*request_for)(std::string_view, bool)) {
    std::vector<client::Request> requests;
    requests.reserve(places.size());
    for (const auto& place : places) requests.push_back(request_for(place->znode.path, false));
    return znodes_.call_all(std::move(requests));
  }

  Result<void> read_stats(const std::vector<Place>& places) {
    const auto replies = TRY(ask_about(places, client::exists_request));
    for (size_t i = 0; i < places.size(); ++i) {
      const auto stat = replies[i].and_then(client::stat_of);
      if (!stat) {
        TRY(drop(places[i], stat.error()));
        continue;
      }
      Entry& entry = *places[i];
      entry.znode.stat = *stat;
      entry.needs_listing = stat->num_children > 0 && entry.depth < options_.depth &&
                            (!options_.descends || options_.descends(entry.znode));
    }
    return {};
  }

  // The directory that is entered next is listed whatever its size.
  std::vector<Place> directories_to_list() {
    std::vector<Place> places;
    size_t bytes = queued_bytes_;
    bool is_next = true;
    size_t seen = 0;
    for (auto place = queue_.begin(); place != queue_.end() && seen < kWindowMax; ++place, ++seen) {
      const size_t needed = static_cast<size_t>(place->znode.stat.num_children) * kAssumedNameBytes;
      if (place->needs_listing && (is_next || bytes + needed <= kReadAheadBytes)) {
        places.push_back(place);
        bytes += needed;
      }
      is_next = is_next && place->is_ready();
    }
    return places;
  }

  Result<void> read_listings() {
    const std::vector<Place> places = directories_to_list();
    auto replies = TRY(ask_about(places, client::children_request));
    for (size_t i = 0; i < places.size(); ++i) {
      if (!replies[i]) {
        TRY(drop(places[i], replies[i].error()));
        continue;
      }
      Entry& entry = *places[i];
      Listing listing = TRY(Listing::parse(std::move(replies[i]->body), entry.znode.stat));
      // This subtree is topod's history for etcd watches, not a client's data.
      if (entry.znode.path == "/zookeeper") listing.erase("deleted");
      const auto end = insert(std::next(places[i]), entry.znode.path, entry.depth, queue_.end());
      entry.needs_listing = false;
      entry.children = &end->listing.emplace(std::move(listing));
      queued_bytes_ += entry.children->bytes();
    }
    return {};
  }

  // A remaining name is not enough to tell: its znode may be deleted or unreadable.
  Result<bool> is_last_child(Place end) {
    --end->queued_children;
    while (end->queued_children == 0 && end->has_names()) {
      std::vector<Place> added;
      while (end->has_names() && added.size() < kWindowMin) added.push_back(insert_next_child(end));
      TRY(read_stats(added));
    }
    return end->queued_children == 0;
  }

  Result<Queue> take_ready() {
    Queue ready;
    size_t bytes = 0;
    while (!queue_.empty() && queue_.front().is_ready() && ready.size() < kWindowMax) {
      Entry& entry = queue_.front();
      bytes += entry.znode.path.size();
      if (options_.with_data) bytes += static_cast<size_t>(entry.znode.stat.data_length);
      if (bytes > kRoundDataBytes && !ready.empty()) break;
      if (!entry.is_end()) entry.is_last = entry.depth == 0 || TRY(is_last_child(entry.parent_end));
      queued_bytes_ -= entry.bytes();
      ready.splice(ready.end(), queue_, queue_.begin());
    }
    return ready;
  }

  static void compare(Znode& znode, const Stat& stat) {
    znode.steady = znode.steady && stat == znode.stat;
    znode.steady_shape = znode.steady_shape && has_same_shape(stat, znode.stat);
  }

  client::Result<void> fill(Znode& znode, const client::Result<client::Reply>* reply) const {
    if (options_.with_data) {
      auto node = TRY((reply++)->and_then(client::node));
      znode.data = std::move(node.data);
      compare(znode, node.stat);
      znode.stat = node.stat;
    }
    if (options_.with_acls) {
      auto acls = TRY(reply->and_then(client::acls));
      znode.acls = std::move(acls.acls);
      compare(znode, acls.stat);
    }
    return {};
  }

  Result<void> visit(Queue ready) {
    std::vector<client::Request> requests;
    for (const Entry& entry : ready) {
      if (entry.is_end()) continue;
      if (options_.with_data) requests.push_back(client::get_request(entry.znode.path));
      if (options_.with_acls) requests.push_back(client::acls_request(entry.znode.path));
    }
    const auto replies = TRY(znodes_.call_all(std::move(requests)));
    const size_t replies_each = (options_.with_data ? 1U : 0U) + (options_.with_acls ? 1U : 0U);
    const auto* next = replies.data();
    for (; !ready.empty(); ready.pop_front()) {
      Entry& entry = ready.front();
      const auto* own = std::exchange(next, entry.is_end() ? next : next + replies_each);
      if (skipped_depth_) {
        if (entry.depth == *skipped_depth_) skipped_depth_.reset();
      } else if (entry.is_end()) {
        if (visitor_.leave) TRY(visitor_.leave(entry.znode.path, entry.depth));
      } else if (const auto filled = fill(entry.znode, own); !filled) {
        TRY(tolerate(entry, filled.error()));
        if (entry.children != nullptr) skipped_depth_ = entry.depth;
      } else {
        TRY(enter(entry));
      }
    }
    return {};
  }

  Result<void> enter(Entry& entry) {
    has_root_ = true;
    const bool is_leaf = entry.children == nullptr;
    const std::string path = entry.znode.path;  // the visitor may take the znode
    const WalkPosition position{entry.depth, entry.is_last, is_leaf ? no_names_ : *entry.children};
    if (visitor_.enter) TRY(visitor_.enter(entry.znode, position));
    if (is_leaf && visitor_.leave) TRY(visitor_.leave(path, entry.depth));
    return {};
  }

  Znodes& znodes_;
  const Znodes::WalkOptions& options_;
  const Visitor& visitor_;
  const Listing no_names_{};
  Queue queue_;
  size_t queued_bytes_ = 0;
  bool has_root_ = false;
  // Set while the entries of a directory that vanished after its listing are skipped.
  std::optional<int> skipped_depth_;
};

}  // namespace

Result<Listing> Listing::parse(std::string reply, Stat& stat) {
  Listing listing;
  listing.reply_ = std::move(reply);
  JuteReader in(listing.reply_);
  listing.offsets_.resize(in.read_count(sizeof(int32_t)).value_or(0));
  for (uint32_t& offset : listing.offsets_) {
    offset = static_cast<uint32_t>(listing.reply_.size() - in.rest().size());
    if (!in.read_string()) in.fail();
  }
  stat.read(in);
  if (!in.ok()) return failure(ExitCode::kFailed, "the reply to getChildren is malformed");
  const auto by_name = [&](uint32_t offset) { return listing.name_at(offset); };
  if (!std::ranges::is_sorted(listing.offsets_, {}, by_name)) {
    std::ranges::sort(listing.offsets_, {}, by_name);
  }
  return listing;
}

std::string_view Listing::name_at(uint32_t offset) const {
  return JuteReader(std::string_view(reply_).substr(offset)).read_string().value_or("");
}

std::vector<std::string> Listing::names() const {
  std::vector<std::string> names;
  names.reserve(size());
  for (const uint32_t offset : offsets_) names.emplace_back(name_at(offset));
  return names;
}

void Listing::erase(std::string_view name) {
  std::erase_if(offsets_, [&](uint32_t offset) { return name_at(offset) == name; });
}

Result<void> walk_subtree(Znodes& znodes, const std::string& root,
                          const Znodes::WalkOptions& options, const Visitor& visitor) {
  return Walk(znodes, options, visitor).run(root);
}

}  // namespace topod::ctl
