#include "tools/ctl/mirror/writer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/request_length.h"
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

size_t data_hash(const client::Data& data) {
  return std::hash<std::string_view>()(data ? std::string_view(*data) : std::string_view());
}

// From now on this is what we have left in TO.
void adopt(MirrorLedger::Known& known, const Stat& stat) {
  known.to_czxid = stat.czxid;
  known.to_version = stat.version;
  known.to_aversion = stat.aversion;
}

}  // namespace

Result<void> MirrorWriter::bring_some(std::set<std::string>& changed) {
  std::vector<std::string> some;
  for (auto next = changed.begin(); next != changed.end() && some.size() < batch_size_; ++next) {
    some.push_back(*next);
  }
  auto items = TRY(read_batch(some));
  TRY(look_up(items));
  steps_.clear();
  removals_.clear();
  for (auto& [relative, item] : items) {
    TRY(plan(relative, item));
  }
  // Children before parents, and nothing is removed before all that is new is there.
  steps_.insert(steps_.end(), std::make_move_iterator(removals_.rbegin()),
                std::make_move_iterator(removals_.rend()));
  // From here on what must be done again says so.
  for (const std::string& relative : some) changed.erase(relative);
  return write(items);
}

Result<MirrorWriter::Items> MirrorWriter::read_batch(const std::vector<std::string>& some) {
  auto found = TRY(from_.read(some));
  if (const auto from = from_.connected()) {
    newest_zxid_ = std::max(newest_zxid_, (*from)->client().last_zxid().value());
  }
  size_t bytes = 0;
  Items items;
  for (size_t i = 0; i < some.size(); ++i) {
    auto& one = found[i];
    if (one && one->data) bytes += one->data->size();
    if (one && is_left_out(one->stat)) one.reset();
    if (one && one->stat.ephemeral_owner != 0) one->data.reset();
    items[some[i]].from = std::move(one);
  }
  const size_t fitting = kBatchBytes / (bytes / some.size() + 1);
  batch_size_ = std::clamp(fitting, kBatchMin, std::min(kBatchMax, 2 * batch_size_));
  // With a znode that is gone, all below it is.
  const auto& known = ledger_.znodes();
  for (const std::string& relative : some) {
    if (items[relative].from || !known.contains(relative)) continue;
    for (auto below = known.lower_bound(relative + "/");
         below != known.end() && below->first.starts_with(relative + "/"); ++below) {
      items.try_emplace(below->first);
    }
  }
  return items;
}

// What TO has, where it may be something else than we have left.
Result<void> MirrorWriter::look_up(Items& items) {
  std::vector<std::string> doubtful;
  for (const auto& [relative, item] : items) {
    const Known* known = ledger_.find(relative);
    if (known == nullptr) continue;
    if (known->must_look || known->state != State::kBrought) doubtful.push_back(relative);
  }
  if (doubtful.empty()) return {};
  const auto to = TRY(to_.connected());
  // A write whose answer was lost may still be on its way.
  if (auto synced = to->sync(); !synced) return tl::unexpected(to_.named(synced.error()));
  auto found = TRY(to_.read(doubtful));
  for (size_t i = 0; i < doubtful.size(); ++i) {
    Item& item = items[doubtful[i]];
    item.is_looked_up = true;
    item.to = std::move(found[i]);
  }
  return {};
}

// ---- plan --------------------------------------------------------------------------------------

Result<void> MirrorWriter::plan(const std::string& relative, Item& item) {
  if (!item.from) {
    if (is_root(relative)) {
      return failure(ExitCode::kNotFound, from_.name() + ": there is no znode " +
                                              from_.path_of(relative) +
                                              "; nothing was removed from " + to_.name());
    }
    plan_removal(relative, item);
    return {};
  }
  std::string trouble = item.from->trouble;
  if (trouble.empty()) trouble = mask_text(item.from->acls);
  if (trouble.empty()) {
    plan_wanted(relative, item);
  } else {
    ledger_.leave(relative, from_.name() + ": " + from_.path_of(relative) + ": " + trouble);
  }
  return {};
}

void MirrorWriter::plan_wanted(const std::string& relative, Item& item) {
  const Seen& wanted = *item.from;
  Known* found = ledger_.find(relative);
  if (found == nullptr) return add_creation(relative, wanted);
  Known& known = *found;
  if (item.is_looked_up) return plan_looked_up(relative, item, known);
  // It was removed and made again: the numbers of its access control lists began again, too.
  const bool is_new = wanted.stat.czxid > known.from_mzxid;
  if (is_new) {
    ledger_.count(relative);
    count_above(relative);
  }
  if (wanted.stat.mzxid != known.from_mzxid) {
    add_change(Step::Kind::kSet, relative, wanted, known);
  }
  if (is_new || wanted.stat.aversion != known.from_aversion) {
    add_change(Step::Kind::kSetAcls, relative, wanted, known);
  }
}

