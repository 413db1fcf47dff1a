#include "tools/ctl/doctor/causes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "proto/base/check.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

namespace {

constexpr auto kProblem = Finding::Severity::kProblem;
constexpr auto kWarning = Finding::Severity::kWarning;
constexpr auto kNote = Finding::Severity::kNote;
constexpr auto kGood = Finding::Severity::kGood;

// A member that is cut off cannot tell that from the death of the others. So the advice names no
// command that would found a second ensemble, only the page that has the precautions.
constexpr std::string_view kAskTheOthers =
    "the other members may be down, or may be serving behind a network partition: run `topoctl "
    "doctor` on their machines. If they have a leader, fix the network; if they are down, start "
    "them. Only if their machines are lost for good, follow "
    "/usr/share/doc/topod/conf/docs/backup-restore.md#quorum-loss";
constexpr std::string_view kNewProxyCertificate =
    "issue a new certificate with `topoctl client NAME` on a member, and replace the proxy's "
    "files. It needs no restart";
constexpr std::string_view kRestoreAll =
    "if the data of the other members is permanently lost, restore the ensemble: stop it, run "
    "`topoctl backup` on every member that has data, then `topoctl restore` the backup with the "
    "highest zxid on each voter (see its --help). For an ensemble made by `topoctl init`, use "
    "`topoctl init --from-backup` instead";
constexpr std::string_view kVotersBack =
    "configure the original voters again, then change them with `topoctl member`. If that is not "
    "possible, restore the ensemble: stop it, run `topoctl backup` on every member that has data, "
    "then `topoctl restore` the backup with the highest zxid on each voter (see its --help)";
constexpr std::string_view kOwnDisk =
    "check the disk with `iostat -x 1`, and give dataDir or dataLogDir a dedicated disk";
constexpr std::string_view kMakeSpace =
    "free disk space, or delete znodes (`topoctl du /` shows the largest); writes resume "
    "automatically";
constexpr std::string_view kFreeMemory =
    "delete znodes (`topoctl du /` shows the largest), stop the client that holds the watches or "
    "sessions (`topoctl top`), or raise the memory cap and send SIGHUP";
constexpr std::string_view kNewCertificate =
    "replace the certificate files; the server reloads them within ten seconds, without a restart";
constexpr std::string_view kNextList =
    "install the CA's next revocation list; the server reloads it within ten seconds, without a "
    "restart";
constexpr std::string_view kKeepDamaged =
    "keep its damaged-* directories for a bug report, and check its memory and disk";
constexpr std::string_view kWhereGrown = "run `topoctl du /` to find the subtree that grew";

// What follows when a member is not there, for whatever reason.
constexpr std::string_view kOfAbsence =
    "server.waits link.lost leader.changed quorum.thin cell.at_risk server.lags requests.slow "
    "sessions.left connections.refused record.short";
constexpr std::string_view kOfExit =
    "server.silent server.waits link.lost leader.changed quorum.thin cell.at_risk server.lags "
    "requests.slow sessions.left connections.refused record.short";
constexpr std::string_view kOfNoAnswer =
    "server.silent server.unasked link.lost leader.changed quorum.thin cell.at_risk server.lags "
    "requests.slow sessions.left connections.refused record.short";
constexpr std::string_view kOfFailedStart =
    "start.failed server.died server.stopped server.silent server.waits link.lost leader.changed "
    "quorum.thin cell.at_risk requests.slow sessions.left connections.refused record.short";
constexpr std::string_view kOfRemovedData =
    "disk.full writes.refused disk.low server.waits leader.changed quorum.thin cell.at_risk "
    "history.failed history.short";
constexpr std::string_view kOfBadNetwork =
    "server.cut_off server.waits link.lost leader.changed quorum.thin cell.at_risk server.lags "
    "requests.slow sessions.left connections.refused";
constexpr std::string_view kOfNoLeader =
    "server.cut_off server.waits link.lost leader.changed requests.slow sessions.left "
    "connections.refused";
constexpr std::string_view kOfBusyLoop =
    "server.cut_off server.waits link.lost leader.changed server.lags requests.slow "
    "sessions.left";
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
    {"ensemble.differs", kProblem, "this server is not the member that it should be: {why}",
     "if init was repeated on a reinstalled machine: stop topod there, move its configuration and "
     "data away, and replace the member with `topoctl invite --replace`. Otherwise correct the "
     "address, or run `topoctl cells adopt` for a cell that was adopted anew",
     "members.refuse link.lost quorum.thin cell.at_risk leader.changed server.silent"},
    {"server.given_up", kProblem,
     "the server's ensemble was replaced by another one through topoctl member recover",
     "stop the server; it can join the new ensemble with an empty data directory",
     "members.refuse server.cut_off server.waits link.lost"},
    {"data.own/awaits", kProblem,
     "the server has {znodes} znodes from when it was standalone, and waits until the other "
     "configured voters confirm that they have no data",
     "start the other voters with empty data directories; doctor compares all servers given in "
     "--servers",
     "quorum.lost quorum.unseen server.cut_off server.waits"},
    {"data.own", kProblem,
     "the server has separate data with {znodes} znodes, while {other} has {most}",
     "unless this is the data to keep: stop the server, empty its data directory except for myid, "
     "and start it",
     "server.cut_off server.waits"},
    {"data.lost", kProblem,
     "a majority has lost its data: {running} of {members} members are running, {withData} with "
     "data and {blank} empty",
     kRestoreAll, "quorum.lost server.waits"},
    {"data.lost/all", kProblem,
     "no member has data: all data directories are empty, and beginsEmpty=false forbids an empty "
     "tree",
     "check that the data volumes are mounted. If the data is lost, restore a backup: see "
     "backup-restore.md#restoring-an-ensemble. Only a new ensemble may start with beginsEmpty=true",
     kOfNoLeader},
    {"data.lost/running", kProblem,
     "no running member has data: {running} of {members} members are running with empty data "
     "directories, and beginsEmpty=false forbids an empty tree",
     "start the other members. If they have no data either, restore a backup: see "
     "backup-restore.md#restoring-an-ensemble",
     kOfNoLeader},
    {"voters.differ/all", kProblem,
     "the configured voters differ from those that the ensemble was bootstrapped with", kVotersBack,
     "server.cut_off server.waits"},
    {"voters.differ", kProblem,
     "the server does not vote: its configured voters differ from those of the ensemble",
     kVotersBack},
    {"data.removed", kProblem, "the data directory was deleted while the server was running",
     "restart this server (`systemctl restart topod`), and it copies the data from the others. If "
     "its configuration has no serverId, recreate myid first",
     kOfRemovedData},
    {"data.removed/log", kProblem, "the WAL directory was deleted while the server was running",
     "rebuild this member's data: see maintenance.md#rebuilding-a-members-data", kOfRemovedData},
    {"data.removed/last", kProblem,
     "the {directory} directory was deleted while the server was running, and no quorum is known "
     "to have the data on disk",
     "do not restart this server, because its memory may hold the only copy: first save the data "
     "with `topoctl export / FILE`",
     kOfRemovedData},
    {"data.removed/recorded", kProblem,
     "the data directory was deleted while the server was running",
     "if a quorum of other members has the data, restart this server; if not, first save the data "
     "with `topoctl export / FILE`",
     kOfRemovedData},
    {"data.damaged", kProblem, "{text}", kKeepDamaged, "server.no_vote server.waits"},
    {"diverged", kProblem, "the server's data diverged from that of the other members",
     "keep its damaged-* directories. If the disk of any member was reverted to a snapshot, they "
     "may hold acknowledged writes that were lost; if not, check this server's memory and disk",
     "server.no_vote server.waits"},
    {"diverged/now", kProblem, "members serve different data at zxid {zxid}: {groups}",
     "back up one member of each side, and restart those of the minority: they then take the "
     "majority's data. Do not rebuild a member of the majority"},
    {"diverged/lost", kProblem,
     "acknowledged writes were lost: the server had to drop committed entries that the other "
     "members no longer have. They are kept in the newest damaged-N directory of {dataDir}",
     "this server is healthy; the disk of another member was probably reverted to a snapshot. "
     "`topoctl backup --data-dir DIR --discard-damaged OUT` saves the kept tree, and `topoctl diff "
     "file:OUT /` shows what differs. Wipe a member's disk, never restore it alone",
     "server.no_vote server.waits"},

