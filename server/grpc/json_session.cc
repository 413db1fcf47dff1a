#include "server/grpc/json_session.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include <nlohmann/json.hpp>

#include "proto/etcd.pb.h"
#include "proto/etcd_status.h"
#include "server/http/answer.h"

namespace topod::grpc {

using google::protobuf::Message;
using replica::EtcdMethod;
using replica::EtcdStatus;

// Where a method is found, behind the version, and what it takes and gives.
struct JsonMethod {
  std::string_view path;
  EtcdMethod method;
  const Message& request;
  const Message& response;
};

namespace {

constexpr std::string_view kMetricsPath = "/metrics";

template <class Request, class Response>
JsonMethod served(std::string_view path, EtcdMethod method) {
  return {path, method, Request::default_instance(), Response::default_instance()};
}

// Leases are also where earlier versions had them.
const std::array<JsonMethod, 26>& methods() {
  using namespace etcd;
  static const std::array<JsonMethod, 26> kMethods{{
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
      served<MemberListRequest, MemberListResponse>("/cluster/member/list",
                                                    EtcdMethod::kMemberList),
      served<StatusRequest, StatusResponse>("/maintenance/status", EtcdMethod::kStatus),
      served<AlarmRequest, AlarmResponse>("/maintenance/alarm", EtcdMethod::kAlarm),
      served<MoveLeaderRequest, MoveLeaderResponse>("/maintenance/transfer-leadership",
                                                    EtcdMethod::kMoveLeader),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/maintenance/defragment",
                                                      EtcdMethod::kNothing),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/kv/compaction", EtcdMethod::kNothing),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/auth/status", EtcdMethod::kNothing),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/auth/user/list", EtcdMethod::kNothing),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/auth/role/list", EtcdMethod::kNothing),
      served<LeaseLeasesRequest, LeaseRevokeResponse>("/health", EtcdMethod::kHealth),
      served<StatusRequest, StatusResponse>(kMetricsPath, EtcdMethod::kStatus),
  }};
  return kMethods;
}

const JsonMethod* find_method(std::string_view path) {
  for (const std::string_view version : {"/v3alpha", "/v3beta", "/v3"}) {
    if (!path.starts_with(version)) continue;
    path.remove_prefix(version.size());
    break;
  }
  const auto found = std::find_if(methods().begin(), methods().end(),
                                  [&](const JsonMethod& one) { return one.path == path; });
  return found == methods().end() ? nullptr : &*found;
}

constexpr std::string_view kVersion = R"({"etcdserver":"3.5.0","etcdcluster":"3.5.0"})";
constexpr std::string_view kHealthy = R"({"health":"true","reason":""})";
constexpr std::string_view kUnhealthy = R"({"health":"false","reason":"there is no leader"})";
// JSON takes several times the memory and the time of the message.
constexpr size_t kMessageBytesMax = size_t{8} * 1024 * 1024;
constexpr etcd::Refusal kTooLong{etcd::kResourceExhausted,
                                 "the answer is too long for JSON, ask for fewer keys"};
// So much of a message is converted in about a millisecond.
constexpr size_t kJsonPieceBytes = size_t{32} * 1024;
// Converting a byte counts as sending so many.
constexpr size_t kJsonWorkFactor = 4;
constexpr etcd::Refusal kNoJson{etcd::kInvalidArgument, "the answer has no form in JSON"};
constexpr size_t kHeadBytesMax = 16'384;

// Bytes are half as long again in base64, and names come on top.
size_t body_bytes_max(const SessionLimits& limits) { return 2 * limits.message_bytes_max; }

// It is read by GET.
bool is_page(const JsonMethod& method) {
  return method.method == EtcdMethod::kHealth || method.path == kMetricsPath;
}

// What alerts for etcd look at first. All else is at topod's own port.
std::string metrics_of(const std::string& message) {
  etcd::StatusResponse status;
  status.ParseFromString(message);
  const auto gauge = [](const std::string& name, int64_t value) {
    return "# TYPE " + name + " gauge\n" + name + " " + std::to_string(value) + "\n";
  };
  const bool has_leader = status.leader() != 0;
  return gauge("etcd_server_has_leader", has_leader) +
         gauge("etcd_server_is_leader",
               has_leader && status.leader() == status.header().member_id()) +
         gauge("etcd_mvcc_db_total_size_in_bytes", status.db_size());
}

