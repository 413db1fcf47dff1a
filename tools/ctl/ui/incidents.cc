#include "tools/ctl/ui/incidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/cause.h"

namespace topod::ctl::ui {

namespace {

using Severity = Finding::Severity;

// "12:00:00" in a time as text.
constexpr size_t kClock = 11;
constexpr size_t kClockLength = 8;
// Primaries in a lost cell that are named; of more, only the number.
constexpr size_t kNamedMax = 5;

bool is_good(const Finding& finding) { return finding.severity == Severity::kGood; }

std::vector<std::string> doctor_of(const std::string& ensemble) {
  if (ensemble == "global") return {"doctor"};
  return {"--cell", ensemble, "doctor"};
}

bool is_trouble(const Finding& finding) { return finding.severity < Severity::kNote; }

void add_said(const Finding& finding, Incident& incident) {
  incident.said.push_back(finding);
  incident.said.insert(incident.said.end(), finding.with.begin(), finding.with.end());
}

// Null: it is about none, or several.
const Json* member_of(const JudgedEnsemble& one, const Finding& finding) {
  for (const Json& member : one.members.members()) {
    if (finding.servers.size() == 1 && member["id"] == finding.servers.front()) return &member;
  }
  return nullptr;
}

class Grouping {
 public:
  Grouping(const std::vector<JudgedEnsemble>& ensembles, const Topology& topology,
           std::vector<Finding> records)
      : ensembles_(ensembles), topology_(topology), records_(std::move(records)) {
    for (const JudgedEnsemble& one : ensembles_) {
      const auto runs = [](const Json& member) { return member["state"] == "waits"; };
      if (one.members.silent_since_ms() != 0 && std::ranges::none_of(one.members.members(), runs)) {
        silent_.insert(one.name);
      }
    }
  }

  std::vector<Incident> run() {
    for (const JudgedEnsemble& one : ensembles_) {
      if (!silent_.contains(one.name)) continue;
      const auto first = std::ranges::find(incidents_, title_of(one.same_as), &Incident::where);
      if (first == incidents_.end()) {
        add_silent(one);
      } else {
        add_lost_cell(one, *first);
      }
    }
    for (const JudgedEnsemble& one : ensembles_) {
      if (silent_.contains(one.name)) continue;
      for (const Finding& finding : one.findings) {
        const bool is_own = one.same_as.empty() || finding.kind == Cause::kLockAbandoned;
        if (is_own && is_trouble(finding)) add_finding(one, finding);
      }
    }
    for (const Finding& finding : records_) {
      if (is_trouble(finding)) add_record(finding);
    }
    return std::move(incidents_);
  }

 private:
  [[nodiscard]] bool has_vitess() const {
    return ensembles_.size() > 1 || !topology_.keyspaces.empty();
  }
  [[nodiscard]] std::string title_of(const std::string& ensemble) const {
    if (!has_vitess()) return kEnsemble;
    return ensemble == "global" ? "global topology" : "cell " + ensemble;
  }

  // All servers of a cell, or of global: one cause, whatever else is said of it.
  void add_silent(const JudgedEnsemble& one) {
    const size_t count = one.members.members().size();
    Incident incident{Severity::kProblem, title_of(one.name),
                      count == 1 ? "the only server is unavailable"
                                 : fmt::format("all {} servers are unavailable", count)};
    incident.link = "#/servers/" + one.name;
    incident.command = doctor_of(one.name);
    incident.since_ms = one.members.heard_ms() == 0 ? 0 : one.members.silent_since_ms();
    for (const Finding& finding : one.findings) {
      if (is_trouble(finding)) add_said(finding, incident);
    }
    if (!incident.said.empty()) incident.advice = incident.said.front().advice;
    if (one.name != "global") {
      add_lost_cell(one, incident);
    } else if (has_vitess()) {
      incident.parts = {
          "Databases keep serving with their cached topology, but nothing can be reparented or "
          "resharded."};
    }
    incidents_.push_back(std::move(incident));
  }

  void add_lost_cell(const JudgedEnsemble& one, Incident& incident) {
    incident.parts.emplace_back(
        one.members.heard_ms() == 0
            ? "The cell's topology has not been read, so its tablets are unknown."
            : "The cell's topology cannot be read, so the page shows it as of " +
                  time_text_ms(one.members.silent_since_ms()).substr(kClock, kClockLength) + ".");
    std::vector<std::string> primaries;
    for (const auto& [name, keyspace] : topology_.keyspaces) {
      for (const auto& [shard, record] : keyspace.shards) {
        const Json alias = record.value.value("primary_alias", Json::object());
        if (string_of(alias, "cell") == one.name) primaries.push_back(name + "/" + shard);
      }
    }
    if (!primaries.empty()) {
      std::string names;
      for (const std::string& name : primaries) names += (names.empty() ? ": " : ", ") + name;
      incident.parts.push_back(
          fmt::format("{} {} primary in this cell{}.", primaries.size(),
                      primaries.size() == 1 ? "shard has its" : "shards have their",
                      primaries.size() <= kNamedMax ? names : ""));
    }
    incident.parts.emplace_back(
        "MySQL and the vtgates in this cell may still be serving. Only the topology servers are "
        "known to be unavailable.");
    std::erase_if(records_, [&](const Finding& finding) {
      if (finding.unreadable_cell != one.name) return false;
      incident.said.push_back(finding);
      return true;
    });
  }

