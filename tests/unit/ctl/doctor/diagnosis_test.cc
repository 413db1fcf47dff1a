// What members say, read; and what doctor concludes from it.
#include "tools/ctl/doctor/diagnosis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "tests/unit/ctl/reports/reports.h"
#include "tools/ctl/doctor/causes.h"

namespace topod::ctl {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

std::vector<std::string> goods(const std::vector<MemberReport>& reports) {
  std::vector<std::string> texts;
  for (const Finding& finding : diagnose(reports, true)) {
    if (finding.severity == Finding::Severity::kGood) {
      texts.push_back(finding.where + ": " + finding.what);
    }
  }
  return texts;
}

std::vector<std::string> troubles(const std::vector<MemberReport>& reports, bool is_global = true) {
  std::vector<std::string> texts;
  for (const Finding& finding : diagnose(reports, is_global)) {
    if (finding.severity != Finding::Severity::kGood) {
      texts.push_back(std::string(name_of(finding.severity)) + " " + finding.where + ": " +
                      finding.what);
    }
  }
  return texts;
}

void set_conf(std::vector<MemberReport>& reports, const std::string& cells,
              const std::string& more = "") {
  for (MemberReport& report : reports) {
    read_conf("maxSessionTimeout=60000\nserverId=" + std::to_string(*report.id) + "\n" + cells +
                  "server.1=h1:2888:3888:participant\nserver.2=h2:2888:3888:participant\n"
                  "server.3=h3:2888:3888:participant\n" +
                  more,
              report);
  }
}

// The first one leads.
std::vector<MemberReport> agreed_ensemble(const std::string& more) {
  std::vector<MemberReport> reports = healthy();
  for (MemberReport& report : reports) {
    read_conf((report.id == 1U ? more : "") + "serverId=" + std::to_string(*report.id) +
                  "\ncell.1=a\ncell.2=b\ncell.3=c\nmembership: \n"
                  "server.1=h1:2888:3888:participant;h1:2181\n"
                  "server.2=h2:2888:3888:participant;h2:2181\n"
                  "server.3=h3:2888:3888:participant;h3:2181\nversion=1f",
              report);
  }
  return reports;
}

TEST(Diagnosis, AWildcardInAMembersOwnEntryIsNoDifference) {
  std::vector<MemberReport> reports = healthy();
  set_conf(reports, "cell.1=a\ncell.2=b\ncell.3=c\n");
  entry_at(reports[0], 0).set_peer_address("0.0.0.0:2888");
  entry_at(reports[1], 1).set_peer_address("[::]:2888");
  EXPECT_THAT(troubles(reports), IsEmpty());
  entry_at(reports[2], 2).set_peer_address("0.0.0.0:2889");
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("configured members, addresses")));
}

TEST(Diagnosis, GuestsAndChangesUnderWayAreTold) {
  EXPECT_THAT(troubles(agreed_ensemble("")), IsEmpty());
  EXPECT_THAT(troubles(agreed_ensemble("guest.4=h4:2888:3888:observer;h4:2181\n")),
              Contains(HasSubstr("server 4: the server replicates the data but is not a member")));
  std::vector<MemberReport> reports = agreed_ensemble("");
  read_mntr("zk_members_changing\t1\n", reports[2]);
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("a membership change is in progress")));
}

TEST(Diagnosis, AFileThatDiffersFromTheAgreedMembersIsNoTrouble) {
  const auto reports = agreed_ensemble("differsInFile=4,5\n");
  EXPECT_THAT(troubles(reports), IsEmpty());
  EXPECT_THAT(goods(reports), Contains(HasSubstr("which differs for server 4,5")));
}

TEST(Diagnosis, AFileThatNamesNobodyElseWouldBeginAnEmptyTreeOnANewDisk) {
  EXPECT_THAT(troubles(agreed_ensemble("beginsEmpty=true\n")),
              Contains(HasSubstr("would start with an empty tree if it lost its disk")));
}

