#include "tools/ctl/mirror/writer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/request_length.h"
#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/nodes/sequence.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

namespace {

constexpr size_t kBatchMin = 16;
constexpr size_t kBatchMax = 1'000;
// A batch becomes so small that its data are not much more than this.
constexpr size_t kBatchBytes = size_t{16} * 1024 * 1024;
// Only longer requests may be too long for a server.
constexpr size_t kLongRequestBytes = size_t{64} * 1024;
// Reading so much data in a multiRead costs less than a request of its own for the Stat.
constexpr int32_t kShortDataBytes = 2'048;
// A denied write is first repeated, because an ACL may have changed in the source without an event.
// After so many denials, a leaf is deleted and created again, as a client may have done.
constexpr uint8_t kDenialsBeforeReplacing = 2;

size_t data_hash(const client::Data& data) {
  return std::hash<std::string_view>()(data ? std::string_view(*data) : std::string_view());
}

// Records that the target's znode is the mirror's own.
void adopt(MirrorLedger::Entry& entry, const Stat& stat) {
  if (std::exchange(entry.to_czxid, stat.czxid) != stat.czxid) entry.counter = 0;
  entry.to_version = stat.version;
  entry.to_aversion = stat.aversion;
  entry.is_in_doubt = false;
}

// Whether only the mirror has changed the target's znode.
bool is_as_written(const MirrorLedger::Entry& entry, const std::optional<MirrorSide::Content>& to) {
  if (!to) return entry.to_czxid == 0 || entry.is_in_doubt;
  return entry.matches_target(to->stat) ||
         (entry.is_in_doubt && data_hash(to->data) == entry.written_hash);
}

// Whether only a superuser could both create and delete children below this ACL.
bool protects_children(const Acls& acls) {
  int32_t perms = 0;
  for (const Acl& acl : acls) perms |= acl.perms;
  return (perms & kPermCreate) == 0 || (perms & kPermDelete) == 0;
}

}  // namespace

Result<void> MirrorWriter::copy_some(std::set<std::string>& changed) {
  own_acl_ = TRY(to_.connected())->own_acls().front();
  own_acl_.perms = kPermAll & ~kPermRead;
  const auto end =
      std::next(changed.begin(), static_cast<ptrdiff_t>(std::min(changed.size(), batch_size_)));
  auto items = TRY(read_source({changed.begin(), end}));
  TRY(read_target(items));
  steps_.clear();
  removals_.clear();
  for (auto& [relative, item] : items) {
    TRY(plan(relative, item));
  }
  // Children are removed before their parents, and only after all new znodes exist.
  steps_.insert(steps_.end(), std::make_move_iterator(removals_.rbegin()),
                std::make_move_iterator(removals_.rend()));
  changed.erase(changed.begin(), end);
  auto done = write(items).and_then([&] { return read_back(items); });
  for (const Step& step : steps_) {
    const Entry* const entry = ledger_.find(step.relative);
    if (entry != nullptr && entry->needs_comparison) ledger_.retry(step.relative);
  }
  return done;
}

Result<MirrorWriter::Items> MirrorWriter::read_source(const std::vector<std::string>& batch) {
  Znodes* const source = TRY(from_.connected());
  auto found = TRY(from_.read(batch));
  TRY(from_.read_types(batch, found));
  newest_zxid_ = std::max(newest_zxid_, source->client().last_zxid().value());
  size_t bytes = 0;
  Items items;
  for (size_t i = 0; i < batch.size(); ++i) {
    auto& one = found[i];
    if (one && one->data) bytes += one->data->size();
    if (one && !is_mirrored(batch[i], *one)) one.reset();
    if (one && one->stat.ephemeral_owner != 0) one->data.reset();
    items[batch[i]].from = std::move(one);
  }
  const size_t fitting = kBatchBytes / (bytes / batch.size() + 1);
  batch_size_ = std::clamp(fitting, kBatchMin, std::min(kBatchMax, 2 * batch_size_));
  // The descendants of a deleted znode are deleted too.
  const auto& known = ledger_.znodes();
  for (const std::string& relative : batch) {
    if (items[relative].from || !known.contains(relative)) continue;
    for (auto below = known.lower_bound(relative + "/");
         below != known.end() && below->first.starts_with(relative + "/"); ++below) {
      items.try_emplace(below->first);
    }
  }
  return items;
}

