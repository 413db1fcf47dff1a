#include "tools/ctl/ui/changes.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/base/text.h"

namespace topod::ctl::ui {

namespace {

using Kind = Fact::Kind;

constexpr size_t kEventsMax = 40;
// Of the past, when a part is read for the first time.
constexpr size_t kOldMax = 6;

const char* style_of(const Fact& fact) {
  switch (fact.kind) {
    case Kind::kLock: return "lock";
    case Kind::kLeader: return "server";
    case Kind::kServer: return fact.value == "serves" ? "server" : "bad";
    default: return "write";
  }
}

// What is so since a moment, without what was before.
std::string told(const Fact& now) {
  switch (now.kind) {
    case Kind::kPrimary:
      return now.value.empty() ? "has no primary" : "has the primary " + now.value;
    case Kind::kTablet: return "was added as " + now.value;
    case Kind::kVschema: return "has VSchema version " + now.value;
    case Kind::kKeyspace: return now.value == "0" ? "was created" : "was changed";
    case Kind::kRules: return "were changed";
    case Kind::kLock: return "was locked " + now.value;
    case Kind::kServer: return now.value == "serves" ? "is available" : "became unavailable";
    case Kind::kLeader: return "elected " + now.value + " as leader";
  }
  return "";
}

std::string told_after(const Fact& before, const Fact& now) {
  switch (now.kind) {
    case Kind::kPrimary:
    case Kind::kLeader:
      return told(now) + (before.value.empty() ? "" : "; the previous one was " + before.value);
    case Kind::kTablet: return "became " + now.value;
    case Kind::kServer: return now.value == "serves" ? "is available again" : told(now);
    default: return told(now);
  }
}

std::string told_gone(const Fact& fact) {
  switch (fact.kind) {
    case Kind::kPrimary:
    case Kind::kKeyspace:
    case Kind::kTablet: return "was deleted";
    case Kind::kRules: return "were deleted";
    case Kind::kVschema: return "no longer has a VSchema";
    case Kind::kLock: return "is no longer locked " + fact.value;
    default: return "";
  }
}

}  // namespace

// ---- facts -------------------------------------------------------------------------------------

Facts facts_of(const Topology& global) {
  Facts facts;
  for (const auto& [field, record] : global.rules) {
    std::string name = field;
    std::ranges::replace(name, '_', ' ');
    facts[field] = {Kind::kRules, name, std::to_string(record.stat.mzxid), record.stat.mtime_ms};
  }
  for (const auto& [name, keyspace] : global.keyspaces) {
    if (keyspace.keyspace) {
      facts["keyspace " + name] = {Kind::kKeyspace, "keyspace " + name,
                                   std::to_string(keyspace.keyspace->stat.version), 0};
    }
    if (keyspace.vschema) {
      const Stat& stat = keyspace.vschema->stat;
      facts["vschema " + name] = {Kind::kVschema, name, std::to_string(stat.version),
                                  stat.mtime_ms};
    }
    for (const auto& [shard, record] : keyspace.shards) {
      const std::string id = name + "/" + shard;
      facts["primary " + id] = {
          Kind::kPrimary, id, alias_of(record.value, "primary_alias"),
          time_in(record.value, "primary_term_start_time", record.stat.mtime_ms)};
    }
  }
  return facts;
}

Facts facts_of(const CellView& cell) {
  Facts facts;
  for (const auto& [alias, record] : cell.tablets) {
    facts[alias] = {Kind::kTablet, alias, string_of(record.value, "type"), 0};
  }
  return facts;
}

Facts facts_of(const std::string& ensemble, const MemberList& members) {
  Facts facts;
  for (const Json& member : members.members()) {
    const std::string name =
        member["id"].is_number() ? "server " + member["id"].dump() : string_of(member, "address");
    const bool serves = member["state"] == "serves";
    facts[name] = {Kind::kServer, name + " of " + ensemble, serves ? "serves" : "silent", 0};
    if (serves && member["role"] == "leader") {
      facts["leader"] = {Kind::kLeader, ensemble, name, 0};
    }
  }
  return facts;
}

Facts facts_of(std::string_view root, const EnsembleQueues& queues) {
  Facts facts;
  for (const Queue& queue : queues.queues) {
    if (queue.kind == Queue::Kind::kElection || queue.holders.empty()) continue;
    const Contender& holder = queue.holders.front();
    const std::string purpose = holder.reason.empty() ? "" : "for " + holder.reason + " ";
    facts[holder.path] = {Kind::kLock, lock_name(root, queue.named),
                          purpose + "by " + owner_name(holder), holder.since_ms};
  }
  return facts;
}

// ---- changes -----------------------------------------------------------------------------------

Changes::Changes(int64_t now_ms) {
  add({now_ms, "topoctl ui", "started; earlier entries use the timestamps in the records",
       "write"});
}

void Changes::add(Event event) {
  // An application may take its lock many times a second, so only the latest change is kept.
  if (event.where.starts_with('/')) {
    std::erase_if(events_, [&](const Event& one) { return one.where == event.where; });
  }
  const auto later = std::find_if(events_.begin(), events_.end(),
                                  [&](const Event& one) { return one.at_ms <= event.at_ms; });
  events_.insert(later, std::move(event));
  if (events_.size() > kEventsMax) events_.pop_back();
}

void Changes::take(const std::string& part, Facts facts, int64_t now_ms) {
  const auto known = parts_.find(part);
  if (known != parts_.end()) {
    compare(known->second, facts, now_ms);
    known->second = std::move(facts);
    return;
  }
  std::vector<const Fact*> old;
  for (const auto& [name, fact] : facts) {
    if (fact.since_ms > 0 && !fact.value.empty()) old.push_back(&fact);
  }
  const size_t count = std::min(old.size(), kOldMax);
  std::partial_sort(old.begin(), old.begin() + static_cast<std::ptrdiff_t>(count), old.end(),
                    [](const Fact* a, const Fact* b) { return a->since_ms > b->since_ms; });
  old.resize(count);
  for (const Fact* fact : old) add({fact->since_ms, fact->where, told(*fact), style_of(*fact)});
  parts_[part] = std::move(facts);
}

void Changes::compare(const Facts& before, const Facts& now, int64_t now_ms) {
  for (const auto& [name, fact] : before) {
    const std::string gone = now.contains(name) ? "" : told_gone(fact);
    if (!gone.empty()) add({now_ms, fact.where, gone, style_of(fact)});
  }
  for (const auto& [name, fact] : now) {
    const auto old = before.find(name);
    if (old == before.end()) {
      // A server that is heard of for the first time is no news, and neither is its silence.
      if (fact.kind == Kind::kServer) continue;
      add({now_ms, fact.where, told(fact), style_of(fact)});
    } else if (old->second.value != fact.value) {
      add({now_ms, fact.where, told_after(old->second, fact), style_of(fact)});
    }
  }
}

Json Changes::message() const {
  Json list = Json::array();
  for (const Event& event : events_) {
    list.push_back(
        {{"at", event.at_ms}, {"where", event.where}, {"what", event.what}, {"kind", event.kind}});
  }
  return {{"type", "events"}, {"list", std::move(list)}};
}

}  // namespace topod::ctl::ui
