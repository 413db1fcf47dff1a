// Known bugs, each of them a rule of the protocol that is left out. A build with -DTOPOD_MUTANTS
// can be told to have one of them, so that the simulator shows that it would be found; in any
// other build none of this exists. One thread.
//
// Some rules are braces beside belts; their mutants drop both, for one alone does no harm:
// - CommitBeforeMatch. A leader tells commits only to those who have its history on disk, and a
//   follower believes none before its log is known to match.
// - DuplicateForwards. A server repeats forwards only when all those under way are evaluated, and
//   evaluation ignores a number that it has seen.
// - RepeatedRequestCounts. The same, and the leader looks whether a request has been evaluated.
// - BetterHistoryIgnored. A voter leaves out candidates whose histories are behind its own, and a
//   leader does not count followers that have a better one.
// - BetterHistoryCut. A voter leaves out such candidates, and a leader does not touch a better
//   history before a quorum has promised.
// - PromisesDoNotTell. Who looks for a leader tells others, too, what it has applied.
// Those from AnswerBeforeConfirm to LevelRisesAtOnce need members that change while they serve,
// those that begin with Etcd clients of etcd's API, and those that begin with Takeover converted
// founders: the simulator makes such worlds for them.
// One rule has no mutant: that a promise which was given before does not count again. To do harm,
// two leaders must be promised the same epoch by one server while each keeps a quorum of links, one
// of them with links whose other ends are gone; no world has come to that.
#pragma once

#include <array>
#include <string_view>

