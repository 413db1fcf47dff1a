#include "tools/ctl/history/events.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <unordered_map>

#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

// An author's changes of one kind form a run until a pause of this length.
constexpr int64_t kRunPauseMs = 5'000;
constexpr size_t kNoEvent = SIZE_MAX;

// A change joins the event of another change that has offered the key which it seeks.
struct EventKey {
  enum Reach : uint8_t {
    kOnce,      // the event is near in time, and has not changed this znode yet
    kRepeated,  // the event is near in time
    kAlways,
  };
  std::string text;
  Reach reach = kOnce;
};

struct EventKeys {
  std::vector<EventKey> sought;  // the best one comes first
  std::vector<std::string> offered;
  bool follows_run = false;  // without a match, the change joins the event of its author's run
  // The change with the highest rank gives its event the title.
  int rank = 0;
  std::string noun;
  std::string verb;

  void share(const std::string& text, EventKey::Reach reach) {
    sought.push_back({text, reach});
    offered.push_back(text);
  }
};

// Derives the keys of one change of a Vitess record.
class RecordKeys {
 public:
  RecordKeys(const PlacedChange& change, const RecordName& name)
      : change_(change),
        name_(name),
        before_(record_in(name.type, change.before.get())),
        after_(record_in(name.type, change.after.get())),
        is_update_(change.before && change.after) {}

  EventKeys run() {
    keys_.follows_run = !is_update_ && !name_.is_rules();
    keys_.noun = name_.noun;
    keys_.verb = !keys_.follows_run ? "changed" : change_.after ? "created" : "deleted";
    for (const auto& [part, text] : changed_parts(name_, before_, after_)) {
      const std::string key = fmt::format("copy {} {}", part, std::hash<std::string>()(text));
      name_.cell.empty() ? keys_.offered.push_back(key) : keys_.sought.push_back({key});
    }
    if (name_.cell.empty()) {
      add_global_keys();
    } else if (name_.type == "Tablet") {
      add_tablet_keys();
    } else if (name_.type == "ShardReplication") {
      add_list_keys();
    } else {
      add_copy_keys();
    }
    return std::move(keys_);
  }

 private:
  enum Rank : uint8_t {
    kOfCell = 1,
    kOfGlobal,
    kOfPrimary,
    kOfTablet,
    kOfShard,
    kOfKeyspace,
    kOfWorkflow
  };

  // The key of the creation or the deletion of a keyspace or a shard.
  [[nodiscard]] std::string life_key(const std::string& id) const {
    return change_.after ? "create " + id + " " + change_.author() : "delete " + id;
  }

  void add_global_keys() {
    keys_.rank = kOfGlobal;
    const bool is_shard = name_.type == "Shard";
    if (!is_update_ && (is_shard || name_.type == "Keyspace")) {
      keys_.rank = is_shard ? kOfShard : kOfKeyspace;
      keys_.offered.push_back(life_key(is_shard ? name_.shard_id() : name_.name));
    }
    const std::string demoted = alias_of(before_, "primary_alias");
    const std::string promoted = alias_of(after_, "primary_alias");
    if (is_update_ && demoted != promoted) {
      keys_.rank = kOfPrimary;
      keys_.verb = promoted.empty() ? "lost its primary" : "reparented to " + promoted;
      keys_.offered = {"demote " + demoted,
                       promoted.empty() ? "drop " + demoted : "promote " + promoted};
    } else if (is_update_ && is_shard) {
      keys_.offered.push_back("serve " + name_.name);
    }
    if (name_.type == "VSchema" || name_.is_rules())
      keys_.offered.push_back("rebuild " + change_.author());
    if (change_.lock) add_lock_keys(*change_.lock);
  }

  void add_lock_keys(const VitessLock& lock) {
    if (!lock.is_of_workflow() && change_.after) return;
    keys_.follows_run = false;
    keys_.share(fmt::format("lock {}", lock.token), EventKey::kAlways);
    // DeleteShards takes one lock after the other.
    if (lock.action == "DeleteShard") {
      keys_.share("shards " + name_.name + " " + change_.author(), EventKey::kOnce);
    }
    if (!lock.is_of_workflow()) return;
    keys_.rank = kOfWorkflow;
    keys_.noun =
        lock.workflow.empty() ? "a workflow" : "workflow " + lock.keyspace + "." + lock.workflow;
    keys_.verb = "ran " + lock.action;
  }

  void add_tablet_keys() {
    const std::string& alias = name_.name;
    keys_.rank = is_update_ ? kOfCell : kOfTablet;
    const bool is_primary = string_of(after_, "type") == "PRIMARY";
    if (!is_update_) {
      keys_.share((change_.after ? "add " : "drop ") + alias, EventKey::kOnce);
      keys_.sought.push_back({life_key(place_of(change_.after ? after_ : before_))});
    } else if (is_primary != (string_of(before_, "type") == "PRIMARY")) {
      keys_.sought.push_back({(is_primary ? "promote " : "demote ") + alias});
    } else if (before_ == after_) {
      keys_.sought.push_back({"tablet " + alias, EventKey::kRepeated});
    }
    keys_.offered.push_back("tablet " + alias);
  }

