#include "server/replica/heaviest_entry.h"

#include "proto/codes.h"
#include "server/state/etcd/requests.h"

namespace topod::replica {

namespace {

std::string_view etcd_write_name(state::EtcdWrite write) {
  switch (write) {
    case state::EtcdWrite::kPut: return "Put";
    case state::EtcdWrite::kDeleteRange: return "DeleteRange";
    case state::EtcdWrite::kTxn: return "Txn";
    case state::EtcdWrite::kLeaseGrant: return "LeaseGrant";
    case state::EtcdWrite::kLeaseRevoke: return "LeaseRevoke";
    case state::EtcdWrite::kLock: return "Lock";
    case state::EtcdWrite::kCampaign: return "Campaign";
    case state::EtcdWrite::kListDeletions: break;
  }
  return "internal";
}

}  // namespace

HeaviestEntry HeaviestEntry::of(const entry::Entry& entry, uint64_t work, bool is_ours) {
  HeaviestEntry heaviest{.work = work, .operation = "internal"};
  const auto name_client = [&](std::string_view name, const auto& request) {
    heaviest.operation = name;
    heaviest.session = SessionId(request.session());
    if (is_ours) heaviest.connection = ConnectionId(request.connection());
  };
  if (entry.has_write()) {
    name_client(topod::name_of(static_cast<OpCode>(entry.write().op())), entry.write());
  } else if (entry.has_etcd_write()) {
    name_client(etcd_write_name(static_cast<state::EtcdWrite>(entry.etcd_write().op())),
                entry.etcd_write());
  } else if (entry.has_close_session()) {
    name_client(topod::name_of(OpCode::kCloseSession), entry.close_session());
  } else if (entry.has_expire_session()) {
    heaviest.operation = "expireSession";
    heaviest.session = SessionId(entry.expire_session().session());
  }
  if (entry.has_origin()) heaviest.origin = ServerId(entry.origin().server());
  return heaviest;
}

}  // namespace topod::replica