namespace topod {

// clang-format off
#define TOPOD_EACH_MUTANT(X)                                                                    \
  X(AckBeforeFlush, "a follower acknowledges what is not on its disk")                          \
  X(LeaderCountsItselfAtOnce, "a leader counts itself before its own flush")                    \
  X(NewLeaderAckBeforeFlush, "a synchronisation is acknowledged before it is on the disk")      \
  X(PromiseBeforeFlush, "an epoch is promised before that is on the disk")                      \
  X(AcceptedEpochForgotten, "a restart forgets the accepted epoch")                             \
  X(EpochBeforeHistory, "the epoch becomes current without the history that belongs to it")     \
  X(EpochInCheckpoint, "a checkpoint repeats an epoch before its history is on the disk")       \
  X(CommitByUnsynchronised, "followers that are not synchronised count for commits")            \
  X(CommitBeforeMatch, "commits are told to followers whose logs are not known to match")       \
  X(TruncationNotLogged, "what is cut from a follower's history stays in its log")              \
  X(SyncPointByLastZxid, "the synchronisation point is the lower of both last zxids")           \
  X(BetterHistoryIgnored, "a leader does not look at the histories of its followers")           \
  X(BetterHistoryCut, "a better history is cut before a quorum has promised")                   \
  X(ElectionIgnoresEpoch, "votes compare zxids without the current epoch, nobody checks")       \
  X(MinorityEstablishes, "a leader is established without a quorum on disk")                    \
  X(BlankVotes, "a wiped data directory votes")                                                 \
  X(CurrentEpochForgotten, "a restart forgets the current epoch")                               \
  X(TailAppliedAtStart, "a start applies what is not known to be committed")                    \
  X(SnapshotWithoutEpoch, "a received tree counts before its synchronisation has ended")        \
  X(SnapshotWithoutSessions, "a tree is sent without its sessions")                             \
  X(DurableTooEarly, "the log reports as durable what it is still writing")                     \
  X(CheckpointPlaceTooLate, "a checkpoint has a place in the log that is too late")             \
  X(FailedWriteOnlySynced, "a write of the log that found no space is synced, but not repeated") \
  X(TornTailKept, "a torn tail is not cleared")                                                 \
  X(DuplicateForwards, "forwards under way are repeated, and each is evaluated")                \
  X(ForwardsNotRepeated, "a new leader is not given what the old one lost")                     \
  X(SyncUnconfirmed, "a leader answers sync without asking whether it still leads")             \
  X(SyncWithoutBarrier, "a follower answers sync from what it has applied")                     \
  X(ReadsOvertakeWrites, "a read does not wait for the writes before it")                       \
  X(EventAfterReply, "watch events leave after the reply that shows the change")                \
  X(ReplyOvertakesQueuedEvents, "a reply does not wait for the queued events of its client") \
  X(WatchFiresTwice, "a one-shot watch is not consumed")                                        \
  X(WatchesNotCaughtUp, "what was missed is not told when watches are set again")               \
  X(MovedSessionWrites, "a connection that a session has left still writes for it")             \
  X(ExpiryIgnoresAttachment, "a session is expired although it has moved on")                   \
  X(NewLeaderExpiresAtOnce, "a new leader does not give sessions their full time")              \
  X(TouchesLost, "a leader does not hear which sessions its followers' clients keep alive")     \
  X(EphemeralsStay, "closing a session leaves its last ephemeral")                              \
  X(CounterFalls, "a request lowers a sequence counter")                                        \
  X(CounterIgnoresLevel, "a sequence counter is raised although an older member would refuse")  \
  X(CopyKeepsVote, "a copy of a member is refused, and goes on asking")                         \
  X(CopyForgotten, "a restart forgets that the data directory is a copy")                       \
  X(LinkedIsOriginal, "of two processes, the one that was linked first is the original")        \
  X(AnswerBeforeConfirm, "a change of members is answered before it is confirmed")              \
  X(OnlyNewQuorum, "a change of members counts alone from when it is appended")                 \
  X(OnlyOldQuorum, "a change of members counts only when it is applied")                        \
  X(TailForgottenAtStart, "a restart overlooks changes of members that are not applied")        \
  X(TailForgottenByInstallation, "a received tree hides the changes of members behind it")      \
  X(ChangeKeptWhenCut, "a change of members that is cut from the log still counts")             \
  X(NothingConfirmed, "nobody confirms changes of members")                                     \
  X(ConfirmedUnapplied, "who hears that a change is committed does not apply it")               \
  X(LeaverCountsItself, "a leader that is no voter any more counts itself")                     \
  X(LeaverLeavesAtOnce, "a leader leaves before its change is confirmed")                       \
  X(PromisesDoNotTell, "a promise does not tell what is committed")                             \
  X(NewcomersUnsynchronised, "members vote before they have caught up")                         \
  X(GuestCut, "the log of a guest is cut before a quorum has promised")                         \
  X(GuestEndsReign, "a guest with a later epoch ends a reign")                                  \
  X(GuestWaitsForEpoch, "a guest with a later epoch is not served until the next election")     \
  X(AloneByFile, "a server whose file names no others asks nobody")                             \
  X(RepeatedRequestCounts, "a repeated request puts its configuration into force again")        \
  X(ChangesOverlap, "a change of members does not wait until the one before is confirmed")      \
  X(VotesByState, "who does not know yet that it is a voter does not vote")                     \
  X(BetterHistoryEndsReign, "a leader gives up for one better history, though it has a quorum") \
  X(FoundsAtOnce, "a blank server whose file names no others waits for no call")                \
  X(SeveralFoundAtOnce, "blank voters that have found each other wait for no call")             \
  X(CallsIgnored, "a blank server founds an ensemble though a member has called it")            \
  X(LostDisksFound, "a server founds an ensemble though it knows that it had data")             \
  X(StraysServe, "a single server with data serves at once when its file names others")         \
  X(GivenUpServes, "a server goes on though another ensemble has succeeded its own")            \
  X(GivenUpForgotten, "a restart forgets that the ensemble was given up")                       \
  X(FilesWinAtFirst, "until there is a configuration, the voters are those of the file")        \
  X(StrangersFollowed, "a server follows leaders whose ensemble it does not know")              \
  X(FilesWin, "the voters are those of a server's file, whatever the members have agreed on")   \
  X(LevelRisesAtOnce, "members may change before all of them know what that is")                \
  X(SyncIgnoresOffers, "the barrier of a sync leaves out what followers commit by an offer")    \
  X(OfferBeforeFlush, "a leader counts its own disk in an offer before the fsync")              \
  X(SyncAskerSuffices, "a follower's sync is confirmed though asker and leader are no quorum")  \
  X(SyncBeforeApplied, "a sync is answered while committed entries wait for the next turn")     \
  X(LeavesAlone, "a follower leaves a silent leader without a pre-vote")                        \
  X(StaleSuspicionCounts, "a suspicion counts though its sender has not repeated it")           \
  X(DeafLeaderStays, "a leader that hears no quorum does not step down")                        \
  X(CandidateWithoutQuorum, "a member that hears no quorum stays a candidate")                  \
  X(PauseIsSilence, "the time in which a member stood still counts as silence")                 \
  X(ClockRunsWithoutQuorum, "a leader expires sessions while it hears no quorum")               \
  X(SuccessorIgnored, "voters ignore the successor that the leader has named")                  \
  X(AloneMeansApplied, "a single voter answers sync while committed entries wait")              \
  X(EchoWithoutQuorum, "a leader without a quorum keeps the sessions of its follower alive")    \
  X(OldLeaderForgotten, "sessions expire while an older leader may still keep them alive")      \
  X(SilentClientStays, "a lagging member serves a client that was silent for its timeout")      \
  X(StateUnchecked, "a member serves without comparing its state with the leader's")            \
  X(HeartbeatsWait, "heartbeats wait behind large entries")                                     \
  X(EvictedLeaderWins, "a leader that was just evicted wins the election with its log")         \
  X(NewLinkHidesSilence, "a doubled timeout outlasts each link to a silent leader")             \
  X(ResignsWithAllDisks, "a leader with a stalled disk resigns though all disks stall")         \
  X(PartialFrameIsLife, "the bytes of a frame that never ends count as a sign of life")         \
  X(RoundTripKept, "the round trip of a link is never measured again")                          \
  X(FirstAddressKept, "the client address of a member that has moved is never replaced") \
  X(PingBeforeGreeting, "the first ping on a link overtakes the greeting, and is refused")      \
  X(StaleFollowerInfo, "a leader answers a FollowerInfo from before its election")              \
  X(BacklogOutlivesRole, "the news that a leader has ended waits behind its entries")           \
  X(DeposedLeaderFollowed, "a member stays with a deposed leader whose entries still arrive")   \
  X(NewEpochUntold, "a leader does not tell that a quorum has promised its epoch")              \
  X(PromiseAwaited, "a leader waits for a stuck member's promise though others are ready")      \
  X(StopAwaitsBacklog, "a stopping leader waits a second for a successor with a backlog")       \
  X(NearestSucceeds, "a stopping leader hands over to a member at the edge of the network")     \
  X(FragmentsGrow, "a fragment from a fast phase outlasts the timeout on a slow link")          \
  X(FullSocketFed, "entries pile up in front of heartbeats when a link becomes slow")           \
  X(StalledMemberStays, "a member whose disk alone has stalled keeps its role")                 \
  X(StallHoldsClients, "the hold of clients begins only when a stalled member leaves")          \
  X(SnapshotAfterTruncation, "a snapshot follows a truncation on one link, and is refused")     \
  X(StalledMemberHolds, "a stalled member holds new clients while their sessions run out")      \
  X(DeafNewLeaderStays, "a leader that turns deaf before it is established does not step down") \
  X(StopAbandonsLaggard, "a stopping leader exits while the link to a lagging voter is made anew") \
  X(StalledMemberVotes, "a member votes though its stalled disk keeps it from following")       \
  X(BacklogHidesStall, "a prospective leader stays while its epoch waits behind many fsyncs")   \
  X(EvictionOutlivesWin, "an evicted leader is passed over after its successor has failed")     \
  X(SlowVoteDecides, "a slow disk's vote elects a server just before a better one may stand")   \
  X(LateSessionServed, "a lagging member serves a new session that has expired on the way")     \
  X(TakeoverEpochIgnored, "a conversion ranks ZooKeeper's servers by their last zxids alone")   \
  X(TakeoverAttemptIgnored, "a founder from an earlier attempt of a takeover is accepted")      \
  X(TakeoverRivalsFound, "two founders with different states at one zxid are accepted")         \
  X(TakeoverTailIsRead, "a converted state is served read-only before an entry follows it")     \
  X(TakeoverTailIsLoss, "the uncommitted tail of a converted state is reported as a loss")      \
  X(EtcdKeyLostBetweenBlocks, "a range skips the first name of a block of the index")           \
  X(EtcdKeysStay, "keys outlive their lease")                                                   \
  X(EtcdComparesLate, "a transaction has written before it compares")                           \
  X(EtcdWatchSkips, "a watch that goes on elsewhere is not told what it has missed")            \
  X(EtcdGapUnreported, "a watch with prev_kv resumes before the history without an error")      \
  X(EtcdHistoryIgnored, "a watch that resumes before the history skips the events in it")       \
  X(EtcdDeletionUnlisted, "a deleted key is not listed for watches that come back")             \
  X(EtcdLeaseKeepsKey, "a lease takes a key along that has left it")                            \
  X(EtcdReadUnconfirmed, "a range shows what is applied, whatever the leader has committed")    \
  X(EtcdExpiringRenewed, "a renewal is confirmed while the expiry of its lease is under way") \
  X(FloodHoldsQuietWrites, "writes are admitted to the log in the order of their arrival")      \
  X(WindowIgnoresDelay, "the window of the log grows although its entries only wait longer")    \
  X(EtcdRenewalsLost, "a leader does not hear which leases its followers' clients renew")       \
  X(EtcdLocksApart, "locks of etcd's clients do not stand in ZooKeeper's queues")
// clang-format on

enum class Mutant {
  kNone,
#define TOPOD_NAME_MUTANT(name, bug) k##name,
  TOPOD_EACH_MUTANT(TOPOD_NAME_MUTANT)
#undef TOPOD_NAME_MUTANT
};

struct MutantText {
  Mutant mutant;
  std::string_view name;
  std::string_view bug;
};
inline constexpr MutantText kMutants[] = {
#define TOPOD_TELL_MUTANT(name, bug) {Mutant::k##name, #name, bug},
    TOPOD_EACH_MUTANT(TOPOD_TELL_MUTANT)
#undef TOPOD_TELL_MUTANT
};

#ifdef TOPOD_MUTANTS
inline Mutant active_mutant = Mutant::kNone;
#define MUTANT(name) (::topod::active_mutant == ::topod::Mutant::k##name)
#else
#define MUTANT(name) false
#endif

}  // namespace topod