    // ---- who is there
    {"cell.silent", kProblem, "none of the {members} servers responds",
     "on each server, run `systemctl status topod` and `journalctl -u topod -n 50`; if they are "
     "up, check the network from here",
     "server.silent"},
    {"certificate.ended", kProblem, "the certificate of the {port} port has expired",
     kNewCertificate, kOfEndedKeys},
    {"certificate.ended/recorded", kProblem, "{text} ({port} port)", kNewCertificate, kOfEndedKeys},
    {"revocations.ended", kProblem,
     "a revocation list of the {port} port has expired: all certificates from its CA are refused",
     kNextList, kOfEndedKeys},
    {"server.cloned", kProblem, "a second process with this server's id connected from {source}",
     "stop topod on the machine that is the copy, and empty its data directory. To make that "
     "machine a member, use `topoctl invite` and `topoctl join`",
     "members.refuse server.cut_off"},
    {"server.moved", kWarning, "the other members cannot reach the server at its address: {why}",
     "give the machine its address back, or correct DNS. If the new address stays, change it with "
     "`topoctl member move` and in the server.N entry of this machine's file, then restart",
     "start.failed quorum.unseen server.silent server.cut_off server.waits link.lost "
     "leader.changed quorum.thin cell.at_risk"},
    {"members.refuse", kWarning, "the server is not connected to server {member}: {why}",
     "{remedy}", kOfRefusal},
    {"quorum.unseen", kProblem,
     "no quorum is visible from here: {running} of {members} members are running, without a leader",
     kAskTheOthers,
     "server.silent server.cut_off server.waits link.lost requests.slow connections.refused"},
    {"start.failed/config", kProblem, "the server is not running, and cannot start: {why}",
     "correct that, then start the server (`systemctl start topod`)", kOfFailedStart},
    {"start.failed", kProblem, "the server failed to start: {why}",
     "correct that, then start the server; see troubleshooting.md#the-server-does-not-start",
     kOfFailedStart},
    {"start.at_risk", kWarning, "the server is running, but would not survive a restart: {why}",
     "correct that on its machine before any restart; copy a missing secret or CA file from "
     "another member. The server checks its files every ten seconds",
     "server.unasked"},
    {"server.died", kProblem, "the server crashed or was killed, and restarted after {downMs}",
     "on that machine, find the cause with `journalctl -u topod` and `journalctl -k`", kOfAbsence},
    {"server.died/fatal", kProblem, "the server exited with a fatal error: {why}",
     "correct that, then start the server; see troubleshooting.md#server-log-messages", kOfExit},
    {"server.stopped", kNote, "the server was stopped, and restarted after {downMs}", "",
     kOfAbsence},
    {"server.stopped/still", kProblem, "the server was stopped and has not been restarted",
     "on that machine, run `systemctl start topod`; if that fails, `journalctl -u topod -n 50` "
     "shows why",
     kOfExit},
    {"server.restarted/empty", kNote, "the server restarted with an empty data directory", "",
     "server.no_vote server.waits link.lost leader.changed"},
    {"server.restarted", kNote, "the server restarted; the cause was not recorded", "", kOfAbsence},
    {"server.paused/now", kProblem, "the server's process is suspended by a signal or a debugger",
     "resume it with `kill -CONT {pid}`, or detach the debugger", kOfNoAnswer},
    {"server.paused/hangs", kProblem, "the server's process runs, but does not answer",
     "check for swapping or a hung disk with `ps -o stat,pcpu,rss,wchan -p {pid}`; if it does not "
     "recover, restart it",
     kOfNoAnswer},
    {"files.short/none", kProblem,
     "the server accepts no connections, because all its {most} file descriptors are in use",
     "raise its open-file limit (LimitNOFILE= in the unit), and find the client that leaks "
     "connections with `ss -tn`",
     kOfNoAnswer},
    {"server.silent", kProblem, "the server is down or unreachable: {why}",
     "on that machine, run `systemctl status topod` and `journalctl -u topod -n 50`; if it is up, "
     "check the network",
     kOfAbsence},
    {"server.silent/here", kProblem, "the server of this machine is not running",
     "run `{logs}` to see why, and `journalctl -k` for the OOM killer; then start it", kOfAbsence},
    {"server.paused", kWarning, "the server stalled for {pausedMs}",
     "check whether the process was suspended, the machine was frozen or migrated, or memory ran "
     "short (`vmstat 1`)",
     "link.unstable server.cut_off server.waits link.lost leader.changed server.lags requests.slow "
     "sessions.left connections.refused"},
    {"server.busy", kWarning,
     "the event loop was busy for {busyMs} with a request of type {request} from {client}",
     "make that client split its work into smaller requests", kOfBusyLoop},
    {"server.busy/unknown", kWarning, "the event loop was busy for {busyMs}",
     "no single request caused this: look at the server's log for that time", kOfBusyLoop},
    {"server.unasked", kWarning, "status unknown, the server could not be queried: {why}",
     "give its address with --servers, or run topoctl from a machine that can reach it"},
    {"server.unasked/refused", kWarning, "status unknown, the server could not be queried: {why}",
     "fix the certificate, then run `topoctl doctor` again"},
    {"server.unasked/odd", kWarning,
     "the server's TLS keys do not match those of other members: {why}",
     "compare authority.pem, or the key and trust stores, on all members, and correct the ones "
     "that "
     "differ; clients of that member are refused too"},
    {"server.unasked/tls", kWarning, "status unknown, the server could not be queried: {why}",
     "run topoctl as root on a member that has its CA file, or give --tls-ca and --tls-cert"},
    {"server.unasked/port", kWarning,
     "the server is connected to other members, but its client port is unreachable from here: "
     "{why}",
     "open that port in the firewalls between the clients and the server; if the address is wrong, "
     "correct it with `topoctl member move`"},
    {"server.unasked/linked", kWarning, "status unknown, the server could not be queried: {why}",
     "other members are connected to it. Unless it hangs, run topoctl from a machine that can "
     "reach it, or correct its address with `topoctl member move`"},
    {"server.unasked/mntr", kWarning, "health unknown, the server does not answer mntr",
     "add mntr to 4lw.commands.whitelist"},
    {"server.unasked/confined", kWarning, "health unknown: {why}",
     "run `topoctl doctor` on a member, or with a certificate from `topoctl client NAME "
     "--read-only`"},
    {"server.unasked/members", kWarning,
     "the members and the fault tolerance are unknown, so only the given servers were checked: "
     "{why}",
     "run `topoctl doctor` as root on a member"},
    {"server.unasked/login", kNote,
     "the server's settings, backups, quotas and clients were not checked: {why}"},