int http_status_of(int32_t code) {
  switch (code) {
    case 0: return 200;
    case etcd::kInvalidArgument:
    case etcd::kOutOfRange: return 400;
    case etcd::kNotFound: return 404;
    case etcd::kPermissionDenied:
    case etcd::kResourceExhausted: return 403;
    case etcd::kFailedPrecondition: return 412;
    case etcd::kUnimplemented: return 501;
    default: return 503;
  }
}

// Replaces `json`. False: the bytes are no such message.
bool convert_to_json(const Message& type, std::string_view bytes, std::string& json) {
  const std::unique_ptr<Message> message(type.New());
  json.clear();
  return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         google::protobuf::util::MessageToJsonString(*message, &json).ok();
}

std::string json_of(const nlohmann::json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

// ---- what comes ---------------------------------------------------------------------------------

void JsonSession::receive(std::string_view bytes) {
  if (is_over_) return;
  in_ += bytes;
  if (in_.size() > body_bytes_max(limits_) + kHeadBytesMax) {
    error_ = "more requests than are answered";
    is_over_ = true;
    return;
  }
  take_requests();
}

void JsonSession::take_requests() {
  while (method_ == nullptr && !is_paused_ && !is_over_ && !in_.empty() &&
         out_.size() <= limits_.unsent_pause_bytes) {
    http::Request request;
    const auto size = http::parse_request(in_, request, body_bytes_max(limits_));
    if (!size) {
      keeps_connection_ = false;
      refuse({etcd::kInvalidArgument, std::string(size.error().why)});
      return;
    }
    if (*size == 0) return;
    in_.erase(0, *size);
    keeps_connection_ = request.keeps_connection;
    is_head_ = request.is_head;
    begin(request);
  }
}

void JsonSession::begin(const http::Request& request) {
  ++number_;
  // A page that somebody looks at could write here in his name: browsers tell where a POST is from.
  if (!request.origin.empty()) {
    return refuse({etcd::kPermissionDenied, "web pages are not served here"});
  }
  if (request.path == "/version") return respond(200, std::string(kVersion));
  const JsonMethod* const method = find_method(request.path);
  if (method == nullptr || request.is_post == is_page(*method)) {
    return respond(404, json_of({{"error", "Not Found"}, {"message", "Not Found"}, {"code", 5}}));
  }
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  const std::unique_ptr<Message> message(method->request.New());
  const auto parsed = google::protobuf::util::JsonStringToMessage(
      request.body.empty() ? "{}" : request.body, message.get(), options);
  if (!parsed.ok()) return refuse({etcd::kInvalidArgument, std::string(parsed.message())});
  method_ = method;
  has_begun_ = false;
  body_.clear();
  if (!service_.message(number_, method->method, message->SerializeAsString())) is_paused_ = true;
  // A watch lasts until the client goes.
  if (method->method == EtcdMethod::kLeaseKeepAlive) service_.ended(number_);
}

bool JsonSession::step() {
  const int32_t before = number_;
  if (long_answer_) convert_piece();
  take_requests();
  return number_ != before;
}

void JsonSession::resume() {
  is_paused_ = false;
  take_requests();
}

void JsonSession::go_away() {
  keeps_connection_ = false;
  if (method_ == nullptr) {
    is_over_ = true;
  } else if (method_->method == EtcdMethod::kWatch || method_->method == EtcdMethod::kLock) {
    end(etcd::kStopped.status());
  }
}

// ---- what goes out ------------------------------------------------------------------------------

// All at once: an answer is in one piece, and the next one waits until it is out.
void JsonSession::write(std::string& out, size_t /*bytes_max*/) {
  if (out.empty()) {
    out.swap(out_);
  } else {
    out += out_;
  }
  out_.clear();
}

void JsonSession::answer(int32_t stream, std::optional<replica::ClientBytes> message,
                         const std::optional<EtcdStatus>& status) {
  if (stream != number_ || method_ == nullptr) return;
  if (message && message->size() > kMessageBytesMax) {
    // With the connection ends a watch, of which the service would go on to tell.
    keeps_connection_ = false;
    return end(kTooLong.status());
  }
  if (message && method_->method == EtcdMethod::kHealth) {
    body_ = message->text().ends_with('\x01') ? kHealthy : kUnhealthy;
  } else if (message && method_->path == kMetricsPath) {
    body_ = metrics_of(message->text());
  } else if (message && message->size() > kJsonPieceBytes && !is_streaming(method_->method)) {
    long_answer_ = LongAnswer{message->text()};
    return convert_piece();
  } else if (message) {
    if (!convert_to_json(method_->response, message->text(), body_)) return end(kNoJson.status());
    if (is_streaming(method_->method)) add_chunk("{\"result\":" + body_ + "}\n");
  }
  if (status) end(*status);
}

// The members of each piece's object are appended to those of `body_`.
void JsonSession::convert_piece() {
  const std::string_view rest =
      std::string_view(long_answer_->message).substr(long_answer_->converted);
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(rest.data()),
                                            static_cast<int>(rest.size()));
  bool continues_array = false;
  size_t size = 0;
  while (size < std::min(rest.size(), kJsonPieceBytes)) {
    const uint32_t tag = in.ReadTag();
    if (!google::protobuf::internal::WireFormatLite::SkipField(&in, tag))
      return end(kNoJson.status());
    if (size == 0) continues_array = tag == long_answer_->last_tag;
    long_answer_->last_tag = tag;
    size = static_cast<size_t>(in.CurrentPosition());
  }
  std::string json;
  if (!convert_to_json(method_->response, rest.substr(0, size), json)) return end(kNoJson.status());
  if (body_.empty()) {
    body_ = std::move(json);
  } else {
    body_.resize(body_.size() - (continues_array ? 2 : 1));  // "]}" or "}"
    body_.append(",").append(json, continues_array ? json.find('[') + 1 : 1);
  }
  long_answer_->converted += size;
  work_bytes_ += size * kJsonWorkFactor;
  if (size == rest.size()) end({});
}

