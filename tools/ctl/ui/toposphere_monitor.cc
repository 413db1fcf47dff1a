#include "tools/ctl/ui/toposphere_monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/config/version.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/checks/locks.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl::ui {

namespace {

constexpr const char* kGlobal = "global";
constexpr auto kRest = std::chrono::milliseconds(500);
constexpr int64_t kHourMs = 3'600'000;

// With these, other commands speak to the same servers.
Json options_of(const GlobalOptions& options) {
  Json words = Json::array();
  for (const auto& [name, value] : selecting_options(options)) {
    words.push_back(name);
    words.push_back(value);
  }
  return words;
}

}  // namespace

Result<std::unique_ptr<ToposphereMonitor>> ToposphereMonitor::start(const Target& target,
                                                                    Board& board, bool can_write) {
  const auto root = TRY(target.root());
  const auto name = TRY(target.context_name());
  std::unique_ptr<ToposphereMonitor> poller(new ToposphereMonitor(target, board, root));
  poller->global_ = TRY(poller->open(kGlobal, root, target.session_options()));
  board.put("hello", {{"type", "hello"},
                      {"sphere", name.empty() ? "toposphere" : name},
                      {"context", name},
                      {"options", options_of(target.options())},
                      {"root", root},
                      {"version", config::topod_version()},
                      {"write", can_write},
                      {"now", poller->began_ms_},
                      {"watching_since", poller->began_ms_}});
  poller->thread_ = std::thread([self = poller.get()] { self->run(); });
  return poller;
}

ToposphereMonitor::ToposphereMonitor(const Target& target, Board& board, std::string root)
    : target_(target),
      board_(board),
      root_(std::move(root)),
      began_ms_(wall_ms()),
      changes_(began_ms_),
      memory_(began_ms_) {}

ToposphereMonitor::~ToposphereMonitor() {
  {
    const std::scoped_lock guard(mutex_);
    is_ended_ = true;
  }
  woken_.notify_all();
  if (thread_.joinable()) thread_.join();
  const auto end = [](const Ensemble& one) {
    one.tree->end();
    one.poller->end();
  };
  for (const auto& [name, cell] : cells_) end(*cell);
  if (global_) end(*global_);
}

Result<std::unique_ptr<ToposphereMonitor::Ensemble>> ToposphereMonitor::open(
    const std::string& name, const std::string& root, Result<client::Options> options) {
  if (!options) return tl::unexpected(options.error());
  auto addresses = client::parse_addresses(options->servers);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  auto made = std::make_unique<Ensemble>();
  made->name = made->queues.ensemble = made->judged.name = name;
  made->addresses = options->servers;
  made->root = root;
  made->poller =
      std::make_unique<MemberPoller>(std::move(*addresses), options->tls, [this] { wake(); });
  made->tree = std::make_shared<TreeCopy>(std::move(*options), root, [this] { wake(); });
  return made;
}

void ToposphereMonitor::wake() {
  {
    const std::scoped_lock guard(mutex_);
    is_due_ = true;
  }
  woken_.notify_all();
}

std::shared_ptr<TreeCopy> ToposphereMonitor::tree(const std::string& ensemble) const {
  const std::scoped_lock guard(mutex_);
  if (ensemble == kGlobal) return global_->tree;
  const auto found = cells_.find(ensemble);
  return found == cells_.end() ? nullptr : found->second->tree;
}

std::optional<MemberPoller::Round> ToposphereMonitor::members(const std::string& ensemble) const {
  const std::scoped_lock guard(mutex_);
  if (ensemble == kGlobal) return global_->poller->last();
  const auto found = cells_.find(ensemble);
  if (found == cells_.end()) return std::nullopt;
  return found->second->poller->last();
}

std::vector<std::string> ToposphereMonitor::ensembles() const {
  const std::scoped_lock guard(mutex_);
  std::vector<std::string> names = {kGlobal};
  for (const auto& [name, cell] : cells_) names.push_back(name);
  return names;
}

// ---- the thread --------------------------------------------------------------------------------

void ToposphereMonitor::run() {
  while (true) {
    {
      std::unique_lock guard(mutex_);
      woken_.wait_for(guard, kRest, [this] { return is_due_ || is_ended_; });
      if (is_ended_) return;
      is_due_ = false;
    }
    if (look_at_global()) {
      follow_cells();
      must_check_ = true;
    }
    bool is_new = look_at_members(*global_) || must_check_;
    for (auto& [name, cell] : cells_) {
      must_check_ = look_at_cell(*cell) || must_check_;
      is_new = look_at_members(*cell) || must_check_ || is_new;
    }
    if (is_new) judge();
  }
}