    // ---- the proxy of this machine
    {"proxy.down", kProblem, "the proxy has crashed or was killed",
     "read its log (`journalctl -u topod-proxy -n 50`), and start it again. If it is no longer "
     "needed: rm {$socket}"},
    {"proxy.down/frozen", kProblem, "the proxy is running, but does not respond at {socket}",
     "check whether the process is suspended or the machine is swapping. Otherwise restart it "
     "(`systemctl restart topod-proxy`)"},
    {"proxy.down/stopped", kProblem,
     "the unit is enabled, but its proxy is not running, or is of a version that doctor cannot ask",
     "run `systemctl status topod-proxy` and `journalctl -u topod-proxy -n 50`"},
    {"proxy.unserved", kProblem, "the proxy has no usable member of {cell}: {why}",
     "if the proxy's certificate is refused, replace its files. Otherwise run `topoctl doctor` on "
     "a member of that ensemble, and if that is healthy, check the network from this machine"},
    {"proxy.unserved/port", kProblem, "the proxy does not serve {cell} at {address}: {why}",
     "free that port, or choose another one with `topoctl cell update --proxy-port` or with the "
     "proxy's --listen"},
    {"proxy.unserved/record", kProblem, "the proxy does not serve {cell}: {why}",
     "correct the proxy's --root, or add the record with `topoctl cell add`"},
    {"server.unasked/proxy", kWarning, "status unknown, the proxy could not be queried: {why}",
     "run `topoctl doctor` as root or as the proxy's user"},
    {"start.at_risk/proxy", kWarning,
     "the proxy is running, but would not survive a restart: {why}",
     "correct that file. The proxy reads it again by itself"},
    {"certificate.ended/proxy", kProblem, "the proxy's certificate or its CA expired at {until}",
     kNewProxyCertificate},
    {"certificate.ends/proxy", kWarning, "the proxy's certificate or its CA expires at {until}",
     kNewProxyCertificate},