bool MirrorWriter::is_mirrored(const std::string& relative, const Content& content) {
  if (is_left_out(content.stat) || from_.belongs_to_servers(from_.path_of(relative))) return false;
  const std::string path = to_.path_of(relative);
  if (!announces_keeper(path)) return true;
  warn_once(skipped_announcement_text(path));
  return false;
}

Result<void> MirrorWriter::read_target(Items& items) {
  std::vector<std::string> unsettled;
  for (const auto& [relative, item] : items) {
    const Entry* entry = ledger_.find(relative);
    if (entry != nullptr && !entry->is_settled()) unsettled.push_back(relative);
  }
  if (unsettled.empty()) return {};
  // A write whose reply was lost may still be on its way.
  TRY(to_.sync());
  auto found = TRY(to_.read(unsettled));
  for (size_t i = 0; i < unsettled.size(); ++i) {
    Item& item = items[unsettled[i]];
    item.has_read_target = true;
    item.to = std::move(found[i]);
  }
  return {};
}

// ---- plan --------------------------------------------------------------------------------------

Result<void> MirrorWriter::plan(const std::string& relative, Item& item) {
  if (!item.from) {
    if (is_root(relative) && !ledger_.may_be_missing(relative)) {
      return failure(ExitCode::kNotFound, from_.name() + ": there is no znode " +
                                              from_.path_of(relative) +
                                              "; nothing was removed from " + to_.name());
    }
    plan_removal(relative, item);
    return {};
  }
  std::string trouble = item.from->trouble;
  if (const std::string masked = mask_text(item.from->acls); !masked.empty()) {
    trouble = from_.path_of(relative) + ": " + masked;
  }
  if (trouble.empty()) {
    plan_copy(relative, item);
  } else {
    ledger_.mark_different(relative, from_.name() + ": " + trouble);
  }
  return {};
}

void MirrorWriter::plan_copy(const std::string& relative, Item& item) {
  const Stat& stat = item.from->stat;
  Entry* const known = ledger_.find(relative);
  Entry& entry = known != nullptr ? *known : ledger_.add(relative);
  const Entry before = entry;
  const bool has_changed = !before.matches_source(stat);
  if (has_changed) ledger_.note_client_write(from_.name(), from_.path_of(relative));
  entry.is_in_source = true;
  entry.has_data = stat.data_length > 0;
  entry.has_short_data = stat.data_length <= kShortDataBytes;
  entry.has_known_type = item.from->can_expire.has_value();
  entry.can_expire = item.from->can_expire.value_or(false);
  entry.from_mzxid = stat.mzxid;
  entry.from_version = stat.version;
  entry.from_aversion = stat.aversion;
  // A znode that was deleted and created again may have its old ACL version with another ACL.
  const bool is_new = !before.is_in_source || stat.czxid > before.from_mzxid;
  if (is_new) {
    entry.from_pzxid = stat.pzxid;
    entry.from_created = static_cast<int32_t>(children_created(stat));
    entry.has_had_children = false;
  }
  if ((is_new || item.has_read_target) && has_had_children(stat)) ledger_.queue_counter(relative);
  item.was_opened =
      !is_new && stat.aversion != before.from_aversion && protects_children(item.from->acls);
  if (item.has_read_target) return plan_repair(relative, item, entry, has_changed);
  if (!before.is_in_source) return add_creation(relative, item, entry);
  add_updates(relative, item, entry, stat.mzxid != before.from_mzxid,
              is_new || stat.aversion != before.from_aversion);
}