  void add_list_keys() {
    keys_.rank = kOfCell;
    if (!is_update_) keys_.sought.push_back({life_key(name_.shard_id())});
    if (!change_.after) return;
    std::set<std::string> dropped = listed_tablets(before_);
    for (const std::string& alias : listed_tablets(after_)) {
      if (dropped.erase(alias) == 0) keys_.share("add " + alias, EventKey::kRepeated);
    }
    for (const std::string& alias : dropped) keys_.share("drop " + alias, EventKey::kRepeated);
    if (!dropped.empty()) keys_.share("drops " + change_.author(), EventKey::kRepeated);
  }

  void add_copy_keys() {
    keys_.rank = kOfCell;
    if (!is_update_) keys_.sought.insert(keys_.sought.begin(), {life_key(name_.name)});
    if (is_update_ && changed_fact(name_.type, before_, after_) != nullptr) {
      keys_.sought.push_back({"serve " + name_.name, EventKey::kRepeated});
    }
    if (name_.type == "SrvVSchema" && before_ == after_)
      keys_.sought.push_back({"rebuild " + change_.author()});
    // A rebuild writes the same value into every cell.
    keys_.share(fmt::format("same {} {} {}", name_.noun, change_.author(),
                            std::hash<std::string>()(json_text(after_))),
                EventKey::kOnce);
  }

  const PlacedChange& change_;
  const RecordName& name_;
  const Json before_;
  const Json after_;
  const bool is_update_;
  EventKeys keys_;
};

class Grouping {
 public:
  Grouping(const VitessRoots& roots, const std::vector<PlacedChange>& changes)
      : roots_(roots), changes_(changes), places_(changes.size()) {}

  // The global records come first, because the cells' records seek their keys. A directory joins
  // the event of its child, which is created later and deleted earlier.
  std::vector<HistoryEvent> run() {
    number_changes();
    for (const bool is_global : {true, false}) {
      for (size_t i = 0; i < changes_.size(); ++i) {
        const auto name = roots_.record_at(changes_[i].ensemble, changes_[i].znode().path);
        if (!name || name->type == kLockRecord || name->cell.empty() != is_global) continue;
        place(i, RecordKeys(changes_[i], *name).run());
      }
    }
    for (size_t i = changes_.size(); i-- > 0;) {
      if (places_[i].event != kNoEvent || changes_[i].before) continue;
      const EventKeys keys = plain_keys(i);
      if (find(i, keys.sought.front()) != kNoEvent) place(i, keys);
    }
    for (size_t i = 0; i < changes_.size(); ++i) {
      if (places_[i].event == kNoEvent) place(i, plain_keys(i));
    }
    return events();
  }

 private:
  struct Place {
    size_t event = kNoEvent;
    size_t run = 0;
    size_t in_ensemble = 0;  // the position among the ensemble's changes
    size_t of_author = 0;    // the position among the author's changes in the ensemble
  };
  struct Draft {
    std::set<std::string> znodes;
    size_t records = 0;
    int rank = 0;
    std::set<std::string> nouns;
    std::string verb;
  };

  // A second change of one znode starts a new run, so that each value can be brought back.
  void number_changes() {
    struct AuthorRun {
      size_t count = 0;
      size_t first = 0;
      const PlacedChange* last = nullptr;
      std::set<std::string_view> paths;
    };
    std::map<std::string, AuthorRun> runs;
    std::map<std::string, size_t> counts;
    for (size_t i = 0; i < changes_.size(); ++i) {
      const PlacedChange& change = changes_[i];
      AuthorRun& run = runs[change.ensemble + " " + change.author()];
      const PlacedChange& first = changes_[run.first];
      if (run.last == nullptr || (change.zxid != run.last->zxid &&
                                  (change.at_ms - run.last->at_ms > kRunPauseMs ||
                                   run.paths.contains(change.znode().path) ||
                                   std::string_view(change.operation()) != first.operation() ||
                                   std::string_view(change.via) != first.via))) {
        run.first = i;
        run.paths.clear();
      }
      run.last = &change;
      run.paths.insert(change.znode().path);
      places_[i] = {kNoEvent, run.first, counts[change.ensemble]++, run.count++};
    }
  }

  [[nodiscard]] std::string directory_key(size_t i, std::string_view path) const {
    return fmt::format("in {} {} {}", changes_[i].ensemble, changes_[i].operation(), path);
  }

  [[nodiscard]] EventKeys plain_keys(size_t i) const {
    EventKeys keys;
    keys.sought = {{directory_key(i, changes_[i].znode().path)}};
    keys.follows_run = true;
    return keys;
  }