void MirrorWriter::plan_looked_up(const std::string& relative, Item& item, Known& known) {
  const Seen& wanted = *item.from;
  const std::string path = to_.path_of(relative);
  if (item.to && !item.to->trouble.empty()) {
    return ledger_.leave(relative, to_.name() + ": " + item.to->trouble);
  }
  if (item.to && item.to->stat.ephemeral_owner != 0) {
    return ledger_.leave(relative,
                         to_.name() + ": " + path + ": a session has an ephemeral znode there");
  }
  const bool same_data = item.to && item.to->data.value_or("") == wanted.data.value_or("");
  const bool same_acls = item.to && item.to->acls == wanted.acls;
  const bool is_unchanged =
      known.from_mzxid == wanted.stat.mzxid && known.from_aversion == wanted.stat.aversion;
  if (is_unchanged && !(same_data && same_acls)) ++ledger_.stats().differing;
  const bool is_ours = (same_data && same_acls) || is_as_left(known, item.to);
  if (!is_ours &&
      !may_replace(relative, known, item.to ? "has different content" : "was removed")) {
    return;
  }
  if (!item.to) return add_creation(relative, wanted);
  adopt(known, item.to->stat);
  if (children_created(wanted.stat) > children_created(item.to->stat)) ledger_.count(relative);
  known.from_cversion = wanted.stat.cversion;
  if (same_data) known.from_mzxid = wanted.stat.mzxid;
  if (same_acls) known.from_aversion = wanted.stat.aversion;
  if (same_data && same_acls) return ledger_.brought(known);
  if (!same_data) add_change(Step::Kind::kSet, relative, wanted, known);
  if (!same_acls) add_change(Step::Kind::kSetAcls, relative, wanted, known);
}

void MirrorWriter::plan_removal(const std::string& relative, Item& item) {
  // It may have had a sequential name.
  count_above(relative);
  Known* found = ledger_.find(relative);
  if (found == nullptr) return;
  Known& known = *found;
  if (item.is_looked_up) {
    if (!item.to) return ledger_.forget(relative);
    if (!item.to->trouble.empty())
      return ledger_.leave(relative, to_.name() + ": " + item.to->trouble);
    if (item.to->stat.ephemeral_owner != 0) {
      ledger_.brought(known);
      known.state = State::kEphemeral;
      return;
    }
    if (!is_as_left(known, item.to)) {
      ++ledger_.stats().differing;
      if (!may_replace(relative, known, "exists, but not in the source")) return;
    }
    // If the answer to this is lost too, the earlier doubt is forgotten.
    adopt(known, item.to->stat);
  }
  const std::string path = to_.path_of(relative);
  removals_.push_back(
      {Step::Kind::kRemove, relative, client::remove_request(path, known.to_version), 0});
}

bool MirrorWriter::is_as_left(const Known& known, const std::optional<Seen>& to) {
  if (!to) return known.to_czxid == 0 || known.is_in_doubt;
  const bool is_same = to->stat.czxid == known.to_czxid && to->stat.version == known.to_version &&
                       to->stat.aversion == known.to_aversion;
  return is_same || (known.is_in_doubt && data_hash(to->data) == known.doubt);
}

bool MirrorWriter::may_replace(const std::string& relative, Known& known, const char* what) {
  const std::string path = to_.name() + ": " + to_.path_of(relative) + " " + what +
                           (known.to_czxid == 0 ? "" : " (changed by another client)");
  if (!overwrite_) {
    ledger_.leave(relative, path + "; left unchanged (see --overwrite)");
    return false;
  }
  ++ledger_.stats().replaced;
  ledger_.warn(path + "; overwritten to match " + from_.name());
  return true;
}

void MirrorWriter::add_creation(const std::string& relative, const Seen& wanted) {
  CreateOptions options;
  options.acls = wanted.acls;
  steps_.push_back({Step::Kind::kCreate, relative,
                    client::create_request(to_.path_of(relative), bytes_of(wanted.data), options),
                    data_hash(wanted.data)});
  if (children_created(wanted.stat) > 0) ledger_.count(relative);
}

void MirrorWriter::add_change(Step::Kind kind, const std::string& relative, const Seen& wanted,
                              const Known& known) {
  const std::string path = to_.path_of(relative);
  steps_.push_back({kind, relative,
                    kind == Step::Kind::kSet
                        ? client::set_request(path, bytes_of(wanted.data), known.to_version)
                        : client::set_acls_request(path, wanted.acls, known.to_aversion),
                    data_hash(wanted.data)});
}

void MirrorWriter::count_above(const std::string& relative) {
  if (!is_root(relative)) ledger_.count(relative_parent(relative));
}

bool MirrorWriter::is_root(const std::string& relative) const {
  return std::ranges::find(roots_, relative) != roots_.end();
}

// ---- write -------------------------------------------------------------------------------------