TEST(MemberReport, IsReadFromTheWordsOfAServer) {
  const MemberReport report = healthy()[1];
  EXPECT_EQ(report.status.version(), "3.9.4-topod-0.1.0");
  EXPECT_EQ(report.mode(), status::FOLLOWER);
  EXPECT_EQ(report.zxid(), Zxid(0x10000000007));
  EXPECT_EQ(report.id, 2U);
  ASSERT_EQ(report.members().size(), 3);
  EXPECT_EQ(report.members()[2].peer_address(), "h3:2888");
  EXPECT_EQ(report.members()[2].listed().plain(), "h3:2181");
  EXPECT_EQ(report.members()[2].cell(), "c");
}

TEST(Doctor, FindsNothingWrongWithAHealthyEnsemble) {
  EXPECT_THAT(troubles(healthy()), IsEmpty());
  EXPECT_FALSE(any_trouble(diagnose(healthy(), true)));
}

TEST(Doctor, TellsOfCertificatesThatEndSoon) {
  auto reports = healthy();
  const std::string key = "zk_tls_certificate_expiry_seconds_";
  read_mntr(key + "client\t604800\n" + key + "quorum\t2592000\n", reports[0]);
  read_mntr(key + "client\t-5\n", reports[1]);
  EXPECT_THAT(
      troubles(reports),
      testing::ElementsAre(
          "warning server 1 (h1:2181): the certificate of the client port expires in 7 days",
          "problem server 2 (h2:2181): the certificate of the client port has expired"));
}

TEST(Doctor, AdvisesARekeyWhenTheBuiltInCaExpires) {
  auto reports = healthy();
  const auto with_days_left = [&](int64_t days) {
    status::Metrics& metrics = *reports[0].status.mutable_metrics();
    metrics.set_tls_old_cas(0);
    metrics.clear_certificates();
    status::Metrics::Certificate& port = *metrics.add_certificates();
    port.set_left_s(days * 86'400);
    port.set_ca_left_s(days * 86'400);
    return troubles(reports);
  };
  EXPECT_THAT(with_days_left(90), testing::IsEmpty());
  EXPECT_THAT(with_days_left(7),
              testing::ElementsAre("warning the ensemble: the CA expires in 7 days"));
  EXPECT_THAT(with_days_left(-1), testing::ElementsAre("problem the ensemble: the CA has expired"));
  const auto found = doctor::diagnose({}, reports, {}, false);
  EXPECT_THAT(found.front().advice, testing::HasSubstr("topoctl rekey"));
}

TEST(Doctor, AdvisesAMoveOnAnotherMemberOnlyIfThereIsALeader) {
  auto reports = healthy();
  reports[1].machine.address_error = "it is not an address of this machine";
  const auto advice = [&] {
    const auto found = diagnose(reports, false);
    return std::ranges::find(found, "server.moved", &Finding::id)->advice;
  };
  EXPECT_THAT(advice(), testing::HasSubstr("on another member"));
  for (MemberReport& report : reports) report.status.set_mode(status::NOT_SERVING);
  EXPECT_THAT(advice(), testing::HasSubstr("in every member's file"));
}

TEST(Doctor, TellsOfAnOldCheckpointAndOfAFullMemoryMap) {
  auto reports = healthy();
  reports[0].status.mutable_metrics()->set_checkpoint_age_ms(61'000);
  reports[1].status.mutable_metrics()->set_store_used_bytes(900 << 20);
  reports[1].status.mutable_metrics()->set_store_map_bytes(1 << 30);
  EXPECT_THAT(troubles(reports), testing::UnorderedElementsAre(testing::HasSubstr("no checkpoint"),
                                                               testing::HasSubstr("memory map")));
}

TEST(Doctor, TellsOfRevocationListsThatAreNotReplacedInTime) {
  auto reports = healthy();
  const auto expire = [&](size_t member, const std::string& left_s) {
    read_mntr("zk_tls_revocation_list_expiry_seconds_client\t" + left_s +
                  "\nzk_tls_revocation_list_lifetime_seconds_client\t86400\n",
              reports[member]);
  };
  expire(0, "7200");
  expire(1, "-5");
  expire(2, "9000");
  EXPECT_THAT(troubles(reports),
              testing::ElementsAre(
                  "warning server 1 (h1:2181): a revocation list of the client port expires in 2h",
                  "problem server 2 (h2:2181): a revocation list of the client port has expired: "
                  "all certificates from its CA are refused"));
}

TEST(Doctor, SaysThatACellHoldsTooManyVoters) {
  auto reports = healthy();
  set_conf(reports, "cell.1=a\ncell.2=a\ncell.3=b\n");
  EXPECT_THAT(
      troubles(reports),
      Contains(HasSubstr("problem cell a: losing this cell loses quorum: it holds 2 of 3 voters")));
  // A cell's own ensemble stands in that cell.
  EXPECT_THAT(troubles(reports, false), IsEmpty());
}

TEST(Doctor, FindsNothingWrongWithALocalTopologyInItsCell) {
  auto reports = healthy();
  set_conf(reports, "cell.1=zone1\ncell.2=zone1\ncell.3=zone1\n");
  EXPECT_THAT(troubles(reports), IsEmpty());
  EXPECT_THAT(goods(reports), Contains(HasSubstr("cells: all voters are in zone1")));
}

// `count` members, each in a cell of its own; the first `up` of them serve.
std::vector<MemberReport> members(uint32_t count, uint32_t up) {
  std::string conf = "maxSessionTimeout=60000\n";
  for (uint32_t id = 1; id <= count; ++id) {
    const std::string text = std::to_string(id);
    conf += "cell." + text + "=c" + text + "\nserver." + text + "=h" + text + ":2888:3888\n";
  }
  std::vector<MemberReport> reports(count);
  for (uint32_t id = 1; id <= count; ++id) {
    MemberReport& report = reports[id - 1];
    read_conf(conf + "serverId=" + std::to_string(id) + "\n", report);
    read_srvr(id == 1 ? "Mode: leader\n" : "Mode: follower\n", report);
    if (id > up) report.unreachable = "connect: refused";
  }
  return reports;
}

TEST(Doctor, CountsHowManyVotersAndCellsMayFail) {
  const auto says = [](uint32_t count, uint32_t up, const std::string& text) {
    EXPECT_THAT(goods(members(count, up)), Contains(HasSubstr(text)));
  };
  says(3, 3, "any one of the 3 voters may fail now");
  says(5, 5, "any two of the 5 voters may fail now");
  says(5, 4, "any one of the 5 voters may fail now");
  says(7, 7, "any three of the 7 voters may fail now");
  says(5, 5, "survives the loss of any two of its 5 cells");
}

TEST(Doctor, SaysThatCellsAreNotConfigured) {
  auto reports = healthy();
  set_conf(reports, "");
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("doctor cannot check")));
  EXPECT_FALSE(any_trouble(diagnose(reports, true)));
}

TEST(Doctor, TakesWeightsAndGroupsIntoAccount) {
  auto reports = healthy();
  // The heavy one decides alone: its cell's loss is everybody's.
  set_conf(reports, "cell.1=a\ncell.2=b\ncell.3=c\n", "group.1=1:2:3\nweight.1=5\n");
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("problem cell a: ")));
  EXPECT_THAT(troubles(reports), Not(Contains(HasSubstr("problem cell b: "))));
}

