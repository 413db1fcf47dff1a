// The streams of a Session that are not gRPC. curl and Prometheus choose HTTP/2 over TLS.
#include <string>
#include <utility>
#include <vector>

#include "server/grpc/headers.h"
#include "server/grpc/session.h"

namespace topod::grpc {

namespace {
// Each open stream keeps its path and query. No route needs more.
constexpr size_t kTargetBytesMax = 512;
}  // namespace

void Session::begin_json(int32_t stream, Call& call, std::string_view target) {
  http::Request request{.is_head = call.verb == Call::Verb::kHead,
                        .is_post = call.verb == Call::Verb::kPost,
                        .origin = call.has_origin ? "a web page" : "",
                        .accepts_gzip = call.accepts_gzip,
                        .needs_leader = call.needs_leader};
  const bool is_valid = call.verb != Call::Verb::kOther && target.size() < kTargetBytesMax &&
                        http::parse_target(target, request).has_value();
  call.json = std::make_unique<JsonCall>(service_, stream, std::move(request));
  call.method = call.json->method();
  if (!is_valid) {
    return end(stream, call,
               {etcd::kInvalidArgument, "expected GET, HEAD or POST, and a valid path"});
  }
  call.request.emplace();
  if (call.expects_continue) {
    const nghttp2_nv status = fixed_header(":status", "100");
    nghttp2_submit_headers(http_.get(), NGHTTP2_FLAG_NONE, stream, nullptr, &status, 1, nullptr);
  }
}

void Session::read_body(int32_t stream, Call& call, std::string_view bytes) {
  if (call.request->size() + bytes.size() > limits_.body_bytes_max()) {
    end(stream, call, kTooLarge.status());
  } else {
    *call.request += bytes;
  }
}

void Session::give_json(int32_t stream, Call& call, std::string_view body) {
  std::optional<HttpPart> response = call.json->begin(body, limits_);
  call.is_given = !response;
  if (call.json->has_paused()) is_paused_ = true;
  send_part(stream, call, std::move(response));
}

// The answers take turns.
void Session::convert_piece() {
  const int32_t stream = converting_.front();
  converting_.pop_front();
  Call* const call = find(stream);
  if (call == nullptr || call->end) return;
  send_part(stream, *call, call->json->convert_piece());
  work_bytes_ += kJsonPieceWorkBytes;
  if (!call->end) converting_.push_back(stream);
}

void Session::send_part(int32_t stream, Call& call, std::optional<HttpPart> part) {
  const size_t body_bytes = part ? part->body.size() : 0;
  change_unsent(call, [&](MessageQueue& unsent) {
    call.converting_bytes = call.json->converting_bytes();
    if (part && !call.json->request().is_head) unsent.add_text(std::move(part->body));
  });
  if (!part) return;
  if (part->end) call.end = replica::EtcdStatus{};  // the body has the text
  if (call.is_answered) return send_messages(stream, call);
  const std::string status = std::to_string(part->status);
  const std::string length = std::to_string(body_bytes);
  std::vector<nghttp2_nv> headers{header(":status", status), header("content-type", part->type),
                                  fixed_header("cache-control", "no-store"),
                                  fixed_header("x-content-type-options", "nosniff")};
  if (part->end) headers.push_back(header("content-length", length));
  if (part->is_gzip) headers.push_back(fixed_header("content-encoding", "gzip"));
  respond(stream, call, headers);
}

}  // namespace topod::grpc
