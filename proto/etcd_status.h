// How calls of etcd's clients end: gRPC's number and etcd's text. Clients compare these texts
// literally, so they stand here as etcd has them. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace topod::etcd {

struct Status {
  int32_t code = 0;  // success
  std::string text;
  bool operator==(const Status&) const = default;
};

enum Code : int32_t {
  kUnknown = 2,
  kInvalidArgument = 3,
  kNotFound = 5,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kUnavailable = 14,
};

// Of the answers that everybody gets; others are made where they are needed.
struct Refusal {
  Code code;
  std::string_view text;
  [[nodiscard]] Status status() const { return {code, "etcdserver: " + std::string(text)}; }
};

inline constexpr Refusal kNoKey{kInvalidArgument, "key is not provided"};
inline constexpr Refusal kKeyNotFound{kInvalidArgument, "key not found"};
inline constexpr Refusal kValueProvided{kInvalidArgument, "value is provided"};
inline constexpr Refusal kLeaseProvided{kInvalidArgument, "lease is provided"};
inline constexpr Refusal kTooManyOperations{kInvalidArgument, "too many operations in txn request"};
inline constexpr Refusal kDuplicateKey{kInvalidArgument, "duplicate key given in txn request"};
inline constexpr Refusal kInvalidSort{kInvalidArgument, "invalid sort option"};
inline constexpr Refusal kLeaseNotFound{kNotFound, "requested lease not found"};
inline constexpr Refusal kLeaseExists{kFailedPrecondition, "lease already exists"};
inline constexpr Refusal kDenied{kPermissionDenied, "permission denied"};
inline constexpr Refusal kNoSpace{kResourceExhausted, "mvcc: database space exceeded"};
inline constexpr Refusal kTooManyRequests{kResourceExhausted, "too many requests"};
inline constexpr Refusal kTooDeep{kInvalidArgument, "a key lies below too many directories"};
inline constexpr Refusal kTooManyDeleted{
    kInvalidArgument, "more than 500000 keys cannot be deleted at once: delete them in parts"};
inline constexpr Refusal kCompacted{kOutOfRange, "mvcc: required revision has been compacted"};
inline constexpr Refusal kFutureRevision{kOutOfRange,
                                         "mvcc: required revision is a future revision"};
inline constexpr Refusal kLeaseTooLong{kOutOfRange, "too large lease TTL"};
inline constexpr Refusal kNoLeader{kUnavailable, "no leader"};
inline constexpr Refusal kLeaderChanged{kUnavailable, "leader changed"};
inline constexpr Refusal kStopped{kUnavailable, "server stopped"};
inline constexpr Refusal kTimedOut{kUnavailable, "request timed out"};

// What etcd does not refuse.
inline constexpr Refusal kNoPath{
    kInvalidArgument,
    "until all members have featureLevelMax=4, a key is an absolute path, such as /a/b, without "
    "empty parts, \".\", \"..\" and control characters"};
inline constexpr Refusal kReservedKey{
    kInvalidArgument,
    "until all members have featureLevelMax=4, keys below /zookeeper are reserved"};
inline constexpr Refusal kLockName{
    kInvalidArgument,
    "in a queue of locks, names of 10 digits are reserved for sequential znodes: name the key for "
    "its lease, and use another lease if that gives 10 digits"};
inline constexpr Refusal kNeedsLevel4{
    kUnimplemented, "this request needs featureLevelMax=4 in the configurations of all members"};
inline constexpr Refusal kNeedsLevel5{
    kUnimplemented, "this request needs featureLevelMax=5 in the configurations of all members"};
inline constexpr Refusal kLeaseStays{
    kFailedPrecondition,
    "a lock key or an ephemeral znode cannot change its lease. Other keys can, if all members have "
    "featureLevelMax=4 or higher"};
inline constexpr Refusal kBelowLeased{
    kFailedPrecondition,
    "a lock key or an ephemeral znode cannot have keys below it. Other keys with a lease can, if "
    "all members have featureLevelMax=4 or higher"};
inline constexpr Refusal kNegativeLease{kInvalidArgument, "the ID of a lease must be positive"};
inline constexpr Refusal kNoSuchAlarm{kUnimplemented, "alarms can only be read"};
inline constexpr Refusal kUndecodable{kInvalidArgument, "the request cannot be decoded"};
inline constexpr Refusal kTooOldMembers{
    kUnavailable, "writes and leases need featureLevelMax=3 in the configurations of all members"};
inline constexpr Refusal kAnswerTooLong{
    kResourceExhausted, "the answer is too long, ask for fewer keys or with a limit"};

}  // namespace topod::etcd