    // ---- clients
    {"client.znodes/filling", kWarning,
     "the client added {znodes} znodes, and the data grew by {grownBytes} while the disk filled",
     kWhereGrown, "disk.full writes.refused disk.low quota.near"},
    {"client.znodes", kWarning, "the client added {znodes} znodes, for a total of {all}",
     kWhereGrown},
    {"client.left", kWarning,
     "the client disconnected without closing its session, {perSecond} times a second",
     "make the client reuse one session, and close it on exit",
     "connections.refused sessions.left"},
    {"client.sessions", kWarning, "the client held {held} of {all} sessions, up from {before}",
     "check the client for a session leak: `topoctl four cons` lists its connections",
     "connections.refused files.short sessions.left"},
    {"client.new", kWarning, "the client opened {perSecond} sessions a second",
     "make the client reuse one session", "connections.refused"},
    {"client.watches", kWarning, "the client held {held} of {all} watches, up from {before}",
     "check the client for a watch leak (`topoctl top --sort watches`); closing its session frees "
     "them"},
    {"client.requests", kWarning,
     "the client sent {perSecond} requests a second, mostly {mostly}: {percent} % of all requests "
     "on a server that was {busyPercent} % busy",
     "find its owner with `topoctl top`, or rate-limit it with maxRequestsPerSecondPerAddress",
     "requests.slow"},
    {"client.requests/borne", kNote,
     "the client sent {perSecond} requests a second, mostly {mostly}: {percent} % of all requests "
     "on a server that had spare capacity"},

