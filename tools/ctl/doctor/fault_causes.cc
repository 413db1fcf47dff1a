// The first part of the table of causes: faults of servers, proxies, clients, disks and networks.
#include "tools/ctl/doctor/cause_table.h"

namespace topod::ctl::doctor {

namespace faults {

using enum Cause;
using enum Finding::Severity;

// A member that is cut off cannot tell that from the death of the others. So the advice names no
// command that would found a second ensemble, only the page that has the precautions.
constexpr Advice kAskTheOthers =
    "the other members may be down, or may be serving behind a network partition: run `topoctl "
    "doctor` on their machines. If they have a leader, fix the network; if they are down, start "
    "them. Only if their machines are lost for good, follow "
    "/usr/share/doc/topod/conf/docs/backup-restore.md#quorum-loss";
constexpr Advice kNewProxyCertificate =
    "issue a new certificate with `topoctl client NAME` on a member, and replace the proxy's "
    "files. It needs no restart";
constexpr Advice kRestoreAll =
    "if the data of the other members is permanently lost, restore the ensemble: stop it, run "
    "`topoctl backup` on every member that has data, then `topoctl restore` the backup with the "
    "highest zxid on each voter (see its --help). For an ensemble made by `topoctl init`, use "
    "`topoctl init --from-backup` instead";
constexpr Advice kVotersBack =
    "configure the original voters again, then change them with `topoctl member`. If that is not "
    "possible, restore the ensemble: stop it, run `topoctl backup` on every member that has data, "
    "then `topoctl restore` the backup with the highest zxid on each voter (see its --help)";
constexpr Advice kOwnDisk =
    "check the disk with `iostat -x 1`, and give dataDir or dataLogDir a dedicated disk";
constexpr Advice kMakeSpace =
    "free disk space; writes resume automatically. Deleting znodes (`topoctl du /` shows the "
    "largest) helps only if no copy or snapshot shares the blocks of the data directory";
constexpr Advice kFreeMemory =
    "delete znodes (`topoctl du /` shows the largest), stop the client that holds the watches or "
    "sessions (`topoctl top`), or raise the memory cap and send SIGHUP";
constexpr Advice kKeepDamaged =
    "keep its damaged-* directories for a bug report, and check its memory and disk";
constexpr Advice kWhereGrown = "run `topoctl du /` to find the subtree that grew";

constexpr CauseSet kOfAbsence(kServerWaits, kLinkLost, kLeaderChanged, kQuorumThin, kCellAtRisk,
                              kServerLags, kRequestsSlow, kSessionsLeft, kConnectionsRefused,
                              kRecordShort);
constexpr CauseSet kOfExit(kServerSilent, kServerWaits, kLinkLost, kLeaderChanged, kQuorumThin,
                           kCellAtRisk, kServerLags, kRequestsSlow, kSessionsLeft,
                           kConnectionsRefused, kRecordShort);
constexpr CauseSet kOfNoAnswer(kServerSilent, kServerUnasked, kLinkLost, kLeaderChanged,
                               kQuorumThin, kCellAtRisk, kServerLags, kRequestsSlow, kSessionsLeft,
                               kConnectionsRefused, kRecordShort);
constexpr CauseSet kOfFailedStart(kStartFailed, kServerDied, kServerStopped, kServerSilent,
                                  kServerWaits, kLinkLost, kLeaderChanged, kQuorumThin, kCellAtRisk,
                                  kRequestsSlow, kSessionsLeft, kConnectionsRefused, kRecordShort);
constexpr CauseSet kOfRemovedData(kStartAtRisk, kDiskFull, kWritesRefused, kDiskLow, kServerWaits,
                                  kLeaderChanged, kQuorumThin, kCellAtRisk, kHistoryFailed,
                                  kHistoryShort);
constexpr CauseSet kOfBadNetwork(kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged,
                                 kQuorumThin, kCellAtRisk, kServerLags, kRequestsSlow,
                                 kSessionsLeft, kConnectionsRefused);
constexpr CauseSet kOfNoLeader(kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged,
                               kRequestsSlow, kSessionsLeft, kConnectionsRefused);
constexpr CauseSet kOfBusyLoop(kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged, kServerLags,
                               kRequestsSlow, kSessionsLeft);
constexpr CauseSet kOfSlowDisk(kServerWaits, kLeaderChanged, kQuorumThin, kCellAtRisk, kServerLags,
                               kMembersFar, kRequestsSlow);
constexpr CauseSet kOfFullDisk(kWritesRefused, kDiskLow, kServerWaits, kLeaderChanged, kQuorumThin,
                               kCellAtRisk, kServerLags, kConnectionsRefused);
constexpr CauseSet kOfFullWal(kWritesRefused, kDiskLow, kQuorumLost, kServerWaits, kLeaderChanged,
                              kQuorumThin, kCellAtRisk, kServerLags, kConnectionsRefused);
constexpr CauseSet kOfRefusal(kMembersRefuse, kQuorumLost, kQuorumUnseen, kServerCutOff,
                              kServerWaits, kLinkLost, kLeaderChanged, kQuorumThin, kCellAtRisk);
constexpr CauseSet kOfLostLink(kLinkLost, kLeaderChanged, kQuorumThin, kCellAtRisk);
constexpr CauseSet kOfNewAddress(kStartFailed, kQuorumUnseen, kServerSilent, kServerCutOff,
                                 kServerWaits, kLinkLost, kLeaderChanged, kQuorumThin, kCellAtRisk);
constexpr CauseSet kOfEndedKeys(kMembersRefuse, kServerCutOff, kServerWaits, kLinkLost, kQuorumThin,
                                kCellAtRisk, kConnectionsRefused);

constexpr CauseRow kRows[] = {
    // Data and identity
    {kEnsembleDiffers,
     own_id("ensemble.differs",
            "clients that reach this server may see another tree, or an empty one"),
     kProblem, "this server is not the member that it should be: {why}",
     "check that the address leads to the right machine (`getent hosts NAME`), and correct DNS, "
     "the hosts file or the address. For a cell that was adopted anew, run `topoctl cells adopt`. "
     "If init was repeated on that machine, see troubleshooting.md#topodforeignserver",
     CauseSet(kMembersRefuse, kLinkLost, kQuorumThin, kCellAtRisk, kLeaderChanged, kServerSilent)},
    {kServerGivenUp, own_id("server.given_up", "this server serves no clients"), kProblem,
     "the server's ensemble was replaced by another one through topoctl member recover",
     "stop the server, and save its data with `topoctl backup FILE`. It can then join the new "
     "ensemble with an empty data directory",
     CauseSet(kMembersRefuse, kServerCutOff, kServerWaits, kLinkLost)},
    {kDataOwnAwaits, same_id(kDataOwn), kProblem,
     "the server has {znodes} znodes from when it was standalone, and waits until the other "
     "configured voters confirm that they have no data",
     "start the other voters with empty data directories; doctor compares all servers given in "
     "--servers",
     CauseSet(kQuorumLost, kQuorumUnseen, kServerCutOff, kServerWaits)},
    {kDataOwn,
     own_id("data.own",
            "this server serves no clients until it is clear whose data the ensemble uses"),
     kProblem, "the server has separate data with {znodes} znodes, while {other} has {most}",
     "stop the server, and save its data with `topoctl backup FILE`. Unless this is the data to "
     "keep, empty its data directory except for myid, and start it",
     CauseSet(kServerCutOff, kServerWaits)},
    {kDataLost, own_id("data.lost", "the ensemble is down and will not recover by itself"),
     kProblem,
     "a majority has lost its data: {running} of {members} members are running, {withData} with "
     "data and {blank} empty",
     kRestoreAll, CauseSet(kQuorumLost, kServerWaits)},
    {kDataLostAll, same_id(kDataLost), kProblem,
     "no member has data: all data directories are empty, and beginsEmpty=false forbids an empty "
     "tree",
     Advice("check that the data volumes are mounted. If the data is lost, restore a backup: see "
            "backup-restore.md#restoring-an-ensemble. Only a new ensemble may start with "
            "beginsEmpty=true",
            "check that the data volumes are mounted. If the data is lost, restore a backup: see "
            "backup-restore.md#on-kubernetes"),
     kOfNoLeader},
    {kDataLostRunning, same_id(kDataLost), kProblem,
     "no running member has data: {running} of {members} members are running with empty data "
     "directories, and beginsEmpty=false forbids an empty tree",
     Advice("start the other members. If they have no data either, restore a backup: see "
            "backup-restore.md#restoring-an-ensemble",
            "start the other members. If they have no data either, restore a backup: see "
            "backup-restore.md#on-kubernetes"),
     kOfNoLeader},
    {kVotersDifferAll, same_id(kVotersDiffer), kProblem,
     "the configured voters differ from those that the ensemble was bootstrapped with", kVotersBack,
     CauseSet(kServerCutOff, kServerWaits)},
    {kVotersDiffer, own_id("voters.differ", "this server does not count toward the quorum"),
     kProblem, "the server does not vote: its configured voters differ from those of the ensemble",
     kVotersBack},
    {kDataRemoved,
     own_id("data.removed",
            "this server refuses writes or cannot store them, and would not find its data after a "
            "restart"),
     kProblem, "the data directory was deleted or moved while the server was running",
     Advice("run `topoctl backup FILE` on another member. Then restart this server (`systemctl "
            "restart topod`), and it copies the data from the others. If its configuration has no "
            "serverId, recreate myid first",
            "run `topoctl backup FILE` on another member. Then restart this server (`kubectl "
            "delete pod POD`), and it copies the data from the others. If its configuration has no "
            "serverId, recreate myid first"),
     kOfRemovedData},
    {kDataRemovedMount, same_id(kDataRemoved), kProblem,
     "a file system was mounted over the data directory, or unmounted from it, while the server "
     "was running",
     "the data is still on the original file system: restore the mounts (`findmnt` shows them), "
     "and then restart this server",
     kOfRemovedData},
    {kDataRemovedLog, same_id(kDataRemoved), kProblem,
     "the WAL was deleted, moved or hidden by a mount while the server was running",
     "if it was moved or unmounted, put it back. Otherwise run `topoctl backup FILE` on another "
     "member, and rebuild this member's data: see maintenance.md#rebuilding-a-members-data",
     kOfRemovedData},
    {kDataRemovedLast, same_id(kDataRemoved), kProblem,
     "the {directory} directory was deleted or moved while the server was running, and no quorum "
     "is known to have the data on disk",
     "do not restart this server, because its memory may hold the only copy: first save the data "
     "with `topoctl export / FILE`",
     kOfRemovedData},
    {kDataRemovedRecorded, same_id(kDataRemoved), kProblem,
     "the data directory was deleted, moved or hidden by a mount while the server was running",
     "if a quorum of other members has the data, run `topoctl backup FILE` on one of them and "
     "restart this server; if not, first save the data with `topoctl export / FILE`",
     kOfRemovedData},
    {kDataDamaged,
     own_id("data.damaged",
            "this server's copy of the data is at risk, and its disk may be failing"),
     kProblem, "{text}", kKeepDamaged, CauseSet(kServerNoVote, kServerWaits)},
    {kDiverged,
     own_id("diverged",
            "clients of this server may have read data that the other members do not have"),
     kProblem, "the server's data diverged from that of the other members",
     "keep its damaged-* directories. If the disk of any member was reverted to a snapshot, they "
     "may hold acknowledged writes that were lost; if not, check this server's memory and disk",
     CauseSet(kServerNoVote, kServerWaits)},
    {kDivergedNow, same_id(kDiverged), kProblem,
     "members serve different data at zxid {zxid}: {groups}",
     "back up one member of each side, and restart those of the minority: they then take the "
     "majority's data. Do not rebuild a member of the majority"},
    {kDivergedLost, same_id(kDiverged), kProblem,
     "acknowledged writes were lost: the server had to drop committed entries that the other "
     "members no longer have. They are kept in the newest damaged-N directory of {dataDir}",
     "this server is healthy; the disk of another member was probably reverted to a snapshot. "
     "`topoctl backup --data-dir DIR --discard-damaged OUT` saves the kept tree, and `topoctl diff "
     "file:OUT /` shows what differs. Wipe a member's disk, never restore it alone",
     CauseSet(kServerNoVote, kServerWaits)},

    // Absent servers
    {kCellSilent, own_id("cell.silent", "clients here can neither read nor write"), kProblem,
     "none of the {members} servers responds",
     Advice("on each server, run `systemctl status topod` and `journalctl -u topod -n 50`; if they "
            "are up, check the network from here",
            "for each server, run `kubectl describe pod POD` and `kubectl logs --tail=50 POD`; if "
            "they are up, check the network from here"),
     CauseSet(kServerSilent)},
    {kCertificateEndedCa, same_id(kCertificateEnded), kProblem, "the CA has expired", "{remedy}",
     CauseSet(kCertificateEnded, kServerUnasked, kMembersRefuse, kServerCutOff, kServerWaits,
              kLinkLost, kQuorumLost, kQuorumUnseen, kQuorumThin, kCellAtRisk)},
    {kCertificateEnded,
     own_id("certificate.ended",
            "clients and members that verify the certificate cannot connect to that port"),
     kProblem, "the certificate of the {port} port has expired", kNewCertificate, kOfEndedKeys},
    {kCertificateEndedRecorded, same_id(kCertificateEnded), kProblem, "{text} ({port} port)",
     "with the built-in CA, run `topoctl rekey`; otherwise replace the certificate files",
     kOfEndedKeys},
    {kRevocationsEnded,
     own_id("revocations.ended",
            "clients and members with certificates from that CA cannot connect to that port"),
     kProblem,
     "a revocation list of the {port} port has expired: all certificates from its CA are refused",
     kNextList, kOfEndedKeys},
    {kServerCloned,
     own_id("server.cloned",
            "if the copy takes the original's place, acknowledged writes can be lost"),
     kProblem, "a second process with this server's id connected from {source}",
     "stop topod on the machine that is the copy; see troubleshooting.md#reverted-or-cloned-disk",
     CauseSet(kMembersRefuse, kServerCutOff)},
    {kServerMoved,
     own_id("server.moved", "clients cannot connect to this server, and it cannot restart"),
     kWarning, "the other members cannot reach the server at its address: {why}",
     "give the machine its address back, or correct DNS. If the new address stays, change it with "
     "`topoctl member move` on another member and in the server.N entry of this machine's file, "
     "then restart",
     kOfNewAddress},
    {kServerMovedAll, same_id(kServerMoved), kWarning,
     "the other members cannot reach the server at its address: {why}",
     "give the machine its address back, or correct DNS. If the addresses of all members have "
     "changed, correct the server.N entries in every member's file, and start all members. Once "
     "there is a leader, record the new addresses with `topoctl member move`",
     kOfNewAddress},
    {kMembersRefuse,
     own_id("members.refuse", "these two servers cannot replicate from or vote for each other"),
     kWarning, "the server is not connected to server {member}: {why}", "{remedy}", kOfRefusal},
    {kQuorumUnseen, own_id("quorum.unseen", "clients of these servers cannot write"), kProblem,
     "no quorum is visible from here: {running} of {members} members are running, without a leader",
     kAskTheOthers,
     CauseSet(kServerSilent, kServerCutOff, kServerWaits, kLinkLost, kRequestsSlow,
              kConnectionsRefused)},
    {kStartFailedConfig, same_id(kStartFailed), kProblem,
     "the server is not running, and cannot start: {why}",
     Advice("correct that, then start the server (`systemctl start topod`)",
            "correct that, then start the server (`kubectl delete pod POD`)"),
     kOfFailedStart},
    {kStartFailed, own_id("start.failed", "this server serves no clients and does not vote"),
     kProblem, "the server failed to start: {why}",
     "correct that, then start the server; see troubleshooting.md#the-server-does-not-start",
     kOfFailedStart},
    {kStartAtRisk,
     own_id("start.at_risk", "the next restart or reboot takes this server out of service"),
     kWarning, "the server is running, but would not survive a restart: {why}",
     "correct that on its machine before any restart. The server's user must own its data, and a "
     "missing secret or CA file can be copied from another member. The server checks its files "
     "every ten seconds",
     CauseSet(kServerUnasked)},
    {kStartAtRiskUnit, same_id(kStartAtRisk), kWarning,
     "the server is running, but would not start after a reboot: its unit is {state}",
     Advice("run `systemctl unmask {$unit}; systemctl enable {$unit}`", "")},
    {kServerDied,
     own_id("server.died", "its clients must reconnect, and it does not vote while it is down"),
     kProblem, "the server crashed or was killed, and restarted after {downMs}",
     Advice("on that machine, find the cause with `journalctl -u topod` and `journalctl -k`",
            "find the cause with `kubectl logs --previous POD` and `kubectl describe pod POD`"),
     kOfAbsence},
    {kServerDiedFatal, same_id(kServerDied), kProblem,
     "the server exited with a fatal error: {why}",
     "correct that, then start the server; see troubleshooting.md#server-log-messages", kOfExit},
    {kServerStopped,
     own_id("server.stopped", "its clients must use other members, and it does not vote"), kNote,
     "the server was stopped, and restarted after {downMs}", "", kOfAbsence},
    {kServerStoppedStill, same_id(kServerStopped), kProblem,
     "the server was stopped and has not been restarted",
     Advice("on that machine, run `systemctl start topod`; if that fails, `journalctl -u topod -n "
            "50` shows why",
            "run `kubectl delete pod POD`; if that fails, `kubectl logs --tail=50 POD` shows why"),
     kOfExit},
    {kServerRestartedEmpty, same_id(kServerRestarted), kNote,
     "the server restarted with an empty data directory", "",
     CauseSet(kServerNoVote, kServerWaits, kLinkLost, kLeaderChanged)},
    {kServerRestarted, own_id("server.restarted"), kNote,
     "the server restarted; the cause was not recorded", "", kOfAbsence},
    {kServerPausedNow, same_id(kServerPaused), kProblem,
     "the server's process is suspended by a signal or a debugger",
     "resume it with `kill -CONT {pid}`, or detach the debugger", kOfNoAnswer},
    {kServerPausedHangs, same_id(kServerPaused), kProblem,
     "the server's process runs, but does not answer",
     "check for swapping or a hung disk with `ps -o stat,pcpu,rss,wchan -p {pid}`; if it does not "
     "recover, restart it",
     kOfNoAnswer},
    {kFilesShortNone, same_id(kFilesShort), kProblem,
     "the server accepts no connections, because all its {most} file descriptors are in use",
     "raise its open-file limit (LimitNOFILE= in the unit), and find the client that leaks "
     "connections with `ss -tn`",
     kOfNoAnswer},
    {kServerSilent,
     own_id("server.silent", "its clients must use other members, and it does not vote"), kProblem,
     "the server is down or unreachable: {why}",
     Advice("on that machine, run `systemctl status topod` and `journalctl -u topod -n 50`; if it "
            "is up, check the network",
            "run `kubectl describe pod POD` and `kubectl logs --tail=50 POD`; if it is up, check "
            "the network"),
     kOfAbsence},
    {kServerSilentHere, same_id(kServerSilent), kProblem,
     "the server of this machine is not running{end}",
     Advice("run `{logs}` to see why, and `journalctl -k` for the OOM killer; then start it",
            "run `kubectl describe pod POD; kubectl logs --tail=50 POD` to see why, and `kubectl "
            "get events` for the OOM killer; then start it"),
     kOfAbsence},
    {kServerPausedOften, same_id(kServerPaused), kWarning,
     "the server is starved of CPU time: it was stalled for {percent} % of the time",
     Advice("look for a CPU limit (`systemctl show -p CPUQuotaPerSecUSec topod`), and for other "
            "processes, steal time or swapping (`vmstat 1`). If it is the leader, `topoctl leader "
            "move` helps meanwhile",
            "look for a CPU limit (`kubectl describe pod POD`), and for an overloaded node. If it "
            "is the leader, `topoctl leader move` helps meanwhile"),
     CauseSet(kLinkUnstable, kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged, kServerLags,
              kMembersFar, kRequestsSlow, kSessionsLeft, kConnectionsRefused)},
    {kServerPaused,
     own_id(
         "server.paused",
         "requests to this server wait, and a long stall causes an election or expires sessions"),
     kWarning, "the server stalled for {pausedMs}",
     "check whether the process was suspended, the machine was frozen or migrated, or memory ran "
     "short (`vmstat 1`)",
     CauseSet(kLinkUnstable, kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged, kServerLags,
              kRequestsSlow, kSessionsLeft, kConnectionsRefused)},
    {kServerBusy, own_id("server.busy", "all other requests to this server wait in the meantime"),
     kWarning,
     "the event loop was busy for {busyMs} with a request of type {request} from {client}",
     "make that client split its work into smaller requests", kOfBusyLoop},
    {kServerBusyUnknown, same_id(kServerBusy), kWarning, "the event loop was busy for {busyMs}",
     "no single request caused this: look at the server's log for that time", kOfBusyLoop},
    {kServerUnasked, own_id("server.unasked", "doctor cannot detect problems on this server"),
     kWarning, "status unknown, the server could not be queried: {why}",
     "give its address with --servers, or run topoctl from a machine that can reach it"},
    {kServerUnaskedName, same_id(kServerUnasked), kWarning,
     "status unknown, this machine cannot find the server's address: {why}",
     "check the name with `getent hosts NAME` here, and correct DNS, /etc/hosts or the name"},
    {kServerUnaskedRefused, same_id(kServerUnasked), kWarning,
     "status unknown, the server could not be queried: {why}",
     "fix the certificate, then run `topoctl doctor` again"},
    {kServerUnaskedOdd, same_id(kServerUnasked), kWarning,
     "the server's TLS keys do not match those of other members: {why}",
     "compare authority.pem, or the key and trust stores, on all members, and correct the ones "
     "that differ; clients of that member are refused too"},
    {kServerUnaskedTls, same_id(kServerUnasked), kWarning,
     "status unknown, the server could not be queried: {why}",
     "run topoctl as root on a member that has its CA file, or give --tls-ca and --tls-cert"},
    {kServerUnaskedPort, same_id(kServerUnasked), kWarning,
     "the server is connected to other members, but its client port is unreachable from here: "
     "{why}",
     "if the server has a new address, record it with `topoctl member move`; otherwise open that "
     "port in the firewalls between the clients and the server"},
    {kServerUnaskedLinked, same_id(kServerUnasked), kWarning,
     "status unknown, the server could not be queried: {why}",
     "other members are connected to it, so run `topoctl doctor` on its machine: it may hang, or "
     "lack file descriptors. If it is healthy there, check the network from here, or correct its "
     "address with `topoctl member move`"},
    {kServerUnaskedMntr, same_id(kServerUnasked), kWarning,
     "health unknown, the server does not answer mntr", "add mntr to 4lw.commands.whitelist"},
    {kServerUnaskedFailed, same_id(kServerUnasked), kWarning,
     "health unknown, a query failed: {why}",
     "run `topoctl doctor` again; if this persists, read the server's log"},
    {kServerUnaskedDisk, same_id(kServerUnasked), kWarning,
     "the server cannot measure its {disk} disk, and its version does not report why",
     "before any restart, check that the directory exists, and that the server's user owns it"},
    {kServerUnaskedConfined, same_id(kServerUnasked), kWarning, "health unknown: {why}",
     "run `topoctl doctor` on a member, or with a certificate from `topoctl client NAME "
     "--read-only`"},
    {kServerUnaskedMembers, same_id(kServerUnasked), kWarning,
     "the members and the fault tolerance are unknown, so only the given servers were checked: "
     "{why}",
     "run `topoctl doctor` as root on a member"},
    {kServerUnaskedLogin, same_id(kServerUnasked), kNote,
     "the server's settings, backups, quotas and clients were not checked: {why}"},
    {kServerUnaskedCheck, same_id(kServerUnasked), kNote, "{check} could not be checked: {why}"},

    // Proxies
    {kProxyDown, own_id("proxy.down", "the clients of this proxy cannot reach any ensemble"),
     kProblem, "the proxy has crashed or was killed",
     Advice("read its log (`journalctl -u topod-proxy -n 50`), and start it again. If it is no "
            "longer needed: rm {$socket}",
            "read its log (`kubectl logs --previous -c topo-proxy POD`), and start it again. If it "
            "is no longer needed: rm {$socket}")},
    {kProxyDownFrozen, same_id(kProxyDown), kProblem,
     "the proxy is running, but does not respond at {socket}",
     Advice("check whether the process is suspended or the machine is swapping. Otherwise restart "
            "it (`systemctl restart topod-proxy`)",
            "check whether the process is suspended or the machine is swapping. Otherwise restart "
            "it (`kubectl delete pod POD`)")},
    {kProxyDownStopped, same_id(kProxyDown), kProblem,
     "the unit is enabled, but its proxy is not running, or is of a version that doctor cannot ask",
     Advice("run `systemctl status topod-proxy` and `journalctl -u topod-proxy -n 50`",
            "run `kubectl describe pod POD` and `kubectl logs --previous -c topo-proxy POD`")},
    {kProxyDownFailed, same_id(kProxyDown), kProblem, "the proxy failed to start: {why}",
     Advice("correct that, and run `systemctl restart topod-proxy`", "correct that")},
    {kProxyUnserved, own_id("proxy.unserved", "the clients of this proxy cannot use that ensemble"),
     kProblem, "the proxy has no usable member of {cell}: {why}",
     "if the proxy's certificate is refused, replace its files. Otherwise run `topoctl doctor` on "
     "a member of that ensemble, and if that is healthy, check the network from this machine"},
    {kProxyUnservedPort, same_id(kProxyUnserved), kProblem,
     "the proxy does not serve {cell} at {address}: {why}",
     "free that port, or choose another one with `topoctl cells update --proxy-port` or with the "
     "proxy's --listen"},
    {kProxyUnservedRecord, same_id(kProxyUnserved), kProblem,
     "the proxy does not serve {cell}: {why}",
     "correct the proxy's --root, or add the record with `topoctl cells add`"},
    {kServerUnaskedProxy, same_id(kServerUnasked), kWarning,
     "status unknown, the proxy could not be queried: {why}",
     "run `topoctl doctor` as root or as the proxy's user"},
    {kStartAtRiskProxy, same_id(kStartAtRisk), kWarning,
     "the proxy is running, but would not survive a restart: {why}",
     "correct that file. The proxy reads it again by itself"},
    {kCertificateEndedProxy, same_id(kCertificateEnded), kProblem,
     "the proxy's certificate or its CA expired at {until}", kNewProxyCertificate},
    {kCertificateEndsProxy, same_id(kCertificateEnds), kWarning,
     "the proxy's certificate or its CA expires at {until}", kNewProxyCertificate},

    // Clients
    {kClientZnodesFilling, same_id(kClientZnodes), kWarning,
     "the client added {znodes} znodes, and the data grew by at least {grownBytes} while the disk "
     "filled",
     kWhereGrown, CauseSet(kDiskFull, kWritesRefused, kDiskLow, kQuotaNear)},
    {kClientZnodes,
     own_id("client.znodes", "every member needs memory and disk space for these znodes"), kWarning,
     "the client added {znodes} znodes, for a total of {all}", kWhereGrown},
    {kClientLeft,
     own_id("client.left", "abandoned sessions keep their memory and locks until they expire"),
     kWarning, "the client disconnected without closing its session, {perSecond} times a second",
     "make the client reuse one session, and close it on exit",
     CauseSet(kConnectionsRefused, kSessionsLeft)},
    {kClientSessions,
     own_id("client.sessions", "each session or etcd lease uses memory on every member"), kWarning,
     "the client held {held} of {all} sessions, up from {before}",
     "check the client for a session leak: `topoctl sessions` lists its sessions",
     CauseSet(kConnectionsRefused, kFilesShort, kSessionsLeft)},
    {kClientNew, own_id("client.new", "each new session costs a replicated write"), kWarning,
     "the client opened {perSecond} sessions a second", "make the client reuse one session",
     CauseSet(kConnectionsRefused)},
    {kClientWatches,
     own_id("client.watches", "watches use memory, and each change must notify all its watchers"),
     kWarning, "the client held {held} of {all} watches, up from {before}",
     "check the client for a watch leak (`topoctl top --sort watches`); closing its session frees "
     "them"},
    {kClientRequests, own_id("client.requests", "other clients of that server see higher latency"),
     kWarning,
     "the client sent {perSecond} requests a second, mostly {mostly}: {percent} % of all requests "
     "on a server that was {busyPercent} % busy",
     "find its owner with `topoctl top`, or rate-limit it with maxRequestsPerSecondPerAddress",
     CauseSet(kRequestsSlow)},
    {kClientRequestsBytes, same_id(kClientRequests), kWarning,
     "the client keeps writing {writtenBytes} a second, mostly with {mostly}, for example to "
     "{path}",
     "look for a write loop in that client. To see its writes: topoctl history -r {$path}",
     CauseSet(kRequestsSlow, kHistoryShort)},
    {kClientRequestsFailing, same_id(kClientRequests), kWarning,
     "the client keeps sending {perSecond} writes a second that fail, mostly {mostly}, for example "
     "on {path}",
     "look for a retry loop without a pause in that client", CauseSet(kRequestsSlow)},
    {kClientRequestsBorne, same_id(kClientRequests), kNote,
     "the client sent {perSecond} requests a second, mostly {mostly}: {percent} % of all requests "
     "on a server that had spare capacity"},
    {kClientZnodesOnce, same_id(kClientZnodes), kNote,
     "the client added {znodes} znodes, for a total of {all}"},
    {kClientSessionsOnce, same_id(kClientSessions), kNote,
     "the client held {held} of {all} sessions"},
    {kClientWatchesOnce, same_id(kClientWatches), kNote, "the client held {held} of {all} watches"},

    // Memory
    {kMemoryFull,
     own_id("memory.full", "writes that add data fail on all members; reads and deletes continue"),
     kProblem,
     "the server has reached its memory limit, so writes that add data are refused: it uses "
     "{usedBytes} of {limitBytes}, of which {largest} hold {largestBytes}",
     kFreeMemory},
    {kMemoryFullOther, same_id(kMemoryFull), kProblem,
     "the server refuses writes that add data, because another voter has reached its memory limit",
     "run `topoctl doctor` with all members in --servers to find that voter"},
    {kMemoryFullRecorded, same_id(kMemoryFull), kProblem,
     "the server reached its memory limit of {limitBytes}, of which {largest} held {largestBytes}",
     kFreeMemory},
    {kMemoryHigh, own_id("memory.high", "writes that add data are refused at the limit"), kWarning,
     "the server uses {usedBytes} of its memory limit of {limitBytes}, of which {largest} hold "
     "{largestBytes}",
     kFreeMemory},

    // Disks
    {kDiskUnwritable, own_id("disk.unwritable", "the server accepts no sessions and does not vote"),
     kProblem, "the server is running, but its disk has no space for a single log entry",
     "free disk space on that machine: remove other files, copies or snapshots. The server then "
     "resumes automatically",
     CauseSet(kDiskFull, kDiskLow, kQuorumLost, kServerWaits, kLeaderChanged, kQuorumThin,
              kCellAtRisk, kServerLags, kConnectionsRefused)},
    {kDiskUnwritableSnapshot, same_id(kDiskUnwritable), kProblem,
     "the server cannot catch up, because its disk has no room for the leader's snapshot of about "
     "{neededBytes}",
     "free that much disk space on that machine, or enlarge the disk. The server then resumes "
     "automatically",
     CauseSet(kDiskLow, kQuorumLost, kServerCutOff, kServerWaits, kLinkLost, kLeaderChanged,
              kQuorumThin, kCellAtRisk, kServerLags, kConnectionsRefused)},
    {kDiskFull,
     own_id("disk.full", "writes fail until there is free space; existing sessions can read"),
     kProblem,
     "the server refuses all writes except deletes: its disk, or the disks of too many members, "
     "are full",
     kMakeSpace, kOfFullDisk},
    {kDiskFullSessions, same_id(kDiskFull), kProblem,
     "the server refuses writes and new sessions: its disk, or the disks of too many members, are "
     "full",
     "free disk space (`topoctl status` shows each member's); writes resume automatically",
     kOfFullWal},
    {kDiskFullRecorded, same_id(kDiskFull), kProblem, "the disk was full", kMakeSpace, kOfFullDisk},
    {kDiskSlow, own_id("disk.slow", "writes are slow whenever the quorum depends on this server"),
     kProblem, "the disk was slow: an fsync took up to {flushMs}", kOwnDisk, kOfSlowDisk},
    {kDiskSlowNow, same_id(kDiskSlow), kProblem, "the disk is slow: an fsync takes {flushMs}",
     kOwnDisk, kOfSlowDisk},
    {kDiskSlowMean, same_id(kDiskSlow), kWarning,
     "the disk is slow: an fsync takes {flushMs} on average", kOwnDisk, kOfSlowDisk},
    {kDiskSlowCheckpoint, same_id(kDiskSlow), kWarning,
     "the database has had no checkpoint for {ageMs}, so a restart would be slow", kOwnDisk},
    {kWritesRefused,
     own_id("writes.refused", "writes fail until there is free space; reads continue"), kProblem,
     "the server refuses all writes except deletes: the disks of too many members are full",
     kMakeSpace},
    {kDiskLowGrave, same_id(kDiskLow), kProblem,
     "the {disk} disk has {freeBytes} free of {totalBytes}",
     "free disk space now, or enlarge the disk", CauseSet(kQuorumThin, kCellAtRisk)},
    {kDiskLow, own_id("disk.low", "writes are refused once the disk is full"), kWarning,
     "the {disk} disk has {freeBytes} free of {totalBytes}",
     "free disk space, or enlarge the disk"},
    {kDiskLowInodes, same_id(kDiskLow), kWarning,
     "the server's disk has only {freeInodes} free inodes",
     "check with `df -i`, and delete small files of other programs; `du --inodes` finds them",
     CauseSet(kHistoryShort, kHistoryFailed)},
    {kDiskLowMap, same_id(kDiskLow), kWarning,
     "the database uses {usedBytes} of its memory map of {mapBytes}",
     "delete data (`topoctl du /` shows the largest), or raise mapBytes and restart"},
    {kDiskQuarantine, own_id("disk.quarantine"), kNote,
     "the damaged-N directories in {dataDir} take {quarantinedBytes}",
     "the server does not use them. Once no data is missing and no bug report needs them, remove "
     "them"},
    {kDiskCompaction, own_id("disk.compaction"), kNote,
     "the database is mostly empty, but the disk has no room to compact it",
     "free {lacksBytes} more; the server then returns {freesBytes} automatically"},
    {kDiskCompactionInodes, same_id(kDiskCompaction), kNote,
     "the database is mostly empty, but the disk lacks the inodes to compact it",
     "delete small files of other programs; the server then returns {freesBytes} automatically"},

    // Leaders and peer connections
    {kMembersChanged, own_id("members.changed"), kNote, "the membership changed to {members}", "",
     CauseSet(kLinkLost, kLeaderChanged)},
    {kMembersChanging,
     own_id("members.changing", "writes need a majority of both the old and the new voters"),
     kWarning, "a membership change is in progress",
     "run `topoctl doctor` again; if this persists, start both the old and the new members, "
     "because the change needs a majority of each"},
    {kQuorumLost, own_id("quorum.lost", "writes wait or fail until a leader is elected"), kProblem,
     "there was no leader for {noLeaderMs}",
     "run `topoctl status`: a majority of the voters must be up and able to reach each other",
     kOfNoLeader},
    {kQuorumLostRunning, same_id(kQuorumLost), kProblem,
     "there is no leader, although {running} of {members} members are running",
     Advice("an election takes about a second, and the first start needs all voters. If this "
            "persists, check their logs (`journalctl -u topod`) and the network between their peer "
            "ports",
            "an election takes about a second, and the first start needs all voters. If this "
            "persists, check their logs (`kubectl logs POD`) and the network between their peer "
            "ports"),
     kOfNoLeader},
    {kQuorumLostRefused, same_id(kQuorumLost), kProblem,
     "there is no leader, and members refuse each other's connections",
     "fix the connection errors reported for these members; their data is intact", kOfNoLeader},
    {kQuorumLostNobody, same_id(kQuorumLost), kProblem, "there is no leader",
     "start enough members for a majority; `topoctl status` shows which are down", kOfNoLeader},
    {kLeadersSeveral,
     own_id("leaders.several",
            "clients may see different data, depending on the server that they reach"),
     kProblem, "{leaders} of these servers are leaders",
     "run `topoctl status` again, in case leadership was changing. If this persists, the servers "
     "belong to different ensembles: correct --servers"},
    {kLinkUnstable,
     own_id("link.unstable", "neither of these two servers can reliably follow the other"),
     kWarning,
     "the peer connection is established again and again, but carries no data and is lost after "
     "{lastedMs}",
     "the network between them probably drops large packets: compare the MTUs along the path with "
     "`ping -M do -s 1472 HOST`, allow ICMP, and check for packet loss",
     kOfBadNetwork},
    {kServerCutOff,
     own_id("server.cut_off", "its clients must use other members, and it does not vote"), kProblem,
     "the server is running but isolated: it has no connection to any member",
     "check the network and firewalls between this server and the peer ports of the others",
     kOfAbsence},
    {kServerCutOffRecorded, same_id(kServerCutOff), kProblem,
     "the server was running but had no connection to any member for {cutMs}",
     "check the network and firewalls between this server and the peer ports of the others",
     kOfAbsence},
    {kServerWaits,
     own_id("server.waits", "clients of this server cannot write, and must use other members"),
     kProblem, "the server is not serving: {why}",
     "repair any lost connection to it in this report; `topoctl four srvr` shows its own view",
     CauseSet(kQuorumThin, kCellAtRisk, kConnectionsRefused)},
    {kServerWaitsReads, same_id(kServerWaits), kProblem,
     "the server has no quorum and is read-only",
     "run `topoctl four srvr` to see the state of its peer connections",
     CauseSet(kQuorumThin, kCellAtRisk, kConnectionsRefused)},
    {kServerWaitsRecorded, same_id(kServerWaits), kWarning,
     "the server was running but had no leader for {noLeaderMs}: {why}",
     "look at its log for that time, and check its network connection to the other members",
     CauseSet(kRequestsSlow, kConnectionsRefused)},
    {kServerNoVote, own_id("server.no_vote", "the ensemble has one voter fewer in the meantime"),
     kWarning, "the server follows the leader but does not vote yet: its data directory is new",
     "wait before you restart another member: this one votes once it has caught up and a quorum of "
     "the others has admitted it",
     CauseSet(kQuorumThin, kCellAtRisk)},
    {kServerNoVoteEmpty, same_id(kServerNoVote), kProblem,
     "the server has an empty data directory, so it cannot vote until the other voters have a "
     "quorum without it",
     "if it had data, check dataDir in its configuration and that its disk is mounted, and restart "
     "it. Otherwise start the other voters"},
    {kLinkLost,
     own_id("link.lost", "neither of these two servers can follow the other if it is the leader"),
     kWarning, "the server is not connected to a member: {line}",
     "check that the member is up (`topoctl status`), then the firewalls between their peer ports",
     kOfLostLink},
    {kLinkLostName, same_id(kLinkLost), kWarning, "the server is not connected to a member: {line}",
     "check the name with `getent hosts NAME` on this server's machine, and correct DNS or "
     "/etc/hosts",
     kOfLostLink},
    {kLinkLostRecorded, same_id(kLinkLost), kWarning, "the peer connection was down: {why}",
     "check the network between their peer ports", CauseSet(kLeaderChanged)},
    {kLeaderChanged, own_id("leader.changed", "writes pause during each election"), kWarning,
     "the server took over as leader from server {previous}", "",
     CauseSet(kRequestsSlow, kConnectionsRefused)},
    {kLeaderChangedPause, same_id(kLeaderChanged), kWarning,
     "the server took over as leader from server {previous}, and writes paused for {pauseMs}", "",
     CauseSet(kRequestsSlow, kConnectionsRefused)},
    {kLeaderChangedAgain, same_id(kLeaderChanged), kWarning, "the server was re-elected as leader",
     "", CauseSet(kRequestsSlow, kConnectionsRefused)},
    {kServerLags,
     own_id("server.lags", "its data are stale, and writes stop if a quorum needs this server"),
     kWarning, "the server is at least {lagMs} behind the leader",
     "check its disk latency (`topoctl top`) and its network connection to the leader; restart no "
     "other voter until it has caught up",
     CauseSet(kQuorumThin, kCellAtRisk)},
    {kQuorumThin, own_id("quorum.thin", "the next voter failure or restart stops all writes"),
     kWarning, "one more voter failure loses quorum (any of servers {critical})",
     "bring server {unable} back to health, or replace it; restart no other voter meanwhile",
     CauseSet(kCellAtRisk)},
    {kQuorumThinFew, same_id(kQuorumThin), kWarning,
     "one more voter failure loses quorum (any of servers {critical})",
     "add voters with `topoctl invite`, or even out their weights", CauseSet(kCellAtRisk)},
    {kQuorumThinLinks, same_id(kQuorumThin), kWarning,
     "one more voter failure loses quorum (server {critical}), because {links}",
     "restore their peer connection; until then, run "
     "`topoctl member can-stop` before any restart",
     CauseSet(kCellAtRisk)},
    {kCellAtRisk, own_id("cell.at_risk", "an outage of this cell would stop all writes"), kWarning,
     "losing this cell would now lose quorum, because other members are unavailable or cannot "
     "reach each other",
     "bring the other members back to health; `topoctl status` shows them"},
    {kMembersFar, own_id("members.far", "every write through this server takes at least that long"),
     kWarning, "a round trip to a quorum takes {agreementMs} from this server",
     "place a majority of the voters, including the leader, closer to each other",
     CauseSet(kRequestsSlow)},
};
static_assert(has_each_cause(kRows, Cause{}, kFirstRiskCause));

}  // namespace faults

std::span<const CauseRow> fault_causes() { return faults::kRows; }

}  // namespace topod::ctl::doctor
