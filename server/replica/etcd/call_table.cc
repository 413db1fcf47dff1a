#include "server/replica/etcd/call_table.h"

namespace topod::replica {

void EtcdCallTable::requested(const EtcdStream& stream, EtcdMethod method) {
  EtcdCall& call = calls_[stream];
  call.method = method;
  ++call.unanswered;
}

void EtcdCallTable::ended(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  // Watches go on until they are cancelled.
  if (call == calls_.end() || call->second.method != EtcdMethod::kLeaseKeepAlive) return;
  call->second.has_ended = true;
  if (call->second.unanswered == 0) end(stream, {});
}

void EtcdCallTable::answered(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  if (call == calls_.end()) return;
  --call->second.unanswered;
  if (!is_streaming(call->second.method)) {
    calls_.erase(call);
  } else if (call->second.has_ended && call->second.unanswered == 0) {
    end(stream, {});
  }
}

void EtcdCallTable::end(const EtcdStream& stream, EtcdStatus status) {
  if (!calls_.contains(stream)) return;
  if (status.code != 0) {
    connections.find(stream.connection)
        ->usage.note_etcd_status(usage_op_of(calls_.at(stream).method), {}, status.code);
  }
  answers_.end(stream, std::move(status));
  cancel(stream);
}

void EtcdCallTable::refuse_and_audit(const EtcdStream& stream, const etcd::Refusal& why,
                                     std::string_view bytes) {
  if (config_.audits) {
    // A lease that is not found here is one that the client may not see.
    const bool is_denied = why.code == etcd::kPermissionDenied || why.code == etcd::kNotFound;
    const ErrorCode error = is_denied ? ErrorCode::kNoAuth : ErrorCode::kSystemError;
    refusals_.push_back(audited_refusal(*connections.find(stream.connection),
                                        calls_.at(stream).method, bytes, error));
  }
  refuse(stream, why);
}

void EtcdCallTable::cancel(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  if (call == calls_.end()) return;
  release_(call->first, call->second);
  calls_.erase(call);
}

void EtcdCallTable::closed(ConnectionId id) {
  for (auto next = calls_.lower_bound({id, 0});
       next != calls_.end() && next->first.connection == id;) {
    cancel((next++)->first);
  }
  endpoints.erase(id);
  const Connection* const connection = connections.find(id);
  if (connection != nullptr && connection->tenant != nullptr)
    connection->tenant->connection_closed(id);
  connections.remove(id);
}

}  // namespace topod::replica