TEST(Doctor, SaysWhoIsDownAndThatNoMoreMayFail) {
  auto reports = healthy();
  reports[2] = MemberReport();
  reports[2].id = 3;
  reports[2].address = "h3:2181";
  reports[2].unreachable = "connect: refused";
  const auto found = troubles(reports);
  EXPECT_THAT(found, Contains(HasSubstr("problem server 3 (h3:2181): the server is down")));
  EXPECT_THAT(found, Contains(HasSubstr("one more voter failure loses quorum")));
}

TEST(Doctor, SaysWhichCellsLossWouldStopItWhileAMemberIsDown) {
  auto reports = healthy();
  EXPECT_THAT(goods(reports), Contains(HasSubstr("survives the loss of any one of its 3 cells")));
  reports[2].unreachable = "connect: refused";
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("warning cell a: losing this cell would now lose quorum")));
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("warning cell b: losing this cell would now lose quorum")));
  EXPECT_THAT(troubles(reports), Not(Contains(HasSubstr("cell c: "))));
  EXPECT_THAT(goods(reports), Not(Contains(HasSubstr("survives"))));
}

// One follower, and what is known of the others through it alone.
std::vector<MemberReport> seen_by_a_follower(const std::string& peers) {
  auto reports = healthy();
  read_srvr("Mode: follower\n" + peers, reports[1]);
  for (const size_t other : {0U, 2U}) {
    MemberReport silent;
    silent.id = reports[other].id;
    silent.address = reports[other].address;
    silent.unreachable = "resolve: not found";
    silent.is_guess = true;
    reports[other] = silent;
  }
  compare_links(reports);
  return reports;
}

