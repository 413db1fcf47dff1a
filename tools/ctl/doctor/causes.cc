#include "tools/ctl/doctor/causes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/members/member.h"

namespace topod::ctl::past {

namespace {

constexpr auto kProblem = Finding::Severity::kProblem;
constexpr auto kWarning = Finding::Severity::kWarning;
constexpr auto kNote = Finding::Severity::kNote;
constexpr auto kGood = Finding::Severity::kGood;

// Who is cut off cannot tell that from the death of the others. So no advice here names a step
// that would found a second ensemble beside them.
constexpr std::string_view kAskTheOthers =
    "the others may be down, or serve where this machine cannot see them: run `topoctl doctor` on "
    "theirs. If they have a leader, mend the network; if they are down, start them";
constexpr std::string_view kRestoreAll =
    "if the data of the others are gone for good, restore the ensemble: stop it, `topoctl backup` "
    "on every member that has its data, `topoctl restore` of the backup with the greatest zxid on "
    "each voter (see its --help); after `topoctl init`, use `topoctl init --from-backup` instead";
constexpr std::string_view kVotersBack =
    "configure the voters that it had; then `topoctl member` changes them. Where it cannot, "
    "restore the ensemble: stop it, `topoctl backup` on every member that has its data, `topoctl "
    "restore` of the backup with the greatest zxid on each voter (see its --help)";
constexpr std::string_view kOwnDisk = "give dataDir, or dataLogDir, a disk of its own";
constexpr std::string_view kMakeSpace =
    "delete data, or make space on the disk: service returns by itself";
constexpr std::string_view kNewCertificate =
    "put a new one into its files: it is read within ten seconds, without a restart";
constexpr std::string_view kNextList =
    "put the CA's next list into its file: it is read within ten seconds, without a restart";
constexpr std::string_view kKeepDamaged =
    "keep its damaged-* folders for a report, and check its memory and its disk";
constexpr std::string_view kWhereGrown = "`topoctl du /` shows where";

// What follows when a member is not there, for whatever reason.
constexpr std::string_view kOfAbsence =
    "server.waits link.lost leader.changed quorum.thin cell.at_risk server.lags requests.slow "
    "sessions.left connections.refused record.short";
constexpr std::string_view kOfNoLeader =
    "server.cut_off server.waits link.lost leader.changed requests.slow sessions.left "
    "connections.refused";
constexpr std::string_view kOfSlowDisk =
    "server.waits leader.changed quorum.thin cell.at_risk server.lags members.far requests.slow";
constexpr std::string_view kOfFullDisk =
    "writes.refused disk.low server.waits leader.changed quorum.thin cell.at_risk server.lags "
    "connections.refused";
constexpr std::string_view kOfRefusal =
    "members.refuse quorum.lost quorum.unseen server.cut_off server.waits link.lost "
    "leader.changed quorum.thin cell.at_risk";
constexpr std::string_view kOfEndedKeys =
    "members.refuse server.cut_off server.waits link.lost quorum.thin "
    "cell.at_risk connections.refused";

constexpr Cause kCauses[] = {
    // ---- whose data they have
    {"server.given_up", kProblem,
     "topoctl member recover has let another ensemble go on in the place of its own",
     "stop it; with an empty data directory it can join that one",
     "members.refuse server.cut_off server.waits link.lost"},
    {"data.own/awaits", kProblem,
     "it has {znodes} znodes from when it was alone, and waits until the other voters of its file "
     "have answered, none with data of its own",
     "start them with empty data directories; doctor compares all that --servers names",
     "quorum.lost quorum.unseen server.cut_off server.waits"},
    {"data.own", kProblem, "it has data of its own, {znodes} znodes, and {other} has {most}",
     "unless these are the ones to keep: stop it, empty its data directory but for myid, and "
     "start it",
     "server.cut_off server.waits"},
    {"data.lost", kProblem,
     "a majority has lost its data: {running} of {members} members run, {withData} with data and "
     "{blank} blank",
     kRestoreAll, "quorum.lost server.waits"},
    {"voters.differ/all", kProblem, "its configured voters are not those that it was founded with",
     kVotersBack, "server.cut_off server.waits"},
    {"voters.differ", kProblem,
     "it does not vote: its configured voters are not those of the ensemble", kVotersBack},
    {"data.damaged", kProblem, "{text}", kKeepDamaged, "server.no_vote server.waits"},
    {"diverged", kProblem, "its data have differed from those of the others",
     "keep its damaged-* folders. If the disk of any member was reverted to a snapshot, they may "
     "hold acknowledged writes that were lost; if not, check its memory and its disk",
     "server.no_vote server.waits"},
    {"diverged/lost", kProblem,
     "acknowledged writes were lost: it had to drop committed entries that the other members no "
     "longer have. They are kept in the newest damaged-N folder of {dataDir}",
     "this server is healthy; the disk of another member was probably reverted to a snapshot. "
     "`topoctl backup --data-dir FOLDER --discard-damaged OUT` saves the kept tree, and `topoctl "
     "diff file:OUT /` shows what differs. Wipe a member's disk, never restore it alone",
     "server.no_vote server.waits"},

    // ---- who is there
    {"cell.silent", kProblem, "none of its {members} servers answers",
     "look whether they run, at their logs, and at the network from here to there",
     "server.silent"},
    {"certificate.ended", kProblem, "the certificate of its {port} port has ended", kNewCertificate,
     kOfEndedKeys},
    {"certificate.ended/recorded", kProblem, "{text} ({port} port)", kNewCertificate, kOfEndedKeys},
    {"revocations.ended", kProblem,
     "a revocation list of its {port} port has ended: all certificates of its CA are refused",
     kNextList, kOfEndedKeys},
    {"members.refuse", kWarning, "it is not connected with server {member}: {why}", "{remedy}",
     kOfRefusal},
    {"quorum.unseen", kProblem,
     "no quorum can be seen from here: {running} of {members} members run, without a leader",
     kAskTheOthers,
     "server.silent server.cut_off server.waits link.lost requests.slow connections.refused"},
    {"start.failed", kProblem, "it could not start: {why}"},
    {"server.died", kProblem, "it ended without being asked to, and began again after {downMs}",
     "the end of its log, or that of the kernel, says why", kOfAbsence},
    {"server.died/fatal", kProblem, "it ended by itself: {why}", "", kOfAbsence},
    {"server.stopped", kNote, "it was stopped, and began again after {downMs}", "", kOfAbsence},
    {"server.stopped/still", kProblem, "it was stopped, and has not begun again", "start it",
     kOfAbsence},
    {"server.restarted/empty", kNote, "it began again with an empty data directory", "",
     "server.no_vote server.waits link.lost leader.changed"},
    {"server.restarted", kNote, "it began again; how it had ended is not recorded", "", kOfAbsence},
    {"server.silent", kProblem, "it does not serve: {why}",
     "look whether it runs, at its log, and at the network between", kOfAbsence},
    {"server.paused", kWarning, "it stood still for {pausedMs}",
     "was the process stopped, the machine frozen or moved, or memory short?",
     "server.cut_off server.waits link.lost leader.changed server.lags requests.slow "
     "sessions.left connections.refused"},
    {"server.unasked", kWarning, "it could not be asked, so how it is is not known: {why}",
     "name it with --servers, or run topoctl where it can be reached"},
    {"server.unasked/refused", kWarning, "it could not be asked, so how it is is not known: {why}",
     "mend the certificate, and ask again"},
    {"server.unasked/linked", kWarning, "it could not be asked, so how it is is not known: {why}",
     "others are linked with it: unless it hangs, run topoctl where it can be reached, or correct "
     "its address with `topoctl member move`"},
    {"server.unasked/mntr", kWarning, "it does not answer mntr, so its health is not known",
     "add mntr to 4lw.commands.whitelist"},

    // ---- clients
    {"client.znodes/filling", kWarning,
     "it added {znodes} znodes, and the data grew by {grownBytes} while the disk filled",
     kWhereGrown, "disk.full writes.refused disk.low quota.near"},
    {"client.znodes", kWarning, "it added {znodes} znodes; there are {all} with them", kWhereGrown},
    {"client.left", kWarning,
     "it went away without closing its session, {perSecond} times a second",
     "it should keep one session: until those expire they cost memory, and their locks stay",
     "connections.refused sessions.left"},
    {"client.sessions", kWarning, "it held {held} of {all} sessions, and {before} before",
     "it may open sessions and not close them: `topoctl four cons` shows them",
     "connections.refused files.short sessions.left"},
    {"client.new", kWarning, "it began {perSecond} sessions a second",
     "it should keep one session: each new one is a write", "connections.refused"},
    {"client.watches", kWarning, "it held {held} of {all} watches, and {before} before",
     "it may leave watches that it does not need; they go with its session"},
    {"client.requests", kWarning,
     "it sent {perSecond} requests a second, mostly {mostly}: {percent} % of those of a server "
     "that was busy for {busyPercent} %",
     "ask whose it is; maxRequestsPerSecondPerAddress holds it back", "requests.slow"},
    {"client.requests/borne", kNote,
     "it sent {perSecond} requests a second, mostly {mostly}: {percent} % of those of a server "
     "that had time to spare"},

    // ---- disks
    {"disk.full", kProblem,
     "it refuses writes, but for deletes: its disk is full, or those of too many members are",
     kMakeSpace, kOfFullDisk},
    {"disk.full/sessions", kProblem,
     "it refuses writes and new sessions: its disk is full, or those of too many members are",
     "make space on the disk: service returns by itself", kOfFullDisk},
    {"disk.full/recorded", kProblem, "its disk was full", kMakeSpace, kOfFullDisk},
    {"disk.slow", kProblem, "its disk was slow: a flush took up to {flushMs}", kOwnDisk,
     kOfSlowDisk},
    {"disk.slow/now", kProblem, "its disk is slow: a flush takes {flushMs}", kOwnDisk, kOfSlowDisk},
    {"disk.slow/mean", kWarning, "its disk takes {flushMs} on average to make a write durable",
     kOwnDisk, kOfSlowDisk},
    {"writes.refused", kProblem,
     "it refuses writes, but for deletes: the disks of too many members are full", kMakeSpace},
    {"disk.low/grave", kProblem, "its {disk} disk has {freeBytes} free of {totalBytes}",
     "free some now: writes are refused when it is full", "quorum.thin cell.at_risk"},
    {"disk.low", kWarning, "its {disk} disk has {freeBytes} free of {totalBytes}",
     "free some, or enlarge it"},

    // ---- leaders and links
    {"members.changed", kNote, "its members became {members}", "", "link.lost leader.changed"},
    {"members.changing", kWarning, "a change of its members is under way",
     "look again; if it stays, start the old and the new members: it takes a majority of both"},
    {"quorum.lost", kProblem, "it had no leader for {noLeaderMs}",
     "a majority of the voters must run and reach each other", kOfNoLeader},
    {"quorum.lost/running", kProblem, "it has no leader, though {running} of {members} members run",
     "an election takes a second, the first start needs all voters. If it lasts, look at their "
     "logs and at the network between their peer ports",
     kOfNoLeader},
    {"quorum.lost/refused", kProblem, "it has no leader, and members refuse each other",
     "mend what is said of their links; their data are as they were", kOfNoLeader},
    {"quorum.lost/nobody", kProblem, "nobody leads: writes wait or are refused",
     "start enough members for a majority", kOfNoLeader},
    {"leaders.several", kProblem, "{leaders} of these servers lead",
     "they belong to different ensembles, or leadership is changing: look again, and correct "
     "--servers"},
    {"server.cut_off", kProblem, "it does not serve: it runs, but has no link with any member",
     "look at the network between it and the peer ports of the others", kOfAbsence},
    {"server.cut_off/recorded", kProblem, "it ran, but had no link with any member for {cutMs}",
     "look at the network between it and the peer ports of the others", kOfAbsence},
    {"server.waits", kProblem, "it does not serve: {why}", "",
     "quorum.thin cell.at_risk connections.refused"},
    {"server.waits/reads", kProblem, "it has no quorum, and serves reads only", "",
     "quorum.thin cell.at_risk connections.refused"},
    {"server.waits/recorded", kWarning, "it ran, but had no leader for {noLeaderMs}: {why}", "",
     "requests.slow connections.refused"},
    {"server.no_vote", kWarning, "it follows, but does not vote yet: its data directory is new",
     "wait before the next member is touched: it votes when it has caught up and a quorum of the "
     "others has admitted it",
     "quorum.thin cell.at_risk"},
    {"link.lost", kWarning, "it is not connected with a member: {line}",
     "look whether that one runs, and at firewalls between their peer ports",
     "link.lost leader.changed"},
    {"link.lost/recorded", kWarning, "they had no link: {why}",
     "look at the network between their peer ports", "leader.changed"},
    {"leader.changed", kWarning, "it became the leader in the place of server {previous}", "",
     "requests.slow connections.refused"},
    {"leader.changed/again", kWarning, "it was elected once more", "",
     "requests.slow connections.refused"},
    {"quorum.thin", kWarning,
     "the loss of one more voter would stop it (any of servers {critical})",
     "bring back those that are down, or add voters", "cell.at_risk"},
    {"cell.at_risk", kWarning,
     "its loss would stop the ensemble now, while other members do not serve", "bring those back"},
    {"server.lags", kWarning, "it is {lag} transactions behind the leader",
     "its disk or the network to it is too slow"},
    {"members.far", kWarning,
     "the others are {agreementMs} away from it: every write waits for that",
     "place a majority of the voters, the leader among them, closer to each other",
     "requests.slow"},

    // ---- what clients feel
    {"requests.slow", kWarning, "{kind} took up to {longestMs}"},
    {"sessions.left", kWarning, "{count} sessions expired",
     "their clients were gone or hung; their locks went with them"},
    {"connections.refused", kWarning, "it refused {count} connections{whose}: {why}"},

    // ---- what would hurt later
    {"clocks.apart/far", kProblem,
     "those of the members are {apartMs} apart{who}: times in locks, records and logs mislead",
     "run NTP or chrony on all of them", "clock.jumped"},
    {"clocks.apart", kWarning,
     "those of the members are {apartMs} apart{who}: times in locks, records and logs mislead",
     "run NTP or chrony on all of them", "clock.jumped"},
    {"clocks.here", kWarning, "the members agree, but this machine's is {apartMs} away",
     "run NTP or chrony here"},
    {"clock.jumped", kWarning, "its clock jumped {direction} by {jumpMs}",
     "let NTP or chrony slew it"},
    {"certificate.ends/today", kProblem, "the certificate of its {port} port ends in {leftMs}",
     kNewCertificate},
    {"certificate.ends", kWarning, "the certificate of its {port} port ends in {days} days",
     kNewCertificate},
    {"certificate.ends/client", kWarning, "its certificate ends at {until}",
     "if it is gone, use --revoke; else give it a new one: topoctl client {$name}"},
    {"ca.retired", kNote,
     "its authority.pem still has a retired CA, which would be trusted again after the restore of "
     "an older backup",
     "run `topoctl rekey --finish` on that server"},
    {"revocations.end", kWarning,
     "a revocation list of its {port} port ends in {leftMs}: then all certificates of its CA are "
     "refused",
     kNextList},
    {"quota.near", kWarning, "{percent} % of a quota there are used",
     "delete data, or raise the quota; to see what uses it: topoctl du {$path}"},
    {"backup.old", kWarning, "its last backup is {ageMs} old; they were made every {everyMs}",
     "look at the log of what makes them. If that has ended on purpose, remove `backup-times` "
     "from its data directory"},
    {"backup.none", kNote, "no member has taken a backup with topoctl",
     "enable the nightly backup on one member (topod-backup@.timer), or run `topoctl backup`"},
    {"zxid.large", kNote,
     "zxids and etcd revisions are above 2^53, so JavaScript and jq round them",
     "read them as strings or 64-bit integers in scripts; other clients are not affected"},
    {"files.short", kWarning, "{open} of its {most} file descriptors are in use",
     "raise the limit of open files, or find who leaks connections: topoctl top"},
    {"file.begins_empty", kWarning, "it would begin empty if it lost its disk",
     "write beginsEmpty=false into its configuration file"},
    {"file.other_members", kProblem,
     "its configuration has other members, addresses, weights, groups or cells than that of the "
     "first one that answers",
     "give all members the same server.N, weight.N, group.N and cell.N, then restart them one "
     "after the other"},
    {"file.other_voters", kWarning,
     "its file names other voters, weights or groups than its data, which count: servers {voters}",
     "members change from featureLevelMax=2 on: write it into every file, keep the lines of these "
     "servers, and restart one after the other. Or undo the edit"},
    {"server.guest", kWarning, "it is served as a guest, and is no member",
     "topoctl member add {$guest} lets it vote; or stop it"},
    {"server.alone", kWarning, "it is one server: if it fails, everything waits for it",
     "three members survive the loss of one, five of two"},
    {"voters.even", kWarning, "{voters} voters survive no more losses than {fewer} would",
     "use an odd number of voters; others may be observers"},
    {"cell.vital", kProblem,
     "the ensemble does not survive its loss: {inCell} of {voters} voters stand in it",
     "spread the voters over at least three cells, so that no cell holds half of them"},
    {"cells.unnamed/all", kWarning,
     "no cell.N says where members stand: it cannot be told whether the ensemble survives the "
     "loss of a cell",
     "{remedy}"},
    {"cells.unnamed", kWarning, "no cell.N for server {homeless}", "{remedy}"},
    {"versions.differ", kWarning, "members run different ones: {versions}", "finish the upgrade"},
    {"sessions.short", kWarning,
     "it grants sessions of {granted} ms at most; Vitess asks for {asked}",
     "raise maxSessionTimeout or tickTime"},

    // ---- what somebody did, and what is not known
    {"config.read", kNote, "it read its configuration again; changed: {changed}"},
    {"keys.renewed", kNote, "it took new keys"},
    {"record.short/none", kNote, "it tells nothing of that time: {why}"},
    {"record.short", kNote, "its record begins only then",
     "what is older may be in {file} there: --record reads that"},
    {"record.short/file", kNote, "its record begins only then"},
    {"record.short/ends", kNote,
     "its record ends then, without a stop: it was killed, or it ran when this was read"},

    // ---- what is well
    {"good.past", kGood, "nothing was wrong in that time, as far as it is recorded"},
    {"good.leader", kGood, "it has a leader"},
    {"good.quorum", kGood, "any {losses} of its {voters} voters may fail now"},
    {"good.cells", kGood, "the ensemble survives the loss of any {losses} of its {cells} cells"},
    {"good.cells/one", kGood,
     "all voters stand in {cell}, as those of a local topology do; a global one would be lost "
     "with that cell"},
    {"good.members", kGood,
     "the ensemble knows its members better than this server's file, which differs in server "
     "{differs}",
     "{remedy}"},
    {"good.beginning", kGood, "it begins empty only if most of its voters lose their disks",
     "beginsEmpty=false in the files of servers {without} rules out even that"},
    {"good.versions", kGood, "all run {version}"},
    {"good.clocks", kGood, "those of the members agree"},
    {"good.disks", kGood, "at least {freeBytes} are free"},
    {"good.latency", kGood, "the members agree within {agreementMs}"},
};

std::string value_text(std::string_view name, const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  if (name.ends_with("Bytes")) return size_text(value.get<uint64_t>());
  if (!name.ends_with("Ms")) return value.dump();
  const auto ms = value.get<double>();
  if (ms < 10) return fmt::format("{:.1f} ms", ms);
  if (ms < 1'000) return fmt::format("{:.0f} ms", ms);
  if (ms < 120'000) return fmt::format("{:.1f} s", ms / 1'000);
  return age_text(static_cast<int64_t>(ms));
}

// {name} is replaced by that value, and {$name} by the same as the argument of a command.
std::string filled(std::string_view pattern, const Json& numbers) {
  std::string text;
  for (size_t open = 0; (open = pattern.find('{')) != std::string_view::npos;) {
    const size_t close = pattern.find('}');
    std::string name(pattern.substr(open + 1, close - open - 1));
    const bool is_argument = name.starts_with('$');
    if (is_argument) name.erase(0, 1);
    CHECK(numbers.contains(name));
    const std::string value = value_text(name, numbers[name]);
    text.append(pattern.substr(0, open)).append(is_argument ? shell_operand(value) : value);
    pattern.remove_prefix(close + 1);
  }
  return text.append(pattern);
}

}  // namespace

std::span<const Cause> all_causes() { return kCauses; }

const Cause& cause_of(std::string_view key) {
  const Cause* found = std::find_if(std::begin(kCauses), std::end(kCauses),
                                    [key](const Cause& cause) { return cause.key == key; });
  CHECK(found != std::end(kCauses));
  return *found;
}

bool explains(const Cause& cause, std::string_view id) {
  for (std::string_view ids = cause.explains; !ids.empty();) {
    const std::string_view first = ids.substr(0, ids.find(' '));
    if (first == id) return true;
    ids.remove_prefix(std::min(first.size() + 1, ids.size()));
  }
  return false;
}

Finding finding_of(std::string_view key, std::string where, Json numbers) {
  const Cause& cause = cause_of(key);
  Finding finding{cause.severity, std::move(where), filled(cause.sentence, numbers),
                  filled(cause.advice, numbers)};
  finding.key = cause.key;
  finding.numbers = std::move(numbers);
  return finding;
}

Finding& Findings::add(std::string_view key, std::string where, Json numbers) {
  return findings_.emplace_back(finding_of(key, std::move(where), std::move(numbers)));
}

Finding& Findings::add(std::string_view key, const MemberReport& member, Json numbers) {
  Finding& finding = add(key, name_of(member), std::move(numbers));
  if (member.id) finding.servers = {*member.id};
  return finding;
}

}  // namespace topod::ctl::past