// Who looks at a part of the tree asks for it again.
void ToposphereMonitor::put_tree(Ensemble& one) {
  if (!one.tree->has_whole_topology() && !std::exchange(one.was_too_large, true)) {
    target_.console().warn(
        one.name + ": " + one.root +
        " is too large to copy, so the page shows only part of its tablets and locks. "
        "Use `topoctl tablets` and `topoctl locks` to see all");
  }
  std::vector<Znode> contenders;
  one.tree->visit([&](const Znode& znode) {
    if (znode.stat.ephemeral_owner != 0 || is_vitess_lock_key(znode)) contenders.push_back(znode);
    return true;
  });
  one.all_queues = find_queues(contenders);
  std::erase_if(one.all_queues,
                [](const Queue& queue) { return queue.kind == Queue::Kind::kGroup; });
  board_.put("tree " + one.name, {{"type", "tree"},
                                  {"ensemble", one.name},
                                  {"version", one.tree_seen},
                                  {"znodes", one.tree->size()}});
}

bool ToposphereMonitor::look_at_global() {
  const uint64_t version = global_->tree->version();
  if (version == global_->tree_seen) return false;
  global_->tree_seen = version;
  put_tree(*global_);
  const std::vector<Znode> znodes = global_->tree->below(root_);
  topology_ = {};
  add_global(topology_, root_, znodes);
  if (const auto registry = global_->tree->find(std::string(kRegistryPath))) {
    bypass_proxies(topology_, parse_registry(registry->data.value_or("")));
  }
  board_.put("keyspaces", keyspaces_message(topology_));
  changes_.take("records", facts_of(topology_), wall_ms());
  return true;
}

// Cells come and go, and may move to other servers.
void ToposphereMonitor::follow_cells() {
  for (const auto& [name, view] : topology_.cells) {
    const auto known = cells_.find(name);
    const bool is_same = known != cells_.end() && known->second->addresses == view.servers &&
                         known->second->root == view.root;
    if (is_same || view.servers.empty() || !view.root.starts_with('/')) continue;
    auto opened = open(name, view.root, target_.session_options(name, view.servers));
    if (!opened) continue;  // validate says what is wrong with its record
    const std::scoped_lock guard(mutex_);
    std::swap(cells_[name], *opened);
  }
  std::vector<std::unique_ptr<Ensemble>> gone;  // they take their time to end
  {
    const std::scoped_lock guard(mutex_);
    for (auto at = cells_.begin(); at != cells_.end();) {
      if (topology_.cells.contains(at->first)) {
        ++at;
        continue;
      }
      for (const char* message : {"tablets ", "ensemble ", "figures ", "figure ", "tree "}) {
        board_.remove(message + at->first);
      }
      gone.push_back(std::move(at->second));
      at = cells_.erase(at);
    }
  }
  Json names = Json::array();
  for (const auto& [name, view] : topology_.cells) names.push_back(name);
  board_.put("cells", {{"type", "cells"}, {"list", std::move(names)}});
}

bool ToposphereMonitor::look_at_cell(Ensemble& cell) {
  const uint64_t version = cell.tree->version();
  if (version == cell.tree_seen) return false;
  cell.tree_seen = version;
  put_tree(cell);
  const std::vector<Znode> znodes = cell.tree->below(cell.root);
  Topology own;
  own.cells[cell.name].root = cell.root;
  add_cell(own, cell.name, znodes);
  cell.view = std::move(own.cells[cell.name]);
  cell.troubles = std::move(own.troubles);
  board_.put("tablets " + cell.name, tablets_message(cell.name, cell.view));
  changes_.take("tablets " + cell.name, facts_of(cell.view), wall_ms());
  return true;
}

void ToposphereMonitor::take_own_queues(Ensemble& one) {
  if (one.tree_seen == 0) return;
  const bool is_first_name =
      one.name == kGlobal ||
      (one.judged.same_as.empty() && one.round_seen != 0 && global_->round_seen != 0);
  std::vector<Queue> queues = one.all_queues;
  std::erase_if(queues, [&](const Queue& queue) {
    if (is_below(queue.path, one.root)) return false;
    return !is_first_name || std::ranges::any_of(topology_.cells, [&](const auto& cell) {
      return cell.second.root != "/" && is_below(queue.path, cell.second.root);
    });
  });
  note_past_holds(one.name, one.queues.queues, queues);
  one.queues.queues = std::move(queues);
  one.poller->want_owners(!one.queues.queues.empty());
  changes_.take("queues " + one.name, facts_of(root_, one.queues), wall_ms());
}

