// Checks that the members agree in their membership, versions and settings.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <set>

#include "proto/base/address.h"

#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

constexpr int64_t kSessionTimeoutOfVitessMs = 30'000;

// A member's own entry may have a wildcard in place of the host that the others know.
bool is_same_peer(const std::string& one, const std::string& other) {
  const auto is_wildcard = [](std::string_view text) {
    return is_any_address(take_host(text).value_or(""));
  };
  const auto port_of = [](const std::string& text) { return text.substr(text.rfind(':') + 1); };
  return one == other ||
         ((is_wildcard(one) || is_wildcard(other)) && port_of(one) == port_of(other));
}

// Client addresses may differ between the files.
bool is_same_member(const status::Member& a, const status::Member& b) {
  return a.id() == b.id() && is_same_peer(a.peer_address(), b.peer_address()) &&
         a.is_observer() == b.is_observer() && a.weight() == b.weight() && a.group() == b.group() &&
         a.cell() == b.cell();
}

// A file only adds members by itself. Whatever else it says may as well be out of date.
std::string how_to_follow_file(const status::Config::FileDifferences& file) {
  std::vector<std::string> commands;
  const auto add = [&](const char* command, const auto& ids, const std::string& value = "") {
    if (ids.empty()) return;
    commands.push_back(
        fmt::format("topoctl member {} {}{}", command, fmt::join(ids, value + " "), value));
  };
  add("add", file.added());
  add("promote", file.voters());
  add("demote", file.observers());
  add("remove", file.missing());
  add("move", file.moved(), "=VALUE_IN_THE_FILE");
  return commands.empty() ? "" : fmt::format("if the file is right: {}", fmt::join(commands, "; "));
}

void check_membership(Examination& exam) {
  if (exam.any(&MemberReport::changes_members)) exam.add(Cause::kMembersChanging, kEnsemble);
  if (exam.any(&MemberReport::is_taken_over)) exam.add(Cause::kTakeoverUnfinished, kEnsemble);
  std::vector<uint32_t> without_setting;
  for (const MemberReport& report : exam.reports) {
    const status::Config& config = report.config();
    // A stored membership reaches all members, if not in the same moment.
    if (report.answers() && report.status.has_config() && !config.is_stored() &&
        !std::ranges::equal(config.members(), exam.members, is_same_member)) {
      exam.add(Cause::kFileOtherMembers, report);
    }
    for (const status::Member& guest : config.guests()) {
      exam.add(Cause::kServerGuest, fmt::format("server {}", guest.id()), {{"guest", guest.id()}})
          .servers = {guest.id()};
    }
    if (!config.voters_in_data().empty()) {
      exam.add(Cause::kFileOtherVoters, report,
               {{"voters", fmt::to_string(fmt::join(config.voters_in_data(), ","))}});
    }
    if (!config.file().all().empty()) {
      exam.add(Cause::kGoodMembers, report,
               {{"differs", fmt::to_string(fmt::join(config.file().all(), ","))},
                {"remedy", how_to_follow_file(config.file())}});
    }
    if (config.begins_empty()) exam.add(Cause::kFileBeginsEmpty, report);
    if (!config.has_begins_empty() && config.is_stored() && report.has(status::BEGINS_EMPTY)) {
      without_setting.push_back(config.server_id());
    }
  }
  if (without_setting.empty() || exam.is_alone()) return;
  exam.add(Cause::kGoodBeginning, kEnsemble, {{"without", servers_text(without_setting)}});
}

void check_versions(Examination& exam) {
  std::map<std::string, std::vector<std::string>> by_version;
  for (const MemberReport& report : exam.reports) {
    if (report.status.has_version()) by_version[report.status.version()].push_back(report.address);
  }
  std::string list;
  for (const auto& [version, addresses] : by_version) {
    list +=
        fmt::format("{}{} on {}", list.empty() ? "" : "; ", version, fmt::join(addresses, ", "));
  }
  if (by_version.size() == 1) {
    exam.add(Cause::kGoodVersions, "versions", {{"version", by_version.begin()->first}});
  } else if (by_version.size() > 1) {
    exam.add(Cause::kVersionsDiffer, "versions", {{"versions", list}});
  }
}

void compare_setting(Examination& exam, const std::vector<const status::Config*>& configs,
                     const std::string& name) {
  std::map<std::string, std::vector<int64_t>> by_value;
  for (const status::Config* config : configs) {
    const auto own = std::ranges::find(config->settings(), name, &status::Config::Setting::name);
    by_value[own == config->settings().end() ? "the default" : own->value()].push_back(
        config->server_id());
  }
  if (by_value.size() < 2) return;
  std::string values;
  for (const auto& [value, ids] : by_value) {
    values +=
        fmt::format("{}{} on server {}", values.empty() ? "" : "; ", value, fmt::join(ids, ", "));
  }
  const auto rarest =
      std::ranges::min_element(by_value, {}, [](const auto& one) { return one.second.size(); });
  exam.add(Cause::kSettingsDiffer, kEnsemble, {{"setting", name}, {"values", values}}).servers =
      rarest->second;
}

// The servers that have no ensemble id are too old to list their settings.
void check_shared_settings(Examination& exam) {
  std::vector<const status::Config*> configs;
  std::set<std::string> names;
  uint64_t ensemble = 0;
  for (const MemberReport& report : exam.reports) {
    if (!report.status.has_config() || report.ensemble_id() == 0) continue;
    if (ensemble == 0) ensemble = report.ensemble_id();
    if (report.ensemble_id() != ensemble) continue;
    configs.push_back(&report.config());
    for (const auto& setting : report.config().settings()) names.insert(setting.name());
  }
  for (const std::string& name : names) compare_setting(exam, configs, name);
}

void check_session_timeouts(Examination& exam) {
  int64_t least_ms = kSessionTimeoutOfVitessMs;
  for (const MemberReport& report : exam.reports) {
    if (!report.config().has_max_session_timeout_ms()) continue;
    least_ms = std::min(least_ms, report.config().max_session_timeout_ms());
  }
  if (least_ms == kSessionTimeoutOfVitessMs) return;
  exam.add(Cause::kSessionsShort, kEnsemble,
           {{"granted", least_ms}, {"asked", kSessionTimeoutOfVitessMs}});
}

}  // namespace

void check_settings(Examination& exam) {
  check_membership(exam);
  check_versions(exam);
  check_shared_settings(exam);
  check_session_timeouts(exam);
  for (const Record& record : exam.records) {
    for (const Event& event : record.events) {
      if (event.name == "config.read" && event.word("changed") != "nothing") {
        exam.add_at(Cause::kConfigRead, record, event, {{"changed", event.word("changed")}});
      } else if (event.name == "members.changed") {
        exam.add_past(Cause::kMembersChanged, kEnsemble, event.at_ms, event.at_ms,
                      {{"members", event.word("members")}});
      }
    }
  }
}

}  // namespace topod::ctl::doctor