void MirrorWriter::plan_repair(const std::string& relative, Item& item, Entry& entry,
                               bool has_changed) {
  const Content& wanted = *item.from;
  if (item.to && !item.to->trouble.empty()) {
    return ledger_.mark_different(relative, to_.name() + ": " + item.to->trouble);
  }
  if (item.to && item.to->stat.ephemeral_owner != 0) {
    return mark_different(relative, ": a session has an ephemeral znode there");
  }
  // Null data in place of empty data is corrected, but is no conflict.
  const bool is_equivalent = item.to && item.to->acls == wanted.acls &&
                             item.to->data.value_or("") == wanted.data.value_or("");
  if (is_equivalent) ledger_.held_acls().erase(relative);
  const bool is_retry = entry.denials > 0 && entry.state == State::kEqual;
  const bool is_expected =
      has_changed || entry.is_in_doubt || is_retry || ledger_.held_acls().contains(relative);
  if (!is_equivalent && !is_expected) ++ledger_.stats().differing;
  if (!is_equivalent && !is_as_written(entry, item.to) && !may_replace(relative, entry, item))
    return;
  if (!item.to) return add_creation(relative, item, entry);
  adopt(entry, item.to->stat);
  const bool same_data = has_same_data(wanted, *item.to);
  const bool needs_acl = item.was_opened || item.to->acls != wanted.acls;
  if (same_data && !needs_acl) return ledger_.mark_equal(relative);
  if (!may_write_) return;
  if (entry.denials == kDenialsBeforeReplacing && item.to->stat.num_children == 0) {
    steps_.push_back({relative, client::remove_request(to_.path_of(relative), entry.to_version)});
    return add_creation(relative, item, entry);
  }
  add_updates(relative, item, entry, !same_data, needs_acl);
}

void MirrorWriter::plan_removal(const std::string& relative, const Item& item) {
  Entry* const entry = ledger_.find(relative);
  if (entry == nullptr) return;
  if (entry->is_in_source && entry->may_be_reaped()) {
    if (!entry->has_known_type) ++ledger_.stats().reaped;
  } else if (entry->is_in_source) {
    const char* how = entry->has_known_type ? " (deleted)" : " (deleted by a client, or expired)";
    ledger_.note_client_write(from_.name(), from_.path_of(relative) + how);
  }
  entry->is_in_source = false;
  ledger_.held_acls().erase(relative);
  if (item.has_read_target) {
    if (!item.to) return ledger_.forget(relative);
    if (!item.to->trouble.empty()) {
      return ledger_.mark_different(relative, to_.name() + ": " + item.to->trouble);
    }
    if (item.to->stat.ephemeral_owner != 0) {
      ledger_.mark_equal(relative);
      entry->state = State::kEphemeral;
      return;
    }
    if (!is_as_written(*entry, item.to)) {
      ++ledger_.stats().differing;
      if (!may_replace(relative, *entry, item)) return;
    }
    adopt(*entry, item.to->stat);
  }
  ledger_.need_comparison(*entry);
  removals_.push_back({relative, client::remove_request(to_.path_of(relative), entry->to_version)});
}

bool MirrorWriter::may_replace(const std::string& relative, const Entry& entry, const Item& item) {
  const char* what = item.to ? "has different content" : "was removed";
  if (!item.from) what = "exists, but not in the source";
  // In a rollback, the target still has containers.
  const bool may_be_reaped = !item.to && entry.looks_like_container();
  const char* how =
      may_be_reaped ? " (reaped, or by another client)" : " (changed by another client)";
  const std::string text =
      to_.name() + ": " + to_.path_of(relative) + " " + what + (entry.to_czxid == 0 ? "" : how);
  if (!overwrite_) {
    ++ledger_.stats().kept;
    ledger_.mark_different(relative, text + "; left unchanged (see --overwrite)");
    return false;
  }
  ++ledger_.stats().replaced;
  if (!may_be_reaped) ledger_.note_client_write(to_.name(), to_.path_of(relative));
  ledger_.warn(text + (item.from ? "; overwritten" : "; removed") + " to match " + from_.name());
  return true;
}

Acls MirrorWriter::plan_acls(const std::string& relative, Item& item) {
  auto& held = ledger_.held_acls();
  Acls acls = item.from->acls;
  const auto found = held.find(relative);
  item.writes_acl = true;
  item.holds_acl_back = protects_children(acls) && has_had_children(item.from->stat) &&
                        (found == held.end() || !found->second.is_due || !item.to);
  if (!item.holds_acl_back) return acls;
  ledger_.queue_counter(relative);
  held[relative] = {client::monotonic_ms()};
  acls.push_back(own_acl_);
  return acls;
}