void ToposphereMonitor::note_past_holds(const std::string& ensemble,
                                        const std::vector<Queue>& before,
                                        const std::vector<Queue>& now) {
  const int64_t now_ms = wall_ms();
  const auto holds = [&](const std::string& znode) {
    return std::any_of(now.begin(), now.end(), [&](const Queue& queue) {
      return std::any_of(queue.holders.begin(), queue.holders.end(),
                         [&](const Contender& one) { return one.path == znode; });
    });
  };
  for (const Queue& queue : before) {
    for (const Contender& one : queue.holders) {
      if (holds(one.path)) continue;
      past_holds_[ensemble + queue.path].push_back(
          {one.since_ms, now_ms, one.reason.empty() ? one.who : one.reason});
    }
  }
  for (auto& [path, list] : past_holds_) {
    std::erase_if(list, [&](const PastHold& one) { return one.to_ms < now_ms - kHourMs; });
  }
  std::erase_if(past_holds_, [](const auto& entry) { return entry.second.empty(); });
}

bool ToposphereMonitor::look_at_members(Ensemble& one) {
  MemberPoller::Round round = one.poller->last();
  if (round.number == one.round_seen) return false;
  one.round_seen = round.number;
  const bool was_silent = one.judged.members.silent_since_ms() != 0;
  one.judged.members.take(round.reports, round.at_ms);
  one.judged.members.set_host_names(round.host_names);
  if (was_silent != (one.judged.members.silent_since_ms() != 0)) must_check_ = true;
  one.judged.findings = doctor::as_of_now(doctor::diagnose(
      *round.records, round.reports, {round.at_ms - kRecentMs, round.at_ms}, one.name == kGlobal));
  one.queues.owners = std::move(round.owners);
  if (one.judged.same_as.empty()) {
    changes_.take("members " + one.name, facts_of(one.name, one.judged.members), round.at_ms);
  }
  board_.put("ensemble " + one.name, ensemble_message(one.name, one.root, one.judged.members));
  if (round.records_number != one.records_seen) {
    one.records_seen = round.records_number;
    const bool is_other = one.stats.take(round.reports, *round.records, round.at_ms);
    board_.put("figures " + one.name, one.stats.history(one.name),
               is_other ? Board::For::kEverybody : Board::For::kNewcomers);
    board_.put("figure " + one.name, one.stats.last(one.name));
  }
  return true;
}

Topology ToposphereMonitor::whole_topology() const {
  Topology whole = topology_;
  for (const auto& [name, cell] : cells_) {
    const auto place = whole.cells.find(name);
    if (place == whole.cells.end()) continue;
    CellView& view = place->second;
    view.tablets = cell->view.tablets;
    view.replications = cell->view.replications;
    view.srv_keyspaces = cell->view.srv_keyspaces;
    view.srv_vschema = cell->view.srv_vschema;
    view.unrecorded = cell->view.unrecorded;
    whole.troubles.insert(whole.troubles.end(), cell->troubles.begin(), cell->troubles.end());
    if (cell->tree_seen == 0 || cell->judged.members.silent_since_ms() != 0) {
      const std::string why = cell->tree->why();
      view.unreadable = why.empty() ? "no server is responding" : why;
    }
  }
  return whole;
}

void ToposphereMonitor::judge() {
  std::vector<EnsembleQueues> queues;
  std::vector<JudgedEnsemble> judged;
  const auto add = [&](Ensemble& one) {
    take_own_queues(one);
    queues.push_back(one.queues);
    doctor::check_abandoned_locks(one.queues.queues, one.queues.owners,
                                  one.name == kGlobal ? "" : one.name,
                                  judged.emplace_back(one.judged).findings);
  };
  add(*global_);
  const auto is_heard = [](const Ensemble& one) {
    return one.round_seen != 0 && (one.tree_seen != 0 || !one.tree->why().empty());
  };
  bool is_known = is_heard(*global_);
  Json same_as = Json::object();
  for (const auto& [name, cell] : cells_) {
    const MemberList& members = cell->judged.members;
    const auto first = std::ranges::find_if(judged, [&members](const JudgedEnsemble& one) {
      return one.same_as.empty() && one.members.overlaps(members);
    });
    cell->judged.same_as = first == judged.end() ? "" : first->name;
    if (first != judged.end()) same_as[name] = first->name;
    add(*cell);
    is_known = is_known && is_heard(*cell);
  }
  board_.put("shared", {{"type", "shared"}, {"sameAs", std::move(same_as)}});
  board_.put("queues", queues_message(root_, queues, past_holds_));
  board_.put("events", changes_.message());
  // Half of the answers would look like half of the servers.
  if (!is_known) return;
  if (must_check_ && global_->tree_seen != 0) {
    whole_ = whole_topology();
    records_ = check_topology(whole_);
    must_check_ = false;
  }
  const int64_t now_ms = wall_ms();
  const auto incidents = incidents_of(judged, whole_, records_);
  const bool records_agree = !topology_.keyspaces.empty() && !any_trouble(records_);
  board_.put("findings", memory_.message(incidents, judged, records_agree, now_ms));
}

}  // namespace topod::ctl::ui
