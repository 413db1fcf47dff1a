#include "server/grpc/methods.h"

#include <array>
#include <string>

#include "proto/etcd_status.h"

namespace topod::grpc {

namespace {

using replica::EtcdMethod;
using replica::EtcdStatus;

struct Served {
  std::string_view path;
  EtcdMethod method;
};
constexpr std::array<Served, 32> kServed{{
    {"/etcdserverpb.KV/Range", EtcdMethod::kRange},
    {"/etcdserverpb.KV/RangeStream", EtcdMethod::kRangeStream},
    {"/etcdserverpb.KV/Put", EtcdMethod::kPut},
    {"/etcdserverpb.KV/DeleteRange", EtcdMethod::kDeleteRange},
    {"/etcdserverpb.KV/Txn", EtcdMethod::kTxn},
    {"/etcdserverpb.Watch/Watch", EtcdMethod::kWatch},
    {"/etcdserverpb.Lease/LeaseGrant", EtcdMethod::kLeaseGrant},
    {"/etcdserverpb.Lease/LeaseRevoke", EtcdMethod::kLeaseRevoke},
    {"/etcdserverpb.Lease/LeaseKeepAlive", EtcdMethod::kLeaseKeepAlive},
    {"/etcdserverpb.Lease/LeaseTimeToLive", EtcdMethod::kLeaseTimeToLive},
    {"/etcdserverpb.Lease/LeaseLeases", EtcdMethod::kLeaseLeases},
    {"/v3lockpb.Lock/Lock", EtcdMethod::kLock},
    {"/v3lockpb.Lock/Unlock", EtcdMethod::kDeleteRange},
    {"/v3electionpb.Election/Campaign", EtcdMethod::kCampaign},
    {"/v3electionpb.Election/Proclaim", EtcdMethod::kProclaim},
    {"/v3electionpb.Election/Resign", EtcdMethod::kResign},
    {"/v3electionpb.Election/Leader", EtcdMethod::kLeader},
    {"/v3electionpb.Election/Observe", EtcdMethod::kObserve},
    {"/etcdserverpb.Cluster/MemberList", EtcdMethod::kMemberList},
    {"/etcdserverpb.Maintenance/Status", EtcdMethod::kStatus},
    {"/etcdserverpb.Maintenance/Alarm", EtcdMethod::kAlarm},
    {"/etcdserverpb.Maintenance/MoveLeader", EtcdMethod::kMoveLeader},
    {"/etcdserverpb.Maintenance/Snapshot", EtcdMethod::kSnapshot},
    {"/grpc.health.v1.Health/Check", EtcdMethod::kHealth},
    {"/grpc.health.v1.Health/Watch", EtcdMethod::kHealthWatch},
    {"/topod.Proxy/Heartbeats", EtcdMethod::kHeartbeats},
    // History is cut by itself. There are no users and roles.
    {"/etcdserverpb.KV/Compact", EtcdMethod::kCompact},
    {"/etcdserverpb.Maintenance/Defragment", EtcdMethod::kDefragment},
    {"/etcdserverpb.Auth/AuthStatus", EtcdMethod::kEmptyList},
    {"/etcdserverpb.Auth/AuthDisable", EtcdMethod::kNothing},
    {"/etcdserverpb.Auth/UserList", EtcdMethod::kEmptyList},
    {"/etcdserverpb.Auth/RoleList", EtcdMethod::kEmptyList},
}};

struct Refused {
  std::string_view path;
  std::string_view instead;
};
constexpr std::string_view kMembers = "topoctl member changes the members of an ensemble";
constexpr std::string_view kCompares =
    "the servers compare their states by themselves, and topoctl doctor tells of a difference";
constexpr std::array<Refused, 7> kRefused{{
    {"/etcdserverpb.Cluster/MemberAdd", kMembers},
    {"/etcdserverpb.Cluster/MemberRemove", kMembers},
    {"/etcdserverpb.Cluster/MemberUpdate", kMembers},
    {"/etcdserverpb.Cluster/MemberPromote", kMembers},
    {"/etcdserverpb.Maintenance/Hash", kCompares},
    {"/etcdserverpb.Maintenance/HashKV", kCompares},
    {"/etcdserverpb.Maintenance/Downgrade",
     "until its feature level is raised an ensemble can go back to the version before"},
}};
// Clients that are told this go on without a token.
constexpr std::string_view kAuthService = "/etcdserverpb.Auth/";
constexpr etcd::Refusal kNoAuth{etcd::kFailedPrecondition, "authentication is not enabled"};
constexpr std::array<std::string_view, 17> kCodeNames{
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};
// A path may be as long as headers may be.
constexpr size_t kNamedBytesMax = 100;

}  // namespace

tl::expected<EtcdMethod, EtcdStatus> method_of(std::string_view path) {
  for (const Served& served : kServed) {
    if (served.path == path) return served.method;
  }
  if (path.starts_with(kAuthService)) {
    return tl::unexpected(kNoAuth.status());
  }
  std::string why = "topod does not serve " + std::string(path.substr(0, kNamedBytesMax));
  for (const Refused& refused : kRefused) {
    if (refused.path == path) why += ": " + std::string(refused.instead);
  }
  return tl::unexpected(EtcdStatus{etcd::kUnimplemented, std::move(why)});
}

std::string_view name_of(EtcdMethod method) {
  if (method == EtcdMethod::kHealthWatch) method = EtcdMethod::kHealth;  // it is no watch of keys
  // These share one series.
  if (method == EtcdMethod::kNothing || method == EtcdMethod::kDefragment)
    method = EtcdMethod::kCompact;
  if (method == EtcdMethod::kHistory) return "History";  // it has only a JSON route
  for (const Served& served : kServed) {
    if (served.method == method) return served.path.substr(served.path.rfind('/') + 1);
  }
  return {};
}

std::string_view code_name(int32_t code) {
  const auto place = static_cast<size_t>(code);
  return place < kCodeNames.size() ? kCodeNames[place] : "Unknown";
}

}  // namespace topod::grpc