Result<void> MirrorWriter::write(const Items& items) {
  if (steps_.empty()) return {};
  const auto to = to_.connected();
  if (!to) {
    for (const Step& step : steps_) ledger_.again(step.relative);
    return tl::unexpected(to.error());
  }
  std::vector<client::Request> requests;
  for (Step& step : steps_) requests.push_back(std::move(step.request));
  const auto replies = (*to)->client().call_all(requests);
  std::optional<client::Error> lost;
  size_t longest = 0;
  unremovable_.clear();
  for (size_t i = 0; i < steps_.size(); ++i) {
    take_answer(steps_[i], items.at(steps_[i].relative), replies[i]);
    if (replies[i] || replies[i].error().failure == client::Failure::kRefused) continue;
    if (!lost || length_of(requests[i]) > length_of(requests[longest])) longest = i;
    lost = replies[i].error();
  }
  Result<void> found;
  for (const std::string& relative : unremovable_) {
    if (found) found = look_below(relative);
    if (!found) ledger_.again(relative);
  }
  if (!lost) return found;
  if (length_of(requests[longest]) > kLongRequestBytes) {
    const auto taken = (*to)->must_be_taken(requests[longest]);
    if (!taken) {
      // Not at once again: it breaks the connection.
      ledger_.leave(steps_[longest].relative, to_.name() + ": " + taken.error().what);
      ledger_.waiting().erase(steps_[longest].relative);
      return {};
    }
  }
  return tl::unexpected(to_.named({ExitCode::kUnreachable, Failure(*lost).what}));
}

void MirrorWriter::take_answer(const Step& step, const Item& item,
                               const client::Result<client::Reply>& reply) {
  if (!reply) return take_refusal(step, reply.error());
  ++ledger_.stats().written;
  if (step.kind == Step::Kind::kRemove) return ledger_.forget(step.relative);
  const Stat& wanted = item.from->stat;
  Known& known = ledger_.found(step.relative);
  known.from_cversion = wanted.cversion;
  Stat stat;
  if (step.kind == Step::Kind::kCreate) {
    if (const auto made = client::created(*reply)) stat = made->stat;
  } else if (const auto changed = client::stat_of(*reply)) {
    stat = *changed;
  }
  if (known.to_czxid != stat.czxid && step.kind != Step::Kind::kCreate) {
    ++ledger_.stats().replaced;
    ledger_.warn(to_.name() + ": " + to_.path_of(step.relative) +
                 " was recreated by another client; overwritten to match " + from_.name());
  }
  adopt(known, stat);
  if (step.kind != Step::Kind::kSetAcls) known.from_mzxid = wanted.mzxid;
  if (step.kind != Step::Kind::kSet) known.from_aversion = wanted.aversion;
  // Of two steps one may have failed.
  if (known.from_mzxid == wanted.mzxid && known.from_aversion == wanted.aversion)
    ledger_.brought(known);
}

void MirrorWriter::take_refusal(const Step& step, const client::Error& error) {
  const std::string& relative = step.relative;
  if (step.kind == Step::Kind::kRemove && error.is(ErrorCode::kNoNode))
    return ledger_.forget(relative);
  if (error.is(ErrorCode::kNotEmpty)) {
    unremovable_.push_back(relative);
    return;
  }
  const bool is_stale = error.is(ErrorCode::kBadVersion) || error.is(ErrorCode::kNodeExists) ||
                        error.is(ErrorCode::kNoNode);
  if (error.failure == client::Failure::kRefused && !is_stale) {
    return ledger_.leave(relative, to_.name() + ": " + Failure(error).what);
  }
  const bool has_no_parent = step.kind == Step::Kind::kCreate && error.is(ErrorCode::kNoNode);
  if (has_no_parent) {
    Known* parent = ledger_.find(relative_parent(relative));
    const bool is_left = parent != nullptr && parent->state != State::kBrought;
    if (is_root(relative) || is_left) {
      return ledger_.leave(
          relative, to_.name() + ": " + to_.path_of(relative) + ": its parent does not exist");
    }
    if (parent != nullptr) ledger_.need_look(*parent);
    ledger_.again(relative_parent(relative));
  }
  Known& known = ledger_.found(relative);
  ledger_.need_look(known);
  ledger_.again(relative);
  if (!error.outcome_is_unknown()) return;
  known.is_in_doubt = true;
  known.doubt = step.doubt;
}

// It could not be removed, for something stands below it that we do not know of.
Result<void> MirrorWriter::look_below(const std::string& relative) {
  const auto children = TRY(to_.children({relative}));
  bool is_new = false;
  for (const std::string& name : children.front().value_or(Children()).names) {
    const std::string child = relative + "/" + name;
    if (ledger_.find(child) != nullptr) continue;
    ledger_.need_look(ledger_.found(child));
    ledger_.again(child);
    is_new = true;
  }
  if (is_new || !children.front()) {
    ledger_.again(relative);
  } else {
    ledger_.leave(
        relative,
        to_.name() + ": " + to_.path_of(relative) +
            " cannot be removed: it has a descendant that must stay, such as an ephemeral znode");
  }
  return {};
}

}  // namespace topod::ctl
