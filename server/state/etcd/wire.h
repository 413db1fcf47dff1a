// Fields of etcd's messages as protobuf writes them, for those that every call needs: an object of
// the library takes several times as long to be filled, written and freed. The numbers of fields
// are below 16. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/state/etcd/read.h"
#include "server/state/tree.h"

namespace topod::state {

// An etcd::KeyValue.
struct ShownKey {
  std::string_view key;
  std::string_view value = {};
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;
};
[[nodiscard]] inline ShownKey shown_as(std::string_view key, std::string_view value,
                                       const NodeFields& fields) {
  return {
      key, value, fields.czxid.value(), fields.mzxid.value(), version_of(fields), lease_of(fields)};
}

// An etcd::ResponseHeader.
struct ShownHeader {
  uint64_t cluster_id;
  uint64_t member_id;
  int64_t revision;
  uint64_t raft_term;
};

void append_number(int field, int64_t value, std::string& out);
// Appends the tag and the length of a field, whose bytes must follow.
void append_length(int field, size_t length, std::string& out);
void append_key(int field, const ShownKey& shown, std::string& out);
// Whatever the answer, it is its first field.
void append_header(const ShownHeader& header, std::string& out);

// The piece to which the next field is appended.
[[nodiscard]] std::string& last_piece(EtcdBody& body);
[[nodiscard]] EtcdBody begin_txn_response(bool succeeded);
// Appends the response to one operation to a TxnResponse. Returns the size of its ResponseOp.
size_t append_response(const etcd::RequestOp& operation, Zxid revision, EtcdBody response,
                       EtcdBody& txn);

}  // namespace topod::state