    // ---- memory
    {"memory.full", kProblem,
     "the server has reached its memory limit, so writes that add data are refused: it uses "
     "{usedBytes} of {limitBytes}, of which {largest} hold {largestBytes}",
     kFreeMemory},
    {"memory.full/other", kProblem,
     "the server refuses writes that add data, because another voter has reached its memory limit",
     "run `topoctl doctor` with all members in --servers to find that voter"},
    {"memory.full/recorded", kProblem,
     "the server reached its memory limit of {limitBytes}, of which {largest} held {largestBytes}",
     kFreeMemory},
    {"memory.high", kWarning,
     "the server uses {usedBytes} of its memory limit of {limitBytes}, of which {largest} hold "
     "{largestBytes}",
     kFreeMemory},

    // ---- disks
    {"disk.full", kProblem,
     "the server refuses all writes except deletes: its disk, or the disks of too many members, "
     "are full",
     kMakeSpace, kOfFullDisk},
    {"disk.full/sessions", kProblem,
     "the server refuses writes and new sessions: its disk, or the disks of too many members, are "
     "full",
     "free disk space (`topoctl status` shows each member's); writes resume automatically",
     kOfFullDisk},
    {"disk.full/recorded", kProblem, "the disk was full", kMakeSpace, kOfFullDisk},
    {"disk.slow", kProblem, "the disk was slow: an fsync took up to {flushMs}", kOwnDisk,
     kOfSlowDisk},
    {"disk.slow/now", kProblem, "the disk is slow: an fsync takes {flushMs}", kOwnDisk,
     kOfSlowDisk},
    {"disk.slow/mean", kWarning, "the disk is slow: an fsync takes {flushMs} on average", kOwnDisk,
     kOfSlowDisk},
    {"writes.refused", kProblem,
     "the server refuses all writes except deletes: the disks of too many members are full",
     kMakeSpace},
    {"disk.low/grave", kProblem, "the {disk} disk has {freeBytes} free of {totalBytes}",
     "free disk space now, or enlarge the disk", "quorum.thin cell.at_risk"},
    {"disk.low", kWarning, "the {disk} disk has {freeBytes} free of {totalBytes}",
     "free disk space, or enlarge the disk"},

    // ---- leaders and links
    {"members.changed", kNote, "the membership changed to {members}", "",
     "link.lost leader.changed"},
    {"members.changing", kWarning, "a membership change is in progress",
     "run `topoctl doctor` again; if this persists, start both the old and the new members, "
     "because the change needs a majority of each"},
    {"quorum.lost", kProblem, "there was no leader for {noLeaderMs}",
     "run `topoctl status`: a majority of the voters must be up and able to reach each other",
     kOfNoLeader},
    {"quorum.lost/running", kProblem,
     "there is no leader, although {running} of {members} members are running",
     "an election takes about a second, and the first start needs all voters. If this persists, "
     "check their logs (`journalctl -u topod`) and the network between their peer ports",
     kOfNoLeader},
    {"quorum.lost/refused", kProblem,
     "there is no leader, and members refuse each other's connections",
     "fix the connection errors reported for these members; their data is intact", kOfNoLeader},
    {"quorum.lost/nobody", kProblem, "there is no leader",
     "start enough members for a majority; `topoctl status` shows which are down", kOfNoLeader},
    {"leaders.several", kProblem, "{leaders} of these servers are leaders",
     "run `topoctl status` again, in case leadership was changing. If this persists, the servers "
     "belong to different ensembles: correct --servers"},
    {"link.unstable", kWarning,
     "the peer connection is established again and again, but carries no data and is lost after "
     "{lastedMs}",
     "the network between them probably drops large packets: compare the MTUs along the path with "
     "`ping -M do -s 1472 HOST`, and check for packet loss",
     kOfBadNetwork},
    {"server.cut_off", kProblem,
     "the server is running but isolated: it has no connection to any member",
     "check the network and firewalls between this server and the peer ports of the others",
     kOfAbsence},
    {"server.cut_off/recorded", kProblem,
     "the server was running but had no connection to any member for {cutMs}",
     "check the network and firewalls between this server and the peer ports of the others",
     kOfAbsence},
    {"server.waits", kProblem, "the server is not serving: {why}",
     "run `topoctl four srvr` to see the state of its peer connections",
     "quorum.thin cell.at_risk connections.refused"},
    {"server.waits/reads", kProblem, "the server has no quorum and is read-only",
     "run `topoctl four srvr` to see the state of its peer connections",
     "quorum.thin cell.at_risk connections.refused"},
    {"server.waits/recorded", kWarning,
     "the server was running but had no leader for {noLeaderMs}: {why}",
     "look at its log for that time, and check its network connection to the other members",
     "requests.slow connections.refused"},
    {"server.no_vote", kWarning,
     "the server follows the leader but does not vote yet: its data directory is new",
     "wait before you restart another member: this one votes once it has caught up and a quorum of "
     "the others has admitted it",
     "quorum.thin cell.at_risk"},
    {"link.lost", kWarning, "the server is not connected to a member: {line}",
     "check that the member is up (`topoctl status`), then the firewalls between their peer ports",
     "link.lost leader.changed"},
    {"link.lost/recorded", kWarning, "the peer connection was down: {why}",
     "check the network between their peer ports", "leader.changed"},
    {"leader.changed", kWarning, "the server took over as leader from server {previous}", "",
     "requests.slow connections.refused"},
    {"leader.changed/pause", kWarning,
     "the server took over as leader from server {previous}, and writes paused for {pauseMs}", "",
     "requests.slow connections.refused"},
    {"leader.changed/again", kWarning, "the server was re-elected as leader", "",
     "requests.slow connections.refused"},
    {"server.lags", kWarning, "the server is at least {lagMs} behind the leader",
     "check its disk latency (`topoctl top`) and its network connection to the leader; restart no "
     "other voter until it has caught up",
     "quorum.thin cell.at_risk"},
    {"quorum.thin", kWarning, "one more voter failure loses quorum (any of servers {critical})",
     "bring server {unable} back to health, or replace it; restart no other voter meanwhile",
     "cell.at_risk"},
    {"quorum.thin/few", kWarning, "one more voter failure loses quorum (any of servers {critical})",
     "add voters with `topoctl invite`, or even out their weights", "cell.at_risk"},
    {"cell.at_risk", kWarning,
     "losing this cell would now lose quorum, because other members are unavailable",
     "bring the other members back to health; `topoctl status` shows them"},
    {"members.far", kWarning, "a round trip to a quorum takes {agreementMs} from this server",
     "place a majority of the voters, including the leader, closer to each other", "requests.slow"},

