// An etcd write that a client confined to /a may send must neither change nor show anything else.
//
// Input: one byte that chooses the method, then the request.
#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/check.h"
#include "proto/entry.pb.h"
#include "server/replica/confinement.h"
#include "server/state/etcd/requests.h"
#include "server/state/evaluate.h"
#include "tests/fuzz/target.h"

namespace topod::state::etcd_confinement_fuzz {

using replica::EtcdMethod;

constexpr std::string_view kSecret = "value of another client";
constexpr std::array<std::pair<EtcdMethod, EtcdWrite>, 6> kWrites{{
    {EtcdMethod::kPut, EtcdWrite::kPut},
    {EtcdMethod::kDeleteRange, EtcdWrite::kDeleteRange},
    {EtcdMethod::kTxn, EtcdWrite::kTxn},
    {EtcdMethod::kLeaseRevoke, EtcdWrite::kLeaseRevoke},
    {EtcdMethod::kLock, EtcdWrite::kLock},
    {EtcdMethod::kCampaign, EtcdWrite::kCampaign},
}};

Effects apply_write(State& state, EtcdWrite op, std::string body) {
  entry::Entry entry;
  entry.mutable_etcd_write()->set_op(static_cast<int32_t>(op));
  entry.mutable_etcd_write()->set_body(std::move(body));
  Effects effects;
  evaluate(state, Zxid(state.applied.value() + 1), entry, effects);
  return effects;
}

// The keys outside have the lease 1.
void fill(State& state, const replica::Confinement& confinement) {
  state.feature_level = kFeatureLevel;
  for (const SessionId lease : {SessionId(1), confinement.new_lease("")}) {
    etcd::LeaseGrantRequest grant;
    grant.set_id(lease.value());
    CHECK(apply_write(state, EtcdWrite::kLeaseGrant, grant.SerializeAsString()).etcd_code == 0);
  }
  for (const std::string key : {"/a", "/a/b", "/a/locks/x", "/a!", "/a0", "/ab/c", "/b", "a/b"}) {
    const bool is_inside = key == "/a" || key.starts_with("/a/");
    etcd::PutRequest put;
    put.set_key(key);
    put.set_value(std::string(is_inside ? "own" : kSecret));
    put.set_lease(is_inside ? 0 : 1);
    CHECK(apply_write(state, EtcdWrite::kPut, put.SerializeAsString()).etcd_code == 0);
  }
}

void test_input(const uint8_t* bytes, size_t size) {
  if (size == 0) return;
  const std::string_view message(reinterpret_cast<const char*>(bytes) + 1, size - 1);
  const auto [method, op] = kWrites[bytes[0] % kWrites.size()];
  const replica::Confinement confinement("/a");
  if (confinement.objection_to(method, message)) return;
  State state = State::initial();
  fill(state, confinement);
  const Effects effects = apply_write(state, op, std::string(message));
  for (const TreeEvent& event : effects.events) {
    const std::string_view path = effects.path_of(event);
    CHECK(event.type == EventType::kNodeChildrenChanged || path == "/a" || path.starts_with("/a/"));
  }
  CHECK(effects.body.find(kSecret) == std::string::npos ||
        message.find(kSecret) != std::string_view::npos);
}

const fuzz::Target kTarget("etcd_confinement_fuzz", test_input);

}  // namespace topod::state::etcd_confinement_fuzz