  [[nodiscard]] std::string znode_key(size_t i) const {
    return changes_[i].ensemble + changes_[i].znode().path;
  }

  // Returns the nearest event that has offered this key.
  [[nodiscard]] size_t find(size_t i, const EventKey& key) const {
    const auto offers = offers_.find(key.text);
    if (offers == offers_.end()) return kNoEvent;
    if (key.reach == EventKey::kAlways) return offers->second.begin()->second;
    const int64_t at_ms = changes_[i].at_ms;
    size_t nearest = kNoEvent;
    int64_t distance_ms = kClockSkewMaxMs;
    for (auto offer = offers->second.lower_bound({at_ms - distance_ms, 0});
         offer != offers->second.end() && offer->first - at_ms <= distance_ms; ++offer) {
      if (key.reach == EventKey::kOnce && drafts_[offer->second].znodes.contains(znode_key(i)))
        continue;
      distance_ms = std::abs(offer->first - at_ms);
      nearest = offer->second;
    }
    return nearest;
  }

  void place(size_t i, EventKeys keys) {
    const PlacedChange& change = changes_[i];
    const std::string transaction = fmt::format("zxid {} {}", change.ensemble, change.zxid.value());
    size_t event = find(i, {transaction, EventKey::kAlways});
    for (const EventKey& key : keys.sought) {
      if (event == kNoEvent) event = find(i, key);
    }
    if (event == kNoEvent && keys.follows_run) {
      event = run_events_.try_emplace(places_[i].run, drafts_.size()).first->second;
    }
    event = std::min(event, drafts_.size());
    if (event == drafts_.size()) drafts_.emplace_back();
    places_[i].event = event;
    Draft& draft = drafts_[event];
    if (draft.znodes.insert(znode_key(i)).second && keys.rank > 0) ++draft.records;
    if (keys.rank > draft.rank) draft.nouns.clear();
    if (keys.rank >= draft.rank) {
      draft.rank = keys.rank;
      draft.nouns.insert(keys.noun);
      draft.verb = keys.verb;
    }
    keys.offered.push_back(transaction);
    if (draft.rank > 0 && !(change.before && change.after)) {
      keys.offered.push_back(directory_key(i, parent_of(change.znode().path)));
    }
    for (const std::string& key : keys.offered) {
      offers_[key].insert({{change.at_ms, event}, {command_start_ms(change), event}});
    }
  }

  // A range ends where a change of another event intervenes. A plain run names its author instead,
  // which keeps its command short beside a busy client.
  void select(HistoryEvent& event, bool is_plain) const {
    std::map<std::string, size_t> next;
    for (const size_t i : event.changes) {
      const PlacedChange& change = changes_[i];
      const size_t position = is_plain ? places_[i].of_author : places_[i].in_ensemble;
      std::vector<ZxidRange>& ranges = event.selection[change.ensemble];
      if (ranges.empty() || next[change.ensemble] != position) ranges.push_back({change.zxid, {}});
      ranges.back().last = change.zxid;
      next[change.ensemble] = position + 1;
    }
    const PlacedChange& first = changes_[event.changes.front()];
    if (!is_plain || first.zxid == changes_[event.changes.back()].zxid) return;
    event.by = first.identities.empty() ? std::vector<std::string>{first.via} : first.identities;
  }

  [[nodiscard]] std::vector<HistoryEvent> events() const {
    std::vector<HistoryEvent> events(drafts_.size());
    for (size_t i = 0; i < changes_.size(); ++i) events[places_[i].event].changes.push_back(i);
    for (size_t i = 0; i < events.size(); ++i) {
      const Draft& draft = drafts_[i];
      select(events[i], draft.rank == 0);
      if (draft.rank == 0) continue;
      const size_t more = draft.nouns.size() - 1;
      events[i].title = fmt::format("{}{} {}: {}, {}", *draft.nouns.begin(),
                                    more > 0 ? fmt::format(" and {} more", more) : "", draft.verb,
                                    count_text(events[i].selection.size(), "ensemble"),
                                    count_text(draft.records, "record"));
    }
    std::ranges::sort(events, {}, [](const HistoryEvent& event) { return event.changes.back(); });
    return events;
  }

  const VitessRoots& roots_;
  const std::vector<PlacedChange>& changes_;
  std::vector<Place> places_;
  std::vector<Draft> drafts_;
  std::map<size_t, size_t> run_events_;
  // The times at which each key was offered, with their events.
  std::unordered_map<std::string, std::set<std::pair<int64_t, size_t>>> offers_;
};

}  // namespace

std::vector<HistoryEvent> group_changes(const VitessRoots& roots,
                                        const std::vector<PlacedChange>& changes) {
  return Grouping(roots, changes).run();
}

int64_t command_start_ms(const PlacedChange& change) {
  const bool deletes = change.lock && change.lock->action.starts_with("Delete");
  return deletes ? std::min(change.lock->since_ms, change.at_ms) : change.at_ms;
}

}  // namespace topod::ctl
