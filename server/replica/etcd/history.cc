#include "server/replica/etcd/history.h"

#include <algorithm>
#include <optional>

#include "proto/etcd.pb.h"
#include "server/state/etcd/wire.h"

namespace topod::replica {

size_t memory_of_acl(const state::Acl& acl) {
  constexpr size_t kMapNodeBytes = 96;
  size_t bytes = kMapNodeBytes;
  for (const auto& entry : acl) bytes += sizeof entry + entry.scheme.size() + entry.id.size();
  return bytes;
}

EtcdEvent event_of(const state::State& state, Zxid zxid, std::string key, state::NodeSlot slot) {
  using etcd::Event;
  std::string bytes;
  if (slot != state::kNoNode) {
    const state::Tree& tree = state.tree;
    const std::string_view value = tree.data(slot).value_or("");
    state::append_key(Event::kKvFieldNumber, state::shown_as(key, value, tree.fields(slot)), bytes);
  } else {
    state::append_number(Event::kTypeFieldNumber, Event::DELETE, bytes);
    state::append_key(Event::kKvFieldNumber, {.key = key, .mod_revision = zxid.value()}, bytes);
  }
  return {.zxid = zxid,
          .key = std::move(key),
          .is_deletion = slot == state::kNoNode,
          .bytes = {std::move(bytes)}};
}

EtcdEvent event_of(const state::State& state, const state::Effects& effects,
                   state::KeyChange&& change) {
  EtcdEvent event = event_of(state, state.changed, std::move(change.key), change.slot);
  event.is_new = change.is_new;
  if (change.past != 0) {
    const state::PastNode& past = effects.past[change.past - 1];
    event.past_zxid = past.fields.mzxid;
    state::append_key(etcd::Event::kPrevKvFieldNumber,
                      state::shown_as(event.key, past.data, past.fields), event.past.own);
  }
  const state::Acl& acl = state.checked_acl(change.acl);
  if (!state::permits_anyone(acl, kPermRead)) event.acl = &acl;
  return event;
}

const state::Acl& EtcdHistory::acquire(const state::Acl& acl) {
  auto& [shared, events] = *acls_.try_emplace(acl).first;
  if (events++ == 0) bytes_ += memory_of_acl(shared);
  return shared;
}

void EtcdHistory::release(const state::Acl& acl) {
  const auto shared = acls_.find(acl);
  if (--shared->second > 0) return;
  bytes_ -= memory_of_acl(acl);
  acls_.erase(shared);
}

EtcdHistory::Iterator EtcdHistory::first_after(Zxid revision) const {
  return std::partition_point(events_.begin(), events_.end(),
                              [&](const EtcdEvent& one) { return one.zxid <= revision; });
}

void EtcdHistory::recall(state::EtcdListing& listing, const state::EtcdReader& reader,
                         Zxid known) const {
  if (known == Zxid{}) listing.knows_after(begin_);
  const Zxid revision(listing.request().revision());
  for (auto event = first_after(std::max(known, revision)); event != end(); ++event) {
    if (!listing.needs_past_of(event->key)) continue;
    std::optional<etcd::KeyValue> before;
    if (!event->is_new) {
      const std::string_view bytes = event->past.view();
      etcd::Event past;
      past.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
      before = std::move(*past.mutable_prev_kv());
    }
    listing.was(event->key, std::move(before),
                reader.skip_acl || event->acl == nullptr ||
                    state::permits(*event->acl, kPermRead, reader.ids));
  }
}

}  // namespace topod::replica