void MirrorWriter::add_creation(const std::string& relative, Item& item, Entry& entry) {
  const Content& wanted = *item.from;
  entry.to_czxid = entry.counter = 0;
  ledger_.need_comparison(entry);
  steps_.push_back({relative, client::without_stat(client::create_request(
                                  to_.path_of(relative), bytes_of(wanted.data),
                                  {.acls = plan_acls(relative, item)}))});
}

void MirrorWriter::add_updates(const std::string& relative, Item& item, Entry& entry, bool data,
                               bool acl) {
  const Content& wanted = *item.from;
  const std::string path = to_.path_of(relative);
  item.holds_acl_back = ledger_.held_acls().contains(relative);
  if (data || acl) ledger_.need_comparison(entry);
  if (data) {
    steps_.push_back(
        {relative, client::set_request(path, bytes_of(wanted.data), entry.to_version)});
  }
  if (acl)
    steps_.push_back(
        {relative, client::set_acls_request(path, plan_acls(relative, item), entry.to_aversion)});
}

bool MirrorWriter::is_root(const std::string& relative) const {
  return std::ranges::find(roots_, relative) != roots_.end();
}

bool MirrorWriter::has_same_data(const Content& one, const Content& other) const {
  // Keeper has no null data.
  if (from_.is_keeper() || to_.is_keeper()) return one.data.value_or("") == other.data.value_or("");
  return one.data == other.data;
}

void MirrorWriter::warn_once(const std::string& what) {
  if (warned_.insert(what).second) ledger_.warn(what);
}

void MirrorWriter::mark_different(const std::string& relative, const std::string& what) {
  ledger_.mark_different(relative, to_.name() + ": " + to_.path_of(relative) + what);
}

// ---- write -------------------------------------------------------------------------------------

Result<void> MirrorWriter::write(Items& items) {
  if (steps_.empty()) return {};
  Znodes* const target = TRY(to_.connected());
  std::vector<client::Request> requests;
  requests.reserve(steps_.size());
  for (Step& step : steps_) requests.push_back(std::move(step.request));
  const auto replies = target->client().call_all(requests);
  std::optional<size_t> longest_lost;
  not_empty_.clear();
  for (size_t i = 0; i < steps_.size(); ++i) {
    take_reply(steps_[i].relative, items.at(steps_[i].relative), replies[i]);
    if (replies[i] || replies[i].error().failure == client::Failure::kRefused) continue;
    if (!longest_lost || length_of(requests[i]) > length_of(requests[*longest_lost]))
      longest_lost = i;
  }
  if (!longest_lost) {
    for (const std::string& relative : not_empty_) TRY(find_remaining_children(relative));
    return {};
  }
  if (length_of(requests[*longest_lost]) > kLongRequestBytes) {
    if (const auto taken = target->must_be_taken(requests[*longest_lost]); !taken) {
      ledger_.mark_different(steps_[*longest_lost].relative,
                             to_.name() + ": " + taken.error().what);
      return {};
    }
  }
  return tl::unexpected(
      to_.named({ExitCode::kUnreachable, Failure(replies[*longest_lost].error()).what}));
}

void MirrorWriter::take_reply(const std::string& relative, Item& item,
                              const client::Result<client::Reply>& reply) {
  if (reply) ++ledger_.stats().written;
  if (!item.from && (reply || reply.error().is(ErrorCode::kNoNode)))
    return ledger_.forget(relative);
  (reply ? item.is_written : item.has_failed) = true;
  if (!reply && reply.error().failure == client::Failure::kRefused) {
    return take_refusal(relative, item, reply.error());
  }
  Entry& entry = ledger_.add(relative);
  entry.is_in_doubt = true;
  entry.written_hash = item.from ? data_hash(item.from->data) : 0;
  // The update of the data may have been lost although that of the ACL was applied.
  if (reply && item.has_failed && item.writes_acl) ++entry.to_aversion;
}

bool MirrorWriter::retry_denied(const std::string& relative, Item& item) {
  Entry& entry = ledger_.add(relative);
  if (!std::exchange(item.is_denied, true) && entry.denials <= kDenialsBeforeReplacing) {
    ++entry.denials;
  }
  if (entry.denials == 1 && !is_root(relative)) ledger_.retry(relative_parent(relative));
  return entry.denials <= kDenialsBeforeReplacing;
}

