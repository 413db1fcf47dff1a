#include "server/state/etcd/wire.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <utility>

#include "proto/etcd.pb.h"

namespace topod::state {

namespace {

using google::protobuf::io::CodedOutputStream;

// A number takes at most ten bytes, and its tag one.
constexpr size_t kNumberBytesMax = 11;
// A new piece begins behind so many bytes: long enough to be sent well, and short enough to be
// searched and changed.
constexpr size_t kBodyPieceBytes = size_t{64} * 1024;

template <class Number>
uint8_t* write_number(int field, Number value, uint8_t* out) {
  if (value == 0) return out;  // as it is read where it is missing
  *out++ = static_cast<uint8_t>(field << 3);
  return CodedOutputStream::WriteVarint64ToArray(static_cast<uint64_t>(value), out);
}

// Of a field that holds so many bytes.
size_t size_with_length(size_t bytes) {
  return 1 + CodedOutputStream::VarintSize32(static_cast<uint32_t>(bytes)) + bytes;
}

uint8_t* write_length(int field, size_t bytes, uint8_t* out) {
  *out++ = static_cast<uint8_t>(field << 3 | 2);
  return CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(bytes), out);
}

size_t size_of_bytes(std::string_view bytes) {
  return bytes.empty() ? 0 : size_with_length(bytes.size());
}

uint8_t* write_bytes(int field, std::string_view bytes, uint8_t* out) {
  if (bytes.empty()) return out;
  out = write_length(field, bytes.size(), out);
  return CodedOutputStream::WriteRawToArray(bytes.data(), static_cast<int>(bytes.size()), out);
}

void append_written(const uint8_t* begin, const uint8_t* end, std::string& out) {
  out.append(reinterpret_cast<const char*>(begin), static_cast<size_t>(end - begin));
}

}  // namespace

void append_number(int field, int64_t value, std::string& out) {
  std::array<uint8_t, kNumberBytesMax> bytes{};
  append_written(bytes.data(), write_number(field, value, bytes.data()), out);
}

void append_length(int field, size_t length, std::string& out) {
  std::array<uint8_t, kNumberBytesMax> bytes{};
  append_written(bytes.data(), write_length(field, length, bytes.data()), out);
}

void append_key(int field, const ShownKey& shown, std::string& out) {
  using etcd::KeyValue;
  std::array<uint8_t, 3 * kNumberBytesMax> numbers;
  uint8_t* end = numbers.data();
  end = write_number(KeyValue::kCreateRevisionFieldNumber, shown.create_revision, end);
  end = write_number(KeyValue::kModRevisionFieldNumber, shown.mod_revision, end);
  end = write_number(KeyValue::kVersionFieldNumber, shown.version, end);
  std::array<uint8_t, kNumberBytesMax> lease;
  uint8_t* const lease_end = write_number(KeyValue::kLeaseFieldNumber, shown.lease, lease.data());

  const size_t size = size_of_bytes(shown.key) + size_of_bytes(shown.value) +
                      static_cast<size_t>(end - numbers.data()) +
                      static_cast<size_t>(lease_end - lease.data());
  const size_t place = out.size();
  out.resize(place + size_with_length(size));
  uint8_t* next = write_length(field, size, reinterpret_cast<uint8_t*>(out.data() + place));
  next = write_bytes(KeyValue::kKeyFieldNumber, shown.key, next);
  next = std::copy(numbers.data(), end, next);
  next = write_bytes(KeyValue::kValueFieldNumber, shown.value, next);
  std::copy(lease.data(), lease_end, next);
}

void append_header(const ShownHeader& header, std::string& out) {
  using etcd::ResponseHeader;
  constexpr size_t kLengthBytes = 2;  // with the tag
  std::array<uint8_t, kLengthBytes + 4 * kNumberBytesMax> bytes;
  uint8_t* const numbers = bytes.data() + kLengthBytes;
  uint8_t* end = write_number(ResponseHeader::kClusterIdFieldNumber, header.cluster_id, numbers);
  end = write_number(ResponseHeader::kMemberIdFieldNumber, header.member_id, end);
  end = write_number(ResponseHeader::kRevisionFieldNumber, header.revision, end);
  end = write_number(ResponseHeader::kRaftTermFieldNumber, header.raft_term, end);
  write_length(etcd::PutResponse::kHeaderFieldNumber, static_cast<size_t>(end - numbers),
               bytes.data());
  append_written(bytes.data(), end, out);
}

std::string& last_piece(EtcdBody& body) {
  if (body.empty()) return body.emplace_back();
  if (body.back().size() >= kBodyPieceBytes)
    body.emplace_back().reserve(kBodyPieceBytes + kBodyPieceBytes / 8);
  return body.back();
}

EtcdBody begin_txn_response(bool succeeded) {
  EtcdBody body(1);
  append_number(etcd::TxnResponse::kSucceededFieldNumber, succeeded ? 1 : 0, body.back());
  return body;
}

size_t append_response(const etcd::RequestOp& operation, Zxid revision, EtcdBody response,
                       EtcdBody& txn) {
  std::string header;
  append_header({0, 0, revision.value(), 0}, header);
  size_t bytes = header.size();
  for (const std::string& piece : response) bytes += piece.size();
  std::array<uint8_t, 2 * kNumberBytesMax> lengths;
  uint8_t* end = write_length(etcd::TxnResponse::kResponsesFieldNumber, size_with_length(bytes),
                              lengths.data());
  // The fields of a ResponseOp have the numbers of those of a RequestOp.
  end = write_length(static_cast<int>(operation.request_case()), bytes, end);
  append_written(lengths.data(), end, last_piece(txn));
  txn.back() += header;
  for (std::string& piece : response) {
    if (piece.size() < kBodyPieceBytes) {
      last_piece(txn) += piece;
    } else {
      txn.push_back(std::move(piece));
    }
  }
  return size_with_length(bytes);
}

}  // namespace topod::state
