#include "tools/ctl/mirror/scan.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/nodes/sequence.h"

namespace topod::ctl {

namespace {

constexpr size_t kScanBatch = 4'096;
// A directory with more children gets a request of its own, which keeps multiReads short.
constexpr int32_t kFewChildren = 32;

std::vector<std::string> take_last(std::vector<std::string>& paths, size_t count) {
  const auto first = paths.end() - static_cast<ptrdiff_t>(count);
  std::vector<std::string> taken(std::make_move_iterator(first),
                                 std::make_move_iterator(paths.end()));
  paths.erase(first, paths.end());
  return taken;
}

}  // namespace

void MirrorScan::begin(Cursor& cursor) {
  cursor.queues = {};
  cursor.queues[kListings] = roots_;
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
      cursor.reads_per_request = 0;
    cursor.checked_session = cursor.side.sessions();
  }
  auto& queues = cursor.queues;
  cursor.asked_queue = kListings;
  for (const Queue queue : {kNames, kStats}) {
    if (cursor.reads_per_request == 0) {
      std::ranges::move(std::exchange(queues[queue], {}), std::back_inserter(queues[kListings]));
    }
    if (!queues[queue].empty()) cursor.asked_queue = queue;
  }
  const std::vector<std::string>& paths = queues[cursor.asked_queue];
  cursor.asked_paths = std::min(paths.size(), kScanBatch);
  cursor.requests.clear();
  std::vector<client::Request> reads;
  for (const std::string& relative : std::span(paths).last(cursor.asked_paths)) {
    const std::string path = cursor.side.path_of(relative);
    if (cursor.asked_queue == kListings) {
      cursor.requests.push_back(client::children_request(path));
      continue;
    }
    reads.push_back(cursor.asked_queue == kStats ? client::get_request(path)
                                                 : client::names_request(path));
    if (reads.size() < cursor.reads_per_request && &relative != &paths.back()) continue;
    cursor.requests.push_back(client::multi_read_request(reads));
    reads.clear();
  }
  return znodes;
}

Result<void> MirrorScan::receive(Cursor& cursor, const Replies& replies) {
  if (replies.empty()) return {};
  const auto batch = take_last(cursor.queues[cursor.asked_queue], cursor.asked_paths);
  if (cursor.asked_queue == kListings) {
    TRY(receive_listings(cursor, batch, replies));
  } else {
    receive_multi_reads(cursor, batch, replies);
  }
  if (!cursor.has_paths()) queue_missing(cursor);
  return {};
}

// A znode for which a multiRead proves nothing is listed instead.
void MirrorScan::receive_multi_reads(Cursor& cursor, Paths batch, const Replies& replies) {
  const size_t most = cursor.reads_per_request;
  for (size_t i = 0; i < replies.size(); ++i) {
    const Paths paths = batch.subspan(i * most, std::min(most, batch.size() - i * most));
    const auto received = replies[i].and_then([&](const client::Reply& reply) {
      return cursor.asked_queue == kStats ? receive_stats(cursor, paths, reply)
                                          : receive_names(cursor, paths, reply);
    });
    if (received) continue;
    const size_t fewer = received.error().is(ErrorCode::kUnimplemented) ? 0 : most / 2;
    cursor.reads_per_request = std::min(cursor.reads_per_request, fewer);
    std::ranges::copy(paths, std::back_inserter(cursor.queues[kListings]));
  }
}

client::Result<void> MirrorScan::receive_stats(Cursor& cursor, Paths paths,
                                               const client::Reply& reply) {
  return client::multi_get_results(reply, paths.size()).map([&](const auto& nodes) {
    for (size_t i = 0; i < paths.size(); ++i) {
      if (!nodes[i] || nodes[i]->stat.num_children > kFewChildren) {
        cursor.queues[kListings].push_back(paths[i]);
        continue;
      }
      check(cursor, paths[i], nodes[i]->stat);
      if (nodes[i]->stat.num_children != 0) cursor.queues[kNames].push_back(paths[i]);
    }
  });
}

client::Result<void> MirrorScan::receive_names(Cursor& cursor, Paths paths,
                                               const client::Reply& reply) {
  return client::multi_names_results(reply, paths.size()).map([&](const auto& names) {
    for (size_t i = 0; i < paths.size(); ++i) {
      if (names[i]) {
        queue_children(cursor, paths[i], *names[i]);
      } else {
        cursor.queues[kListings].push_back(paths[i]);
      }
    }
  });
}

Result<void> MirrorScan::receive_listings(Cursor& cursor, Paths batch, const Replies& replies) {
  Result<void> outcome;
  for (size_t i = 0; i < batch.size(); ++i) {
    const auto found = replies[i].and_then(client::children);
    if (!found && found.error().is(ErrorCode::kNoAuth)) {
      // The comparison reports an unreadable znode as a difference.
      ledger_.queue_comparison(batch[i]);
    } else if (!found && !found.error().is(ErrorCode::kNoNode)) {
      // Even a refusal, as from an overloaded server, must not hide a subtree.
      cursor.queues[kListings].push_back(batch[i]);
      outcome =
          tl::unexpected(cursor.side.named({ExitCode::kUnreachable, Failure(found.error()).what}));
    }
    if (!found) continue;
    check(cursor, batch[i], found->stat);
    queue_children(cursor, batch[i], found->names);
  }
  return outcome;
}

void MirrorScan::queue_children(Cursor& cursor, const std::string& parent,
                                const client::Names& names) {
  const bool is_top = cursor.side.path_of(parent) == "/";
  for (const std::string& name : names) {
    if (is_top && cursor.side.belongs_to_servers("/" + name)) continue;
    std::string child = parent + "/" + name;
    const MirrorLedger::Entry* const entry = ledger_.find(child);
    const bool is_small = entry != nullptr && entry->has_short_data;
    cursor.queues[is_small ? kStats : kListings].push_back(std::move(child));
  }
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