TEST(Doctor, DoesNotCallMembersDeadThatItCannotAsk) {
  for (const std::string peers : {"", "Peer 1: linked (h1:2888)\nPeer 3: linked (h3:2888)\n"}) {
    const auto reports = seen_by_a_follower(peers);
    const auto found = troubles(reports);
    EXPECT_THAT(found,
                testing::ElementsAre(HasSubstr("warning server 1 (h1:2181): status unknown"),
                                     HasSubstr("warning server 3 (h3:2181): status unknown")));
    EXPECT_THAT(goods(reports), Contains("the ensemble: there is a leader"));
    EXPECT_THAT(goods(reports), Not(Contains(HasSubstr("may fail now"))));
  }
}

TEST(Doctor, BelievesAMemberThatAnotherOneIsDown) {
  const auto found =
      troubles(seen_by_a_follower("Peer 1: linked (h1:2888)\nPeer 3: connecting (refused)\n"));
  EXPECT_THAT(found, Contains(HasSubstr("problem server 3 (h3:2181): the server is down")));
  EXPECT_THAT(found, Contains(HasSubstr("one more voter failure loses quorum")));
}

MemberReport waiting(const std::string& address, const std::string& more = "") {
  MemberReport report;
  report.address = address;
  report.runs = true;
  report.unreachable = "no leader";
  read_srvr(
      "This ZooKeeper instance is not currently serving requests\n"
      "Peer 2: connecting\nPeer 3: connecting\n" +
          more,
      report);
  return report;
}

TEST(Doctor, SaysThatThereIsNoQuorumWhereNobodyServes) {
  EXPECT_TRUE(waiting("h1:2181").is_waiting());
  EXPECT_THAT(troubles({waiting("h1:2181")}),
              Contains(HasSubstr("no quorum is visible from here: 1 of 3 members are running")));
  EXPECT_THAT(troubles({waiting("h1:2181"), waiting("h2:2181")}),
              Contains(HasSubstr("no leader, although 2 of 3 members are running")));
  auto reports = healthy();
  reports[0].unreachable = reports[1].unreachable = "connect: refused";
  reports[2].status.set_mode(status::READ_ONLY);
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("no quorum is visible from here: 1 of 3 members are running")));
  EXPECT_THAT(troubles(reports), Not(Contains(testing::EndsWith(": there is no leader"))));
}

std::vector<std::string> advice(const std::vector<MemberReport>& reports) {
  std::vector<std::string> texts;
  for (const Finding& finding : diagnose(reports, true)) texts.push_back(finding.advice);
  return texts;
}

TEST(Doctor, TellsOneDeadServerOnceAlsoWithoutARecord) {
  auto reports = healthy();
  reports[2].unreachable = "connect: refused";
  for (const size_t other : {0U, 1U}) read_srvr("Peer 3: connecting (refused)\n", reports[other]);
  // Two links, a thin quorum, two cells.
  EXPECT_THAT(told_once(reports), testing::ElementsAre("server.silent 5"));
  reports[0].unreachable = reports[1].unreachable = "connect: refused";
  EXPECT_THAT(told_once(reports), testing::ElementsAre("cell.silent 3"));
}

TEST(Doctor, FromAMemberThatIsCutOffAdvisesNothingThatCouldFoundASecondEnsemble) {
  auto read_only = healthy();
  read_only[0].unreachable = read_only[1].unreachable = "no answer in time";
  read_only[2].status.set_mode(status::READ_ONLY);
  for (const auto& reports : {read_only, std::vector{waiting("h1:2181", "Zxid: 0x100000007\n")}}) {
    EXPECT_THAT(told_once(reports), testing::ElementsAre(HasSubstr("quorum.unseen")));
    EXPECT_THAT(advice(reports), Contains(HasSubstr("run `topoctl doctor` on their machines")));
    EXPECT_THAT(advice(reports), Contains(HasSubstr("Only if their machines are lost for good")));
    EXPECT_THAT(advice(reports),
                Not(Contains(testing::ContainsRegex("recover|topoctl restore|empty"))));
  }
}

