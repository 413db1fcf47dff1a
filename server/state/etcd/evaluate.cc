#include "server/state/etcd/evaluate.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/error.h"
#include "proto/base/mutants.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/read.h"
#include "server/state/etcd/requests.h"
#include "server/state/evaluation.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

etcd::Refusal refusal_of(ErrorCode error) {
  switch (error) {
    case ErrorCode::kNoAuth: return etcd::kDenied;
    case ErrorCode::kQuotaExceeded: return etcd::kNoSpace;
    case ErrorCode::kNoChildrenForEphemerals: return etcd::kBelowLeased;
    default: return etcd::kNoPath;
  }
}

// For the audit log.
ErrorCode error_of(const etcd::Refusal& refusal) {
  switch (refusal.code) {
    case etcd::kPermissionDenied: return ErrorCode::kNoAuth;
    case etcd::kResourceExhausted: return ErrorCode::kQuotaExceeded;
    case etcd::kNotFound: return ErrorCode::kSessionExpired;
    default: return ErrorCode::kBadArguments;
  }
}

class EtcdEvaluation : private Evaluation {
 public:
  EtcdEvaluation(State& state, Zxid zxid, int64_t time_ms, const entry::ClientWrite& write,
                 Effects& effects)
      : Evaluation(state, zxid, time_ms, effects), tree_(state.tree) {
    write_ = &write;
  }

  void run() {
    writer_.begin();
    if (const EtcdResult<void> done = execute(); !done) {
      writer_.roll_back();
      effects_.events.clear();
      effects_.event_paths.clear();
      fail_etcd(effects_, done.error());
    }
  }

 private:
  EtcdResult<void> execute();
  EtcdResult<etcd::PutResponse> put(const etcd::PutRequest& request);
  EtcdResult<etcd::DeleteRangeResponse> delete_range(const etcd::DeleteRangeRequest& request);
  EtcdResult<etcd::RangeResponse> range(const etcd::RangeRequest& request);
  EtcdResult<etcd::TxnResponse> txn(const etcd::TxnRequest& request);
  EtcdResult<etcd::TxnResponse> execute_list(const etcd::TxnRequest& request);
  EtcdResult<etcd::ResponseOp> operation(const etcd::RequestOp& request);

  EtcdResult<void> create(const etcd::PutRequest& request);
  [[nodiscard]] bool is_movable(NodeSlot slot) const;
  [[nodiscard]] EtcdResult<void> may_move(NodeSlot slot, SessionId lease);
  EtcdResult<void> change(NodeSlot slot, std::string_view value, SessionId lease);
  EtcdResult<void> delete_key(NodeSlot slot);
  [[nodiscard]] bool is_whole() const { return state_.feature_level >= kWholeEtcdLevel; }
  // With what this request has changed so far.
  [[nodiscard]] int64_t revision() const {
    return (effects_.events.empty() ? revision_of(state_) : zxid_).value();
  }

  // Answers with what `execute_one` returns. The server of the client adds the header.
  template <class Request, class Response>
  EtcdResult<void> answer(EtcdResult<Response> (EtcdEvaluation::*execute_one)(const Request&)) {
    Request request;
    if (!request.ParseFromString(write_->body())) return tl::unexpected(etcd::kKeyNotFound);
    if (const EtcdObjection objection = objection_to(request, state_.feature_level))
      return tl::unexpected(*objection);
    const Response response = TRY((this->*execute_one)(request));
    response.AppendToString(&effects_.body);
    return {};
  }
  [[nodiscard]] EtcdReader reader() {
    return {.ids = caller_ids(), .skip_acl = write_->skip_acl()};
  }

  const Tree& tree_;
  TxnPath path_;  // of the txn
  size_t path_taken_ = 0;
};

EtcdResult<void> EtcdEvaluation::execute() {
  switch (static_cast<EtcdWrite>(write_->op())) {
    case EtcdWrite::kPut: return answer(&EtcdEvaluation::put);
    case EtcdWrite::kDeleteRange: return answer(&EtcdEvaluation::delete_range);
    case EtcdWrite::kTxn: return answer(&EtcdEvaluation::txn);
    default: return tl::unexpected(etcd::kKeyNotFound);
  }
}

// ---- put -------------------------------------------------------------------------------------

EtcdResult<etcd::PutResponse> EtcdEvaluation::put(const etcd::PutRequest& request) {
  etcd::PutResponse response;
  const NodeSlot slot = find_key(state_, request.key());
  if (slot == kNoNode) {
    if (request.ignore_value() || request.ignore_lease()) {
      return tl::unexpected(etcd::kKeyNotFound);
    }
    TRY(create(request));
    return response;
  }
  const SessionId lease(request.ignore_lease() ? lease_of(tree_.fields(slot)) : request.lease());
  TRY(may_move(slot, lease));
  if (request.prev_kv()) {
    if (!may_read(state_, reader(), slot)) return tl::unexpected(etcd::kDenied);
    show_key(tree_, slot, request.key(), *response.mutable_prev_kv());
  }
  std::string kept;
  if (request.ignore_value()) kept = tree_.data(slot).value_or("");
  TRY(change(slot, request.ignore_value() ? kept : request.value(), lease));
  return response;
}

