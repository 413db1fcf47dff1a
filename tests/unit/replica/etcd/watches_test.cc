// Watches of etcd's clients: what they are told, and from when on.
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/etcd/fixture.h"
#include "tests/unit/state/state_driver.h"

namespace topod::replica {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

struct Asked {
  std::string range_end = {};
  int64_t start = 0;
  bool fragment = false;
  bool prev_kv = false;
  bool only_deletions = false;
};

class EtcdWatching : public EtcdFixture {
 protected:
  EtcdStream watch(Client& client, std::string_view key, const Asked& asked = {}) {
    etcd::WatchRequest request;
    etcd::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(std::string(key));
    create.set_range_end(asked.range_end);
    create.set_start_revision(asked.start);
    create.set_fragment(asked.fragment);
    create.set_prev_kv(asked.prev_kv);
    if (asked.only_deletions) create.add_filters(etcd::WatchCreateRequest::NOPUT);
    return ensemble_.call(client, EtcdMethod::kWatch, request.SerializeAsString());
  }
  // "PUT key=value" or "DELETE key" of each event, with " was value" if it has a previous one;
  // also "created" and "compacted".
  std::vector<std::string> told(const EtcdStream& stream) {
    ensemble_.advance(100);
    std::vector<std::string> all;
    for (const auto& response : take<etcd::WatchResponse>(stream)) {
      EXPECT_TRUE(response.has_header());
      if (response.created()) all.emplace_back("created");
      if (response.compact_revision() != 0) all.emplace_back("compacted");
      for (const etcd::Event& event : response.events()) {
        EXPECT_LE(event.kv().mod_revision(), response.header().revision());
        all.push_back(event.type() == etcd::Event::PUT
                          ? "PUT " + event.kv().key() + "=" + event.kv().value()
                          : "DELETE " + event.kv().key());
        if (event.has_prev_kv()) all.back() += " was " + event.prev_kv().value();
      }
    }
    return all;
  }
  // What a new client of this member gets for /d/ with `prev_kv`.
  std::vector<std::string> resumed(int member, int64_t start, bool only_deletions = false) {
    return told(watch(
        ensemble_.open_etcd(member), "/d/",
        {.range_end = "/d0", .start = start, .prev_kv = true, .only_deletions = only_deletions}));
  }
};

// etcd's clients resume an idle watch from the revision of its creation.
TEST_F(EtcdWatching, AWatchThatIsTheFirstEtcdCallResumesAtARestartedMember) {
  ensemble_.write(leader_, "/by-zookeeper");
  const EtcdStream first = watch(ensemble_.open_etcd(follower_), "/d/", {.range_end = "/d0"});
  ensemble_.advance(100);
  const int64_t created = take<etcd::WatchResponse>(first).at(0).header().revision();
  restart(follower_);
  EXPECT_THAT(
      told(watch(ensemble_.open_etcd(follower_), "/d/", {.range_end = "/d0", .start = created})),
      ElementsAre("created"));
}

TEST_F(EtcdWatching, AStoppingMemberMovesOnlyTheWatchesThatCouldNotResume) {
  Client& client = ensemble_.open_etcd(follower_);
  put(client, "/d/a", "1");
  const int64_t updated = put(client, "/d/a", "2");
  const EtcdStream at_risk = watch(client, "/d/", {.range_end = "/d0", .prev_kv = true});
  const EtcdStream without_past = watch(client, "/d/", {.range_end = "/d0"});
  for (const EtcdStream& one : {at_risk, without_past}) told(one);
  ensemble_.replica(follower_).etcd(ensemble_.now(follower_)).prepare_stop();
  ensemble_.advance(100);
  EXPECT_THAT(take<etcd::WatchResponse>(without_past), IsEmpty());
  EXPECT_EQ(take<etcd::WatchResponse>(at_risk).at(0).header().revision(), updated);
  restart(follower_);
  EXPECT_THAT(resumed(follower_, updated), ElementsAre("created", "compacted"));
  EXPECT_THAT(resumed(follower_, updated + 1), ElementsAre("created"));
}

TEST_F(EtcdWatching, AWatchIsToldOfChangesThroughAnyMember) {
  Client& client = ensemble_.open_etcd(follower_);
  const EtcdStream key = watch(client, "/a/b");
  const EtcdStream range = watch(client, "/a/", {.range_end = "/a0"});
  ensemble_.run();  // the first watches wait for the list of deletions
  Client& writer = ensemble_.open_etcd(leader_);
  put(writer, "/a/b", "1");
  put(writer, "/a/c", "2");
  remove(writer, "/a/b");
  ensemble_.run();
  EXPECT_THAT(told(key), ElementsAre("created", "PUT /a/b=1", "DELETE /a/b"));
  EXPECT_THAT(told(range), ElementsAre("created", "PUT /a/b=1", "PUT /a/c=2", "DELETE /a/b"));
}

TEST_F(EtcdWatching, AWatchFromAnEarlierRevisionMissesNothing) {
  Client& client = ensemble_.open_etcd(1);
  const int64_t first = put(client, "/a", "1");
  put(client, "/a", "2");
  remove(client, "/a");
  EXPECT_THAT(told(watch(client, "/a", {.start = first})),
              ElementsAre("created", "PUT /a=1", "PUT /a=2", "DELETE /a"));
  EXPECT_THAT(told(watch(client, "/a", {.start = first + 1})),
              ElementsAre("created", "PUT /a=2", "DELETE /a"));
}

// The events before the restart are forgotten; the state tells what matters.
TEST_F(EtcdWatching, AfterARestartAWatchIsToldTheLastValuesAndAllDeletions) {
  Client& before = ensemble_.open_etcd(1);
  put(before, "/d/gone", "1");
  const int64_t quiet = put(before, "/d/quiet", "1");
  put(before, "/d/busy", "1");
  remove(before, "/d/gone");
  put(before, "/d/busy", "2");
  restart(1);
  Client& client = ensemble_.open_etcd(1);
  put(client, "/d/new", "1");
  const EtcdStream stream = watch(client, "/d/quiet", {.start = quiet + 1});
  EXPECT_THAT(told(stream), ElementsAre("created"));
  EXPECT_THAT(told(watch(client, "/d/quiet", {.start = quiet})),
              ElementsAre("created", "PUT /d/quiet=1"));
  EXPECT_THAT(told(watch(client, "/d/gone", {.start = quiet})),
              ElementsAre("created", "DELETE /d/gone"));
  const EtcdStream all = watch(client, "/d/", {.range_end = "/d0", .start = quiet + 1});
  EXPECT_THAT(told(all), ElementsAre("created", "DELETE /d/gone", "PUT /d/busy=2", "PUT /d/new=1"));
  put(client, "/d/quiet", "2");
  EXPECT_THAT(told(stream), ElementsAre("PUT /d/quiet=2"));
  EXPECT_THAT(told(all), ElementsAre("PUT /d/quiet=2"));
}

TEST_F(EtcdWatching, AMemberThatNeverHadAnEtcdClientKeepsTheHistoryToo) {
  Client& client = ensemble_.open_etcd(leader_);
  const int64_t first = put(client, "/d/a", "1");
  put(client, "/d/a", "2");
  remove(client, "/d/a");
  ensemble_.run();
  EXPECT_THAT(resumed(follower_, first),
              ElementsAre("created", "PUT /d/a=1", "PUT /d/a=2 was 1", "DELETE /d/a was 2"));
}

TEST_F(EtcdWatching, ProbesAndZooKeeperClientsStartNoHistory) {
  Client& probe = ensemble_.open_etcd(follower_);
  ask<etcd::StatusResponse>(probe, EtcdMethod::kStatus, etcd::StatusRequest());
  etcd::MemberListRequest as_proxy;
  as_proxy.set_with_deployment(true);
  ask<etcd::MemberListResponse>(probe, EtcdMethod::kMemberList, as_proxy);
  ensemble_.write(1, "/a");
  EXPECT_EQ(get(probe, "/missing"), "(none)");
  ensemble_.advance(2'000);
  for (const int member : {1, 2, 3}) {
    EXPECT_FALSE(ensemble_.replica(member).etcd().keeps_history());
    EXPECT_EQ(ensemble_.replica(member).etcd().watches().history().memory_bytes(), 0U);
  }
}

TEST_F(EtcdWatching, TheReplayedLogRefillsTheHistory) {
  Client& client = ensemble_.open_etcd(1);
  const int64_t first = put(client, "/d/a", "1");
  put(client, "/d/a", "2");
  ensemble_.advance(1'000);
  crash_and_replay(1);
  EXPECT_THAT(resumed(1, first), ElementsAre("created", "PUT /d/a=1", "PUT /d/a=2 was 1"));
}

TEST_F(EtcdWatching, AWatchThatWasQuietBeforeTheHistoryGetsAllOfTheHistory) {
  const int64_t seen = put(ensemble_.open_etcd(1), "/d/a", "0");
  put(ensemble_.open_etcd(1), "/other", "0");
  restart(1);
  Client& client = ensemble_.open_etcd(1);
  put(client, "/d/a", "1");
  put(client, "/d/a", "2");
  remove(client, "/d/a");
  EXPECT_THAT(resumed(1, seen + 1),
              ElementsAre("created", "PUT /d/a=1 was 0", "PUT /d/a=2 was 1", "DELETE /d/a was 2"));
  EXPECT_THAT(told(watch(client, "/d/a", {.start = seen + 1})),
              ElementsAre("created", "PUT /d/a=1", "PUT /d/a=2", "DELETE /d/a"));
}

TEST_F(EtcdWatching, WithPrevKvAnUpdateOrADeletionBeforeTheHistoryIsCompacted) {
  Client& before = ensemble_.open_etcd(1);
  put(before, "/d/gone", "0");
  put(before, "/d/a", "0");
  remove(before, "/d/gone");
  const int64_t update = put(before, "/d/a", "1");
  restart(1);
  EXPECT_THAT(resumed(1, update), ElementsAre("created", "compacted"));
  EXPECT_THAT(resumed(1, update, true), ElementsAre("created"));
  EXPECT_THAT(resumed(1, update - 1, true), ElementsAre("created", "compacted"));
  EXPECT_THAT(resumed(1, update + 1), ElementsAre("created"));
}

// The state shows only the later value, but the history knows the revision of the one before.
TEST_F(EtcdWatching, WithPrevKvAMissedPutThatWasOverwrittenIsCompactedBeforeAnyEvent) {
  const int64_t missed = put(ensemble_.open_etcd(1), "/d/a", "0");
  restart(1);
  Client& client = ensemble_.open_etcd(1);
  put(client, "/d/b", "0");
  put(client, "/d/a", "1");
  EXPECT_THAT(resumed(1, missed), ElementsAre("created", "compacted"));
  EXPECT_THAT(resumed(1, missed + 1), ElementsAre("created", "PUT /d/b=0", "PUT /d/a=1 was 0"));
}

TEST_F(EtcdWatching, WithPrevKvCreationsBeforeTheHistoryComeInTheOrderOfTheirOperations) {
  etcd::TxnRequest txn;
  for (const char* key : {"/d/z", "/d/a"}) {
    *txn.add_success()->mutable_request_put() = put_of(key, "0");
  }
  const int64_t first =
      ask<etcd::TxnResponse>(ensemble_.open_etcd(1), EtcdMethod::kTxn, txn).header().revision();
  restart(1);
  put(ensemble_.open_etcd(1), "/d/new", "1");
  EXPECT_THAT(resumed(1, first),
              ElementsAre("created", "PUT /d/z=0", "PUT /d/a=0", "PUT /d/new=1"));
}

// etcd's queue recipe and Vitess watch from the revision of a read, not from the one after it.
TEST_F(EtcdWatching, AWatchFromTheFirstRevisionThatAClientSeesIsComplete) {
  ensemble_.write(1, "/before");
  Client& client = ensemble_.open_etcd(follower_);
  const int64_t first =
      ask<etcd::RangeResponse>(client, EtcdMethod::kRange, with_key<etcd::RangeRequest>("/d/a"))
          .header()
          .revision();
  put(client, "/d/a", "1");
  remove(client, "/d/a");
  ensemble_.run();
  for (const int member : {1, 2, 3}) {
    EXPECT_THAT(resumed(member, first), ElementsAre("created", "PUT /d/a=1", "DELETE /d/a was 1"));
    EXPECT_THAT(told(watch(ensemble_.open_etcd(member), "/d/never", {.start = first})),
                ElementsAre("created"));
  }
}

TEST_F(EtcdWatching, OnANewEnsembleAWatchFromRevisionOneIsComplete) {
  ensemble_.advance(1'000);  // the first configuration has a revision
  Client& client = ensemble_.open_etcd(1);
  put(client, "/d/a", "1");
  remove(client, "/d/a");
  EXPECT_THAT(resumed(1, 1), ElementsAre("created", "PUT /d/a=1", "DELETE /d/a was 1"));
}

TEST_F(EtcdWatching, ANegativeStartIsRefusedAndCreatedIsNeverInTheFuture) {
  Client& client = ensemble_.open_etcd(1);
  const int64_t now = put(client, "/a", "1");
  const auto refused = take<etcd::WatchResponse>(watch(client, "/a", {.start = -1}));
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_TRUE(refused[0].canceled());
  EXPECT_EQ(refused[0].cancel_reason(), etcd::kCompacted.status().text);
  const EtcdStream future = watch(client, "/a", {.start = now + 100});
  EXPECT_EQ(take<etcd::WatchResponse>(future).at(0).header().revision(), now);
}

TEST_F(EtcdWatching, ARangeThatMayHaveLostKeysBeforeTheListIsCompacted) {
  ensemble_.write(1, "/before");
  Client& client = ensemble_.open_etcd(1);
  const EtcdStream stream = watch(client, "/", {.range_end = "0", .start = 2});
  ensemble_.advance(100);
  const int64_t first = take<etcd::WatchResponse>(stream).at(1).compact_revision();
  EXPECT_GT(first, 2);
  put(client, "/after", "1");
  EXPECT_THAT(told(stream), IsEmpty());
  EXPECT_THAT(told(watch(client, "/", {.range_end = "0", .start = first})),
              ElementsAre("created", "PUT /after=1"));
}

TEST_F(EtcdWatching, NoDeletionIsGuessedWhileTheKeyStillExisted) {
  ensemble_.write(leader_, "/key");
  const int64_t seen = ensemble_.replica(leader_).state().changed.value();
  ensemble_.write(leader_, "/other");
  EnsembleDriver::Client& remover = ensemble_.connect(leader_);
  ASSERT_TRUE(ensemble_.await_agreement());
  ensemble_.run();
  // The first etcd call starts the follower's history, and the list of deletions begins later.
  ensemble_.set_filter([](int, int, peer::Message& message) { return !message.has_forward(); });
  Client& client = ensemble_.open_etcd(follower_);
  watch(client, "/other");
  ensemble_.request(remover, 1, OpCode::kDelete, encode(PathVersionRequest{"/key"}));
  ensemble_.run();
  ensemble_.set_filter({});
  ensemble_.advance(100);
  EXPECT_THAT(told(watch(client, "/key", {.start = seen + 1})),
              ElementsAre("created", "DELETE /key"));
}

TEST_F(EtcdWatching, WhatAClientMayNotReadIsLeftOutOfWhatItHasMissed) {
  const int64_t first = put(ensemble_.open_etcd(1), "/d/open", "1");
  auto& owner = ensemble_.connect(1);
  ensemble_.run();
  for (const std::string_view path : {"/d/kept", "/d/gone"}) {
    ensemble_.request(owner, 1, OpCode::kCreate,
                      state::create(path, "1", {.acl = {{kPermAll, "ip", "10.0.0.1"}}}).body);
  }
  ensemble_.request(owner, 2, OpCode::kDelete, state::remove("/d/gone").body);
  ensemble_.run();
  restart(1);
  const Asked asked{.range_end = "/d0", .start = first};
  EXPECT_THAT(told(watch(ensemble_.open_etcd(1), "/d/", asked)),
              ElementsAre("created", "PUT /d/open=1"));
  EXPECT_THAT(told(watch(ensemble_.open_etcd(1, "10.0.0.1"), "/d/", asked)),
              ElementsAre("created", "PUT /d/open=1", "PUT /d/kept=1", "DELETE /d/gone"));
}

// From the history, and after a restart from the state.
TEST_F(EtcdWatching, MuchThatWasMissedComesInFewResponsesWhoseHeadersSayHowFarTheyReach) {
  Client& writer = ensemble_.open_etcd(1);
  const int64_t first = put(writer, "/d/first", "1");
  for (int i = 1; i < 1'500; ++i) put(writer, "/d/" + std::to_string(i), "1");
  for (const bool restarts : {false, true}) {
    if (restarts) restart(1);
    Client& client = ensemble_.open_etcd(1);
    const EtcdStream stream = watch(client, "/d/", {.range_end = "/d0", .start = first});
    ensemble_.advance(100);
    const auto responses = take<etcd::WatchResponse>(stream);
    ASSERT_EQ(responses.size(), 3U);
    EXPECT_EQ(responses[0].header().revision(), first - 1);
    EXPECT_EQ(responses[1].events_size(), 1'000);
    EXPECT_EQ(responses[1].header().revision(), responses[1].events(999).kv().mod_revision());
    EXPECT_EQ(responses[2].events_size(), 500);
  }
}

TEST_F(EtcdWatching, ProgressIsToldOnlyBehindAllThatWasMissed) {
  const int64_t first = put(ensemble_.open_etcd(1), "/a", "1");
  restart(1);
  Client& client = ensemble_.open_etcd(1);
  const Moment now = ensemble_.now(1);
  const EtcdStream stream{client.connection, 101};
  etcd::WatchRequest create;
  create.mutable_create_request()->set_key("/a");
  create.mutable_create_request()->set_start_revision(first);
  etcd::WatchRequest progress;
  progress.mutable_progress_request();
  for (const etcd::WatchRequest& request : {create, progress}) {
    ensemble_.replica(1).etcd(now).message(stream, EtcdMethod::kWatch, request.SerializeAsString(),
                                           now);
  }
  ensemble_.advance(100);
  const auto responses = take<etcd::WatchResponse>(stream);
  ASSERT_EQ(responses.size(), 3U);
  EXPECT_EQ(responses[1].events_size(), 1);
  EXPECT_EQ(responses[2].watch_id(), -1);
}

TEST_F(EtcdWatching, ALongRevisionIsCutOnlyForWhoAsksForFragments) {
  Client& client = ensemble_.open_etcd(1);
  const EtcdStream whole = watch(client, "/d/", {.range_end = "/d0"});
  const EtcdStream cut = watch(client, "/d/", {.range_end = "/d0", .fragment = true});
  etcd::TxnRequest txn;
  for (const char* key : {"/d/a", "/d/b", "/d/c", "/d/d", "/d/e"}) {
    *txn.add_success()->mutable_request_put() = put_of(key, std::string(400'000, 'x'));
  }
  const int64_t revision =
      ask<etcd::TxnResponse>(client, EtcdMethod::kTxn, txn).header().revision();
  const auto shape = [&](const EtcdStream& stream) {
    ensemble_.advance(100);
    std::string text;
    for (const auto& response : take<etcd::WatchResponse>(stream)) {
      text += std::to_string(response.events_size()) + (response.fragment() ? "+" : " ");
    }
    return text;
  };
  EXPECT_EQ(shape(whole), "0 5 ");
  EXPECT_EQ(shape(cut), "0 2+2+1 ");
  EXPECT_EQ(shape(watch(client, "/d/", {.range_end = "/d0", .start = revision, .fragment = true})),
            "0 2+2+1 ");
}

TEST_F(EtcdWatching, AWatchOfTheFutureWaitsForIt) {
  Client& client = ensemble_.open_etcd(1);
  const int64_t now = put(client, "/a", "1");
  // The write after the next one.
  const EtcdStream stream = watch(client, "/a", {.start = now + 2});
  put(client, "/a", "2");
  put(client, "/a", "3");
  EXPECT_THAT(told(stream), ElementsAre("created", "PUT /a=3"));
}

TEST_F(EtcdWatching, NoProgressIsToldThatLiesBeforeTheBeginningOfAWatch) {
  ensemble_.advance(1'000);  // the first configuration is a change, too
  Client& client = ensemble_.open_etcd(1);
  const EtcdStream stream = watch(client, "/a", {.start = put(client, "/b", "1") + 2});
  EXPECT_THAT(told(stream), ElementsAre("created"));
  const auto answers_to_progress = [&] {
    etcd::WatchRequest progress;
    progress.mutable_progress_request();
    ensemble_.send(client, stream, EtcdMethod::kWatch, progress.SerializeAsString());
    return take<etcd::WatchResponse>(stream).size();
  };
  EXPECT_EQ(answers_to_progress(), 0U);
  const int64_t reached = put(client, "/b", "2");
  ensemble_.advance(100);
  const auto late = take<etcd::WatchResponse>(stream);
  ASSERT_EQ(late.size(), 1U) << "the request has waited";
  EXPECT_EQ(late[0].header().revision(), reached);
  EXPECT_EQ(answers_to_progress(), 1U);
}

// Kubernetes serves a list from its cache once a watch has reached the revision of a read.
TEST_F(EtcdWatching, ProgressReachesTheRevisionOfAReadAfterEveryEarlierEvent) {
  Client& writer = ensemble_.open_etcd(leader_);
  Client& client = ensemble_.open_etcd(follower_);
  const EtcdStream stream = watch(client, "/a");
  EXPECT_THAT(told(stream), ElementsAre("created"));
  etcd::WatchRequest progress;
  progress.mutable_progress_request();
  for (const char* key : {"/a", "/b", "/a"}) {
    put(writer, key, "1");
    grant(writer, 600);  // takes a zxid, but no revision
    const auto read = ask<etcd::RangeResponse>(client, EtcdMethod::kRange,
                                               with_key<etcd::RangeRequest>("/other"));
    ensemble_.send(client, stream, EtcdMethod::kWatch, progress.SerializeAsString());
    const auto responses = take<etcd::WatchResponse>(stream);
    ASSERT_EQ(responses.size(), std::string_view(key) == "/a" ? 2U : 1U);
    EXPECT_EQ(responses.back().watch_id(), -1);
    EXPECT_EQ(responses.back().header().revision(), read.header().revision());
  }
}

TEST_F(EtcdWatching, ManyWatchesOfOneStreamEndOneByOne) {
  Client& client = ensemble_.open_etcd(1);
  const EtcdStream stream = watch(client, "/a");
  etcd::WatchRequest second;
  second.mutable_create_request()->set_key("/b");
  ensemble_.send(client, stream, EtcdMethod::kWatch, second.SerializeAsString());
  etcd::WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(0);
  ensemble_.send(client, stream, EtcdMethod::kWatch, cancel.SerializeAsString());
  ensemble_.run();
  const auto responses = take<etcd::WatchResponse>(stream);
  ASSERT_EQ(responses.size(), 3u);
  EXPECT_EQ(responses[1].watch_id(), 1);
  EXPECT_TRUE(responses[2].canceled());
  // The client may still cancel the one that is over.
  second.mutable_create_request()->set_key("/c");
  ensemble_.send(client, stream, EtcdMethod::kWatch, second.SerializeAsString());
  EXPECT_EQ(take<etcd::WatchResponse>(stream).at(0).watch_id(), 2);
  put(client, "/a", "1");
  put(client, "/b", "1");
  EXPECT_THAT(told(stream), ElementsAre("PUT /b=1"));
  ensemble_.replica(1).etcd(ensemble_.now(1)).cancelled(stream);
  put(client, "/b", "2");
  EXPECT_THAT(told(stream), IsEmpty());
}

TEST_F(EtcdWatching, ALongEventTakesItsMemoryOnceHoweverManyWatch) {
  const std::string value(200'000, 'x');
  std::vector<EtcdStream> streams;
  Client& client = ensemble_.open_etcd(follower_);
  for (int i = 0; i < 10; ++i) streams.push_back(watch(client, "/large"));
  const int64_t revision = put(client, "/large", value);
  ensemble_.run();
  for (int i = 0; i < 10; ++i) streams.push_back(watch(client, "/large", {.start = revision}));
  for (const EtcdAnswer& answer : ensemble_.etcd_answers) {
    EXPECT_LT(answer.message ? answer.message->own_size() : 0, 1'000U);
  }
  // The history of recent events has it anyway.
  EXPECT_EQ(ensemble_.replica(follower_).etcd().watches().shared_bytes(), 0U);
  for (const EtcdStream& stream : streams) {
    EXPECT_THAT(told(stream), ElementsAre("created", "PUT /large=" + value));
  }
}

TEST_F(EtcdWatching, AWaiterSeesTheLockBeforeItGoUnderItsOwnName) {
  Client& client = ensemble_.open_etcd(follower_);
  const int64_t lease = grant(client, 60);
  const std::string key = "/p/locks/" + std::to_string(lease);
  const int64_t revision = put(client, key, "holder", lease);
  const EtcdStream waiter = watch(client, key, {.start = revision + 1});
  etcd::LeaseRevokeRequest revoke;
  revoke.set_id(lease);
  ask<etcd::LeaseRevokeResponse>(client, EtcdMethod::kLeaseRevoke, revoke);
  EXPECT_THAT(told(waiter), ElementsAre("created", "DELETE " + key));
}

// The queue is deleted with its last key, so the next key gets the same sequential name.
TEST_F(EtcdWatching, OneTransactionMayReplaceTheOnlyLockOfAQueue) {
  Client& client = ensemble_.open_etcd(1);
  const int64_t leases[] = {grant(client, 600), grant(client, 600)};
  const std::string old_key = "/d/locks/" + std::to_string(leases[0]);
  const std::string new_key = "/d/locks/" + std::to_string(leases[1]);
  const int64_t start = put(client, old_key, "old", leases[0]) + 1;
  etcd::TxnRequest txn;
  txn.add_success()->mutable_request_delete_range()->set_key(old_key);
  *txn.add_success()->mutable_request_put() = put_of(new_key, "new", leases[1]);
  ask<etcd::TxnResponse>(client, EtcdMethod::kTxn, txn);
  EXPECT_THAT(resumed(1, start),
              ElementsAre("created", "DELETE " + old_key + " was old", "PUT " + new_key + "=new"));
  restart(1);
  EXPECT_THAT(told(watch(ensemble_.open_etcd(1), old_key, {.start = start})),
              ElementsAre("created", "DELETE " + old_key));
}

TEST_F(EtcdWatching, AClientThatWillAskNoMoreIsStillTold) {
  Client& client = ensemble_.open_etcd(1);
  const EtcdStream stream = watch(client, "/a");
  ensemble_.replica(1).etcd(ensemble_.now(1)).ended(stream);
  put(client, "/a", "1");
  EXPECT_THAT(told(stream), ElementsAre("created", "PUT /a=1"));
}

TEST_F(EtcdWatching, WithoutALeaderForLongWatchesEndSoThatClientsGoElsewhere) {
  Client& client = ensemble_.open_etcd(follower_);
  const EtcdStream stream = watch(client, "/a");
  ensemble_.isolate(follower_);
  ensemble_.advance(6'000);
  take<etcd::WatchResponse>(stream);
  EXPECT_EQ(ended_.value(), etcd::kLeaderChanged.status());
  const EtcdStream again = watch(client, "/a");
  ensemble_.advance(2'000);
  take<etcd::WatchResponse>(again);
  EXPECT_EQ(ended_.value(), etcd::kLeaderChanged.status()) << "it must not wait here, either";
}

// The limits of the follower are small, and each turn serves only one stream.
class SlowEtcdWatcher : public EtcdWatching {
 protected:
  SlowEtcdWatcher() {
    ReplicaConfig& config = ensemble_.config(follower_);
    config.delivery_budget = 1;
    config.etcd_history_bytes = 100'000;
    config.max_unsent_bytes = 200'000;
    config.max_unsent_bytes_total = 1'000'000;
    restart(follower_);
  }
  EtcdClients& served() { return ensemble_.replica(follower_).etcd(ensemble_.now(follower_)); }
  EtcdStream started(std::string_view key) {
    const EtcdStream stream = watch(ensemble_.open_etcd(follower_), key);
    EXPECT_THAT(told(stream), ElementsAre("created"));
    return stream;
  }
  // Returns the events of these writes.
  std::vector<std::string> write(const std::string& key, int count) {
    std::vector<std::string> events;
    for (int i = 0; i < count; ++i) {
      const std::string value = std::to_string(i) + std::string(10'000, 'x');
      put(writer_, key, value);
      events.emplace_back("PUT " + key + "=").append(value);
    }
    return events;
  }

  Client& writer_ = ensemble_.open_etcd(leader_);
};

TEST_F(SlowEtcdWatcher, GetsEveryEventEvenAfterTheHistoryHasMovedOn) {
  const EtcdStream slow = started("/a");
  const EtcdStream fast = started("/a");
  served().congested(slow);
  const auto events = write("/a", 15);
  write("/other", 30);
  EXPECT_TRUE(told(fast) == events);
  EXPECT_THAT(told(slow), IsEmpty());
  EXPECT_GT(served().watches().queued_memory_bytes(), 150'000U);
  served().drained(slow);
  EXPECT_TRUE(told(slow) == events);
  EXPECT_EQ(served().watches().queued_memory_bytes(), 0U);
}

TEST_F(SlowEtcdWatcher, IsCompactedInsteadOfSkippingEvents) {
  const EtcdStream slow = started("/a");
  const EtcdStream fast = started("/a");
  served().congested(slow);
  const auto events = write("/a", 30);
  EXPECT_TRUE(told(fast) == events);
  EXPECT_EQ(served().watches().queued_memory_bytes(), 0U);
  served().drained(slow);
  EXPECT_THAT(told(slow), ElementsAre("compacted"));
}

TEST_F(SlowEtcdWatcher, AllQueuesTogetherAreBoundedAndTheShortestSurvives) {
  const EtcdStream quiet = started("/quiet");
  served().congested(quiet);
  const auto events = write("/quiet", 2);
  for (const char* key : {"/a", "/b", "/c", "/d", "/e"}) {
    served().congested(started(key));
    write(key, 15);
    EXPECT_LE(served().watches().queued_memory_bytes(), 500'000U);
  }
  served().drained(quiet);
  EXPECT_TRUE(told(quiet) == events);
}

TEST_F(SlowEtcdWatcher, OneLargeRevisionDoesNotCancelWatchersThatRead) {
  std::vector<EtcdStream> streams;
  for (const char* end : {"/b", "/c", "/d", "/e"}) {
    streams.push_back(
        watch(ensemble_.open_etcd(follower_), "/a/", {.range_end = end, .prev_kv = true}));
  }
  ensemble_.advance(100);
  for (int i = 0; i < 15; ++i) write("/a/" + std::to_string(i), 1);
  for (const EtcdStream& stream : streams) told(stream);
  auto all = with_key<etcd::DeleteRangeRequest>("/a/");
  all.set_range_end("/a0");
  ask<etcd::DeleteRangeResponse>(writer_, EtcdMethod::kDeleteRange, all);
  for (const EtcdStream& stream : streams) EXPECT_EQ(told(stream).size(), 15U);
}

TEST_F(SlowEtcdWatcher, GetsNoProgressBeforeItsQueuedEvents) {
  Client& client = ensemble_.open_etcd(follower_);
  const EtcdStream stream = watch(client, "/a");
  EXPECT_THAT(told(stream), ElementsAre("created"));
  served().congested(stream);
  write("/a", 1);
  etcd::WatchRequest progress;
  progress.mutable_progress_request();
  ensemble_.send(client, stream, EtcdMethod::kWatch, progress.SerializeAsString());
  served().drained(stream);
  ensemble_.advance(100);
  const auto responses = take<etcd::WatchResponse>(stream);
  ASSERT_EQ(responses.size(), 2U);
  EXPECT_EQ(responses[0].events_size(), 1);
  EXPECT_EQ(responses[1].watch_id(), -1);
}

TEST_F(SlowEtcdWatcher, AWriteWaitsOnlyForTheEventsOfItsOwnConnection) {
  for (int i = 0; i < 10; ++i) started("/a");
  Client& client = ensemble_.open_etcd(follower_);
  const EtcdStream own = watch(client, "/a");
  EXPECT_THAT(told(own), ElementsAre("created"));
  const EtcdStream call =
      ensemble_.call(client, EtcdMethod::kPut, put_of("/a", "1").SerializeAsString());
  ensemble_.advance(1'000);
  ASSERT_EQ(ensemble_.etcd_answers.size(), 12U);
  EXPECT_EQ(ensemble_.etcd_answers[0].stream, own);
  EXPECT_EQ(ensemble_.etcd_answers[1].stream, call);
}

}  // namespace
}  // namespace topod::replica