TEST(Doctor, DoesNotCountOnAMemberWithAFullDiskOrWithoutAVote) {
  for (const auto& [stats, cause] : {std::pair("zk_writes_refused\t1\n", "disk.full 3"),
                                     {"zk_data_disk_free_bytes\t4096\n", "disk.low 3"},
                                     {"zk_votes\t0\n", "server.no_vote 3"}}) {
    auto reports = healthy();
    read_mntr(stats, reports[1]);
    EXPECT_THAT(troubles(reports), Contains(HasSubstr("loses quorum (any of servers 1, 3)")));
    EXPECT_THAT(goods(reports), Not(Contains(testing::ContainsRegex("may fail|survives"))));
    EXPECT_THAT(told_once(reports), testing::ElementsAre(cause));
  }
}

TEST(Doctor, AdvisesARestartAfterALostDataDirectoryOnlyIfAQuorumHasTheData) {
  auto reports = healthy();
  read_mntr("zk_data_directory_lost\t1\nzk_writes_refused\t1\n", reports[2]);
  EXPECT_THAT(told_once(reports), testing::ElementsAre("data.removed 3"));
  EXPECT_THAT(advice(reports), Contains(HasSubstr("Then restart this server")));
  read_mntr("zk_data_directory_lost\t1\n", reports[1]);
  EXPECT_THAT(advice(reports), Not(Contains(HasSubstr("Then restart this server"))));
  EXPECT_THAT(advice(reports), Contains(HasSubstr("`topoctl export / FILE`")));
}

TEST(Doctor, TellsAnUnusableConfigurationFromAServerThatIsDown) {
  auto reports = healthy();
  reports[2].status.mutable_config()->set_restart_error(
      "topod.cfg:9: maxClientCnxns: expected a number");
  EXPECT_THAT(told_once(reports), testing::ElementsAre("start.at_risk 0"));
  reports[2].unreachable = "connect: No such file or directory";
  reports[2].machine.log_command = "journalctl -u topod";
  EXPECT_THAT(told_once(reports), testing::ElementsAre("start.failed 4"));
}

TEST(Doctor, TellsAClosedPortFromAServerThatHangs) {
  auto reports = healthy();
  reports[2].link = MemberReport::Link::kUp;
  reports[2].unreachable = "connect: timed out";
  reports[2].error = {client::ConnectionError::kConnect, "refused"};
  EXPECT_THAT(advice(reports), Contains(HasSubstr("firewalls")));
  reports[2].unreachable = "timed out";
  reports[2].error.reset();
  EXPECT_THAT(advice(reports), Not(Contains(HasSubstr("firewalls"))));
}

TEST(Doctor, ShowsTheHistoryWindowAndNotesAGap) {
  auto reports = healthy();
  const auto with = [&](const std::string& more) {
    read_mntr(
        "zk_wall_clock\t90000000\nzk_uptime\t7200000\nzk_history_retain_ms\t259200000\n" + more,
        reports[1]);
    return told_once(reports);
  };
  EXPECT_THAT(with("zk_history_begin_ms\t3600000\n"), IsEmpty());
  EXPECT_THAT(goods(reports), Contains(HasSubstr("reaches back 24h on server 2")));
  EXPECT_THAT(with("zk_history_begin_ms\t89000000\n"), testing::ElementsAre("history.short 0"));
  EXPECT_FALSE(any_trouble(diagnose(reports, true)));
  EXPECT_THAT(with("zk_history_begin_ms\t0\nzk_history_failures\t2\n"),
              testing::ElementsAre("history.failed 0"));
}

TEST(Doctor, JudgesDisksBeforeDistances) {
  auto reports = healthy();
  reports[0].flush_ms = 400;
  reports[1].agreement_ms = reports[2].agreement_ms = 396;
  EXPECT_THAT(told_once(reports), testing::ElementsAre("disk.slow 2"));
}

