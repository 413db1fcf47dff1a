// Three members that understand etcd's API, and calls to them as clients make them.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/state/etcd/requests.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {

template <class Request>
[[nodiscard]] Request with_key(std::string_view key) {
  Request request;
  request.set_key(std::string(key));
  return request;
}

[[nodiscard]] inline etcd::PutRequest put_of(std::string_view key, std::string_view value,
                                             int64_t lease = 0) {
  auto request = with_key<etcd::PutRequest>(key);
  request.set_value(std::string(value));
  request.set_lease(lease);
  return request;
}

class EtcdFixture : public ::testing::Test {
 protected:
  using Client = EnsembleDriver::EtcdClient;

  EtcdFixture() {
    ensemble_.start_all();
    EXPECT_TRUE(ensemble_.await([&] {
      for (int member = 1; member <= ensemble_.size(); ++member) {
        if (ensemble_.replica(member).state().feature_level < state::kFeatureLevel) return false;
      }
      return ensemble_.leader() != 0;
    }));
    leader_ = ensemble_.leader();
    follower_ = leader_ % 3 + 1;
  }

  // The messages that the call has been sent since they were last taken.
  template <class Response>
  std::vector<Response> take(const EtcdStream& stream) {
    std::vector<Response> taken;
    std::erase_if(ensemble_.etcd_answers, [&](const EtcdAnswer& answer) {
      if (answer.stream != stream) return false;
      if (answer.message) {
        EXPECT_TRUE(taken.emplace_back().ParseFromString(answer.message->text()));
      }
      if (answer.end) ended_ = answer.end;
      return true;
    });
    return taken;
  }
  // Makes a call and waits for its end, which is in `ended_`.
  template <class Response, class Request>
  Response ask(Client& client, EtcdMethod method, const Request& request) {
    ended_.reset();
    const EtcdStream stream = ensemble_.call(client, method, request.SerializeAsString());
    std::vector<Response> taken;
    EXPECT_TRUE(ensemble_.await([&] {
      for (Response& one : take<Response>(stream)) taken.push_back(std::move(one));
      return ended_.has_value();
    }));
    return taken.empty() ? Response() : taken.front();
  }
  int64_t put(Client& client, std::string_view key, std::string_view value, int64_t lease = 0) {
    return ask<etcd::PutResponse>(client, EtcdMethod::kPut, put_of(key, value, lease))
        .header()
        .revision();
  }
  void remove(Client& client, std::string_view key) {
    ask<etcd::DeleteRangeResponse>(client, EtcdMethod::kDeleteRange,
                                   with_key<etcd::DeleteRangeRequest>(key));
  }
  std::string get(Client& client, std::string_view key) {
    const auto response =
        ask<etcd::RangeResponse>(client, EtcdMethod::kRange, with_key<etcd::RangeRequest>(key));
    return response.kvs_size() == 0 ? "(none)" : response.kvs(0).value();
  }
  int64_t grant(Client& client, int64_t seconds) {
    etcd::LeaseGrantRequest request;
    request.set_ttl(seconds);
    return ask<etcd::LeaseGrantResponse>(client, EtcdMethod::kLeaseGrant, request).id();
  }
  // The member has no checkpoint, so it replays its whole log.
  void crash_and_replay(int member) {
    ensemble_.crash(member);
    ensemble_.advance(1'000);
    ensemble_.start(member);
    ASSERT_TRUE(ensemble_.await_agreement());
  }
  // The member's history begins anew, as after a start from a current checkpoint.
  void restart(int member) {
    crash_and_replay(member);
    ensemble_.replica(member).etcd(ensemble_.now(member)).state_replaced();
  }

  EnsembleDriver ensemble_;
  int leader_ = 0;
  int follower_ = 0;
  std::optional<EtcdStatus> ended_;
};

}  // namespace topod::replica