// Of others' ephemerals, and of places in a queue, somebody waits for the end of just that session.
bool EtcdEvaluation::is_movable(NodeSlot slot) const {
  const Session* const owner = state_.sessions.find(SessionId(lease_of(tree_.fields(slot))));
  return is_whole() && (owner == nullptr || (is_lease(*owner) && !is_renamed(state_, slot)));
}

EtcdResult<void> EtcdEvaluation::may_move(NodeSlot slot, SessionId lease) {
  const int64_t present = lease_of(tree_.fields(slot));
  if (lease.value() == present) return {};
  const Session* const session = state_.sessions.find(lease);
  if (lease != SessionId{} && (session == nullptr || !is_lease(*session))) {
    return tl::unexpected(etcd::kLeaseNotFound);
  }
  if (!is_movable(slot)) return tl::unexpected(etcd::kLeaseStays);
  // The end of a lease asks nobody's permission.
  if (present == 0 && !allowed(tree_.parent(slot), kPermDelete)) {
    return tl::unexpected(etcd::kDenied);
  }
  return {};
}

// Of a key, or of a directory that becomes one.
EtcdResult<void> EtcdEvaluation::change(NodeSlot slot, std::string_view value, SessionId lease) {
  // Clients tell by the revision of its creation that a key is new. The version goes on: a client
  // of ZooKeeper may hold the old one.
  const bool is_new = is_whole() && !tree_.data(slot) && !is_renamed(state_, slot);
  const ErrorCode error = change_data(slot, tree_.path(slot), value, kAnyVersion);
  if (error != ErrorCode::kOk) return tl::unexpected(refusal_of(error));
  NodeFields fields = tree_.fields(slot);
  const bool moves = lease.value() != lease_of(fields) && !MUTANT(EtcdLeaseKeepsKey);
  // As a container it would go with the last key below it.
  if (moves || fields.kind == NodeKind::kContainer) {
    fields.kind = lease == SessionId{} ? NodeKind::kPersistent : NodeKind::kEphemeral;
    fields.owner_or_ttl_ms = lease.value();
  } else if (!is_new) {
    return {};
  }
  if (is_new) fields.czxid = zxid_;
  writer_.set_fields(slot, fields);
  return {};
}

// A key that does not exist; it may be a directory.
EtcdResult<void> EtcdEvaluation::create(const etcd::PutRequest& request) {
  const SessionId lease(request.lease());
  if (lease != SessionId{}) {
    const Session* const session = state_.sessions.find(lease);
    if (session == nullptr || !is_lease(*session)) return tl::unexpected(etcd::kLeaseNotFound);
  }
  const std::string place = place_of(state_, request.key());
  const std::string_view path = place;
  if (const NodeSlot there = tree_.find(path); there != kNoNode) {
    if (tree_.data(there)) return tl::unexpected(etcd::kLockName);
    if (!is_whole()) {
      if (lease != SessionId{}) return tl::unexpected(etcd::kLeaseStays);
      return change(there, request.value(), SessionId(lease_of(tree_.fields(there))));
    }
    TRY(may_move(there, lease));
    return change(there, request.value(), lease);
  }
  const bool is_named_for_it = lock_in(path) == lease || (is_whole() && lock_in(path, 16) == lease);
  const bool is_lock = lease != SessionId{} && is_named_for_it && !MUTANT(EtcdLocksApart);
  const std::string_view directory = is_lock ? queue_of(parent_path(path)) : parent_path(path);
  // The nearest one that exists.
  std::string_view above = directory;
  NodeSlot parent = tree_.find(above);
  for (; parent == kNoNode; parent = tree_.find(above)) above = parent_path(above);
  if (!allowed(parent, kPermCreate)) return tl::unexpected(etcd::kDenied);
  creates_below_lease_ = is_movable(parent);

  const Acl acl = world_acl(kPermAll);
  const auto add = [&](std::string_view asked, NullableBytes data, CreateMode mode) {
    const auto created = create_below(parent, asked, {.data = data}, mode, acl);
    if (created) parent = created->slot;
    return created ? ErrorCode::kOk : created.error();
  };
  ErrorCode error = ErrorCode::kOk;
  // With the slash behind it.
  const std::string_view below = path.substr(0, directory.size() + 1);
  // Containers, so that those which an expired lease leaves empty go, too. Only elections stay:
  // ZooKeeper's candidates make the directory once, and stand in it again and again.
  for (size_t end = below.find('/', above.size() + 1);
       end != std::string_view::npos && error == ErrorCode::kOk; end = below.find('/', end + 1)) {
    const std::string_view made = path.substr(0, end);
    error = add(made, std::nullopt,
                is_election(made) ? CreateMode::kPersistent : CreateMode::kContainer);
  }
  if (error == ErrorCode::kOk) {
    owner_ = lease.value();
    const CreateMode mode = is_lock                ? CreateMode::kEphemeralSequential
                            : lease != SessionId{} ? CreateMode::kEphemeral
                                                   : CreateMode::kPersistent;
    error = add(is_lock ? below : path, request.value(), mode);
  }
  if (error != ErrorCode::kOk) return tl::unexpected(refusal_of(error));
  return {};
}