    // ---- what clients feel
    {"requests.slow", kWarning, "{kind} took up to {longestMs}"},
    {"sessions.left", kWarning, "{count} sessions expired",
     "look for clients that crashed, hung or lost their network: `topoctl top --sort left`"},
    {"connections.refused", kWarning, "the server refused {count} connections{whose}: {why}",
     "{remedy}"},
    {"connections.refused/tls", kWarning, "{count} TLS handshakes failed: {detail}", "{remedy}"},
    {"requests.denied", kWarning, "{count} requests were denied (NoAuth), such as {request}",
     "compare the client's identity with `topoctl acl get PATH`, and check whether `topoctl "
     "client` "
     "lists it as read-only. The server's log has the full path"},
    {"requests.too_large", kWarning,
     "{request} with {sizeBytes} exceeded jute.maxbuffer ({count} refused)",
     "store smaller values, or raise jute.maxbuffer on all members and in the clients"},
    {"requests.limited", kWarning, "the server refused {count} requests or sessions: {why}",
     "find the clients with `topoctl top`; troubleshooting.md#refused-and-delayed-requests "
     "explains each reason"},
    {"requests.limited/delayed", kWarning, "the server delayed {count} requests: {why}",
     "find the clients with `topoctl top`, or raise maxRequestsPerSecondPerAddress"},
    {"lock.abandoned", kWarning, "{holder} holds this lock: {why}", "{remedy}"},
    {"lock.wait", kWarning,
     "a client has waited {waitMs} for this lock, which session {holder} holds ({waiters} waiting)",
     "stop the holder if it hangs; to see who it is: topoctl locks {$path}"},
    {"lock.wait/unsure", kNote,
     "a client has waited {waitMs} behind session {holder}: that is normal if this is an election, "
     "but not if it is a lock",
     "to see who holds it: topoctl locks {$path}"},

