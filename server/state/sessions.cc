#include "server/state/sessions.h"

#include <iterator>
#include <utility>

#include "proto/base/check.h"

namespace topod::state {

bool equal_in_constant_time(const Secret& expected, std::string_view given) {
  if (given.size() != expected.size()) return false;
  unsigned difference = 0;
  for (size_t i = 0; i < expected.size(); ++i) {
    difference |= static_cast<unsigned>(expected[i] ^ static_cast<uint8_t>(given[i]));
  }
  return difference == 0;
}

const Session* Sessions::find(SessionId id) const {
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : &found->second;
}

Session* Sessions::find(SessionId id) {
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : &found->second;
}

Session& Sessions::insert(Session session) {
  const SessionId id = session.id;
  CHECK(session.ephemerals.empty());
  const auto [it, inserted] = sessions_.emplace(id, std::move(session));
  CHECK(inserted);
  if (is_lease(it->second)) ++lease_count_;
  if (mark_of(id) / kConfinedLeaseMark == 1) ++marked_[mark_of(id)];
  return it->second;
}

void Sessions::erase(SessionId id) {
  const auto found = sessions_.find(id);
  CHECK(found != sessions_.end());
  CHECK(found->second.ephemerals.empty());
  if (is_lease(found->second)) --lease_count_;
  const auto marked = marked_.find(mark_of(id));
  if (marked != marked_.end() && --marked->second == 0) marked_.erase(marked);
  sessions_.erase(found);
}

size_t Sessions::count_marked(uint32_t mark) const {
  const auto found = marked_.find(mark);
  return found == marked_.end() ? 0 : found->second;
}

void Sessions::add_ephemeral(Session& session, NodeId node) {
  const bool added = session.ephemerals.insert(node).second;
  CHECK(added);
  ++ephemeral_count_;
}

void Sessions::remove_ephemeral(Session& session, NodeId node) {
  std::set<NodeId>& ids = session.ephemerals;
  CHECK(!ids.empty());
  // The end of a session removes them from one end, which needs no search.
  auto found = ids.begin();
  if (*found != node) found = *ids.rbegin() == node ? std::prev(ids.end()) : ids.find(node);
  CHECK(found != ids.end());
  ids.erase(found);
  --ephemeral_count_;
}

}  // namespace topod::state