TEST(Doctor, SaysThatMembersRefuseEachOther) {
  const std::string line =
      "Peer 3: waiting (h3:2888: server 3 and server 1 do not have the same secret: give both the "
      "same peerSecretFile)\n";
  const std::string why =
      "the server is not connected to server 3: server 3 and server 1 do not have "
      "the same secret";
  auto reports = healthy();
  read_srvr("Mode: leader\n" + line, reports[0]);
  EXPECT_THAT(troubles(reports), Contains(HasSubstr(why)));
  EXPECT_THAT(advice(reports), Contains("give both the same peerSecretFile"));
  EXPECT_THAT(advice(reports), Not(Contains(HasSubstr("firewall"))));
  // Members that refuse each other have their data: nothing is to be restored.
  const std::vector<MemberReport> refused = {waiting("h1:2181", line)};
  EXPECT_THAT(troubles(refused), Contains(HasSubstr("members refuse each other")));
  EXPECT_THAT(advice(refused), Not(Contains(HasSubstr("restore"))));
}

TEST(Doctor, SaysWhyMembersThatRunDoNotElect) {
  const MemberReport refused = waiting("h1:2181", "Peer 4: waiting (it has other data)\n");
  EXPECT_THAT(troubles({refused, waiting("h2:2181"), waiting("h3:2181")}),
              Contains(HasSubstr("h1:2181: the server is not connected to a member: "
                                 "Peer 4: waiting (it has other data)")));
}

TEST(Doctor, KnowsWhatToDoWhenAMajorityHasLostItsData) {
  const std::vector<MemberReport> reports = {waiting("h1:2181", "Zxid: 0x10000000007\n"),
                                             waiting("h2:2181", "Zxid: 0x0\n"),
                                             waiting("h3:2181", "Zxid: 0x0\n")};
  EXPECT_THAT(
      troubles(reports),
      Contains(HasSubstr(
          "a majority has lost its data: 3 of 3 members are running, 1 with data and 2 empty")));
  EXPECT_THAT(advice(reports), Contains(HasSubstr("`topoctl restore` the backup with")));
  // A blank minority does not hinder an election, and an ensemble that begins is blank.
  EXPECT_THAT(troubles({reports[0], reports[0], reports[1]}),
              Contains(HasSubstr("no leader, although 3 of 3")));
  EXPECT_THAT(troubles({reports[1], reports[1], reports[1]}),
              Contains(HasSubstr("no leader, although 3 of 3")));
}

TEST(Doctor, KnowsHowVotersAreChanged) {
  const std::vector<MemberReport> reports = {
      waiting("h1:2181", "Not voting: the configured voters are not those of the ensemble\n")};
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("differ from those that the ensemble was bootstrapped with")));
  EXPECT_THAT(advice(reports), Contains(HasSubstr("`topoctl restore` the backup with")));
}

TEST(Doctor, SaysWhatIsWellToo) {
  auto reports = healthy();
  reports[1].agreement_ms = 2;
  EXPECT_THAT(goods(reports), Contains(HasSubstr("versions: all run 3.9.4-topod-0.1.0")));
  EXPECT_THAT(goods(reports), Contains(HasSubstr("disks: at least 83.8 GiB is free")));
  EXPECT_THAT(goods(reports),
              Contains(HasSubstr("latency: a round trip to a quorum takes at most 2.0 ms")));
  read_mntr("zk_data_disk_free_bytes\t100000000\n", reports[1]);
  EXPECT_THAT(goods(reports), Not(Contains(HasSubstr("disks"))));
}

TEST(Doctor, SaysThatNobodyLeads) {
  auto reports = healthy();
  reports[0].status.set_mode(status::READ_ONLY);
  EXPECT_THAT(troubles(reports), Contains("problem the ensemble: there is no leader"));
}

TEST(Doctor, ComparesClocksBeyondWhatTheMeasurementAllows) {
  auto reports = healthy();
  reports[0].clock_ahead_ms = 3'000;
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("warning clocks: the members' clocks are 3.0 s apart, server 1 "
                                 "(h1:2181) is 3.0 s ahead")));
  // Of two, that one is right which agrees with ours.
  reports.pop_back();
  reports[0].clock_ahead_ms = 3;
  reports[1].clock_ahead_ms = -4'000;
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("apart, server 2 (h2:2181) is 4.0 s behind")));
  reports = healthy();
  reports[0].clock_ahead_ms = 3'000;
  reports[0].clock_error_ms = 3'000;
  EXPECT_THAT(troubles(reports), IsEmpty());
}