    // ---- what would hurt later
    {"clocks.apart/far", kProblem, "the members' clocks are {apartMs} apart{who}",
     "run NTP or chrony on all members", "clock.jumped"},
    {"clocks.apart", kWarning, "the members' clocks are {apartMs} apart{who}",
     "run NTP or chrony on all members", "clock.jumped"},
    {"clocks.here", kWarning,
     "the members' clocks agree, but this machine's clock is off by {apartMs}",
     "run NTP or chrony on this machine"},
    {"clock.jumped", kWarning, "the clock jumped {direction} by {jumpMs}",
     "configure NTP or chrony to slew the clock instead of stepping it"},
    {"certificate.ends/today", kProblem, "the certificate of the {port} port expires in {leftMs}",
     kNewCertificate},
    {"certificate.ends", kWarning, "the certificate of the {port} port expires in {days} days",
     kNewCertificate},
    {"certificate.ends/client", kWarning, "the client's certificate expires at {until}",
     "if the client is retired, use --revoke; else renew it: topoctl client {$name}"},
    {"certificate.ends/presented", kWarning,
     "the client's certificate expires at {until}, and is still in use at {address}",
     "install a renewed certificate there, and let the client reconnect. With the built-in CA, "
     "this renews it: topoctl client {$name}"},
    {"ca.retired", kNote,
     "authority.pem still contains a retired CA, which would be trusted again if an older backup "
     "were restored",
     "run `topoctl rekey --finish` on that server"},
    {"secret.differs", kWarning,
     "the server's peer secret was replaced, but not that of server {other}",
     "copy the peer secret back from that member, and use `topoctl rekey` to change it"},
    {"rekey.unfinished", kWarning, "a rekey is half done: it waits for server {behind}",
     "run `topoctl rekey` here: it prints the command to run on those members"},
    {"rekey.unfinished/trusted", kNote,
     "the CA was replaced, but the old one is still trusted ({clients} clients have its "
     "certificates)",
     "renew the clients that `topoctl client` marks as old, then run `topoctl rekey --finish`"},
    {"revocations.end", kWarning, "a revocation list of the {port} port expires in {leftMs}",
     kNextList},
    {"quota.near", kWarning, "{percent} % of a quota on this path is used",
     "delete data, or raise the quota; to see what uses it: topoctl du {$path}"},
    {"backup.old", kWarning,
     "the last backup is {ageMs} old, but backups used to run every {everyMs}",
     "check the backup job's log (`journalctl -u 'topod-backup@*'`). If you stopped it on purpose, "
     "remove `backup-times` from the data directory"},
    {"backup.none", kNote, "no member has taken a backup with topoctl",
     "enable the nightly backup on one member (topod-backup@.timer), or run `topoctl backup FILE`"},
    {"history.failed", kWarning, "the server cannot write its history, or found it corrupt",
     "its log has the cause; other members keep their own history"},
    {"history.short/space", kNote, "the server has paused its history, because disk space is short",
     "free disk space, or enlarge the disk"},
    {"history.short", kNote,
     "the history reaches back only {windowMs} instead of {retentionMs}: it has a gap, or has "
     "reached its size limit",
     "for earlier times, use another member or a backup"},
    {"zxid.large", kNote,
     "zxids and etcd revisions are above 2^53, so JavaScript and jq round them",
     "read them as strings or 64-bit integers in scripts; other clients are not affected"},
    {"files.short", kWarning, "{open} of {most} file descriptors are in use",
     "raise the open-file limit, or find the client that leaks connections: topoctl top"},
    {"file.begins_empty", kWarning, "the server would start with an empty tree if it lost its disk",
     "set beginsEmpty=false in its configuration file"},
    {"file.other_members", kProblem,
     "the server's configured members, addresses, weights, groups or cells differ from those of "
     "the first server that responded",
     "give all members the same server.N, weight.N, group.N and cell.N, then do a rolling restart"},
    {"file.other_voters", kWarning,
     "the configuration file lists other voters, weights or groups than the stored membership, "
     "which takes precedence: servers {voters}",
     "undo the edit, or enable membership changes: set featureLevelMax=2 or higher in every file, "
     "keep the entries of these servers, and do a rolling restart"},
    {"server.guest", kWarning, "the server replicates the data but is not a member",
     "stop it, or make it a voter: topoctl member add {$guest}"},
    {"server.alone", kWarning, "there is only one server",
     "add two servers with `topoctl invite 2`: three members tolerate one failure, five tolerate "
     "two"},
    {"voters.even", kWarning, "{voters} voters tolerate no more failures than {fewer}",
     "add a voter, or make one an observer with `topoctl member demote`"},
    {"cell.vital", kProblem, "losing this cell loses quorum: it holds {inCell} of {voters} voters",
     "spread the voters over at least three cells, so that no cell holds half of them"},
    {"cells.unnamed/all", kNote,
     "no member has a cell.N setting, so doctor cannot check whether the ensemble survives the "
     "loss of a cell",
     "{remedy}"},
    {"cells.unnamed", kWarning, "no cell.N for server {homeless}", "{remedy}"},
    {"versions.differ", kWarning, "the members run different versions: {versions}",
     "finish the rolling upgrade"},
    {"settings.differ", kWarning, "the members differ in {setting}: {values}",
     "give all members the same value, then reload or restart them"},
    {"sessions.short", kWarning,
     "the maximum session timeout is {granted} ms, but Vitess asks for {asked}",
     "raise maxSessionTimeout or tickTime"},