void MirrorWriter::take_refusal(const std::string& relative, Item& item,
                                const client::Error& error) {
  if (error.op != OpCode::kSetData) ledger_.held_acls().erase(relative);
  // A znode that was to be replaced is still the mirror's own.
  if (error.op == OpCode::kDelete && item.to) adopt(ledger_.add(relative), item.to->stat);
  if (error.is(ErrorCode::kNotEmpty) && !item.from) return not_empty_.push_back(relative);
  for (const ErrorCode raced :
       {ErrorCode::kBadVersion, ErrorCode::kNodeExists, ErrorCode::kNotEmpty}) {
    if (error.is(raced)) return;
  }
  if (error.is(ErrorCode::kNoAuth) && retry_denied(relative, item)) return;
  if (!error.is(ErrorCode::kNoNode)) {
    const char* advice =
        error.is(ErrorCode::kNoAuth)
            ? ". Connect to the target with the credentials that its ACL names, or as the superuser"
            : "";
    return ledger_.mark_different(relative, to_.name() + ": " + Failure(error).what + advice);
  }
  if (error.op != OpCode::kCreate) return;
  const std::string parent = relative_parent(relative);
  const Entry* const above = ledger_.find(parent);
  if (is_root(relative) || announces_keeper(to_.path_of(parent)) ||
      (above != nullptr && above->state != State::kEqual && !above->needs_comparison)) {
    return mark_different(relative, ": its parent does not exist");
  }
  ledger_.retry(parent);
}

// A znode that is marked neither as equal nor as different is compared again in the next round.
Result<void> MirrorWriter::read_back(const Items& items) {
  std::vector<std::string> written;
  for (const auto& [relative, item] : items) {
    if (item.is_written && !item.has_failed) written.push_back(relative);
  }
  const auto found = TRY(to_.read(written));
  for (size_t i = 0; i < written.size(); ++i) {
    const std::string& relative = written[i];
    const Item& item = items.at(relative);
    const auto& stored = found[i];
    if (!stored || !stored->trouble.empty() || !has_same_data(*item.from, *stored)) continue;
    Entry& entry = ledger_.add(relative);
    const bool has_other_acl = item.holds_acl_back ? stored->stat.aversion != entry.to_aversion
                                                   : stored->acls != item.from->acls;
    if (has_other_acl && !item.writes_acl) {
      entry.is_in_doubt = false;  // another client has changed the ACL
      continue;
    }
    if (entry.to_czxid != 0 && entry.to_czxid != stored->stat.czxid) {
      ++ledger_.stats().replaced;
      ledger_.warn(to_.name() + ": " + to_.path_of(relative) +
                   " was recreated by another client; overwritten to match " + from_.name());
      if (entry.has_had_children) ledger_.queue_counter(relative);
    }
    adopt(entry, stored->stat);
    if (!item.holds_acl_back) ledger_.held_acls().erase(relative);
    if (stored->acls == item.from->acls || item.holds_acl_back) {
      ledger_.mark_equal(relative);
    } else if (const std::string masked = mask_text(stored->acls); !masked.empty()) {
      mark_different(relative, ": " + masked);
    } else {
      mark_different(
          relative,
          ": the server stored another ACL than it was given. It may lack one of the schemes");
    }
  }
  return {};
}

Result<void> MirrorWriter::find_remaining_children(const std::string& relative) {
  Znodes* const target = TRY(to_.connected());
  const auto names = to_.named(target->children_if_there(to_.path_of(relative)));
  // The next comparison reports an unreadable znode.
  if (!names && names.error().code == ExitCode::kForbidden) return {};
  TRY(names);
  for (const std::string& name : *names) {
    const std::string child = relative + "/" + name;
    const Entry* const entry = ledger_.find(child);
    if (entry == nullptr || entry->state == State::kEqual || entry->needs_comparison) {
      ledger_.retry(child);
    } else {
      mark_different(
          relative,
          " cannot be removed: it has a descendant that must stay, such as an ephemeral znode");
    }
  }
  return {};
}

}  // namespace topod::ctl