TEST(Doctor, ReportsMembersThatDifferAtOneZxid) {
  auto reports = healthy();
  read_mntr("zk_state_zxid\t16\nzk_state_digest\t1\n", reports[0]);
  read_mntr("zk_state_zxid\t17\nzk_state_digest\t2\n", reports[1]);
  EXPECT_THAT(troubles(reports), IsEmpty());
  read_mntr("zk_state_zxid\t16\nzk_state_digest\t2\n", reports[2]);
  EXPECT_THAT(
      troubles(reports),
      Contains(HasSubstr("different data at zxid 0x10: server 1 (h1:2181) against server 3")));
}

TEST(Doctor, SaysThatADiskIsNearlyFull) {
  auto reports = healthy();
  read_mntr("zk_data_disk_free_bytes\t100000000\n", reports[1]);
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("problem server 2 (h2:2181): the data disk has 95.4 MiB free")));
}

TEST(Doctor, SaysWhatIsRefusedNowForWantOfDiskSpace) {
  auto reports = healthy();
  read_mntr("zk_writes_refused\t1\nzk_sessions_refused\t0\n", reports[1]);
  EXPECT_THAT(
      troubles(reports),
      Contains(HasSubstr(
          "problem server 2 (h2:2181): the server refuses all writes except deletes: its disk")));
  EXPECT_THAT(goods(reports), Not(Contains(HasSubstr("disks"))));
  read_mntr("zk_writes_refused\t1\nzk_sessions_refused\t1\n", reports[1]);
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("refuses writes and new sessions")));
  read_mntr("zk_writes_refused\t0\nzk_sessions_refused\t0\n", reports[1]);
  EXPECT_THAT(troubles(reports), IsEmpty());
}

TEST(Doctor, NamesWhatHoldsTheMemory) {
  auto reports = healthy();
  read_mntr(
      "zk_memory_limit_bytes\t104857600\nzk_memory_used_bytes\t83886080\n"
      "zk_memory_used_bytes_watches\t52428800\nzk_memory_used_bytes_znodes\t31457280\n",
      reports[1]);
  EXPECT_THAT(troubles(reports), testing::ElementsAre(testing::AllOf(
                                     HasSubstr("warning server 2"), HasSubstr("watches hold 50"))));
  read_mntr("zk_memory_refuses_writes\t1\n", reports[0]);
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("another voter has reached its memory limit")));
  read_mntr("zk_memory_full\t1\n", reports[1]);
  EXPECT_THAT(troubles(reports),
              testing::ElementsAre(HasSubstr("has reached its memory limit, so")));
}

TEST(Doctor, SaysThatMembersDisagreeAboutTheMembers) {
  auto reports = healthy();
  reports[2].status.mutable_config()->mutable_members()->RemoveLast();
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("problem server 3 (h3:2181): the server's configured members")));
}

TEST(Doctor, SaysThatVersionsDifferAndThatOthersAreFarAway) {
  auto reports = healthy();
  reports[0].status.set_version("3.9.4-topod-0.2.0");
  reports[1].agreement_ms = 250;
  EXPECT_THAT(troubles(reports),
              Contains(HasSubstr("warning versions: the members run different")));
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("a quorum takes 250 ms")));
}

