#include "tools/ctl/reports/discovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <set>
#include <utility>

#include "server/config/config.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/local_server.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::ctl {

namespace {

std::vector<MemberReport> ask_all(const std::vector<client::Address>& servers,
                                  const Asking& asking) {
  std::vector<std::future<MemberReport>> answers;
  answers.reserve(servers.size());
  for (const client::Address& server : servers) {
    answers.push_back(std::async(std::launch::async, ask_member, server, asking, UpTo::kConfig));
  }
  std::vector<MemberReport> reports;
  reports.reserve(answers.size());
  for (auto& answer : answers) reports.push_back(answer.get());
  return reports;
}

bool has_only_tls_port(const MemberReport& report) { return report.config().client_port() == -1; }

// A member that did not answer is known by the address that others name for it.
void name_silent_members(std::vector<MemberReport>& reports, bool is_for_tls) {
  for (const MemberReport& report : std::vector<MemberReport>(reports)) {
    for (const status::Member& member : report.members()) {
      const std::string address = place_of(member, report, is_for_tls).address;
      for (MemberReport& silent : reports) {
        if (!silent.id && silent.address == address) silent.id = member.id();
      }
    }
  }
}

// The registry names a cell's replaced machine until the next `cells sync`.
void drop_former_members(std::vector<MemberReport>& reports) {
  const auto leader = std::ranges::find(reports, status::LEADER, &MemberReport::mode);
  if (leader == reports.end() || std::cmp_less(leader->members().size(), kCompleteEnsemble)) return;
  std::set<uint32_t> current;
  for (const auto* list : {&leader->members(), &leader->config().guests()}) {
    for (const status::Member& member : *list) current.insert(member.id());
  }
  std::erase_if(reports, [&](const MemberReport& one) {
    if (one.answers() || one.is_foreign) return false;
    return one.id ? !current.contains(*one.id) : !one.runs;
  });
}

struct Named {
  status::Member member;
  MemberPlace place;
  bool is_guest = false;
  bool needs_tls = false;  // and topoctl has no certificate
};

// Members and guests that have not been asked, by id.
std::map<uint32_t, Named> unasked_members(const std::vector<MemberReport>& reports,
                                          bool is_for_tls) {
  std::map<uint32_t, Named> unasked;
  for (const MemberReport& report : reports) {
    for (const auto* list : {&report.members(), &report.config().guests()}) {
      for (const status::Member& member : *list) {
        Named named{member, place_of(member, report, is_for_tls),
                    list == &report.config().guests()};
        if (named.place.address.empty() && !is_for_tls && has_only_tls_port(report)) {
          named.place = place_of(member, report, true);
          named.needs_tls = true;
        }
        const auto known = unasked.emplace(member.id(), named).first;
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
  if (report.id != named.member.id()) return report.id.has_value();
  return !named.is_guest && !std::ranges::contains(report.members(), named.member.peer_address(),
                                                   &status::Member::peer_address);
}

// Servers that each serve alone have the same number.
bool is_one_server(const MemberReport& a, const MemberReport& b) {
  if (!a.id || a.id != b.id || !a.answers() || !b.answers()) return false;
  constexpr int64_t kAskedWithinMs = 5'000;
  const bool began_together =
      !a.status.has_metrics() || !b.status.has_metrics() ||
      std::abs(a.metrics().uptime() - b.metrics().uptime()) < kAskedWithinMs;
  return began_together && a.config().database_dir() == b.config().database_dir() &&
         a.config().client_port() == b.config().client_port();
}

MemberReport nowhere(const status::Member& member) {
  MemberReport report;
  report.address = "server." + std::to_string(member.id());
  report.unreachable = "its client address is unknown: give it with --servers";
  report.is_guess = true;
  return report;
}

MemberReport behind_tls(const MemberPlace& place) {
  MemberReport report;
  report.address = place.address;
  report.unreachable = "it accepts only TLS, and topoctl has no certificate";
  report.error = {client::ConnectionError::kNeedsTls, report.unreachable};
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
      MemberReport report = ask_member(parsed->front(), asking);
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
  read_conf("clientPort=" + std::to_string(settings.client_port) +
                "\nsecureClientPort=" + std::to_string(settings.secure_client_port) + "\n" +
                state::lines_of(local.last_members()),
            report.status);
  report.id = settings.server_id.value();
  return report;
}

// An operator knows a member by its address, not by the path of its socket.
void use_own_address(MemberReport& report, const MemberReport& teller) {
  if (report.socket.empty() || !report.id) return;
  const auto own = std::ranges::find(teller.members(), *report.id, &status::Member::id);
  if (own == teller.members().end()) return;
  const MemberPlace place = place_of(*own, teller, has_only_tls_port(teller));
  if (!place.address.empty()) report.address = place.address;
}

// `reports` has only that of the local server. If it is down or has no quorum, it names nobody.
void ask_by_files(std::vector<MemberReport>& reports, const Asking& asking) {
  MemberReport& own = reports.front();
  own.is_local = true;
  if (!own.members().empty()) return;
  const MemberReport files = report_from_files(*asking.local);
  if (!own.id) own.id = files.id;
  use_own_address(own, files);
  if (own.answers()) return;
  std::vector<MemberReport> others =
      ask_unasked(unasked_members({files}, asking.tls != nullptr), asking);
  // The files may name members that were removed since.
  const auto current =
      std::ranges::find_if(others, [](const MemberReport& one) { return !one.members().empty(); });
  const MemberEntries members = current == others.end() ? files.members() : current->members();
  for (MemberReport& other : others) {
    if (std::ranges::count(members, other.id.value_or(0), &status::Member::id) == 0) continue;
    reports.push_back(std::move(other));
  }
}

}  // namespace

MemberPlace place_of(const status::Member& member, const MemberReport& teller, bool is_for_tls) {
  const status::Member::ClientAddresses& own = member.published();
  if (is_for_tls && !own.secure().empty()) return {own.secure(), false};
  if (!own.plain().empty() || !own.secure().empty()) return {own.plain(), own.plain().empty()};
  const status::Peer* link = teller.peer(member.id());
  if (teller.has(status::CLIENT_ADDRESSES) && link != nullptr && !is_linked(*link)) {
    return {"", true};
  }
  // One port may take both plain text and TLS, and then there is none for TLS alone.
  const status::Config& config = teller.config();
  const bool is_secure =
      is_for_tls && (config.secure_client_port() > 0 || !member.listed().secure().empty());
  const std::string& listed = is_secure ? member.listed().secure() : member.listed().plain();
  const size_t colon = listed.rfind(':');
  std::string host = listed.substr(0, colon == std::string::npos ? 0 : colon);
  // ZooKeeper lists where it listens, and that may be everywhere.
  if (!host.empty() && host != "0.0.0.0" && host != "[::]") return {listed, false};
  const int64_t port = !listed.empty() ? parse_number(listed.substr(colon + 1)).value_or(0)
                       : is_secure     ? config.secure_client_port()
                                       : config.client_port();
  host = member.peer_address().substr(0, member.peer_address().rfind(':'));
  if (host.empty() || port <= 0) return {"", true};
  return {fmt::format("{}:{}", host, port), listed.empty()};
}

void compare_links(std::vector<MemberReport>& reports) {
  for (MemberReport& silent : reports) {
    if (silent.runs || silent.answers()) continue;
    for (const MemberReport& report : reports) {
      const status::Peer* peer = report.peer(silent.id);
      if (peer == nullptr) continue;
      // The leader may well have a link with a member whose name its follower cannot resolve.
      if (peer->fault() == status::Peer::UNRESOLVED && report.has_leader() && !report.leads())
        continue;
      // One link is enough to know that it runs.
      if (is_linked(*peer) || silent.link == MemberReport::Link::kUntold) {
        silent.link = is_linked(*peer) ? MemberReport::Link::kUp : MemberReport::Link::kDown;
      }
    }
  }
}

void mark_foreign_servers(std::vector<MemberReport>& reports,
                          const state::ClusterIdentity& expected, bool is_for_tls) {
  const auto ensemble_text = [](const MemberReport& report) {
    return fmt::format("ensemble 0x{:016x}", report.ensemble_id());
  };
  // The ensemble with the most members is the real one: a repeated `init` creates one of one.
  const auto weight = [&](const MemberReport& report) {
    return std::pair(std::ranges::count(reports, report.ensemble_id(), &MemberReport::ensemble_id),
                     report.members().size());
  };
  MemberReport real;
  for (const MemberReport& report : reports) {
    if (report.ensemble_id() == 0 || (!expected.empty() && report.cluster().id != expected.id))
      continue;
    if (real.ensemble_id() == 0 || weight(report) > weight(real)) real = report;
  }
  const state::ClusterIdentity right = expected.empty() ? real.cluster() : expected;
  for (MemberReport& report : reports) {
    if (report.ensemble_id() == 0 || report.ensemble_id() == real.ensemble_id()) continue;
    const auto member = std::ranges::find(real.members(), report.address, [&](const auto& one) {
      return place_of(one, real, is_for_tls).address;
    });
    // Unrelated servers that the user has listed together are left as they are.
    if (member == real.members().end() && expected.empty()) continue;
    const state::ClusterIdentity found = report.cluster();
    MemberReport foreign;
    foreign.address = report.address;
    foreign.runs = foreign.is_foreign = true;
    if (member != real.members().end()) foreign.id = member->id();
    foreign.unreachable =
        "it belongs to " + (found.empty() ? ensemble_text(report) : name_beside(found, right)) +
        ", not to " + (right.empty() ? ensemble_text(real) : name_beside(right, found));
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

}  // namespace topod::ctl
