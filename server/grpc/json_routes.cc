#include "server/grpc/json_routes.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "proto/etcd.pb.h"
#include "server/grpc/methods.h"

namespace topod::grpc {

namespace {

using replica::EtcdMethod;

template <class Request, class Response>
JsonRoute served(std::string_view path, EtcdMethod method,
                 JsonRoute::Form form = JsonRoute::Form::kJson) {
  return {path, method, Request::default_instance(), Response::default_instance(), form};
}

// Leases are also where earlier versions of etcd had them.
const std::vector<JsonRoute>& routes() {
  using namespace etcd;
  using Form = JsonRoute::Form;
  static const std::vector<JsonRoute> kRoutes{
      served<RangeRequest, RangeResponse>("/kv/range", EtcdMethod::kRange),
      served<PutRequest, PutResponse>("/kv/put", EtcdMethod::kPut),
      served<DeleteRangeRequest, DeleteRangeResponse>("/kv/deleterange", EtcdMethod::kDeleteRange),
      served<TxnRequest, TxnResponse>("/kv/txn", EtcdMethod::kTxn),
      served<WatchRequest, WatchResponse>("/watch", EtcdMethod::kWatch),
      served<LeaseGrantRequest, LeaseGrantResponse>("/lease/grant", EtcdMethod::kLeaseGrant),
      served<LeaseRevokeRequest, LeaseRevokeResponse>("/lease/revoke", EtcdMethod::kLeaseRevoke),
      served<LeaseRevokeRequest, LeaseRevokeResponse>("/kv/lease/revoke", EtcdMethod::kLeaseRevoke),
      served<LeaseKeepAliveRequest, LeaseKeepAliveResponse>("/lease/keepalive",
                                                            EtcdMethod::kLeaseKeepAlive),
      served<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>("/lease/timetolive",
                                                              EtcdMethod::kLeaseTimeToLive),
      served<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>("/kv/lease/timetolive",
                                                              EtcdMethod::kLeaseTimeToLive),
      served<LeaseLeasesRequest, LeaseLeasesResponse>("/lease/leases", EtcdMethod::kLeaseLeases),
      served<LeaseLeasesRequest, LeaseLeasesResponse>("/kv/lease/leases", EtcdMethod::kLeaseLeases),
      served<LockRequest, LockResponse>("/lock/lock", EtcdMethod::kLock),
      served<UnlockRequest, LeaseRevokeResponse>("/lock/unlock", EtcdMethod::kDeleteRange),
      served<CampaignRequest, CampaignResponse>("/election/campaign", EtcdMethod::kCampaign),
      served<ProclaimRequest, LeaseRevokeResponse>("/election/proclaim", EtcdMethod::kProclaim),
      served<ResignRequest, LeaseRevokeResponse>("/election/resign", EtcdMethod::kResign),
      served<LeaderRequest, LeaderResponse>("/election/leader", EtcdMethod::kLeader),
      served<LeaderRequest, LeaderResponse>("/election/observe", EtcdMethod::kObserve),
      served<MemberListRequest, MemberListResponse>("/cluster/member/list",
                                                    EtcdMethod::kMemberList),
      served<StatusRequest, StatusResponse>("/maintenance/status", EtcdMethod::kStatus),
      served<AlarmRequest, AlarmResponse>("/maintenance/alarm", EtcdMethod::kAlarm),
      served<MoveLeaderRequest, MoveLeaderResponse>("/maintenance/transfer-leadership",
                                                    EtcdMethod::kMoveLeader),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/maintenance/defragment",
                                                      EtcdMethod::kDefragment),
      served<CompactionRequest, LeaseRevokeResponse>("/kv/compaction", EtcdMethod::kCompact),
      served<SnapshotRequest, SnapshotResponse>("/maintenance/snapshot", EtcdMethod::kSnapshot),
      served<HistoryRequest, HistoryResponse>("/topod/history", EtcdMethod::kHistory),
      served<StatusRequest, LeaseRevokeResponse>("/auth/disable", EtcdMethod::kNothing),
      served<StatusRequest, LeaseRevokeResponse>("/auth/status", EtcdMethod::kEmptyList),
      served<StatusRequest, LeaseRevokeResponse>("/auth/user/list", EtcdMethod::kEmptyList),
      served<StatusRequest, LeaseRevokeResponse>("/auth/role/list", EtcdMethod::kEmptyList),
      served<StatusRequest, StatusResponse>("/health", EtcdMethod::kHealth, Form::kHealth),
      served<StatusRequest, StatusResponse>("/readyz", EtcdMethod::kHealth, Form::kReadiness),
      served<StatusRequest, StatusResponse>("/readyz/linearizable_read", EtcdMethod::kHealth,
                                            Form::kReadiness),
      served<StatusRequest, StatusResponse>("/metrics", EtcdMethod::kStatus, Form::kMetrics),
  };
  return kRoutes;
}

// The start of a route, and a gRPC path that is refused in the same way.
constexpr std::array<std::pair<std::string_view, std::string_view>, 8> kUnservedRoutes{{
    {"/auth/", "/etcdserverpb.Auth/Authenticate"},
    {"/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},
    {"/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"},
    {"/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"/maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
}};

std::string_view without_version(std::string_view path) {
  for (const std::string_view version : {"/v3alpha", "/v3beta", "/v3"}) {
    if (path.starts_with(version)) return path.substr(version.size());
  }
  return path;
}

}  // namespace

const JsonRoute* find_route(std::string_view path) {
  const auto found = std::ranges::find(routes(), without_version(path), &JsonRoute::path);
  return found == routes().end() ? nullptr : &*found;
}

std::optional<replica::EtcdStatus> refusal_of_route(std::string_view path) {
  for (const auto& [start, grpc_path] : kUnservedRoutes) {
    if (without_version(path).starts_with(start)) return method_of(grpc_path).error();
  }
  return std::nullopt;
}

}  // namespace topod::grpc