  void add_finding(const JudgedEnsemble& one, const Finding& finding) {
    const Json* member = member_of(one, finding);
    const bool is_absent = member != nullptr && (*member)["state"] != "serves";
    // A voter of global that stands in a lost cell is lost with it.
    const std::string cell = is_absent && one.name == "global" ? string_of(*member, "cell") : "";
    auto incident = silent_.contains(cell)
                        ? std::ranges::find(incidents_, title_of(cell), &Incident::where)
                        : incidents_.end();
    if (incident == incidents_.end()) {
      const bool is_lock =
          finding.kind == Cause::kLockWait || finding.kind == Cause::kLockAbandoned;
      std::string where = is_absent ? "server " + (*member)["id"].dump() : finding.where;
      if (is_lock) {
        where = "lock on " +
                lock_name(topology_.root,
                          std::string(where.ends_with("/locks") ? parent_of(where) : where));
      } else if (has_vitess()) {
        where = where == kEnsemble ? title_of(one.name) : where + " of " + one.name;
      }
      incident = incidents_.insert(
          incident, {finding.severity, where, finding.what, finding.advice, doctor_of(one.name),
                     is_lock ? "#/locks" : "#/servers/" + one.name});
      incident->id = finding.id();
      incident->since_ms = is_absent && (*member)["since"].is_number()
                               ? (*member)["since"].get<int64_t>()
                               : finding.from_ms;
    }
    add_said(finding, *incident);
    for (const Finding& effect : finding.with) {
      if (effect.where != kEnsemble || effect.is_over) continue;
      incident->parts.push_back("Impact on " +
                                std::string(one.name == "global" && has_vitess() ? "the " : "") +
                                title_of(one.name) + ": " + effect.what + ".");
    }
  }

  // ---- records -----------------------------------------------------------------------------

  // "customer/80-" of what belongs to a shard; else empty.
  [[nodiscard]] std::string shard_of(const std::string& path) const {
    const std::string global = lock_name(topology_.root, std::string(parent_of(path)));
    if (!global.starts_with('/') && global.find('/') != std::string::npos) return global;
    for (const auto& [name, cell] : topology_.cells) {
      for (const auto& [alias, tablet] : cell.tablets) {
        if (tablet.path != path) continue;
        return string_of(tablet.value, "keyspace") + "/" + string_of(tablet.value, "shard");
      }
    }
    return {};
  }

  [[nodiscard]] std::string ensemble_of(const std::string& path) const {
    for (const auto& [name, cell] : topology_.cells) {
      if (is_below(path, cell.root)) return name;
    }
    return "global";
  }

  // What is said of one shard has one cause, as far as anybody can tell.
  void add_record(const Finding& finding) {
    const std::string shard = shard_of(finding.where);
    const std::string where = shard.empty() ? finding.where : shard;
    for (Incident& incident : incidents_) {
      if (shard.empty() || incident.where != where) continue;
      incident.said.push_back(finding);
      return;
    }
    Incident incident{finding.severity, where, finding.what, finding.advice, {"validate"}};
    if (!shard.empty()) {
      incident.link = "#/shards/" + shard;
      incident.said = {finding};
    } else if (where.starts_with('/')) {
      incident.link = "#/tree/" + ensemble_of(where) + where;
    } else {
      incident.link = "#/shards";
    }
    incidents_.push_back(std::move(incident));
  }

  const std::vector<JudgedEnsemble>& ensembles_;
  const Topology& topology_;
  std::vector<Finding> records_;
  std::set<std::string> silent_;
  std::vector<Incident> incidents_;
};

}  // namespace

std::vector<Incident> incidents_of(const std::vector<JudgedEnsemble>& ensembles,
                                   const Topology& topology, const std::vector<Finding>& records) {
  std::vector<Incident> incidents = Grouping(ensembles, topology, records).run();
  std::stable_sort(incidents.begin(), incidents.end(),
                   [](const Incident& a, const Incident& b) { return a.severity < b.severity; });
  return incidents;
}

// ---- for the page ------------------------------------------------------------------------------

Json IncidentMemory::message(const std::vector<Incident>& incidents,
                             const std::vector<JudgedEnsemble>& ensembles, bool records_agree,
                             int64_t now_ms) {
  std::map<std::string, int64_t> seen;
  Json list = Json::array();
  for (const Incident& one : incidents) {
    const std::string key = one.where + "\n" + std::string(one.id.empty() ? one.what : one.id);
    const auto before = first_seen_ms_.find(key);
    const int64_t first = before != first_seen_ms_.end() ? before->second
                          : has_judged_                  ? now_ms
                                                         : began_ms_;
    seen[key] = first;
    Json said = Json::array();
    for (const Finding& finding : one.said) said.push_back({finding.where, finding.what});
    list.push_back({{"severity", name_of(one.severity)},
                    {"id", one.id},
                    {"where", one.where},
                    {"what", one.what},
                    {"advice", one.advice},
                    {"command", one.command},
                    {"link", one.link},
                    {"since", one.since_ms != 0 ? one.since_ms : first},
                    {"exact", one.since_ms != 0 || first != began_ms_},
                    {"parts", one.parts},
                    {"said", std::move(said)}});
  }
  first_seen_ms_ = std::move(seen);
  has_judged_ = true;

  Json good = Json::array();
  for (const JudgedEnsemble& ensemble : ensembles) {
    for (const Finding& finding : ensemble.findings) {
      if (!is_good(finding) || !ensemble.same_as.empty()) continue;
      const bool is_whole = finding.where == kEnsemble;
      good.push_back(
          {ensemble.name + (is_whole ? "" : ", " + finding.where), finding.what, finding.id()});
    }
  }
  if (records_agree) {
    good.push_back(Json::array({"records", "tablets, shards and serving graphs are consistent"}));
  }
  return {{"type", "findings"},
          {"heard", now_ms},
          {"incidents", std::move(list)},
          {"good", std::move(good)}};
}

}  // namespace topod::ctl::ui
