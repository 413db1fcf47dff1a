#include "tools/ctl/ui/messages.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::ui {

namespace {

constexpr int64_t kSecondMs = 1'000;

Json or_null(bool is_known, int64_t value) { return is_known ? Json(value) : Json(); }

Json shard_json(const std::string& name, const Record& record) {
  const Json alias = record.value.value("primary_alias", Json::object());
  return {{"name", name},
          {"primary", alias_text(alias)},
          {"cell", string_of(alias, "cell")},
          {"since", time_in(record.value, "primary_term_start_time", record.stat.mtime_ms)},
          {"serving", record.value.value("is_primary_serving", false)},
          {"version", record.stat.version}};
}

Json contender_json(const Contender& one, const Owners& owners) {
  const Owner at = owners.of(one.session);
  return {{"who", one.who.empty() && !at.login.empty() ? at.login : owner_name(one)},
          {"reason", one.reason},
          {"since", one.since_ms},
          {"session", hex_number(one.session)},
          {"client", at.client},
          {"login", at.login},
          {"server", at.server},
          {"state", name_of(owners.state_of(one.session))},
          {"lease", at.lease ? at.lease->text() : ""},
          {"token", hex_number(one.token)},
          {"path", one.path}};
}

// Transactions behind the leader, as the leader counts them.
Json behind(const std::vector<MemberReport>& reports, const MemberReport& member) {
  if (member.leads()) return 0;
  for (const MemberReport& report : reports) {
    if (const auto* learner = report.learner(member.id)) return learner->lag_transactions();
  }
  return Json();
}

Json member_json(const std::vector<MemberReport>& reports, const MemberReport& report,
                 int64_t now_ms) {
  const status::Member* own = entry_of(reports, report.id);
  const status::Metrics& metrics = report.metrics();
  return {
      {"id", report.id ? Json(*report.id) : Json()},
      {"address", report.address},
      {"cell", own == nullptr ? "" : own->cell()},
      {"state", "serves"},
      {"why", ""},
      // To the second: it is computed anew each time.
      {"since", or_null(metrics.has_uptime(), (now_ms - metrics.uptime()) / kSecondMs * kSecondMs)},
      {"role", name_of(report.mode())},
      {"behind", behind(reports, report)},
      {"sessions", or_null(metrics.has_global_sessions(), metrics.global_sessions())},
      {"connections",
       or_null(metrics.has_num_alive_connections(), metrics.num_alive_connections())},
      {"watches", or_null(metrics.has_watch_count(), metrics.watch_count())},
      {"znodes", or_null(metrics.has_znode_count(), metrics.znode_count())},
      {"free", or_null(metrics.has_data_disk_free_bytes(), metrics.data_disk_free_bytes())},
      {"total", or_null(metrics.has_data_disk_total_bytes(), metrics.data_disk_total_bytes())},
      {"version", report.status.version()}};
}

// The time at which the last of the other members lost its link to this one. 0 if none reports it.
int64_t lost_since(const std::vector<MemberReport>& reports, const MemberReport& silent,
                   int64_t now_ms) {
  int64_t since_ms = 0;
  if (!silent.id || silent.link != MemberReport::Link::kDown) return since_ms;
  for (const MemberReport& report : reports) {
    const status::Peer* peer = report.peer(silent.id);
    if (peer == nullptr || !peer->has_lost_ms_ago()) continue;
    since_ms = std::max(since_ms, now_ms - peer->lost_ms_ago());
  }
  return since_ms;
}

}  // namespace

int64_t time_in(const Json& record, const char* field, int64_t otherwise) {
  const auto time = parse_time(string_of(record, field));
  return time ? time->seconds * kSecondMs + time->nanoseconds / 1'000'000 : otherwise;
}

Json keyspaces_message(const Topology& topology) {
  Json list = Json::array();
  for (const auto& [name, keyspace] : topology.keyspaces) {
    Json shards = Json::array();
    for (const auto& [shard, record] : keyspace.shards) shards.push_back(shard_json(shard, record));
    const std::string durability =
        keyspace.keyspace ? string_of(keyspace.keyspace->value, "durability_policy") : "";
    list.push_back({{"name", name},
                    {"durability", durability.empty() ? "none" : durability},
                    {"shards", std::move(shards)}});
  }
  return {{"type", "keyspaces"}, {"list", std::move(list)}};
}

Json tablets_message(const std::string& name, const CellView& cell) {
  Json list = Json::array();
  for (const auto& [alias, record] : cell.tablets) {
    const Json own = record.value.value("alias", Json::object());
    list.push_back({{"alias", alias},
                    {"uid", own.value("uid", 0U)},
                    {"cell", name},
                    {"keyspace", string_of(record.value, "keyspace")},
                    {"shard", string_of(record.value, "shard")},
                    {"type", string_of(record.value, "type")},
                    {"host", string_of(record.value, "hostname")}});
  }
  return {{"type", "tablets"},
          {"cell", name},
          {"list", std::move(list)},
          {"traffic", traffic_of(cell)}};
}

std::string lock_name(std::string_view root, const std::string& path) {
  const std::string workflows = join_path(root, "internal/named_locks");
  if (is_below(path, workflows)) return "workflow " + path.substr(workflows.size() + 1);
  const std::string keyspaces = join_path(root, "keyspaces");
  if (!is_below(path, keyspaces)) return path;
  std::string name = path.substr(keyspaces.size() + 1);
  constexpr std::string_view kShards = "/shards/";
  const size_t at = name.find(kShards);
  return at == std::string::npos ? name : name.replace(at, kShards.size(), "/");
}

