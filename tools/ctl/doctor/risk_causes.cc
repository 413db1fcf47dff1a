// The second part of the table of causes: effects on clients, risks, notes and passed checks.
#include "tools/ctl/doctor/cause_table.h"

namespace topod::ctl::doctor {

namespace risks {

using enum Cause;
using enum Finding::Severity;

constexpr Advice kFindDelay =
    "compare the load and the fsync latency of the members with `topoctl top`; if those are "
    "normal, check the network between them for delay and packet loss";
constexpr Advice kFindPauses =
    "check that client for crashes, long pauses (garbage collection, swapping, a CPU limit) and "
    "packet loss, or give it a longer session timeout";
constexpr Advice kShrinkReply =
    "delete or spread the children, or shrink the value; meanwhile, raise jute.maxbuffer in the "
    "clients and on the members. To see what is there: topoctl du {$path}";
constexpr std::string_view kRefusedConnections =
    "the server refused {count} connections{whose}: {why}";
constexpr std::string_view kRefusedRequests =
    "the server refused {count} requests or sessions{whose}{example}: {why}";
constexpr Advice kEnforceQuota =
    "set enforceQuota=true on every member and restart them, or confine every client that writes "
    "there: topoctl client NAME --prefix {$path}";

constexpr CauseRow kRows[] = {
    // Effects on clients
    {kRequestsSlow, own_id("requests.slow", "clients may hit their timeouts"), kWarning,
     "{kind} took up to {longestMs}", kFindDelay},
    {kRequestsSlowMean, same_id(kRequestsSlow), kWarning, "writes took {meanMs} on average",
     kFindDelay},
    {kRequestsSlowProxy, same_id(kRequestsSlow), kWarning,
     "the proxy's connections to {cell} have stalled repeatedly in the last two minutes",
     "run `topoctl doctor` on a member of that ensemble. If that is healthy, check the network "
     "from this machine for packet loss, and this machine's load"},
    {kSessionsLost,
     own_id("sessions.lost", "its locks pass to others, perhaps while it still works under them"),
     kWarning, "the client lost {count} sessions, with their locks or ephemeral znodes at {path}",
     kFindPauses, CauseSet(kSessionsLeft, kRequestsLimited)},
    {kSessionsLostEmpty, same_id(kSessionsLost), kWarning, "the client lost {count} sessions",
     kFindPauses, CauseSet(kSessionsLeft, kRequestsLimited)},
    {kSessionsLeft,
     own_id("sessions.left", "the ephemeral znodes and locks of those sessions were released"),
     kWarning, "{count} sessions expired",
     "look for clients that crashed, hung or lost their network: `topoctl top --sort left`"},
    {kRepliesLarge,
     own_id("replies.large", "a Java client gets ConnectionLoss for a reply above jute.maxbuffer"),
     kWarning, "the reply to {request} has {sizeBytes}, near or above jute.maxbuffer",
     kShrinkReply},
    {kRepliesLargeDropped, same_id(kRepliesLarge), kWarning,
     "the client disconnects when it gets the reply of {sizeBytes} to {request}", kShrinkReply},
    {kConnectionsRefused, own_id("connections.refused", "those clients could not use this server"),
     kWarning, kRefusedConnections, "{remedy}"},
    {kConnectionsRefusedOwn, same_id(kConnectionsRefused), kWarning, kRefusedConnections,
     "{remedy}"},
    {kConnectionsRefusedTls, same_id(kConnectionsRefused), kWarning,
     "{count} TLS handshakes failed: {detail}", "{remedy}"},
    {kRequestsDenied, own_id("requests.denied", "this client cannot do its work"), kWarning,
     "{count} requests were denied (NoAuth), such as {request}",
     "check whether its certificate is read-only, or its digest password is wrong, which no login "
     "rejects. The server's log has the full path. To compare its identity with the ACL: topoctl "
     "acl get {$path}"},
    {kRequestsTooLarge,
     own_id("requests.too_large", "those requests fail; ZooKeeper clients see only ConnectionLoss"),
     kWarning, "{request} with {sizeBytes} exceeded jute.maxbuffer ({count} refused)",
     "store smaller values, or raise jute.maxbuffer on all members and in the clients"},
    {kRequestsLimited, own_id("requests.limited", "those requests fail or are slow"), kWarning,
     kRefusedRequests, "{remedy}"},
    {kRequestsLimitedOwn, same_id(kRequestsLimited), kWarning, kRefusedRequests, "{remedy}"},
    {kRequestsLimitedDelayed, same_id(kRequestsLimited), kWarning,
     "the server delayed {count} requests{whose}: {why}", "{remedy}"},
    {kLockAbandoned, own_id("lock.abandoned", "Vitess commands that need this lock time out"),
     kWarning, "{holder} holds this lock: {why}", "{remedy}"},
    {kLockWait, own_id("lock.wait", "operations that need this lock wait or time out"), kWarning,
     "a client has waited {waitMs} for this lock, which session {holder}{whose} holds ({waiters} "
     "waiting)",
     "stop the holder if it hangs; to see who it is: topoctl locks {$path}"},
    {kLockWaitUnsure, same_id(kLockWait), kNote,
     "a client has waited {waitMs} behind session {holder}: that is normal if this is an election, "
     "but not if it is a lock",
     "to see who holds it: topoctl locks {$path}"},

    // Risks
    {kClocksApartFar, same_id(kClocksApart), kProblem,
     "the members' clocks are {apartMs} apart{who}", "run NTP or chrony on all members",
     CauseSet(kClockJumped)},
    {kClocksApart, own_id("clocks.apart", "timestamps in locks, znodes and logs are misleading"),
     kWarning, "the members' clocks are {apartMs} apart{who}", "run NTP or chrony on all members",
     CauseSet(kClockJumped)},
    {kClocksHere,
     own_id("clocks.here",
            "ages and times that topoctl shows on this machine are off by that much"),
     kWarning, "the members' clocks agree, but this machine's clock is off by {apartMs}",
     "run NTP or chrony on this machine"},
    {kClockJumped, own_id("clock.jumped", "timestamps in locks, znodes and logs are misleading"),
     kWarning, "the clock jumped {direction} by {jumpMs}",
     "configure NTP or chrony to slew the clock instead of stepping it"},
    {kCertificateEndsToday, same_id(kCertificateEnds), kProblem,
     "the certificate of the {port} port expires in {leftMs}", kNewCertificate},
    {kCertificateEnds,
     own_id("certificate.ends", "TLS connections that use this certificate fail once it expires"),
     kWarning, "the certificate of the {port} port expires in {days} days", kNewCertificate},
    {kCertificateEndsCa, same_id(kCertificateEnds), kWarning, "the CA expires in {days} days",
     "{remedy}"},
    {kCertificateEndsClient, same_id(kCertificateEnds), kWarning,
     "the client's certificate expires at {until}",
     "if the client is retired, use --revoke; else renew it: topoctl client {$name}"},
    {kCertificateEndsPresented, same_id(kCertificateEnds), kWarning,
     "the client's certificate expires at {until}, and is still in use at {address}",
     "install a renewed certificate there, and let the client reconnect. With the built-in CA, "
     "this renews it: topoctl client {$name}"},
    {kCaRetired, own_id("ca.retired"), kNote,
     "authority.pem still contains a retired CA, which would be trusted again if an older backup "
     "were restored",
     "run `topoctl rekey --finish` on that server"},
    {kSecretDiffers,
     own_id("secret.differs", "the members refuse each other as soon as a connection breaks"),
     kWarning, "the server's peer secret was replaced, but not that of server {other}",
     "copy the peer secret back from that member, and use `topoctl rekey` to change it"},
    {kRekeyUnfinished,
     own_id("rekey.unfinished", "the old peer secret and the old CA are still accepted"), kWarning,
     "a rekey is half done: it waits for server {behind}",
     "run `topoctl rekey` here: it prints the command to run on those members"},
    {kRekeyUnfinishedTrusted, same_id(kRekeyUnfinished), kNote,
     "the CA was replaced, but the old one is still trusted ({clients} clients have its "
     "certificates)",
     "renew the clients that `topoctl client` marks as old, then run `topoctl rekey --finish`"},
    {kTakeoverUnfinished, own_id("takeover.unfinished"), kNote,
     "the takeover from ZooKeeper is not finished, so a session's password follows from its id",
     "once you no longer plan to return, run `topoctl takeover finish` on one member"},
    {kRevocationsEnd,
     own_id("revocations.end", "once the list expires, all certificates from its CA are refused"),
     kWarning, "a revocation list of the {port} port expires in {leftMs}", kNextList},
    {kQuotaNear,
     own_id("quota.near",
            "an enforced hard quota refuses growth at its limit; any other only logs warnings"),
     kWarning, "{percent} % of a quota on this path is used",
     "delete data, or raise the quota; to see what uses it: topoctl du {$path}"},
    {kQuotaUnenforced,
     own_id("quota.unenforced", "clients that are not confined to a prefix can exceed the quota"),
     kWarning,
     "{percent} % of a hard quota on this path is used, and it is not enforced for all clients",
     kEnforceQuota},
    {kQuotaUnenforcedWithin, same_id(kQuotaUnenforced), kNote,
     "a hard quota on this path is not enforced for clients that are not confined to it",
     kEnforceQuota},
    {kPrefixShare,
     own_id("prefix.share", "its clients are refused, so that other clients keep room"), kWarning,
     "the clients of this prefix have used up their share of the memory with {heldBytes}",
     "`topoctl top` names a client that leaks: stop or revoke it. To see the data: topoctl du "
     "{$path}"},
    {kPrefixShareOfWatches, same_id(kPrefixShare), kWarning,
     "the clients of this prefix get no new watches, because theirs take {heldBytes} at one member",
     "press w in `topoctl top` to find the client that leaks, and restart it. To list them: "
     "topoctl watches {$path}"},
    {kBackupOld, own_id("backup.old", "a restore would lose all writes since the last good backup"),
     kWarning, "the last backup is {ageMs} old, but backups used to run every {everyMs}",
     Advice("check the backup job's log (`journalctl -u 'topod-backup@*'`). If you stopped it on "
            "purpose, remove `backup-times` from the data directory",
            "check the backup job's log (`kubectl logs job/JOB`). If you stopped it on purpose, "
            "remove `backup-times` from the data directory")},
    {kBackupOldUnscheduled, same_id(kBackupOld), kNote, "the last backup is {ageMs} old",
     "run `topoctl backup FILE`, and schedule a nightly backup"},
    {kBackupOldFailed, same_id(kBackupOld), kWarning, "the last scheduled backup failed: {why}",
     Advice("correct that, and start the backup job again (`systemctl --failed` names it). Any "
            "backup of this server ends this warning",
            "correct that, and run the backup job again. Any backup of this server ends this "
            "warning")},
    {kBackupNone, own_id("backup.none"), kNote, "no member has recorded a backup yet",
     Advice("run `topoctl backup FILE`, and check that a nightly backup is scheduled and succeeds: "
            "`systemctl status 'topod-backup@*'`",
            "run `topoctl backup FILE`, and check that a CronJob for backups exists and succeeds")},
    {kHistoryFailed,
     own_id("history.failed", "`topoctl history` and `undo` do not work on this server"), kWarning,
     "the server cannot write its history, or found it corrupt",
     "its log has the cause; other members keep their own history"},
    {kHistoryShortSpace, same_id(kHistoryShort), kNote,
     "the server has paused its history, because disk space is short",
     "free disk space, or enlarge the disk"},
    {kHistoryShort, own_id("history.short"), kNote,
     "the history reaches back only {windowMs} instead of {retentionMs}: it has a gap, or has "
     "reached its size limit",
     "for earlier times, use another member or a backup"},
    {kZxidLarge, own_id("zxid.large"), kNote,
     "zxids and etcd revisions are above 2^53, so JavaScript and jq round them",
     "read them as strings or 64-bit integers in scripts; other clients are not affected"},
    {kFilesShort, own_id("files.short", "new connections are refused at the limit"), kWarning,
     "{open} of {most} file descriptors are in use",
     "raise the open-file limit, or find the client that leaks connections: topoctl top"},
    {kFileBeginsEmpty,
     own_id("file.begins_empty", "after a disk loss, clients could be served an empty tree"),
     kWarning, "the server would start with an empty tree if it lost its disk",
     "set beginsEmpty=false in its configuration file"},
    {kFileOtherMembers,
     own_id("file.other_members", "the members may disagree about what a quorum is"), kProblem,
     "the server's configured members, addresses, weights, groups or cells differ from those of "
     "the first server that responded",
     "give all members the same server.N, weight.N, group.N and cell.N, then do a rolling restart"},
    {kFileOtherVoters, own_id("file.other_voters", "the edit of the file has no effect"), kWarning,
     "the configuration file lists other voters, weights or groups than the stored membership, "
     "which takes precedence: servers {voters}",
     "undo the edit, or enable membership changes: set featureLevelMax=2 or higher in every file, "
     "keep the entries of these servers, and do a rolling restart"},
    {kServerGuest,
     own_id("server.guest", "this server does not add to the fault tolerance of the ensemble"),
     kWarning, "the server replicates the data but is not a member",
     "stop it, or make it a voter: topoctl member add {$guest}"},
    {kServerAlone, own_id("server.alone", "if this server fails, the service is down"), kWarning,
     "there is only one server",
     "add two servers with `topoctl invite 2`: three members tolerate one failure, five tolerate "
     "two"},
    {kServerAloneStandalone, same_id(kServerAlone), kNote, "there is only one server",
     "in production, use three or five: see cluster.md"},
    {kVotersEven,
     own_id("voters.even", "the extra voter enlarges the quorum without adding fault tolerance"),
     kWarning, "{voters} voters tolerate no more failures than {fewer}",
     "add a voter, or make one an observer with `topoctl member demote`"},
    {kCellVital, own_id("cell.vital", "an outage of this cell would stop all writes"), kProblem,
     "losing this cell loses quorum: it holds {inCell} of {voters} voters",
     "spread the voters over at least three cells, so that no cell holds half of them"},
    {kCellsUnnamedAll, same_id(kCellsUnnamed), kNote,
     "no member has a cell.N setting, so doctor cannot check whether the ensemble survives the "
     "loss of a cell",
     "if the members are in different zones or data centers, {remedy}"},
    {kCellsUnnamed, own_id("cells.unnamed", "a cell that holds too many voters may go unnoticed"),
     kWarning, "no cell.N for server {homeless}", "{remedy}"},
    {kVersionsDiffer, own_id("versions.differ", "features of the newer version may be unavailable"),
     kWarning, "the members run different versions: {versions}", "finish the rolling upgrade"},
    {kSettingsDiffer,
     own_id("settings.differ",
            "clients are treated differently, depending on the member that they reach"),
     kWarning, "the members differ in {setting}: {values}",
     "give all members the same value, then reload or restart them"},
    {kSessionsShort,
     own_id("sessions.short", "sessions and their locks expire sooner than Vitess expects"),
     kWarning, "the maximum session timeout is {granted} ms, but Vitess asks for {asked}",
     "raise maxSessionTimeout or tickTime"},

    // Deployments
    {kCellUnasked, own_id("cell.unasked", "doctor cannot detect problems in this ensemble"),
     kProblem, "the ensemble could not be examined: {why}",
     "correct its addresses with `topoctl cells update`, or its section of topoctl's "
     "configuration"},
    {kCellUnregistered,
     own_id("cell.unregistered",
            "revocations do not reach this cell, and it refuses administrators"),
     kWarning, "the cell is not part of deployment {deployment}", "{remedy}"},
    {kCaDiffers, own_id("ca.differs", "new client files do not work in this ensemble"), kWarning,
     "its CA is {ca}, but that of the global ensemble is {global}",
     "pipe authority.pem of a global member into `topoctl rekey --authority -` on one of its "
     "members"},
    {kCaOld,
     own_id("ca.old",
            "certificates from the old CA, including stolen ones, still work in this ensemble"),
     kNote, "an old CA is still trusted",
     "reissue the client certificates, then run `topoctl rekey --finish` on a global member"},
    {kCaOldRetired, same_id(kCaOld), kWarning,
     "it still trusts a CA that the global ensemble has retired",
     "run `topoctl rekey --finish` on a global member again"},
    {kRevocationsDiffer,
     own_id("revocations.differ", "a revoked client can still use this ensemble"), kWarning,
     "it lacks a client revocation that {other} has",
     Advice("run `topoctl cells sync`, and check its timer on the global members: `systemctl "
            "status 'topod-sync@*'`",
            "run `topoctl cells sync`, and read the log of the keeper pod")},
    {kTopologyInvalid, own_id("topology.invalid", "Vitess may fail, or route queries wrongly"),
     kProblem, "{text}", "{remedy}"},
    {kCellsUnchecked, own_id("cells.unchecked"), kNote,
     "other ensembles serve {cells}, and were not checked", "run `topoctl doctor --cells`"},

    // Operator actions and gaps in the records
    {kConfigRead, own_id("config.read"), kNote,
     "the server reloaded its configuration; changed: {changed}"},
    {kKeysRenewed, own_id("keys.renewed"), kNote, "the server loaded new TLS keys"},
    {kKeysRenewedSecret, same_id(kKeysRenewed), kNote, "the server loaded a new peer secret"},
    {kRecordShortNone, same_id(kRecordShort), kNote, "no recorded data for that time: {why}"},
    {kRecordShort, own_id("record.short"), kNote, "the recorded data starts only at this time",
     "older data may be in {file} on that machine: read it with --record"},
    {kRecordShortFile, same_id(kRecordShort), kNote, "the recorded data starts only at this time"},
    {kRecordShortEnds, same_id(kRecordShort), kNote,
     "the recorded data ends here without a shutdown: the server was killed, or was still running "
     "when the file was read"},

    // Passed checks
    {kGoodPast, own_id("good.past"), kGood,
     "nothing was wrong in that time, according to the recorded data"},
    {kGoodEnsemble, own_id("good.ensemble"), kGood, "nothing is wrong with its {members} members"},
    {kGoodEnsembleProxy, same_id(kGoodEnsemble), kGood,
     "{cell} is served at {address} through {member}; client connections: {connections}"},
    {kGoodEnsembleIdle, same_id(kGoodEnsemble), kGood,
     "the port of {cell} is open at {address}; its members are checked once a client connects"},
    {kGoodLeader, own_id("good.leader"), kGood, "there is a leader"},
    {kGoodQuorum, own_id("good.quorum"), kGood, "any {losses} of the {voters} voters may fail now"},
    {kGoodCells, own_id("good.cells"), kGood,
     "the ensemble survives the loss of any {losses} of its {cells} cells"},
    {kGoodCellsOne, same_id(kGoodCells), kGood,
     "all voters are in {cell}, which suits a local topology; a global topology would be lost with "
     "that cell"},
    {kGoodMembers, own_id("good.members"), kGood,
     "the stored membership overrides this server's configuration file, which differs for server "
     "{differs}",
     "{remedy}"},
    {kGoodBeginning, own_id("good.beginning"), kGood,
     "the ensemble starts empty only if a majority of its voters lose their disks",
     "to rule that out too, set beginsEmpty=false on {without}"},
    {kGoodHistory, own_id("good.history"), kGood,
     "`topoctl history` reaches back {windowMs} on {member}"},
    {kGoodVersions, own_id("good.versions"), kGood, "all run {version}"},
    {kGoodClocks, own_id("good.clocks"), kGood, "the members' clocks agree"},
    {kGoodDisks, own_id("good.disks"), kGood, "at least {freeBytes} is free"},
    {kGoodLatency, own_id("good.latency"), kGood,
     "a round trip to a quorum takes at most {agreementMs}"},
};
static_assert(has_each_cause(kRows, kFirstRiskCause, kCount));

}  // namespace risks

std::span<const CauseRow> risk_causes() { return risks::kRows; }

}  // namespace topod::ctl::doctor
