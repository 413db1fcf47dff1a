// Checks the peer connections between the members.
#include <fmt/format.h>

#include <map>
#include <utility>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

// A link that is back within this time was only replaced.
constexpr int64_t kLinkReplacedMs = 1'000;
// A link that falls silent sooner than this after its handshake has never worked properly.
constexpr int64_t kShortLinkMs = 60'000;
// Two such links follow each other within this time.
constexpr int64_t kRelinkedWithinMs = 30'000;

// Both servers may be healthy members, and each says the same of the other. The advice therefore
// cannot name the one that is wrong.
constexpr const char* kOfOtherEnsemble =
    "check on both machines that each member's name leads to the right machine (`getent hosts "
    "NAME`), and correct DNS or the hosts file. If one member was restored alone, back up both, "
    "and see maintenance.md#rebuilding-a-members-data";

// Returns why one end has refused the link, and what to do.
std::pair<std::string, std::string> explain_refusal(const status::Peer& peer) {
  switch (peer.fault()) {
    case status::Peer::OTHER_ENSEMBLE: return {peer.refusal(), kOfOtherEnsemble};
    case status::Peer::FOREIGN_DATA:
      return {"the two hold the data of different ensembles", kOfOtherEnsemble};
    case status::Peer::OTHER_INITIAL_DATA:
      return {"the two were started with different data",
              "run `topoctl backup FILE` on both, and then restore the same backup on every voter: "
              "see backup-restore.md#restoring-an-ensemble"};
    case status::Peer::TLS:
      return {
          peer.refusal(),
          "compare authority.pem, or the ssl.quorum key and trust stores, and the clocks of the "
          "two members"};
    default: return {peer.refusal(), peer.advice()};
  }
}

void check_refused_links(Examination& exam, const MemberReport& report) {
  for (const status::Peer& peer : report.peers() | std::views::filter(has_refused)) {
    const auto [why, remedy] = explain_refusal(peer);
    exam.add(Cause::kMembersRefuse, report,
             {{"member", peer.id()}, {"why", why}, {"remedy", remedy}})
        .servers.push_back(peer.id());
  }
}

// If only one end hears nothing, the other one may just have been paused.
bool is_mutually_silent(const Examination& exam, const MemberReport& report,
                        const status::Peer& peer) {
  return peer.is_silent() && exam.any([&](const MemberReport& other) {
    const status::Peer* back = other.peer(report.id);
    return other.id == peer.id() && back != nullptr && back->is_silent();
  });
}

Finding& add_link(Examination& exam, Cause cause, std::pair<int64_t, int64_t> ends,
                  const Interval& time, Json numbers) {
  const auto [a, b] = std::minmax(ends.first, ends.second);
  Finding& finding = exam.add_past(cause, fmt::format("servers {} and {}", a, b), time.from_ms,
                                   time.to_ms, std::move(numbers));
  finding.servers = {a, b};
  return finding;
}

// Returns whether the link came back because that member started, which is reported by itself.
bool ends_with_start(const Examination& exam, int64_t member, const Interval& lost) {
  return std::ranges::any_of(exam.timelines, [&](const Timeline& timeline) {
    return timeline.record->server == member &&
           std::ranges::any_of(timeline.runs, [&](const Run& run) {
             return run.start != nullptr && run.from_ms >= lost.from_ms &&
                    std::abs(lost.to_ms - run.from_ms) < kRelinkedWithinMs / 3;
           });
  });
}

void check_lost_links(Examination& exam, const Timeline& timeline) {
  const Record& record = *timeline.record;
  for (const auto& [member, intervals] : timeline.unlinked) {
    const bool is_member =
        record.address.empty() || std::ranges::contains(exam.records, member, &Record::server);
    for (Interval interval : intervals) {
      const bool lasts = exam.reaches_end(interval);
      if (!lasts &&
          (interval.length_ms() < kLinkReplacedMs || ends_with_start(exam, member, interval)))
        continue;
      // A guest may go for good.
      if (lasts && !is_member) interval.to_ms = interval.from_ms;
      add_link(exam, Cause::kLinkLostRecorded, {record.server, member}, interval,
               {{"why", interval.why}})
          .is_over = !lasts || !is_member;
    }
  }
}