TEST(Doctor, SaysOnceThatSessionsAreShorterThanVitessAsksFor) {
  auto reports = healthy();
  for (MemberReport& report : reports)
    report.status.mutable_config()->set_max_session_timeout_ms(20'000);
  EXPECT_THAT(troubles(reports), testing::ElementsAre(HasSubstr("session timeout is 20000 ms")));
}

TEST(Doctor, SaysThatOneServerIsOneServer) {
  MemberReport report;
  report.address = "h:2181";
  read_srvr("Zookeeper version: 3, built on x\nMode: standalone\n", report);
  read_conf("maxSessionTimeout=60000\nserverId=1\n", report);
  read_mntr("zk_uptime\t1\n", report);
  EXPECT_THAT(told_once({report}), testing::ElementsAre("server.alone 0"));
  EXPECT_FALSE(any_trouble(diagnose({report}, true)));
  read_conf("serverId=1\nserver.1=h:2888:3888\nversion=100000001\n", report);
  EXPECT_TRUE(any_trouble(diagnose({report}, true)));
}

TEST(Doctor, ReportsAFailedMeasurementAsSuch) {
  auto reports = healthy();
  read_mntr("zk_log_disk_free_bytes\t0\nzk_log_disk_total_bytes\t0\n", reports[2]);
  EXPECT_THAT(told_once(reports), testing::ElementsAre("server.unasked 0"));
  EXPECT_FALSE(reports[2].is_short_of_space());
  reports = healthy();
  reports[2].status.clear_metrics();
  reports[2].query_error = "mntr: timed out";
  EXPECT_THAT(troubles(reports), testing::ElementsAre(HasSubstr("mntr: timed out")));
  EXPECT_THAT(advice(reports), Not(Contains(HasSubstr("whitelist"))));
}

TEST(Doctor, ANameThatAFollowerCannotResolveIsNoLostVoter) {
  auto reports = seen_by_a_follower(
      "Peer 1: linked (h1:2888)\nPeer 3: waiting (cannot resolve h3: not found)\n");
  reports[2].is_guess = false;
  reports[2].error = {client::ConnectionError::kOther, "not found", "resolve"};
  EXPECT_THAT(told_once(reports),
              testing::ElementsAre("server.unasked 0", "server.unasked 0", "link.lost 2"));
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("(server 1), because servers 2 and 3 cannot")));
  EXPECT_THAT(advice(reports), Contains(HasSubstr("/etc/hosts")).Times(2));
}

TEST(Doctor, RecordsThatCannotBeReadAreNoLostQuorum) {
  const auto records = doctor::read_records(R"({"asked":980000,"server":1,"untold":"timed out"}
{"asked":980000,"server":3,"untold":"timed out"}
{"asked":980000,"answered":980000,"server":2}
{"now":980000,"since":1,"server":2}
{"t":900000,"event":"following","serving":true,"leader":1,"text":"a"}
{"t":910000,"event":"looking","text":"b"})");
  const auto found = doctor::diagnose(records, {}, {900'000, 980'000}, false);
  EXPECT_EQ(found.front().id(), "server.waits");
}

TEST(Doctor, AMemberThatDiedDuringAHandshakeIsDownAndRefusesNobody) {
  const auto records = doctor::read_records(R"({"now":980000,"since":1,"server":1}
{"t":970000,"event":"member.refused","member":3,"why":"it ended the connection","text":"a"})");
  auto reports = healthy();
  reports[2].unreachable = "connect: Connection refused";
  for (const Finding& finding : doctor::diagnose(records, reports, {900'000, 980'000}, false)) {
    EXPECT_NE(finding.id(), "members.refuse");
  }
}

TEST(Doctor, NamesTheEmptyMemberThatAQuorumLacks) {
  std::vector<MemberReport> reports = {waiting("h1:2181"), waiting("h2:2181"), {}};
  reports[0].status.set_zxid(7);
  reports[1].status.set_zxid(0);
  reports[2].unreachable = "connect: Connection refused";
  EXPECT_THAT(troubles(reports), Contains(HasSubstr("h2:2181: the server has an empty data")));
}

TEST(Doctor, ASmallDiskThatIsEmptyIsNoWarning) {
  auto reports = healthy();
  read_mntr("zk_data_disk_free_bytes\t900000000\nzk_data_disk_total_bytes\t1000000000\n",
            reports[0]);
  EXPECT_THAT(troubles(reports), IsEmpty());
}

TEST(Doctor, SuspectsTheAddressesIfAMemberReachesAnotherEnsemble) {
  auto reports = healthy();
  read_srvr(
      "Mode: leader\nPeer 3: waiting (h3:2888: server 3 belongs to ensemble 0x1, server 1 to "
      "ensemble 0x2: correct the addresses, or empty the data directory)\n",
      reports[0]);
  EXPECT_THAT(advice(reports), Contains(HasSubstr("getent hosts")));
  EXPECT_THAT(advice(reports), Not(Contains(HasSubstr("empty"))));
}

}  // namespace
}  // namespace topod::ctl
