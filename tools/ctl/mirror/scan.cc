#include "tools/ctl/mirror/scan.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/nodes/sequence.h"

namespace topod::ctl {

namespace {

constexpr size_t kScanBatch = 4'096;

std::vector<std::string> take_last(std::vector<std::string>& paths, size_t count) {
  const auto first = paths.end() - static_cast<ptrdiff_t>(count);
  std::vector<std::string> taken(std::make_move_iterator(first),
                                 std::make_move_iterator(paths.end()));
  paths.erase(first, paths.end());
  return taken;
}

}  // namespace

void MirrorScan::begin(Cursor& cursor) {
  cursor.to_list = roots_;
  cursor.leaves.clear();
  cursor.number = ledger_.begin_scan();
  cursor.ephemerals = 0;
}

void MirrorScan::begin_source(bool has_events) {
  has_events_ = has_events;
  ledger_.queue_low_counters();
  begin(from_);
}

Result<void> MirrorScan::step() {
  Znodes* const source = TRY(prepare_requests(from_));
  Znodes* const target = TRY(prepare_requests(to_));
  auto source_replies = source->client().begin_all(from_.requests);
  const Result<void> received = receive(to_, target->client().call_all(to_.requests));
  TRY(receive(from_, source_replies.get()));
  TRY(received);
  return {};
}

Result<Znodes*> MirrorScan::prepare_requests(Cursor& cursor) {
  Znodes* const znodes = TRY(cursor.side.connected());
  if (cursor.checked_session != cursor.side.sessions()) {
    if (!TRY(cursor.side.named(may_send(*znodes, KeeperFeature::kMultiRead))))
      cursor.leaves_per_request = 0;
    cursor.checked_session = cursor.side.sessions();
  }
  if (cursor.leaves_per_request == 0) {
    std::ranges::move(std::exchange(cursor.leaves, {}), std::back_inserter(cursor.to_list));
  }
  cursor.requests.clear();
  cursor.asked_leaves = std::min(cursor.leaves.size(), kScanBatch);
  std::vector<client::Request> reads;
  for (const std::string& relative : std::span(cursor.leaves).last(cursor.asked_leaves)) {
    reads.push_back(client::get_request(cursor.side.path_of(relative)));
    if (reads.size() < cursor.leaves_per_request && &relative != &cursor.leaves.back()) continue;
    cursor.requests.push_back(client::multi_get_request(reads));
    reads.clear();
  }
  const size_t listed = cursor.asked_leaves > 0 ? 0 : std::min(cursor.to_list.size(), kScanBatch);
  for (const std::string& relative : std::span(cursor.to_list).last(listed)) {
    cursor.requests.push_back(client::children_request(cursor.side.path_of(relative)));
  }
  return znodes;
}

Result<void> MirrorScan::receive(Cursor& cursor, const Replies& replies) {
  if (replies.empty()) return {};
  if (cursor.asked_leaves > 0) {
    receive_leaves(cursor, replies);
  } else {
    TRY(receive_listings(cursor, replies));
  }
  if (!cursor.has_paths()) queue_missing(cursor);
  return {};
}

// A znode for which the reply proves nothing is listed instead.
void MirrorScan::receive_leaves(Cursor& cursor, const Replies& replies) {
  const std::vector<std::string> batch = take_last(cursor.leaves, cursor.asked_leaves);
  const size_t most = cursor.leaves_per_request;
  for (size_t i = 0; i < replies.size(); ++i) {
    const auto paths = std::span(batch).subspan(i * most, std::min(most, batch.size() - i * most));
    const auto nodes = replies[i].and_then(
        [&](const client::Reply& reply) { return client::multi_get_results(reply, paths.size()); });
    if (!nodes) {
      const size_t fewer = nodes.error().is(ErrorCode::kUnimplemented) ? 0 : most / 2;
      cursor.leaves_per_request = std::min(cursor.leaves_per_request, fewer);
    }
    for (size_t k = 0; k < paths.size(); ++k) {
      if (nodes && (*nodes)[k] && (*nodes)[k]->stat.num_children == 0) {
        check(cursor, paths[k], (*nodes)[k]->stat);
      } else {
        cursor.to_list.push_back(paths[k]);
      }
    }
  }
}

Result<void> MirrorScan::receive_listings(Cursor& cursor, const Replies& replies) {
  const std::vector<std::string> batch = take_last(cursor.to_list, replies.size());
  Result<void> outcome;
  for (size_t i = 0; i < batch.size(); ++i) {
    const auto found = replies[i].and_then(client::children);
    if (!found && found.error().is(ErrorCode::kNoAuth)) {
      // The comparison reports an unreadable znode as a difference.
      ledger_.queue_comparison(batch[i]);
    } else if (!found && !found.error().is(ErrorCode::kNoNode)) {
      // Even a refusal, as from an overloaded server, must not hide a subtree.
      cursor.to_list.push_back(batch[i]);
      outcome =
          tl::unexpected(cursor.side.named({ExitCode::kUnreachable, Failure(found.error()).what}));
    }
    if (!found) continue;
    check(cursor, batch[i], found->stat);
    const bool is_top = cursor.requests[i].path == "/";
    for (const std::string& name : found->names) {
      if (is_top && cursor.side.belongs_to_servers("/" + name)) continue;
      std::string child = batch[i] + "/" + name;
      const MirrorLedger::Entry* const entry = ledger_.find(child);
      const bool is_leaf = entry != nullptr && entry->has_short_data && !entry->has_had_children;
      (is_leaf ? cursor.leaves : cursor.to_list).push_back(std::move(child));
    }
  }
  return outcome;
}

void MirrorScan::check(Cursor& cursor, const std::string& relative, const Stat& stat) {
  if (is_left_out(stat)) {
    ++cursor.ephemerals;
  } else if (&cursor == &from_) {
    check_source(relative, stat);
  } else {
    check_target(relative, stat);
  }
}

void MirrorScan::check_source(const std::string& relative, const Stat& stat) {
  MirrorLedger::Entry* const entry = ledger_.find(relative);
  if (entry == nullptr || !entry->is_settled() || !entry->matches_source(stat)) {
    ledger_.waiting().insert(relative);
  }
  if (entry == nullptr) return;
  entry->from_scan = from_.number;
  const auto created = static_cast<int32_t>(children_created(stat));
  const bool has_new_children = std::exchange(entry->from_created, created) != created;
  const bool has_changed = std::exchange(entry->from_pzxid, stat.pzxid) != stat.pzxid;
  if ((has_new_children || has_changed) && has_had_children(stat)) ledger_.queue_counter(relative);
  // Without events, nothing tells whether those children had sequential names.
  if (has_new_children && !has_events_) {
    ledger_.note_client_write(from_.side.name(), from_.side.path_of(relative));
  }
}

void MirrorScan::check_target(const std::string& relative, const Stat& stat) {
  MirrorLedger::Entry* const entry = ledger_.find(relative);
  if (entry == nullptr || !entry->matches_target(stat)) return ledger_.queue_comparison(relative);
  entry->to_scan = to_.number;
}

void MirrorScan::queue_missing(const Cursor& cursor) {
  for (const auto& [relative, entry] : ledger_.znodes()) {
    if ((&cursor == &from_ ? entry.from_scan : entry.to_scan) < cursor.number) {
      ledger_.queue_comparison(relative);
    }
  }
}

}  // namespace topod::ctl
