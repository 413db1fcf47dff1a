#include "server/state/etcd/evaluate.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/error.h"
#include "proto/base/mutants.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/listing.h"
#include "server/state/etcd/read.h"
#include "server/state/etcd/requests.h"
#include "server/state/etcd/wire.h"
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
  EtcdResult<EtcdBody> put(const etcd::PutRequest& request);
  EtcdResult<EtcdBody> delete_range(const etcd::DeleteRangeRequest& request);
  EtcdResult<EtcdBody> range(const etcd::RangeRequest& request);
  EtcdResult<EtcdBody> txn(const etcd::TxnRequest& request);
  EtcdResult<EtcdBody> execute_list(const etcd::TxnRequest& request);
  EtcdResult<EtcdBody> operation(const etcd::RequestOp& request);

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
  template <class Request>
  EtcdResult<void> answer(EtcdResult<EtcdBody> (EtcdEvaluation::*execute_one)(const Request&)) {
    Request request;
    if (!request.ParseFromString(write_->body())) return tl::unexpected(etcd::kKeyNotFound);
    if (const EtcdObjection objection = objection_to(request, state_.feature_level))
      return tl::unexpected(*objection);
    EtcdBody response = TRY((this->*execute_one)(request));
    size_t bytes = effects_.body.size();
    for (const std::string& piece : response) bytes += piece.size();
    effects_.body.reserve(bytes);
    for (std::string& piece : response) {
      state_.work.add_item(piece.size());
      effects_.body += piece;
      std::string().swap(piece);
    }
    return {};
  }
  [[nodiscard]] ShownKey shown(std::string_view key, NodeSlot slot) const {
    return shown_as(key, tree_.data(slot).value_or(std::string_view{}), tree_.fields(slot));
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

EtcdResult<EtcdBody> EtcdEvaluation::put(const etcd::PutRequest& request) {
  EtcdBody response;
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
    append_key(etcd::PutResponse::kPrevKvFieldNumber, shown(request.key(), slot),
               last_piece(response));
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
  // Clients recognize a new key by its version and its create revision.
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
  // The znode's version continues, because a ZooKeeper client may hold an old one. Only a version
  // that is too high for `key_base_version` starts again, as that of a recreated znode does.
  if (is_new && state_.feature_level >= kKeyVersionLevel) fields.version = fields.key_base_version;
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
  const auto spelling = lock_spelling(state_.feature_level, path, lease);
  const bool is_lock = spelling && !MUTANT(EtcdLocksApart);
  const std::string_view directory = is_lock ? queue_of(parent_path(path)) : parent_path(path);
  // The nearest one that exists.
  std::string_view above;
  NodeSlot parent = tree_.root();
  while (above.size() < directory.size()) {
    const std::string_view next = directory.substr(0, directory.find('/', above.size() + 1));
    const NodeSlot slot = tree_.child(parent, next.substr(above.size() + 1));
    if (slot == kNoNode) break;
    above = next;
    parent = slot;
  }
  if (!allowed(parent, kPermCreate)) return tl::unexpected(etcd::kDenied);
  creates_below_lease_ = is_movable(parent);

  const Acl acl = world_acl(kPermAll);
  // With the slash behind it.
  const std::string_view below = path.substr(0, directory.size() + 1);
  // Containers, so that those which an expired lease leaves empty go, too. Only elections stay:
  // ZooKeeper's candidates make the directory once, and stand in it again and again.
  const size_t offset = effects_.event_paths.size();
  if (above.size() < directory.size()) effects_.event_paths.append(directory);
  for (size_t end = below.find('/', above.size() + 1); end != std::string_view::npos;
       end = below.find('/', end + 1)) {
    const CreateMode mode =
        is_election(path.substr(0, end)) ? CreateMode::kPersistent : CreateMode::kContainer;
    const auto made = create_directory(parent, offset, end, mode, acl);
    if (!made) return tl::unexpected(refusal_of(made.error()));
    parent = *made;
  }
  owner_ = lease.value();
  const CreateMode mode = is_lock                ? CreateMode::kEphemeralSequential
                          : lease != SessionId{} ? CreateMode::kEphemeral
                                                 : CreateMode::kPersistent;
  const auto created = create_below(parent, is_lock ? below : path,
                                    {.data = std::string_view(request.value())}, mode, acl);
  if (!created) return tl::unexpected(refusal_of(created.error()));
  if (is_lock && spelling != LockSpelling::kUnknown) {
    NodeFields fields = tree_.fields(created->slot);
    fields.children_created = static_cast<int64_t>(*spelling);
    writer_.set_fields(created->slot, fields);
  }
  return {};
}

// ---- deleteRange -----------------------------------------------------------------------------

EtcdResult<EtcdBody> EtcdEvaluation::delete_range(const etcd::DeleteRangeRequest& request) {
  using etcd::DeleteRangeResponse;
  std::vector<NodeId> found;
  EtcdBody response;
  bool is_readable = true;
  const auto visit = [&](const std::string& key, NodeSlot slot) {
    found.push_back(tree_.id(slot));
    if (!request.prev_kv()) return true;
    state_.work.add_item(tree_.data_length(slot));
    append_key(DeleteRangeResponse::kPrevKvsFieldNumber, shown(key, slot), last_piece(response));
    is_readable = may_read(state_, reader(), slot);
    return is_readable;
  };
  for_each_key(state_, KeyRange(request.key(), request.range_end()), std::cref(visit));
  if (!is_readable) return tl::unexpected(etcd::kDenied);
  append_number(DeleteRangeResponse::kDeletedFieldNumber, static_cast<int64_t>(found.size()),
                *response.emplace(response.begin()));
  reserve_removals(found.size());
  // What lies below a key sorts behind it, and must go first. Watchers hear of it in the order of
  // the keys.
  const auto others = static_cast<ptrdiff_t>(effects_.events.size());
  for (auto one = found.rbegin(); one != found.rend(); ++one) {
    // A lock key without a known spelling has two names, and the range may have found both.
    if (const NodeSlot slot = tree_.by_id(*one); slot != kNoNode) TRY(delete_key(slot));
  }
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

EtcdResult<EtcdBody> EtcdEvaluation::txn(const etcd::TxnRequest& request) {
  if (MUTANT(EtcdComparesLate)) {
    for (const etcd::RequestOp& one : request.success()) TRY(operation(one));
  }
  path_ = TRY(compare(state_, reader(), request));
  return execute_list(request);
}

// The one that the comparisons have chosen.
EtcdResult<EtcdBody> EtcdEvaluation::execute_list(const etcd::TxnRequest& request) {
  const bool succeeded = path_[path_taken_++];
  EtcdBody body = begin_txn_response(succeeded);
  size_t bytes = 0;
  for (const etcd::RequestOp& one : succeeded ? request.success() : request.failure()) {
    EtcdBody response = TRY(operation(one));
    bytes += append_response(one, Zxid(revision()), std::move(response), body);
    if (bytes > kEtcdAnswerBytesMax && is_whole()) return tl::unexpected(etcd::kAnswerTooLong);
  }
  return body;
}

EtcdResult<EtcdBody> EtcdEvaluation::operation(const etcd::RequestOp& request) {
  if (request.has_request_put()) return put(request.request_put());
  if (request.has_request_delete_range()) return delete_range(request.request_delete_range());
  if (request.has_request_txn()) return execute_list(request.request_txn());
  return range(request.request_range());
}

// Members remember different histories, so evaluation knows none: at an old revision it shows only
// a key that has not changed since.
EtcdResult<EtcdBody> EtcdEvaluation::range(const etcd::RangeRequest& request) {
  if (request.revision() > 0 && request.revision() < (is_whole() ? revision() : zxid_.value())) {
    const NodeSlot slot = request.range_end().empty() ? find_key(state_, request.key()) : kNoNode;
    if (slot == kNoNode || tree_.fields(slot).mzxid.value() > request.revision()) {
      return tl::unexpected(etcd::kCompacted);
    }
  }
  EtcdListing listing(state_, request, EtcdListing::Use::kLogEntry);
  TRY(listing.step(reader(), SIZE_MAX));
  return listing.take();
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
