#include "tools/ctl/reports/member.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <future>
#include <set>
#include <utility>

#include <fmt/format.h>
#include "server/config/config.h"
#include "tools/client/core/tls_end.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/local_server.h"

namespace topod::ctl {

namespace {

uint32_t number_in(std::string_view text) {
  uint32_t value = 0;
  std::from_chars(text.begin(), text.end(), value);
  return value;
}

std::string host_and_port(std::string_view peer) {
  // "host:2888:3888" or "[::1]:2888:3888"; of several addresses the first.
  peer = peer.substr(0, peer.find('|'));
  const size_t last = peer.rfind(':');
  return std::string(peer.substr(0, last));
}

// "server.1=host:2888:3888:participant;host:2181;host:2281", the last for TLS.
ConfiguredMember parse_member(uint32_t id, std::string_view value) {
  ConfiguredMember member;
  member.id = id;
  const size_t semicolon = value.find(';');
  if (semicolon != std::string_view::npos) {
    const std::string_view places = value.substr(semicolon + 1);
    const size_t second = std::min(places.find(';'), places.size());
    member.client_address = places.substr(0, second);
    member.secure_address = places.substr(std::min(second + 1, places.size()));
    value = value.substr(0, semicolon);
  }
  member.is_observer = value.ends_with(":observer");
  for (const std::string_view role : {":observer", ":participant"}) {
    if (value.ends_with(role)) value.remove_suffix(role.size());
  }
  member.peer_address = host_and_port(value);
  return member;
}

void read_membership(std::string_view key, std::string_view value,
                     std::map<uint32_t, ConfiguredMember>& members) {
  const size_t dot = key.find('.');
  const std::string_view kind = key.substr(0, dot);
  const uint32_t number = number_in(key.substr(dot + 1));
  if (kind == "server") {
    const ConfiguredMember known = members[number];
    members[number] = parse_member(number, value);
    members[number].cell = known.cell;
  } else if (kind == "cell") {
    members[number].cell = value;
  } else if (kind == "weight") {
    members[number].weight = number_in(value);
  } else if (kind == "group") {
    for (const std::string& id : split<std::string>(value, ':'))
      members[number_in(id)].group = number;
  }
}

// Both servers may be healthy members, so the refusal is no evidence against the data of either.
constexpr const char* kOfOtherEnsemble =
    "check on both machines that each member's name leads to the right machine (`getent hosts "
    "NAME`), and correct DNS or the hosts file. If one member was restored alone, back up both, "
    "and see maintenance.md#rebuilding-a-members-data";

// "Peer 3: waiting (h3:2888: server 3 and server 1 ...: give both ...)". Other failures to connect
// name no server.
std::optional<LinkRefusal> refusal_in(const std::string& line) {
  // Both ends may say this of each other, so the advice cannot name the one that is wrong.
  if (line.find("(it belongs to another ensemble") != std::string::npos) {
    return LinkRefusal{"the two hold the data of different ensembles", kOfOtherEnsemble};
  }
  if (line.find("(it would found an ensemble with other data") != std::string::npos) {
    return LinkRefusal{
        "the two were started with different data",
        "run `topoctl backup FILE` on both, and then restore the same backup on every voter: see "
        "backup-restore.md#restoring-an-ensemble"};
  }
  const size_t why = line.find(": ", line.find(" ("));
  if (why == std::string::npos || !line.ends_with(')')) return std::nullopt;
  const std::string text = line.substr(why + 2, line.size() - why - 3);
  if (text.find("server ") == std::string::npos) return std::nullopt;
  const size_t colon = text.find(": ");
  if (colon == std::string::npos) return LinkRefusal{text, ""};
  // Versions before 0.3.0 advise to empty a data directory.
  const bool is_foreign = text.find(" belongs to ensemble ") < colon;
  return LinkRefusal{text.substr(0, colon), is_foreign ? kOfOtherEnsemble : text.substr(colon + 2)};
}

// The rest of the line, if it starts with the prefix.
std::optional<std::string_view> after(std::string_view prefix, std::string_view line) {
  if (!line.starts_with(prefix)) return std::nullopt;
  return line.substr(prefix.size());
}

int64_t leading_number(std::string_view text) {
  return parse_number(text.substr(0, text.find_first_of(": "))).value_or(0);
}

// The lines that topod adds to ZooKeeper's output of srvr (admin::status_text).
void read_status_line(const std::string& line, MemberReport& report) {
  if (const auto peer = after("Peer ", line)) {
    const bool is_linked = peer->find(": linked") == peer->find(':');
    report.peers.push_back({.id = leading_number(*peer),
                            .is_linked = is_linked,
                            .is_unresolved = line.find("(cannot resolve ") != std::string::npos,
                            .refusal = is_linked ? std::nullopt : refusal_in(line),
                            .line = line});
  } else if (const auto lost = after("Lost ", line)) {
    const auto known = std::ranges::find(report.peers, leading_number(*lost), &PeerReport::id);
    if (known == report.peers.end()) return;
    known->lost_ms_ago = leading_number(lost->substr(lost->find(' ') + 1));
  } else if (const auto silent = after("Silent ", line)) {
    const auto known = std::ranges::find(report.peers, leading_number(*silent), &PeerReport::id);
    if (known != report.peers.end()) known->is_silent = true;
  } else if (const auto own = after("Own data: ", line)) {
    report.own_znodes = leading_number(*own);
  } else if (const auto stalled = after("Stalled WAL: ", line)) {
    report.stalled_wal_ms = leading_number(*stalled);
  } else if (const auto size = after("No room for a snapshot: ", line)) {
    report.rejected_snapshot_bytes = leading_number(*size);
  } else if (line.starts_with("Last refused")) {
    report.last_refused = line;
  }
  report.is_given_up |= line.starts_with("Given up");
  report.is_wal_full |= line.starts_with("Disk full");
  report.awaits_data |= line.starts_with("No data");
  report.voters_differ |= line.starts_with("Not voting");
}

int64_t wall_us() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

void ask_clock(const std::string& text, int64_t sent_us, int64_t received_us,
               MemberReport& report) {
  if (!read_mntr(text, report)) return;
  const auto clock_ms = report.number("wall_clock");
  if (!clock_ms) return;
  const double middle_ms = static_cast<double>(sent_us + received_us) / 2000;
  report.clock_ahead_ms = static_cast<double>(*clock_ms) - middle_ms;
  report.clock_error_ms = static_cast<double>(received_us - sent_us) / 2000 + 1;
}

MemberReport ask(const client::Address& server, const Asking& asking) {
  using std::chrono::steady_clock;
  if (const auto known = asking.unanswered.find(server.text()); known != asking.unanswered.end()) {
    return known->second;
  }
  const auto timeout = std::chrono::milliseconds(asking.timeout_ms);
  MemberReport report;
  report.address = server.text();
  if (server.is_local()) report.socket = report.address;
  const auto began = steady_clock::now();
  const auto srvr = client::four_letter_command(server, "srvr", timeout, asking.tls);
  report.answer_ms = std::chrono::duration<double, std::milli>(steady_clock::now() - began).count();
  if (!srvr) {
    const client::ConnectionError& error = srvr.error();
    report.unreachable = error.text();
    report.is_closed = error.kind == client::ConnectionError::kConnect;
    report.is_timed_out = error.kind == client::ConnectionError::kTimedOut;
    report.is_unresolved = error.step == "resolve";
    report.is_refused = error.kind == client::ConnectionError::kCertificate;
    report.needs_tls = error.kind == client::ConnectionError::kNeedsTls;
    return report;
  }
  if (srvr->empty()) {
    report.unreachable = client::why_unanswered({});
    report.needs_tls = asking.tls == nullptr && !server.is_local();
    return report;
  }
  report.runs = true;
  if (!read_srvr(*srvr, report)) {
    const std::string line(trimmed(srvr->substr(0, srvr->find('\n'))));
    report.unreachable = line.empty() ? client::why_unanswered({}) : line;
    if (report.is_waiting) report.unreachable = "it is running but has no leader";
    if (report.stalled_wal_ms)
      report.unreachable = "it is running, but writes to its WAL have stalled";
    if (report.rejected_snapshot_bytes)
      report.unreachable = "it is running, but its disk has no room for the leader's snapshot";
    if (report.is_wal_full) report.unreachable = "it is running, but its disk is full";
    if (report.awaits_data) {
      report.unreachable =
          "it is empty and has beginsEmpty=false, so it waits for a member with data";
    }
  }
  const int64_t sent_us = wall_us();
  const auto mntr = client::four_letter_word(server, "mntr", timeout, asking.tls);
  if (mntr) ask_clock(*mntr, sent_us, wall_us(), report);
  const auto conf = client::four_letter_word(server, "conf", timeout, asking.tls);
  if (!mntr || !conf) report.query_error = mntr ? "conf: " + conf.error() : "mntr: " + mntr.error();
  if (!conf) return report;
  report.withheld = why_withheld(*conf);
  read_conf(*conf, report);
  return report;
}

std::vector<MemberReport> ask_all(const std::vector<client::Address>& servers,
                                  const Asking& asking) {
  std::vector<std::future<MemberReport>> answers;
  answers.reserve(servers.size());
  for (const client::Address& server : servers) {
    answers.push_back(std::async(std::launch::async, ask, server, asking));
  }
  std::vector<MemberReport> reports;
  reports.reserve(answers.size());
  for (auto& answer : answers) reports.push_back(answer.get());
  return reports;
}

bool has_only_tls_port(const MemberReport& report) {
  const auto port = report.conf.find("clientPort");
  return port != report.conf.end() && port->second == "-1";
}

// A member that did not answer is known by the address that others name for it.
void name_silent_members(std::vector<MemberReport>& reports, bool is_for_tls) {
  for (const MemberReport& report : std::vector<MemberReport>(reports)) {
    for (const ConfiguredMember& member : report.configured) {
      const std::string address = place_of(member, report, is_for_tls).address;
      for (MemberReport& silent : reports) {
        if (!silent.id && silent.address == address) silent.id = member.id;
      }
    }
  }
}

// The registry names a cell's replaced machine until the next `cells sync`.
void drop_former_members(std::vector<MemberReport>& reports) {
  const auto leader = std::ranges::find(reports, "leader", &MemberReport::mode);
  if (leader == reports.end() || leader->configured.size() < kCompleteEnsemble) return;
  std::set<uint32_t> current;
  for (const auto* list : {&leader->configured, &leader->guests}) {
    for (const ConfiguredMember& member : *list) current.insert(member.id);
  }
  std::erase_if(reports, [&](const MemberReport& one) {
    if (one.answers() || one.is_foreign) return false;
    return one.id ? !current.contains(*one.id) : !one.runs;
  });
}

struct Named {
  ConfiguredMember member;
  MemberPlace place;
  bool is_guest = false;
  bool needs_tls = false;  // and topoctl has no certificate
};

// Members and guests that have not been asked, by id.
std::map<uint32_t, Named> unasked_members(const std::vector<MemberReport>& reports,
                                          bool is_for_tls) {
  std::map<uint32_t, Named> unasked;
  for (const MemberReport& report : reports) {
    for (const auto* list : {&report.configured, &report.guests}) {
      for (const ConfiguredMember& member : *list) {
        Named named{member, place_of(member, report, is_for_tls), list == &report.guests};
        if (named.place.address.empty() && !is_for_tls && has_only_tls_port(report)) {
          named.place = place_of(member, report, true);
          named.needs_tls = true;
        }
        const auto known = unasked.emplace(member.id, named).first;
        if (known->second.place.is_guess && !named.place.is_guess) known->second = named;
      }
    }
  }
  for (const MemberReport& report : reports) {
    if (report.id) unasked.erase(*report.id);
  }
  return unasked;
}

// At a guessed address another server may answer: a member that has another port on the
// same host, or one of another ensemble.
bool is_stranger(const MemberReport& report, const Named& named) {
  const ConfiguredMember& expected = named.member;
  if (report.id != expected.id) return report.id.has_value();
  if (named.is_guest) return false;
  return std::none_of(report.configured.begin(), report.configured.end(), [&](const auto& member) {
    return member.peer_address == expected.peer_address;
  });
}

// Servers that each serve alone have the same number.
bool is_one_server(const MemberReport& a, const MemberReport& b) {
  if (!a.id || a.id != b.id || !a.answers() || !b.answers()) return false;
  const auto differ = [&](const char* key) {
    const auto of_a = a.conf.find(key);
    const auto of_b = b.conf.find(key);
    return of_a != a.conf.end() && of_b != b.conf.end() && of_a->second != of_b->second;
  };
  constexpr int64_t kAskedWithinMs = 5'000;
  const int64_t uptime_ms = a.number("uptime").value_or(0);
  const bool began_together =
      std::abs(uptime_ms - b.number("uptime").value_or(uptime_ms)) < kAskedWithinMs;
  return began_together && !differ("dataDir") && !differ("clientPort");
}

MemberReport nowhere(const ConfiguredMember& member) {
  MemberReport report;
  report.address = "server." + std::to_string(member.id);
  report.unreachable = "its client address is unknown: give it with --servers";
  report.is_guess = true;
  return report;
}

MemberReport behind_tls(const MemberPlace& place) {
  MemberReport report;
  report.address = place.address;
  report.unreachable = "it accepts only TLS, and topoctl has no certificate";
  report.needs_tls = true;
  return report;
}

std::vector<MemberReport> ask_unasked(const std::map<uint32_t, Named>& unasked,
                                      const Asking& asking) {
  std::vector<std::future<MemberReport>> answers;
  answers.reserve(unasked.size());
  for (const auto& [id, named] : unasked) {
    answers.push_back(std::async(std::launch::async, [&named = named, asking] {
      const auto parsed = client::parse_addresses(named.place.address);
      if (!parsed || parsed->size() != 1) return nowhere(named.member);
      if (named.needs_tls) return behind_tls(named.place);
      MemberReport report = ask(parsed->front(), asking);
      if (named.place.is_guess && is_stranger(report, named)) return nowhere(named.member);
      report.is_guess = named.place.is_guess;
      return report;
    }));
  }
  std::vector<MemberReport> reports;
  auto answer = answers.begin();
  for (const auto& [id, named] : unasked) {
    reports.push_back((answer++)->get());
    if (!reports.back().id) reports.back().id = id;
  }
  return reports;
}

// What the server of this machine would answer to `conf`, according to its files.
MemberReport report_from_files(const LocalServer& local) {
  const config::Config& settings = *local.settings;
  MemberReport report;
  read_conf("serverId=" + std::to_string(settings.server_id.value()) +
                "\nclientPort=" + std::to_string(settings.client_port) +
                "\nsecureClientPort=" + std::to_string(settings.secure_client_port) + "\n" +
                state::lines_of(local.last_members()),
            report);
  return report;
}

// An operator knows a member by its address, not by the path of its socket.
void use_own_address(MemberReport& report, const MemberReport& teller) {
  if (report.socket.empty() || !report.id) return;
  const auto own = std::ranges::find(teller.configured, *report.id, &ConfiguredMember::id);
  if (own == teller.configured.end()) return;
  const MemberPlace place = place_of(*own, teller, has_only_tls_port(teller));
  if (!place.address.empty()) report.address = place.address;
}

// `reports` has only that of the local server. If it is down or has no quorum, it names nobody.
void ask_by_files(std::vector<MemberReport>& reports, const Asking& asking) {
  MemberReport& own = reports.front();
  own.is_local = true;
  if (!own.configured.empty()) return;
  const MemberReport files = report_from_files(*asking.local);
  if (!own.id) own.id = files.id;
  use_own_address(own, files);
  if (own.answers()) return;
  std::vector<MemberReport> others =
      ask_unasked(unasked_members({files}, asking.tls != nullptr), asking);
  // The files may name members that were removed since.
  const auto current =
      std::ranges::find_if(others, [](const MemberReport& one) { return !one.configured.empty(); });
  const auto members = current == others.end() ? files.configured : current->configured;
  for (MemberReport& other : others) {
    if (std::ranges::count(members, other.id.value_or(0), &ConfiguredMember::id) == 0) continue;
    reports.push_back(std::move(other));
  }
}

}  // namespace

std::optional<int64_t> MemberReport::number(const std::string& mntr_key) const {
  const auto found = mntr.find(mntr_key);
  if (found == mntr.end()) return std::nullopt;
  return parse_number(found->second.substr(0, found->second.find('.')));
}

std::string MemberReport::text(const std::string& mntr_key) const {
  const auto found = mntr.find(mntr_key);
  return found == mntr.end() ? "" : found->second;
}

state::ClusterIdentity MemberReport::cluster() const {
  const std::string name = text("cluster_name");
  const size_t slash = name.find('/');
  if (slash == std::string::npos) return {};
  return {name.substr(0, slash), name.substr(slash + 1), text("cluster_id")};
}

bool MemberReport::has_leader() const {
  return answers() && !mode.empty() && mode != "read-only" && !is_stalled();
}

bool MemberReport::is_unknown() const {
  if (answers() || is_waiting || is_foreign || link == Link::kDown) return false;
  // A member with its id that the others are connected to runs on another machine.
  if (is_local && is_closed) return false;
  return runs || is_guess || is_unresolved || is_refused || needs_tls || link == Link::kUp;
}

bool MemberReport::lists_etcd_clients() const {
  const auto has = [&](const char* part) { return version.find(part) != std::string::npos; };
  return has("-topod-") && !has("-topod-0.1.") && !has("-topod-0.2.");
}

bool MemberReport::has_agreed() const {
  const auto told = conf.find("version");
  return told != conf.end() && told->second != "0";
}

bool is_guest(const std::vector<MemberReport>& reports, const MemberReport& report) {
  return std::any_of(reports.begin(), reports.end(), [&](const MemberReport& leader) {
    return std::any_of(leader.guests.begin(), leader.guests.end(),
                       [&](const ConfiguredMember& guest) { return guest.id == report.id; });
  });
}

bool changes_members(const MemberReport& report) {
  return report.number("members_changing").value_or(0) != 0;
}

std::string why_members_unknown(const std::vector<MemberReport>& reports) {
  const auto hiding = std::ranges::find_if(reports, &MemberReport::hides_members);
  const auto lists_none = [](const MemberReport& one) { return one.configured.empty(); };
  if (hiding == reports.end() || !std::ranges::all_of(reports, lists_none)) return "";
  if (!hiding->query_error.empty()) return hiding->query_error;
  return hiding->withheld.empty() ? "conf was not answered. Add it to 4lw.commands.whitelist"
                                  : hiding->withheld;
}

bool is_short_of_space(const MemberReport& report) {
  return std::min(report.number("data_disk_free_bytes").value_or(kFreeProblemBytes),
                  report.number("log_disk_free_bytes").value_or(kFreeProblemBytes)) <
         kFreeProblemBytes;
}

std::string name_of(const MemberReport& report) {
  if (!report.id) return report.address;
  return "server " + std::to_string(*report.id) + " (" + report.address + ")";
}

bool is_whitelist_refusal(std::string_view answer) {
  return answer.substr(0, answer.find('\n'))
             .find(" is not executed because it is not in the whitelist") != answer.npos;
}

std::string why_withheld(std::string_view answer) {
  if (!is_whitelist_refusal(answer)) return "";
  const std::string_view word = answer.substr(0, answer.find(' '));
  if (answer.find("confined to a prefix") != answer.npos) {
    return fmt::format(
        "{} is not answered for a certificate that is confined to a prefix. Use another "
        "certificate",
        word);
  }
  if (answer.find("without a login") == answer.npos) return "";
  return fmt::format(
      "{0} needs a login, and a four-letter command cannot carry a password. Use a client "
      "certificate that counts as a login, or run topoctl as root on that server's machine, or "
      "append {0} to its 4lw.commands.whitelist",
      word);
}

std::string why_not_executed(std::string_view answer) {
  std::string why = why_withheld(answer);
  if (!why.empty() || !is_whitelist_refusal(answer)) return why;
  return std::string(answer.substr(0, answer.find(' '))) + " is not in its 4lw.commands.whitelist";
}

bool is_not_serving(std::string_view answer) {
  return answer.starts_with("This ZooKeeper instance is not currently serving");
}

bool srvr_lacks_quorum(std::string_view answer) {
  MemberReport report;
  read_srvr(answer, report);
  return report.is_waiting || report.mode == "read-only";
}

bool read_srvr(std::string_view text, MemberReport& report) {
  constexpr std::string_view kVersion = "Zookeeper version: ";
  bool has_mode = false;
  for (const std::string& line : split<std::string>(text, '\n')) {
    if (line.starts_with(kVersion)) {
      report.version = line.substr(kVersion.size(), line.find(',') - kVersion.size());
    } else if (line.starts_with("Mode: ")) {
      report.mode = line.substr(6);
      has_mode = true;
    } else if (line.starts_with("Zxid: ")) {
      report.zxid = Zxid(parse_number(line.substr(6)).value_or(0));
    } else if (is_not_serving(line)) {
      report.is_waiting = true;
    } else {
      read_status_line(line, report);
    }
  }
  return has_mode;
}

bool read_mntr(std::string_view text, MemberReport& report) {
  for (const std::string& line : split<std::string>(text, '\n')) {
    const size_t tab = line.find('\t');
    if (tab == std::string::npos || !line.starts_with("zk_")) continue;
    report.mntr[line.substr(3, tab - 3)] = trimmed(std::string_view(line).substr(tab + 1));
  }
  // Versions before 0.3.0 report zeros for a disk that they could not measure.
  for (const std::string disk : {"log", "data"}) {
    if (report.number(disk + "_disk_total_bytes") != 0) continue;
    report.mntr.erase(disk + "_disk_total_bytes");
    report.mntr.erase(disk + "_disk_free_bytes");
    report.unmeasured_disk = disk;
  }
  // The id is a decimal number only here, for the sake of monitoring agents.
  const auto id = report.mntr.find("ensemble_id");
  if (id != report.mntr.end() && !id->second.starts_with("0x")) {
    int64_t number = 0;
    std::from_chars(id->second.data(), id->second.data() + id->second.size(), number);
    id->second = fmt::format("0x{:016x}", static_cast<uint64_t>(number));
  }
  return !report.mntr.empty();
}

bool read_conf(std::string_view text, MemberReport& report) {
  std::map<uint32_t, ConfiguredMember> members;
  report.guests.clear();
  for (const std::string& line : split<std::string>(text, '\n')) {
    const size_t equals = line.find('=');
    if (equals == std::string::npos) continue;
    const std::string key = line.substr(0, equals);
    const std::string value(trimmed(std::string_view(line).substr(equals + 1)));
    report.conf[key] = value;
    read_membership(key, value, members);
    if (key.starts_with("guest.")) {
      report.guests.push_back(parse_member(number_in(key.substr(key.find('.') + 1)), value));
    }
  }
  std::erase_if(members, [](const auto& entry) { return entry.second.peer_address.empty(); });
  report.configured.clear();
  for (auto& [id, member] : members) report.configured.push_back(std::move(member));
  // mntr has these only for an operator.
  for (const auto& [key, mntr_key] : {std::pair("ensembleId", "ensemble_id"),
                                      {"clusterName", "cluster_name"},
                                      {"clusterId", "cluster_id"},
                                      {"tlsCa", "tls_ca"}}) {
    const auto found = report.conf.find(key);
    if (found != report.conf.end() && !report.mntr.empty()) report.mntr[mntr_key] = found->second;
  }
  if (const auto why = report.conf.find("restartError"); why != report.conf.end()) {
    report.restart_error = why->second;
  }
  const auto id = report.conf.find("serverId");
  if (id != report.conf.end()) report.id = number_in(id->second);
  return id != report.conf.end();
}

MemberPlace place_of(const ConfiguredMember& member, const MemberReport& teller, bool is_for_tls) {
  const auto told = [&](const char* key) {
    const auto found = teller.conf.find(key + std::to_string(member.id));
    return found == teller.conf.end() ? "" : found->second;
  };
  const std::string plain = told("clientAddress.");
  const std::string secure = told("secureClientAddress.");
  if (is_for_tls && !secure.empty()) return {secure, false};
  if (!plain.empty() || !secure.empty()) return {plain, plain.empty()};
  // A current server knows the address of every running member, unless that is an older version.
  const auto peer_report = std::ranges::find(teller.peers, int64_t{member.id}, &PeerReport::id);
  if (teller.conf.contains("ensembleId") && peer_report != teller.peers.end() &&
      !peer_report->is_linked) {
    return {"", true};
  }
  // Both may be spoken at one port, and then there is none for TLS alone.
  const auto secure_port = teller.conf.find("secureClientPort");
  const bool has_secure_port =
      secure_port != teller.conf.end() && parse_number(secure_port->second).value_or(0) > 0;
  const bool is_secure = is_for_tls && (has_secure_port || !member.secure_address.empty());
  const std::string& published_address = is_secure ? member.secure_address : member.client_address;
  const std::string_view published = published_address;
  const size_t colon = published.rfind(':');
  std::string_view host = published.substr(0, colon == std::string_view::npos ? 0 : colon);
  // ZooKeeper publishes where it listens, and that may be everywhere.
  const bool says_host = !host.empty() && host != "0.0.0.0" && host != "[::]";
  if (says_host) return {published_address, false};
  const auto own_port = is_secure ? secure_port : teller.conf.find("clientPort");
  const std::string port = !published.empty() ? std::string(published.substr(colon + 1))
                           : own_port != teller.conf.end() ? own_port->second
                                                           : "";
  const std::string_view peer = member.peer_address;
  host = peer.substr(0, peer.rfind(':'));
  if (host.empty() || parse_number(port).value_or(0) <= 0) return {"", true};
  return {std::string(host) + ":" + port, published.empty()};
}

void compare_links(std::vector<MemberReport>& reports) {
  for (MemberReport& silent : reports) {
    if (!silent.id || silent.runs || silent.answers()) continue;
    for (const MemberReport& report : reports) {
      for (const PeerReport& peer : report.peers) {
        if (peer.id != *silent.id) continue;
        // The leader may well have a link with a member whose name its follower cannot resolve.
        if (peer.is_unresolved && report.has_leader() && report.mode != "leader") continue;
        // One link is enough to know that it runs.
        if (peer.is_linked || silent.link == MemberReport::Link::kUntold) {
          silent.link = peer.is_linked ? MemberReport::Link::kUp : MemberReport::Link::kDown;
        }
      }
    }
  }
}

void mark_foreign_servers(std::vector<MemberReport>& reports,
                          const state::ClusterIdentity& expected, bool is_for_tls) {
  const auto ensemble_of = [](const MemberReport& report) { return report.text("ensemble_id"); };
  // The ensemble with the most members is the real one: a repeated `init` creates one of one.
  const auto weight = [&](const MemberReport& report) {
    return std::pair(std::ranges::count(reports, ensemble_of(report), ensemble_of),
                     report.configured.size());
  };
  MemberReport real;
  for (const MemberReport& report : reports) {
    if (ensemble_of(report).empty() || (!expected.empty() && report.cluster().id != expected.id))
      continue;
    if (real.mntr.empty() || weight(report) > weight(real)) real = report;
  }
  const state::ClusterIdentity right = expected.empty() ? real.cluster() : expected;
  for (MemberReport& report : reports) {
    if (ensemble_of(report).empty() || ensemble_of(report) == ensemble_of(real)) continue;
    const auto member = std::ranges::find(real.configured, report.address, [&](const auto& one) {
      return place_of(one, real, is_for_tls).address;
    });
    // Unrelated servers that the user has listed together are left as they are.
    if (member == real.configured.end() && expected.empty()) continue;
    const state::ClusterIdentity found = report.cluster();
    MemberReport foreign;
    foreign.address = report.address;
    foreign.runs = foreign.is_foreign = true;
    if (member != real.configured.end()) foreign.id = member->id;
    foreign.unreachable =
        "it belongs to " +
        (found.empty() ? "ensemble " + ensemble_of(report) : name_beside(found, right)) +
        ", not to " + (right.empty() ? "ensemble " + ensemble_of(real) : name_beside(right, found));
    report = std::move(foreign);
  }
  // Such a server may have been asked twice, because it did not answer with the member's id.
  std::set<std::string> seen;
  std::erase_if(reports, [&](const MemberReport& report) {
    return report.is_foreign && !seen.insert(report.address).second;
  });
}

std::vector<MemberReport> ask_members(const std::vector<client::Address>& servers,
                                      const Asking& asking) {
  const bool is_for_tls = asking.tls != nullptr;
  std::vector<MemberReport> reports = ask_all(servers, asking);
  for (MemberReport& report : reports) use_own_address(report, report);
  if (asking.local != nullptr && reports.size() == 1) ask_by_files(reports, asking);
  name_silent_members(reports, is_for_tls);
  mark_foreign_servers(reports, asking.expected, is_for_tls);
  // Twice: only a leader knows the guests, and it may be among the first that others name.
  for (int round = 0; round < 2; ++round) {
    for (MemberReport& report : ask_unasked(unasked_members(reports, is_for_tls), asking)) {
      reports.push_back(std::move(report));
    }
    mark_foreign_servers(reports, asking.expected, is_for_tls);
  }
  name_silent_members(reports, is_for_tls);
  if (asking.expected.is_cell()) drop_former_members(reports);
  compare_links(reports);
  std::stable_sort(reports.begin(), reports.end(),
                   [](const auto& a, const auto& b) { return a.id && (!b.id || *a.id < *b.id); });
  // Two of the addresses may be of one server.
  reports.erase(std::unique(reports.begin(), reports.end(), is_one_server), reports.end());
  return reports;
}

zab::Quorum quorum_of(const std::vector<ConfiguredMember>& members) {
  std::vector<zab::Voter> voters;
  for (const ConfiguredMember& member : members) {
    if (!member.is_observer) voters.push_back({ServerId(member.id), member.weight, member.group});
  }
  return zab::Quorum(std::move(voters));
}

}  // namespace topod::ctl
