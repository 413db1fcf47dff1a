#include "tests/unit/replica/ensemble_driver.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proto/base/check.h"
#include "proto/limits.h"
#include "server/recovery/replay.h"
#include "tests/unit/replica/invariants.h"

namespace topod::replica {

namespace {

constexpr int64_t kTickUs = 10'000;
constexpr int kStepsMax = 200'000;

std::pair<int, int> ordered(int a, int b) { return {std::min(a, b), std::max(a, b)}; }

// What a start takes for committed, as server/recovery/replay.cc: a server whose file names nobody
// else has committed what it has logged, until others vote, too.
Zxid committed_at_start(const ReplicaConfig& config, const std::vector<LogRecord>& all,
                        Zxid logged) {
  if (config.members.size() > 1) return logged;
  Zxid committed;
  for (const LogRecord& record : all) {
    if (zab::lets_others_vote(record.payload, config.self)) break;
    committed = record.zxid;
  }
  return std::max(committed, logged);
}

}  // namespace

EnsembleDriver::EnsembleDriver(Options options) : options_(options) {
  const int listed = options.voters + options.observers;
  const int count = listed + options.guests;
  std::vector<zab::PeerConfig> peers;
  const auto peer_config = [&](int id) {
    zab::PeerConfig peer;
    peer.id = ServerId(static_cast<uint32_t>(id));
    peer.observer = id > options.voters;
    peer.lines = server_line(id) + (peer.observer ? ":observer\n" : "\n");
    return peer;
  };
  for (int id = 1; id <= listed; ++id) peers.push_back(peer_config(id));
  members_.resize(static_cast<size_t>(count));
  for (int id = 1; id <= count; ++id) {
    ReplicaConfig& config = at(id).config;
    config.self = ServerId(static_cast<uint32_t>(id));
    config.members = peers;
    if (id > listed) config.members.push_back(peer_config(id));
    config.feature_level = options.feature_level;
    // Several founders begin at once, unless a test says that they have a secret.
    config.can_be_called = listed == 1;
    config.instance = {static_cast<uint8_t>(id), 1};
    config.fresh_ensemble = EnsembleId(static_cast<uint64_t>(100 + id));
    config.tick_ms = static_cast<int32_t>(options.tick_ms);
    config.init_limit_ms = options.tick_ms * 10;
    config.sync_limit_ms = options.tick_ms * 5;
    config.min_session_timeout_ms = static_cast<int32_t>(options.tick_ms * 2);
    config.max_session_timeout_ms = 60'000;
    config.failover_hold_ms = 2'000;
    config.read_only_enabled = options.read_only;
    config.local_sessions = config.local_sessions_upgrade = options.local_sessions;
  }
}

Moment EnsembleDriver::now(int member) {
  return {now_us_, 1'700'000'000'000 + now_us_ / 1000 + at(member).clock_is_ahead_ms};
}

// ---- members --------------------------------------------------------------------------------

storage::LogContents EnsembleDriver::contents(const Member& member, size_t records) {
  storage::LogContents contents;
  for (size_t i = 0; i < records; ++i) {
    const LogRecord& record = member.log[i];
    const auto applied = contents.apply({record.kind, record.zxid, record.number, record.payload},
                                        {{1, i}, 0}, false);
    CHECK_MSG(applied.has_value(), applied.error().what.c_str());
  }
  return contents;
}

std::vector<LogRecord> EnsembleDriver::transactions(const Member& member, size_t records) {
  storage::LogContents contents = EnsembleDriver::contents(member, records);
  contents.give_up_pending_snapshot();
  std::vector<LogRecord> all;
  if (contents.snapshot()) all = member.generations.at(contents.snapshot()->generation);
  for (size_t i = 0; i < records; ++i) {
    const LogRecord& record = member.log[i];
    if (record.kind == LogRecordKind::kTransaction && contents.survives(record.zxid, {{1, i}, 0})) {
      all.push_back(record);
    }
  }
  return all;
}

void EnsembleDriver::start(int id) {
  Member& member = at(id);
  CHECK(member.replica == nullptr);
  ++member.run;
  member.replica = std::make_unique<Replica>(
      member.config, first_state(), Incarnation(static_cast<uint64_t>(id) * 1'000 + member.run));
  storage::LogContents contents = this->contents(member, member.log.size());
  if (contents.pending_snapshot()) {
    const Zxid before = contents.last_zxid_before_pending();
    member.log.push_back({LogRecordKind::kTruncate, before, 0, {}});
    contents.give_up_pending_snapshot();
  }
  zab::Restored restored = recovery::restored_from(contents);
  restored.promises.accepted_epoch = contents.accepted_epoch();
  restored.promises.current_epoch = contents.current_epoch();
  CHECK(restored.promises.founding.ParseFromString(contents.founding()));
  const std::vector<LogRecord> all = transactions(member, member.log.size());
  Zxid committed = committed_at_start(member.config, all, contents.committed());
  if (contents.snapshot()) committed = std::max(committed, contents.snapshot()->zxid);
  size_t next = 0;
  for (; next < all.size() && all[next].zxid <= committed; ++next) {
    CHECK(member.replica->replay(all[next].zxid, all[next].payload));
  }
  member.replica->prepare(std::move(restored));
  for (; next < all.size(); ++next) {
    member.replica->restore(all[next].zxid, Zxid(static_cast<int64_t>(all[next].number)),
                            all[next].payload);
  }
  member.durable = member.first_of_run = member.log.size();
  member.replica->start(now(id));
  end_turn(id);
  for (int other = 1; other <= size(); ++other) {
    if (other != id && is_up(other) && !cut_[ordered(id, other)]) link(id, other);
  }
}

void EnsembleDriver::start_all() {
  for (int id = 1; id <= size(); ++id) start(id);
}

void EnsembleDriver::crash(int id, Unflushed unflushed) {
  Member& member = at(id);
  member.replica.reset();
  if (unflushed == Unflushed::kLost) member.log.resize(member.durable);
  for (Client& client : clients_) client.closed |= client.member == id;
  for (int other = 1; other <= size(); ++other) {
    if (other != id) unlink(id, other);
  }
}

void EnsembleDriver::wipe(int id) {
  Member& member = at(id);
  CHECK(member.replica == nullptr);
  member.log.clear();
  member.generations.clear();
  ++member.config.instance[1];
  member.config.only_joins = false;
}

void EnsembleDriver::lose_data(int id) {
  wipe(id);
  at(id).config.only_joins = true;
}

void EnsembleDriver::restore(int id, int from) {
  std::vector<LogRecord> tree = transactions(at(from), at(from).durable);
  // A restored tree knows neither the old ensemble's members nor whom it had admitted to vote.
  std::erase_if(tree, [](const LogRecord& record) {
    entry::Entry entry;
    return entry.ParseFromString(record.payload) &&
           (entry.has_admit() || entry.has_configuration());
  });
  CHECK(!tree.empty());
  for (size_t i = 1; i < tree.size(); ++i) {
    tree[i].number = static_cast<uint64_t>(tree[i - 1].zxid.value());
  }
  const Zxid zxid = tree.back().zxid;
  adopt_first_state(id, zxid, limits::kRestoredEpochs);
  at(id).generations[1] = std::move(tree);
}

void EnsembleDriver::forget_last(int id) {
  Member& member = at(id);
  CHECK(member.replica == nullptr);
  const auto last = std::find_if(member.log.rbegin(), member.log.rend(), [](const auto& record) {
    return record.kind == LogRecordKind::kTransaction;
  });
  CHECK(last != member.log.rend());
  member.log.erase(std::next(last).base(), member.log.end());
  member.durable = member.log.size();
}

void EnsembleDriver::append_to_log(int id, LogRecord record) {
  CHECK(!is_up(id));
  at(id).log.push_back(std::move(record));
}

int EnsembleDriver::leader() {
  for (int id = 1; id <= size(); ++id) {
    if (is_up(id) && replica(id).zab().leading() != nullptr && replica(id).serving()) return id;
  }
  return 0;
}

// ---- links ----------------------------------------------------------------------------------

void EnsembleDriver::link(int a, int b) {
  const auto key = ordered(a, b);
  if (links_.contains(key) || !is_up(a) || !is_up(b)) return;
  Link& link = links_[key];
  link.at_a = LinkId(++last_link_);
  link.at_b = LinkId(++last_link_);
  link.heard_us = {{a, now_us_}, {b, now_us_}};
  const auto tell = [&](int to, int from, LinkId id) {
    replica(to).peer_connected(id, at(from).config.self, at(from).config.instance, now(to));
  };
  tell(key.first, key.second, link.at_a);
  end_turn(key.first);
  if (!links_.contains(key)) return;
  tell(key.second, key.first, link.at_b);
  end_turn(key.second);
}

void EnsembleDriver::unlink(int a, int b) {
  const auto key = ordered(a, b);
  const auto found = links_.find(key);
  if (found == links_.end()) return;
  const Link link = found->second;
  links_.erase(found);
  wires_[{a, b}].clear();
  wires_[{b, a}].clear();
  if (is_up(key.first)) {
    replica(key.first).peer_disconnected(link.at_a, now(key.first));
    end_turn(key.first);
  }
  if (is_up(key.second)) {
    replica(key.second).peer_disconnected(link.at_b, now(key.second));
    end_turn(key.second);
  }
}

// As the mesh does after syncLimit. An idle link counts as pinged.
void EnsembleDriver::close_silent_links() {
  std::vector<std::pair<int, int>> silent;
  for (auto& [key, link] : links_) {
    for (auto& [from, heard_us] : link.heard_us) {
      const int to = key.first + key.second - from;
      if (wires_[{from, to}].empty()) heard_us = now_us_;
      if (now_us_ - heard_us > at(to).config.sync_limit_ms * 1000) silent.push_back(key);
    }
  }
  for (const auto& [a, b] : silent) unlink(a, b);
}

void EnsembleDriver::cut(int a, int b) {
  cut_[ordered(a, b)] = true;
  unlink(a, b);
}

void EnsembleDriver::heal(int a, int b) {
  cut_[ordered(a, b)] = false;
  link(a, b);
}

void EnsembleDriver::isolate(int member) {
  for (int other = 1; other <= size(); ++other) {
    if (other != member) cut(member, other);
  }
}

void EnsembleDriver::rejoin(int member) {
  for (int other = 1; other <= size(); ++other) {
    if (other != member) heal(member, other);
  }
}

int EnsembleDriver::peer_of(int member, LinkId id) {
  for (const auto& [key, link] : links_) {
    if (key.first == member && link.at_a == id) return key.second;
    if (key.second == member && link.at_b == id) return key.first;
  }
  return 0;
}

// ---- turns ----------------------------------------------------------------------------------

void EnsembleDriver::tick(int id) {
  replica(id).tick(now(id));
  end_turn(id);
}

void EnsembleDriver::end_turn(int id) {
  Member& member = at(id);
  static_cast<void>(member.replica->resume_long_requests(now(id)));
  Output& output = member.replica->output();
  for (const zab::Append& append : output.append) {
    member.log.push_back({append.kind, append.zxid, append.number, std::string(append.payload)});
  }
  flush_peer_output(id, output);
  member.put_aside += output.keeps_replaced_tree ? 1 : 0;
  member.replica->changes().clear();
  const std::vector<ConnectionId> gone = deliver_to_clients(id, output);
  logins.insert(logins.end(), output.logins.begin(), output.logins.end());
  etcd_answers.insert(etcd_answers.end(), output.etcd.begin(), output.etcd.end());
  const std::vector<zab::HistoryRead> reads = output.reads;
  const std::vector<zab::SnapshotSend> snapshots = output.snapshots;
  const std::vector<zab::PeerClose> closed = output.peers_closed;
  member.replica->finish_turn();
  for (const ConnectionId connection : gone) member.replica->connection_closed(connection);
  const std::string violated = violated_invariant(*member.replica);
  CHECK_MSG(violated.empty(), violated.c_str());
  for (const zab::HistoryRead& read : reads) read_history(id, read);
  for (const zab::SnapshotSend& snapshot : snapshots) send_snapshot(id, snapshot.link);
  for (const zab::PeerClose& one : closed) {
    const int other = peer_of(id, one.link);
    if (other != 0) unlink(id, other);
  }
}

void EnsembleDriver::flush_peer_output(int id, Output& output) {
  for (const zab::PeerSend& send : output.peers) {
    const std::string bytes = send.message.SerializeAsString();
    for (const LinkId link : send.links) {
      const int other = peer_of(id, link);
      if (other != 0) wires_[{id, other}].push_back(bytes);
    }
  }
}

void EnsembleDriver::read_history(int id, const zab::HistoryRead& read) {
  history_reads.push_back(read);
  Member& member = at(id);
  const std::vector<LogRecord> all = transactions(member, member.durable);
  std::vector<zab::HistoryEntry> entries;
  const size_t first =
      all.size() > options_.readable_transactions ? all.size() - options_.readable_transactions : 0;
  const bool gone = first > 0 && all[first - 1].zxid > read.after;
  size_t bytes = 0;
  for (const LogRecord& record : all) {
    if (gone || record.zxid <= read.after || record.zxid > read.through) continue;
    if (bytes > read.max_bytes) break;
    bytes += record.payload.size();
    entries.push_back({record.zxid, Zxid(static_cast<int64_t>(record.number)), record.payload});
  }
  member.replica->history_read(read.link, std::move(entries), gone, now(id));
  end_turn(id);
}

// The tree travels as the transactions that made it.
void EnsembleDriver::send_snapshot(int id, LinkId link) {
  const int other = peer_of(id, link);
  if (other == 0) return;
  const Zxid applied = replica(id).state().applied;
  std::vector<LogRecord> tree = transactions(at(id), at(id).durable);
  std::erase_if(tree, [&](const LogRecord& record) { return record.zxid > applied; });
  Member& receiver = at(other);
  receiver.generations[++receiver.last_generation] = std::move(tree);
  peer::Message begin;
  begin.mutable_snapshot_begin()->set_zxid(applied.value());
  wires_[{id, other}].push_back(begin.SerializeAsString());
  const Snapshot snapshot{link, receiver.last_generation, applied};
  if (at(id).holds_snapshots) {
    at(id).unfinished.push_back(snapshot);
  } else {
    end_snapshot(id, snapshot);
  }
}

void EnsembleDriver::end_snapshot(int id, const Snapshot& snapshot) {
  const int other = peer_of(id, snapshot.link);
  if (other == 0) return;
  peer::Message end;
  end.mutable_snapshot_end()->set_chunks(snapshot.generation);
  wires_[{id, other}].push_back(end.SerializeAsString());
  replica(id).snapshot_sent(snapshot.link, snapshot.zxid, true, now(id));
  end_turn(id);
}

void EnsembleDriver::hold_snapshots(int id, bool hold) {
  at(id).holds_snapshots = hold;
  for (const Snapshot& snapshot : std::exchange(at(id).unfinished, {})) end_snapshot(id, snapshot);
}

bool EnsembleDriver::deliver(int from, int to) {
  std::deque<std::string>& wire = wires_[{from, to}];
  if (wire.empty()) return false;
  peer::Message message;
  CHECK(message.ParseFromString(wire.front()));
  if (filter_ && !filter_(from, to, message)) return false;
  wire.pop_front();
  ++delivered_;
  const auto key = ordered(from, to);
  const auto link = links_.find(key);
  CHECK(link != links_.end());
  link->second.heard_us[from] = now_us_;
  const LinkId id = to == key.first ? link->second.at_a : link->second.at_b;
  bool fine = true;
  if (message.kind_case() == peer::Message::kSnapshotEnd) {
    const uint64_t generation = message.snapshot_end().chunks();
    auto state = std::make_unique<state::State>(first_state());
    state::Effects effects;
    for (const LogRecord& record : at(to).generations.at(generation)) {
      entry::Entry entry;
      CHECK(entry.ParseFromString(record.payload));
      state::evaluate(*state, record.zxid, entry, effects);
    }
    const Zxid zxid = state->applied;
    (void)replica(to).snapshot_received(id, {{zxid, generation, "digest"}, std::move(state)},
                                        now(to));
  } else {
    fine = replica(to).peer_message(id, message, now(to));
  }
  end_turn(to);
  if (fine) return true;
  CHECK_MSG(expects_nonsense_, ("nonsense: " + message.ShortDebugString()).c_str());
  ++nonsense_;
  unlink(from, to);
  return true;
}

void EnsembleDriver::deliver_in_one_turn(int from, int to) {
  const Link& link = links_.at(ordered(from, to));
  for (const std::string& bytes : std::exchange(wires_[{from, to}], {})) {
    peer::Message message;
    CHECK(message.ParseFromString(bytes));
    CHECK(replica(to).peer_message(to < from ? link.at_a : link.at_b, message, now(to)));
  }
  end_turn(to);
}

void EnsembleDriver::flush(int id, size_t count) {
  Member& member = at(id);
  if (member.replica == nullptr || member.durable == member.log.size()) return;
  member.durable += std::min(count, member.log.size() - member.durable);
  member.replica->durable(member.durable - member.first_of_run, now(id));
  end_turn(id);
}

bool EnsembleDriver::step() {
  for (int from = 1; from <= size(); ++from) {
    for (int to = 1; to <= size(); ++to) {
      if (deliver(from, to)) return true;
    }
  }
  for (int id = 1; id <= size(); ++id) {
    Member& member = at(id);
    if (member.replica == nullptr || member.holds_flushes) continue;
    if (member.durable < member.log.size()) {
      flush(id);
      return true;
    }
  }
  return false;
}

void EnsembleDriver::run() {
  for (int steps = 0; step(); ++steps) CHECK_MSG(steps < kStepsMax, "it never comes to rest");
}

void EnsembleDriver::advance(int64_t ms) {
  const int64_t end_us = now_us_ + ms * 1000;
  run();
  while (now_us_ < end_us) {
    now_us_ += kTickUs;
    close_silent_links();
    for (const auto& [key, is_cut] : cut_) {
      if (!is_cut) link(key.first, key.second);
    }
    for (int a = 1; a <= size(); ++a) {
      for (int b = a + 1; b <= size(); ++b) {
        if (!cut_[{a, b}]) link(a, b);
      }
    }
    for (int id = 1; id <= size(); ++id) {
      if (is_up(id)) tick(id);
    }
    run();
  }
}

bool EnsembleDriver::await(const std::function<bool()>& condition, int64_t ms) {
  run();
  for (int64_t waited = 0; waited <= ms; waited += kTickUs / 1000) {
    if (condition()) return true;
    advance(kTickUs / 1000);
  }
  return condition();
}

bool EnsembleDriver::await_agreement(int64_t ms) {
  return await(
      [&] {
        const Replica* first = nullptr;
        for (int id = 1; id <= size(); ++id) {
          if (!is_up(id)) continue;
          if (!replica(id).serving()) return false;
          if (first == nullptr) first = &replica(id);
          if (replica(id).state().applied != first->state().applied) return false;
          if (!(replica(id).state().digest == first->state().digest)) return false;
        }
        return first != nullptr;
      },
      ms);
}

}  // namespace topod::replica