void JsonSession::end(const EtcdStatus& status) {
  long_answer_.reset();
  const JsonMethod& method = *std::exchange(method_, nullptr);
  service_.finished(method.method, status.code);
  if (has_begun_) {
    if (status.code != 0) {
      add_chunk(json_of({{"error",
                          {{"grpc_code", status.code},
                           {"http_code", http_status_of(status.code)},
                           {"message", status.text},
                           {"http_status", status.text}}}}) +
                "\n");
    }
    out_ += "0\r\n\r\n";
    is_over_ = !keeps_connection_;
  } else if (status.code != 0) {
    refuse(status);
  } else if (method.path == kMetricsPath) {
    respond(200, body_, "text/plain; version=0.0.4");
  } else {
    const int http_status = body_ == kUnhealthy ? 503 : 200;
    respond(http_status, std::exchange(body_, {}));
  }
}

void JsonSession::refuse(const EtcdStatus& status) {
  respond(http_status_of(status.code),
          json_of({{"error", status.text}, {"message", status.text}, {"code", status.code}}));
}

void JsonSession::respond(int status, std::string body, const char* type) {
  http::Answer answer{.status = status, .type = type, .body = std::move(body)};
  out_ += http::text_of(answer, is_head_, keeps_connection_);
  is_over_ = !keeps_connection_;
}

// Some clients take a chunk for a message.
void JsonSession::add_chunk(std::string_view text) {
  if (!std::exchange(has_begun_, true)) {
    http::Answer answer{.type = "application/json", .headers = "Transfer-Encoding: chunked\r\n"};
    answer.more = [] { return std::optional<std::string>(); };  // so it has no length
    out_ += http::text_of(answer, false, keeps_connection_);
  }
  std::array<char, 2 * sizeof(size_t) + 3> size{};
  std::snprintf(size.data(), size.size(), "%zx\r\n", text.size());
  out_ += size.data();
  out_ += text;
  out_ += "\r\n";
}

size_t JsonSession::unsent_answers_bytes() const {
  return method_ != nullptr && method_->method == EtcdMethod::kWatch ? 0 : out_.size();
}

}  // namespace topod::grpc
