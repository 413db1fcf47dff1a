#include "server/replica/etcd/range.h"

#include <algorithm>
#include <cstdint>

namespace topod::replica {

namespace {
// Some changes make a listing begin anew. Where they never end, it is made in one turn at last.
constexpr int kBeginningsMax = 4;
}  // namespace

std::optional<EtcdRange::Answer> EtcdRange::step(const state::EtcdReader& reader,
                                                 const EtcdHistory& history, size_t work_bytes) {
  if (shown_ && shown_ != state_->changed && !catch_up(reader, history)) {
    listing_ = listing_.restarted();
    shown_.reset();
    ++begun_;
  }
  if (!shown_ && listing_.is_of_the_past()) history.recall(listing_, reader);
  if (!shown_) first_revision_ = state::revision_of(*state_);
  shown_ = state_->changed;
  const bool is_one_step = begun_ >= kBeginningsMax || request().range_end().empty();
  const auto is_complete = listing_.step(reader, is_one_step ? SIZE_MAX : work_bytes);
  if (!is_complete) return tl::unexpected(is_complete.error());
  if (!*is_complete) return std::nullopt;
  return listing_.take();
}

Zxid EtcdRange::revision() const {
  const bool shows_beginning = listing_.keeps_revision() && !listing_.is_of_the_past();
  return shows_beginning ? first_revision_ : state::revision_of(*state_);
}

// False: the listing is of no use any more.
bool EtcdRange::catch_up(const state::EtcdReader& reader, const EtcdHistory& history) {
  if (listing_.has_all_keys()) return true;
  if (history.after() > *shown_) return false;
  listing_.tree_changed();
  if (listing_.keeps_revision()) {
    history.recall(listing_, reader, *shown_);
    return true;
  }
  return std::all_of(history.first_after(*shown_), history.end(), [&](const EtcdEvent& one) {
    return listing_.changed(reader, one.key, one.is_new, one.is_deletion);
  });
}

}  // namespace topod::replica
