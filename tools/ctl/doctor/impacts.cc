#include "tools/ctl/doctor/impacts.h"

#include <utility>

namespace topod::ctl::doctor {

namespace {

// One row per finding id that can be a problem or a warning. All wordings of an id share it.
constexpr std::pair<std::string_view, std::string_view> kImpacts[] = {
    {"ensemble.differs", "clients that reach this server may see another tree, or an empty one"},
    {"requests.limited", "those requests fail or are slow"},
    {"settings.differ", "clients are treated differently, depending on the member that they reach"},
    {"cell.unasked", "doctor cannot detect problems in this ensemble"},
    {"cell.unregistered", "revocations do not reach this cell, and it refuses administrators"},
    {"ca.differs", "new client files do not work in this ensemble"},
    {"ca.old", "certificates from the old CA, including stolen ones, still work in this ensemble"},
    {"revocations.differ", "a revoked client can still use this ensemble"},
    {"topology.invalid", "Vitess may fail, or route queries wrongly"},
    {"server.given_up", "this server serves no clients"},
    {"data.own", "this server serves no clients until it is clear whose data the ensemble uses"},
    {"data.lost", "the ensemble is down and will not recover by itself"},
    {"voters.differ", "this server does not count toward the quorum"},
    {"data.removed", "this server's copy of the data exists only in memory"},
    {"data.damaged", "this server's copy of the data is at risk, and its disk may be failing"},
    {"diverged", "clients of this server may have read data that the other members do not have"},
    {"cell.silent", "clients here can neither read nor write"},
    {"certificate.ended",
     "clients and members that verify the certificate cannot connect to that port"},
    {"revocations.ended",
     "clients and members with certificates from that CA cannot connect to that port"},
    {"server.cloned", "if the copy takes the original's place, acknowledged writes can be lost"},
    {"server.moved", "clients cannot connect to this server, and it cannot restart"},
    {"members.refuse", "these two servers cannot replicate from or vote for each other"},
    {"quorum.unseen", "clients of these servers cannot write"},
    {"start.failed", "this server serves no clients and does not vote"},
    {"start.at_risk", "the next restart or reboot takes this server out of service"},
    {"server.died", "its clients must reconnect, and it does not vote while it is down"},
    {"server.stopped", "its clients must use other members, and it does not vote"},
    {"server.silent", "its clients must use other members, and it does not vote"},
    {"server.paused",
     "requests to this server wait, and a long stall causes an election or expires sessions"},
    {"server.busy", "all other requests to this server wait in the meantime"},
    {"server.unasked", "doctor cannot detect problems on this server"},
    {"proxy.down", "the clients of this proxy cannot reach any ensemble"},
    {"proxy.unserved", "the clients of this proxy cannot use that ensemble"},
    {"client.znodes", "every member needs memory and disk space for these znodes"},
    {"client.left", "abandoned sessions keep their memory and locks until they expire"},
    {"client.sessions", "each session uses memory on every member, and a connection"},
    {"client.new", "each new session costs a replicated write"},
    {"client.watches", "watches use memory, and each change must notify all its watchers"},
    {"client.requests", "other clients of that server see higher latency"},
    {"memory.full", "writes that add data fail on all members; reads and deletes continue"},
    {"memory.high", "writes that add data are refused at the limit"},
    {"disk.full", "writes fail until there is free space; reads continue"},
    {"disk.slow", "writes are slow whenever the quorum depends on this server"},
    {"writes.refused", "writes fail until there is free space; reads continue"},
    {"disk.low", "writes are refused once the disk is full"},
    {"members.changing", "writes need a majority of both the old and the new voters"},
    {"quorum.lost", "writes wait or fail until a leader is elected"},
    {"leaders.several", "clients may see different data, depending on the server that they reach"},
    {"link.unstable", "neither of these two servers can reliably follow the other"},
    {"server.cut_off", "its clients must use other members, and it does not vote"},
    {"server.waits", "clients of this server cannot write, and must use other members"},
    {"server.no_vote", "the ensemble has one voter fewer in the meantime"},
    {"link.lost", "neither of these two servers can follow the other if it is the leader"},
    {"leader.changed", "writes pause during each election"},
    {"quorum.thin", "the next voter failure or restart stops all writes"},
    {"cell.at_risk", "an outage of this cell would stop all writes"},
    {"server.lags", "its data are stale, and writes stop if a quorum needs this server"},
    {"members.far", "every write through this server takes at least that long"},
    {"requests.slow", "clients may hit their timeouts"},
    {"sessions.left", "the ephemeral znodes and locks of those sessions were released"},
    {"connections.refused", "those clients could not use this server"},
    {"requests.denied", "this client cannot do its work"},
    {"requests.too_large", "those requests fail; ZooKeeper clients see only ConnectionLoss"},
    {"lock.abandoned", "Vitess commands that need this lock time out"},
    {"lock.wait", "operations that need this lock wait or time out"},
    {"secret.differs", "the members refuse each other as soon as a connection breaks"},
    {"rekey.unfinished", "the old peer secret and the old CA are still accepted"},
    {"history.failed", "`topoctl history` and `revert` do not work on this server"},
    {"clocks.apart", "timestamps in locks, znodes and logs are misleading"},
    {"clocks.here", "ages and times that topoctl shows on this machine are off by that much"},
    {"clock.jumped", "timestamps in locks, znodes and logs are misleading"},
    {"certificate.ends", "TLS connections that use this certificate fail once it expires"},
    {"revocations.end", "once the list expires, all certificates from its CA are refused"},
    {"quota.near", "a hard quota refuses further growth at its limit; a soft quota logs warnings"},
    {"backup.old", "a restore would lose all writes since that backup"},
    {"files.short", "new connections are refused at the limit"},
    {"file.begins_empty", "after a disk loss, clients could be served an empty tree"},
    {"file.other_members", "the members may disagree about what a quorum is"},
    {"file.other_voters", "the edit of the file has no effect"},
    {"server.guest", "this server does not add to the fault tolerance of the ensemble"},
    {"server.alone", "if this server fails, the service is down"},
    {"voters.even", "the extra voter enlarges the quorum without adding fault tolerance"},
    {"cell.vital", "an outage of this cell would stop all writes"},
    {"cells.unnamed", "a cell that holds too many voters may go unnoticed"},
    {"versions.differ", "features of the newer version may be unavailable"},
    {"sessions.short", "sessions and their locks expire sooner than Vitess expects"},
};

}  // namespace

std::string_view impact_of_id(std::string_view id) {
  for (const auto& [known, impact] : kImpacts) {
    if (known == id) return impact;
  }
  return {};
}

}  // namespace topod::ctl::doctor
