// Requests of etcd's API on a state, as its log entries hold them.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/read.h"
#include "server/state/etcd/requests.h"
#include "tests/unit/state/state_driver.h"

namespace topod::state {

// The key after all that begin with this.
[[nodiscard]] inline std::string end_of_prefix(std::string prefix) {
  ++prefix.back();
  return prefix;
}

[[nodiscard]] inline etcd::RangeRequest range_of(std::string_view key,
                                                 std::string_view range_end = {}) {
  etcd::RangeRequest request;
  request.set_key(std::string(key));
  request.set_range_end(std::string(range_end));
  return request;
}

[[nodiscard]] inline etcd::PutRequest put_of(std::string_view key, std::string_view value,
                                             int64_t lease = 0) {
  etcd::PutRequest request;
  request.set_key(std::string(key));
  request.set_value(std::string(value));
  request.set_lease(lease);
  return request;
}

// As Vitess creates a file, and recipes of etcd take a lock: only if there is no such key.
[[nodiscard]] inline etcd::TxnRequest create_of(std::string_view key, std::string_view value,
                                                int64_t lease = 0) {
  etcd::TxnRequest request;
  etcd::Compare& compare = *request.add_compare();
  compare.set_key(std::string(key));
  compare.set_target(etcd::Compare::VERSION);
  compare.set_version(0);
  *request.add_success()->mutable_request_put() = put_of(key, value, lease);
  return request;
}

template <class Response>
[[nodiscard]] Response response_in(const EtcdBody& body) {
  std::string bytes;
  for (const std::string& piece : body) bytes += piece;
  Response response;
  EXPECT_TRUE(response.ParseFromString(bytes));
  EXPECT_EQ(response.SerializeAsString(), bytes) << "the library writes other bytes";
  return response;
}

class EtcdDriver : public StateDriver {
 public:
  // The answer; empty with an error, which is in `effects`.
  template <class Response, class Request>
  Response write_etcd(EtcdWrite op, const Request& request) {
    entry::Entry entry;
    entry::ClientWrite& write = *entry.mutable_etcd_write();
    write.set_op(static_cast<int32_t>(op));
    write.set_body(request.SerializeAsString());
    for (const AuthId& id : ids) {
      entry::AuthId* const copy = write.add_auth_ids();
      copy->set_scheme(id.scheme);
      copy->set_id(id.id);
    }
    write.set_skip_acl(skip_acl);
    write.set_enforce_quota(enforce_quota);
    Response response;
    if (evaluate(entry).error == ErrorCode::kOk) {
      EXPECT_TRUE(response.ParseFromString(effects.body));
    }
    return response;
  }
  // The error's text; empty: none.
  std::string put(std::string_view key, std::string_view value, int64_t lease = 0) {
    write_etcd<etcd::PutResponse>(EtcdWrite::kPut, put_of(key, value, lease));
    return error();
  }
  int64_t remove_range(std::string_view key, std::string_view range_end = {}) {
    etcd::DeleteRangeRequest request;
    request.set_key(std::string(key));
    request.set_range_end(std::string(range_end));
    return write_etcd<etcd::DeleteRangeResponse>(EtcdWrite::kDeleteRange, request).deleted();
  }
  etcd::TxnResponse txn(const etcd::TxnRequest& request) {
    return write_etcd<etcd::TxnResponse>(EtcdWrite::kTxn, request);
  }
  int64_t grant(int64_t seconds = 30, int64_t id = 0) {
    etcd::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(seconds);
    return write_etcd<etcd::LeaseGrantResponse>(EtcdWrite::kLeaseGrant, request).id();
  }
  std::string revoke(int64_t lease) {
    etcd::LeaseRevokeRequest request;
    request.set_id(lease);
    write_etcd<etcd::LeaseRevokeResponse>(EtcdWrite::kLeaseRevoke, request);
    return error();
  }
  [[nodiscard]] std::string error() const {
    return effects.error == ErrorCode::kOk ? std::string() : effects.body;
  }

  [[nodiscard]] etcd::RangeResponse range(const etcd::RangeRequest& request) const {
    const auto body = read_range(state, {.ids = ids, .skip_acl = skip_acl}, request);
    EXPECT_TRUE(body.has_value()) << body.error().text;
    auto response = response_in<etcd::RangeResponse>(body.value_or(EtcdBody()));
    response.mutable_header()->set_revision(revision_of(state).value());
    return response;
  }
  [[nodiscard]] std::vector<std::string> keys(const etcd::RangeRequest& request) const {
    std::vector<std::string> keys;
    const etcd::RangeResponse response = range(request);
    for (const etcd::KeyValue& one : response.kvs()) keys.push_back(one.key());
    return keys;
  }
  [[nodiscard]] std::vector<std::string> keys_below(const std::string& prefix) const {
    return keys(range_of(prefix, end_of_prefix(prefix)));
  }
};

}  // namespace topod::state