// ---- deleteRange -----------------------------------------------------------------------------

EtcdResult<etcd::DeleteRangeResponse> EtcdEvaluation::delete_range(
    const etcd::DeleteRangeRequest& request) {
  const std::vector<FoundKey> found =
      find_keys(state_, KeyRange(request.key(), request.range_end()));
  etcd::DeleteRangeResponse response;
  response.set_deleted(static_cast<int64_t>(found.size()));
  if (request.prev_kv()) {
    for (const FoundKey& one : found) {
      if (!may_read(state_, reader(), one.slot)) return tl::unexpected(etcd::kDenied);
      show_key(tree_, one.slot, one.key, *response.add_prev_kvs());
    }
  }
  // What lies below a key sorts behind it, and must go first. Watchers hear of it in the order of
  // the keys.
  const auto others = static_cast<ptrdiff_t>(effects_.events.size());
  for (auto one = found.rbegin(); one != found.rend(); ++one) TRY(delete_key(one->slot));
  std::reverse(effects_.events.begin() + others, effects_.events.end());
  return response;
}

EtcdResult<void> EtcdEvaluation::delete_key(NodeSlot slot) {
  if (!allowed(tree_.parent(slot), kPermDelete)) return tl::unexpected(etcd::kDenied);
  if (tree_.child_count(slot) > 0 && tree_.fields(slot).kind != NodeKind::kEphemeral) {
    // It stays as a directory, which lists and quotas judge as any other change of its data.
    const ErrorCode error = change_data(slot, tree_.path(slot), std::nullopt, kAnyVersion);
    if (error != ErrorCode::kOk) return tl::unexpected(refusal_of(error));
  } else {
    remove_key(slot);
  }
  return {};
}

// ---- txn -------------------------------------------------------------------------------------

EtcdResult<etcd::TxnResponse> EtcdEvaluation::txn(const etcd::TxnRequest& request) {
  if (MUTANT(EtcdComparesLate)) {
    for (const etcd::RequestOp& one : request.success()) TRY(operation(one));
  }
  path_ = TRY(compare(state_, reader(), request));
  return execute_list(request);
}

// The one that the comparisons have chosen.
EtcdResult<etcd::TxnResponse> EtcdEvaluation::execute_list(const etcd::TxnRequest& request) {
  const bool succeeded = path_[path_taken_++];
  etcd::TxnResponse response;
  response.set_succeeded(succeeded);
  size_t bytes = 0;
  for (const etcd::RequestOp& one : succeeded ? request.success() : request.failure()) {
    const etcd::ResponseOp& last = *response.add_responses() = TRY(operation(one));
    bytes += last.ByteSizeLong();
    if (bytes > kEtcdAnswerBytesMax && is_whole()) return tl::unexpected(etcd::kAnswerTooLong);
  }
  return response;
}

EtcdResult<etcd::ResponseOp> EtcdEvaluation::operation(const etcd::RequestOp& request) {
  etcd::ResponseOp response;
  const auto with_header = [&](auto answer) {
    answer.mutable_header()->set_revision(revision());
    return answer;
  };
  if (request.has_request_put()) {
    *response.mutable_response_put() = with_header(TRY(put(request.request_put())));
  } else if (request.has_request_delete_range()) {
    *response.mutable_response_delete_range() =
        with_header(TRY(delete_range(request.request_delete_range())));
  } else if (request.has_request_txn()) {
    *response.mutable_response_txn() = with_header(TRY(execute_list(request.request_txn())));
  } else {
    *response.mutable_response_range() = with_header(TRY(range(request.request_range())));
  }
  return response;
}

// Members remember different histories, so evaluation knows none: at an old revision it shows only
// a key that has not changed since.
EtcdResult<etcd::RangeResponse> EtcdEvaluation::range(const etcd::RangeRequest& request) {
  if (request.revision() > 0 && request.revision() < (is_whole() ? revision() : zxid_.value())) {
    const NodeSlot slot = request.range_end().empty() ? find_key(state_, request.key()) : kNoNode;
    if (slot == kNoNode || tree_.fields(slot).mzxid.value() > request.revision()) {
      return tl::unexpected(etcd::kCompacted);
    }
  }
  return read_range(state_, reader(), request);
}

}  // namespace

void fail_etcd(Effects& effects, const etcd::Refusal& refusal) {
  effects.error = error_of(refusal);
  effects.etcd_code = refusal.code;
  effects.body = refusal.status().text;
}

void evaluate_etcd(State& state, Zxid zxid, int64_t time_ms, const entry::ClientWrite& write,
                   Effects& effects) {
  EtcdEvaluation(state, zxid, time_ms, write, effects).run();
}

}  // namespace topod::state