// Handshakes and pings pass, but then the link falls silent, at least twice in a row. That is how a
// path that drops large packets looks.
void check_unstable_links(Examination& exam, const Record& record) {
  struct Link {
    int64_t made_ms = 0;
    int64_t silenced_ms = 0;  // The previous link was lost to silence at this time.
    int64_t longest_ms = 0;   // No link that was lost to silence has lasted longer.
  };
  std::map<int64_t, Link> links;
  for (const Event& event : record.events) {
    if (event.name == "start") links.clear();
    if (!event.name.starts_with("link.")) continue;
    const int64_t member = event.number("member");
    Link& link = links[member];
    if (event.name == "link.made") {
      link.made_ms = event.at_ms;
      continue;
    }
    const bool fell_silent = silence_before_ms(event).has_value();
    const int64_t before_ms = std::exchange(link.silenced_ms, fell_silent ? event.at_ms : 0);
    const int64_t lasted_ms = event.at_ms - link.made_ms;
    if (!fell_silent || link.made_ms - before_ms > kRelinkedWithinMs ||
        lasted_ms < kLinkReplacedMs || lasted_ms > kShortLinkMs) {
      continue;
    }
    link.longest_ms = std::max(link.longest_ms, lasted_ms);
    add_link(exam, Cause::kLinkUnstable, {record.server, member}, {before_ms, event.at_ms},
             {{"lastedMs", lasted_ms}})
        .is_over = exam.end_ms - event.at_ms > link.longest_ms + kRelinkedWithinMs / 3;
  }
}

void check_recorded_refusals(Examination& exam, const Record& record) {
  for (const Event& event : events_named(record, "member.refused")) {
    const int64_t member = event.number("member");
    // An unknown peer may be anybody who has found the port.
    if (member == 0) continue;
    const auto is_repair = [member](const Event& later) {
      return later.name == "members.changed" ||
             (later.name == "link.made" && later.number("member") == member);
    };
    exam.add_until(Cause::kMembersRefuse, record, event, is_repair,
                   {{"member", member}, {"why", event.word("why")}, {"remedy", ""}})
        .servers.push_back(member);
  }
  for (const Minute& minute : record.minutes) {
    for (const ClientFailure& failure : minute.failures) {
      if (failure.what != "clone") continue;
      Finding& finding =
          exam.add_in(Cause::kServerCloned, record, minute, {{"source", failure.who}});
      finding.where = fmt::format("server {}", failure.server);
      finding.servers = {failure.server};
      const Minute* look = record.look_after(minute);
      finding.is_over =
          look == nullptr || !std::ranges::contains(look->failures, "clone", &ClientFailure::what);
    }
  }
}

}  // namespace

void check_links_of(Examination& exam, const MemberReport& report) {
  check_refused_links(exam, report);
  for (const status::Peer& peer : report.peers()) {
    if (is_linked(peer) ? !is_mutually_silent(exam, report, peer) : has_refused(peer)) continue;
    exam.add(peer.fault() == status::Peer::UNRESOLVED ? Cause::kLinkLostName : Cause::kLinkLost,
             report,
             {{"member", peer.id()},
              {"line", text_of(peer) + (is_linked(peer) ? ", but silent" : "")}})
        .servers.push_back(peer.id());
  }
}

void check_links(Examination& exam) {
  // A member that all others refuse comes first, so that its finding heads theirs.
  for (const MemberReport& report : exam.reports) {
    if (report.is_waiting() && exam.any(&MemberReport::answers)) check_refused_links(exam, report);
  }
  for (const MemberReport& report : exam.reports) {
    const std::string& why = report.machine.address_error;
    if (!why.empty()) {
      exam.add(exam.any(&MemberReport::has_leader) ? Cause::kServerMoved : Cause::kServerMovedAll,
               report, {{"why", why}});
    }
    if (report.answers()) check_links_of(exam, report);
  }
  for (const Timeline& timeline : exam.timelines) {
    check_lost_links(exam, timeline);
    check_unstable_links(exam, *timeline.record);
    check_recorded_refusals(exam, *timeline.record);
  }
}

}  // namespace topod::ctl::doctor