    // ---- the ensembles of a deployment
    {"cell.unasked", kProblem, "the ensemble could not be examined: {why}",
     "correct its addresses with `topoctl cell update`, or its section of topoctl's configuration"},
    {"cell.unregistered", kWarning, "the cell is not part of deployment {deployment}", "{remedy}"},
    {"ca.differs", kWarning, "its CA is {ca}, but that of the global ensemble is {global}",
     "pipe authority.pem of a global member into `topoctl rekey --authority -` on one of its "
     "members"},
    {"ca.old", kNote, "an old CA is still trusted",
     "reissue the client certificates, then run `topoctl rekey --finish` on a global member"},
    {"ca.old/retired", kWarning, "it still trusts a CA that the global ensemble has retired",
     "run `topoctl rekey --finish` on a global member again"},
    {"revocations.differ", kWarning, "it lacks a client revocation that {other} has",
     "run `topoctl cells sync`, and check its timer on the global members: `systemctl status "
     "'topod-sync@*'`"},
    {"topology.invalid", kProblem, "{text}", "{remedy}"},
    {"cells.unchecked", kNote, "other ensembles serve {cells}, and were not checked",
     "run `topoctl doctor --cells`"},

    // ---- what somebody did, and what is not known
    {"config.read", kNote, "the server reloaded its configuration; changed: {changed}"},
    {"keys.renewed", kNote, "the server loaded new TLS keys"},
    {"keys.renewed/secret", kNote, "the server loaded a new peer secret"},
    {"record.short/none", kNote, "no recorded data for that time: {why}"},
    {"record.short", kNote, "the recorded data starts only at this time",
     "older data may be in {file} on that machine: read it with --record"},
    {"record.short/file", kNote, "the recorded data starts only at this time"},
    {"record.short/ends", kNote,
     "the recorded data ends here without a shutdown: the server was killed, or was still running "
     "when the file was read"},

    // ---- what is well
    {"good.past", kGood, "nothing was wrong in that time, according to the recorded data"},
    {"good.ensemble", kGood, "nothing is wrong with its {members} members"},
    {"good.ensemble/proxy", kGood,
     "{cell} is served at {address} through {member}; client connections: {connections}"},
    {"good.ensemble/idle", kGood, "{cell} is served at {address}, and has had no client yet"},
    {"good.leader", kGood, "there is a leader"},
    {"good.quorum", kGood, "any {losses} of the {voters} voters may fail now"},
    {"good.cells", kGood, "the ensemble survives the loss of any {losses} of its {cells} cells"},
    {"good.cells/one", kGood,
     "all voters are in {cell}, which suits a local topology; a global topology would be lost with "
     "that cell"},
    {"good.members", kGood,
     "the stored membership overrides this server's configuration file, which differs for server "
     "{differs}",
     "{remedy}"},
    {"good.beginning", kGood,
     "the ensemble starts empty only if a majority of its voters lose their disks",
     "to rule that out too, set beginsEmpty=false on servers {without}"},
    {"good.history", kGood, "`topoctl history` reaches back {windowMs} on {member}"},
    {"good.versions", kGood, "all run {version}"},
    {"good.clocks", kGood, "the members' clocks agree"},
    {"good.disks", kGood, "at least {freeBytes} is free"},
    {"good.latency", kGood, "a round trip to a quorum takes at most {agreementMs}"},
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

// A pod has no systemd. A longer phrase precedes the phrases that it contains.
constexpr std::pair<std::string_view, std::string_view> kPodPhrases[] = {
    {"on that machine, ", ""},
    {"on each server, ", "for each server, "},
    {", and check its timer on the global members: `systemctl status 'topod-sync@*'`", ""},
    {"journalctl -u topod-proxy -n 50", "kubectl logs --previous -c topo-proxy POD"},
    {"systemctl restart topod-proxy", "kubectl delete pod POD"},
    {"systemctl status topod", "kubectl describe pod POD"},
    {"systemctl start topod", "kubectl delete pod POD"},
    {"systemctl restart topod", "kubectl delete pod POD"},
    {"`journalctl -u topod` and `journalctl -k`",
     "`kubectl logs --previous POD` and `kubectl describe pod POD`"},
    {"journalctl -u 'topod-backup@*'", "kubectl logs job/JOB"},
    {"journalctl -u topod -n 50", "kubectl logs --tail=50 POD"},
    {"journalctl -u topod", "kubectl logs POD"},
    {"journalctl -k", "kubectl get events"},
    {"on one member (topod-backup@.timer)", "(a CronJob)"},
    {"#restoring-an-ensemble", "#on-kubernetes"},
    {". Only a new ensemble may start with beginsEmpty=true", ""},
};

std::string advice_for_here(std::string advice) {
  if (std::getenv("KUBERNETES_SERVICE_HOST") == nullptr) return advice;
  for (const auto& [phrase, in_pod] : kPodPhrases) {
    const size_t at = advice.find(phrase);
    if (at != std::string::npos) advice.replace(at, phrase.size(), in_pod);
  }
  return advice;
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
                  advice_for_here(filled(cause.advice, numbers))};
  finding.key = cause.key;
  finding.impact = impact_of_id(finding.id());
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

}  // namespace topod::ctl::doctor