std::string owner_name(const Contender& one) {
  if (!one.who.empty()) return one.who;
  return one.session == 0 ? "an unnamed client" : "session " + hex_number(one.session);
}

Json queues_message(std::string_view root, const std::vector<EnsembleQueues>& all,
                    const std::map<std::string, std::vector<PastHold>>& past) {
  Json list = Json::array();
  for (const EnsembleQueues& one : all) {
    for (const Queue& queue : one.queues) {
      Json json = {{"kind", name_of(queue.kind)},
                   {"ensemble", one.ensemble},
                   {"path", queue.named},
                   {"name", one.ensemble == "global" ? lock_name(root, queue.named) : queue.named},
                   {"holders", Json::array()},
                   {"waiters", Json::array()},
                   {"past", Json::array()}};
      for (const Contender& who : queue.holders) {
        json["holders"].push_back(contender_json(who, one.owners));
      }
      for (const Contender& who : queue.waiters) {
        json["waiters"].push_back(contender_json(who, one.owners));
      }
      const auto before = past.find(one.ensemble + queue.path);
      for (const PastHold& hold : before == past.end() ? std::vector<PastHold>() : before->second) {
        json["past"].push_back({{"from", hold.from_ms}, {"to", hold.to_ms}, {"what", hold.what}});
      }
      list.push_back(std::move(json));
    }
  }
  return {{"type", "queues"}, {"list", std::move(list)}};
}

// ---- members -----------------------------------------------------------------------------------

const Json* MemberList::known(const MemberReport& report) const {
  for (const Json& member : members_) {
    const bool is_same =
        report.id ? member["id"] == *report.id : string_of(member, "address") == report.address;
    if (is_same) return &member;
  }
  return nullptr;
}

bool MemberList::overlaps(const MemberList& other) const {
  return std::ranges::any_of(members_, [&](const Json& ours) {
    const std::string address = string_of(ours, "address");
    // "server.3" stands for a member whose address is unknown.
    return address.find_first_of(":/") != std::string::npos &&
           std::ranges::any_of(other.members_, [&](const Json& theirs) {
             return string_of(theirs, "address") == address;
           });
  });
}

void MemberList::take(const std::vector<MemberReport>& reports, int64_t now_ms) {
  const bool is_silent = std::none_of(reports.begin(), reports.end(),
                                      [](const MemberReport& one) { return one.answers(); });
  if (!is_silent) heard_ms_ = now_ms;
  if (!is_silent) silent_since_ms_ = 0;
  if (is_silent && silent_since_ms_ == 0) silent_since_ms_ = now_ms;

  std::vector<Json> members;
  for (const MemberReport& report : reports) {
    Json member = member_json(reports, report, now_ms);
    const Json* before = known(report);
    if (!report.cluster().empty()) deployment_ = report.cluster().deployment;
    if (report.answers() && !report.id && before != nullptr) {
      // It ended before it had told everything.
      member["id"] = (*before)["id"];
      member["cell"] = (*before)["cell"];
    }
    if (!report.answers()) {
      const bool was_silent = before != nullptr && (*before)["state"] != "serves";
      const int64_t lost_ms = lost_since(reports, report, now_ms);
      // Who was silent when we came may have been so for long.
      Json since = was_silent ? (*before)["since"] : Json();
      if (since.is_null() && lost_ms != 0) since = lost_ms;
      if (since.is_null() && before != nullptr && !was_silent) since = now_ms;
      if (before != nullptr) member = *before;
      member["state"] = report.is_unknown() ? "unknown" : report.runs ? "waits" : "silent";
      member["why"] = report.unreachable;
      member["since"] = since;
    }
    members.push_back(std::move(member));
  }
  // When nobody is left to tell who the others are, we still know.
  const bool is_told = std::any_of(reports.begin(), reports.end(),
                                   [](const MemberReport& one) { return !one.members().empty(); });
  for (Json& before : members_) {
    const bool is_there = std::any_of(members.begin(), members.end(), [&](const Json& member) {
      return member["id"] == before["id"] || member["address"] == before["address"];
    });
    if (is_there || is_told) continue;
    if (is_silent) {
      if (before["state"] == "serves") before["since"] = now_ms;
      before["state"] = "silent";
    }
    members.push_back(std::move(before));
  }
  std::stable_sort(members.begin(), members.end(), [](const Json& a, const Json& b) {
    return a["id"].is_number() && (!b["id"].is_number() || a["id"] < b["id"]);
  });
  members_ = std::move(members);
}

void MemberList::set_host_names(const std::map<std::string, std::string>& names) {
  for (Json& member : members_) {
    const auto name = names.find(string_of(member, "address"));
    if (name != names.end()) member["hostName"] = name->second;
  }
}

Json ensemble_message(const std::string& name, const std::string& root, const MemberList& list) {
  const auto told = [](int64_t ms) { return ms == 0 ? Json() : Json(ms); };
  return {{"type", "ensemble"},
          {"name", name},
          {"deployment", list.deployment()},
          {"root", root},
          {"heard", told(list.heard_ms())},
          {"lost", told(list.silent_since_ms())},
          {"members", list.members()}};
}

}  // namespace topod::ctl::ui
