#include "server/monitor/request_path.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "proto/etcd.pb.h"
#include "proto/requests.h"
#include "server/replica/client_stats.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/zk/long_requests.h"

namespace topod::monitor {

namespace {

enum class Truncated { kAccepted, kIgnored };

// The first length-delimited field of a protobuf message with this number.
std::string_view protobuf_field(std::string_view message, int number, Truncated truncated) {
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                                            static_cast<int>(message.size()));
  const uint32_t wanted =
      WireFormatLite::MakeTag(number, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
  for (uint32_t tag = in.ReadTag(); tag != wanted; tag = in.ReadTag()) {
    if (tag == 0 || !WireFormatLite::SkipField(&in, tag)) return {};
  }
  uint32_t length = 0;
  if (!in.ReadVarint32(&length)) return {};
  const std::string_view field = message.substr(static_cast<size_t>(in.CurrentPosition()), length);
  return field.size() == length || truncated == Truncated::kAccepted ? field : std::string_view();
}

// Range, Put and DeleteRange have their key in the same field.
std::string_view etcd_key(std::string_view request) {
  return protobuf_field(request, etcd::PutRequest::kKeyFieldNumber, Truncated::kIgnored);
}

std::string_view etcd_txn_key(std::string_view txn) {
  const auto part = [](std::string_view message, int number) {
    return protobuf_field(message, number, Truncated::kAccepted);
  };
  if (const auto compare = part(txn, etcd::TxnRequest::kCompareFieldNumber); !compare.empty()) {
    return protobuf_field(compare, etcd::Compare::kKeyFieldNumber, Truncated::kIgnored);
  }
  const std::string_view operation = part(txn, etcd::TxnRequest::kSuccessFieldNumber);
  for (const int number :
       {etcd::RequestOp::kRequestRangeFieldNumber, etcd::RequestOp::kRequestPutFieldNumber,
        etcd::RequestOp::kRequestDeleteRangeFieldNumber}) {
    if (const auto request = part(operation, number); !request.empty()) return etcd_key(request);
  }
  return {};
}

std::string_view etcd_path(replica::EtcdMethod method, std::string_view body) {
  switch (method) {
    case replica::EtcdMethod::kRange:
    case replica::EtcdMethod::kRangeStream:
    case replica::EtcdMethod::kPut:
    case replica::EtcdMethod::kDeleteRange: return etcd_key(body);
    case replica::EtcdMethod::kTxn: return etcd_txn_key(body);
    default: return {};
  }
}

}  // namespace

std::string_view path_in_body(int32_t op, std::string_view body) {
  constexpr int32_t kEtcdOps = replica::Usage::kEtcdOps;
  const std::string_view path =
      op < kEtcdOps ? first_path(static_cast<OpCode>(op), body)
                    : etcd_path(static_cast<replica::EtcdMethod>(op - kEtcdOps), body);
  return path.starts_with('/') ? path : std::string_view();
}

int32_t op_in_request(std::string_view frame) {
  if (frame.size() < replica::kRequestHeaderBytes) return 0;
  const int32_t op = JuteReader(frame.substr(sizeof(int32_t))).read_int();
  return op < replica::Usage::kEtcdOps ? op : 0;
}

std::string_view path_in_request(std::string_view frame) {
  const int32_t op = op_in_request(frame);
  return op == 0 ? std::string_view()
                 : path_in_body(op, frame.substr(replica::kRequestHeaderBytes));
}

}  // namespace topod::monitor
