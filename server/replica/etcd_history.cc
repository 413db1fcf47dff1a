#include "server/replica/etcd_history.h"

#include <algorithm>
#include <optional>

#include "proto/etcd.pb.h"
#include "server/state/etcd_changes.h"
#include "server/state/etcd_read.h"

namespace topod::replica {

EtcdEvent event_of(const state::State& state, Zxid zxid, std::string key, state::NodeSlot slot) {
  etcd::Event shown;
  if (slot != state::kNoNode) {
    state::show_key(state.tree, slot, key, true, *shown.mutable_kv());
  } else {
    shown.set_type(etcd::Event::DELETE);
    shown.mutable_kv()->set_key(key);
    shown.mutable_kv()->set_mod_revision(zxid.value());
  }
  return {.zxid = zxid,
          .key = std::move(key),
          .is_deletion = slot == state::kNoNode,
          .bytes = {shown.SerializeAsString()}};
}

std::vector<EtcdEvent> events_of(const state::State& state, const state::Effects& effects) {
  std::vector<EtcdEvent> events;
  for (state::KeyChange& change : state::key_changes(state, effects)) {
    EtcdEvent& event =
        events.emplace_back(event_of(state, state.changed, std::move(change.key), change.slot));
    event.is_new = change.is_new;
    if (change.past != 0) {
      const state::PastNode& past = effects.past[change.past - 1];
      etcd::Event only_past;
      state::show_key(past.fields, past.data, event.key, *only_past.mutable_prev_kv());
      event.past.own = only_past.SerializeAsString();
    }
    const state::Acl& acl = state.checked_acl(change.acl);
    if (!state::permits_anyone(acl, kPermRead)) event.acl = acl;
  }
  return events;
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
                reader.skip_acl || state::permits(event->acl, kPermRead, reader.ids));
  }
}

}  // namespace topod::replica
