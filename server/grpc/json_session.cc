#include "server/grpc/json_session.h"

#include <fmt/format.h>

#include <utility>

#include "proto/etcd_status.h"
#include "server/http/answer.h"

namespace topod::grpc {

using replica::EtcdMethod;
using replica::EtcdStatus;

// ---- what comes ---------------------------------------------------------------------------------

void JsonSession::receive(std::string_view bytes) {
  if (is_over_) return;
  in_ += bytes;
  take_requests();
  if (in_.size() > limits_.body_bytes_max() + 2 * http::kRequestBytesMax) {
    error_ = "more requests than are answered";
    is_over_ = true;
  }
}

void JsonSession::take_requests() {
  while (!is_answering_ && !is_paused_ && !is_over_ && out_.size() <= limits_.unsent_pause_bytes) {
    if (!(body_ ? take_body() : take_head())) return;
  }
}

bool JsonSession::take_head() {
  if (in_.empty()) return false;
  http::Request request;
  const auto size = http::parse_head(in_, request, true);
  if (size && *size == 0) return false;
  if (!size) {
    open_call({});
    refuse_and_close({etcd::kInvalidArgument, std::string(size.error().why)});
    return true;
  }
  in_.erase(0, *size);
  const bool waits = request.is_post && request.expects_continue;
  const bool is_too_large = request.body_bytes > limits_.body_bytes_max();
  body_.emplace(request, limits_.body_bytes_max());
  open_call(std::move(request));
  if (waits && is_too_large) {
    refuse_and_close(kTooLarge.status());
  } else if (waits) {
    out_ += "HTTP/1.1 100 Continue\r\n\r\n";
  }
  return true;
}

void JsonSession::open_call(http::Request request) {
  keeps_connection_ = request.keeps_connection;
  call_.emplace(service_, number_ + 1, std::move(request));
}

bool JsonSession::take_body() {
  using Verdict = http::BodyReader::Verdict;
  std::string_view rest = in_;
  const Verdict verdict = body_->read(rest);
  in_.erase(0, in_.size() - rest.size());
  if (verdict == Verdict::kNeedMore) return false;
  ++number_;
  if (verdict == Verdict::kMalformed) {
    refuse_and_close({etcd::kInvalidArgument, "the chunks of the body are malformed"});
  } else if (verdict == Verdict::kTooLong) {
    send(call_->end(kTooLarge.status()));
  } else {
    is_answering_ = true;
    send(call_->begin(body_->body(), limits_));
    is_paused_ = call_->has_paused();
  }
  body_.reset();
  return true;
}

void JsonSession::refuse_and_close(const EtcdStatus& status) {
  keeps_connection_ = false;
  send(call_->end(status));
}

bool JsonSession::step() {
  const int32_t before = number_;
  if (converting_bytes_ > 0) {
    send(call_->convert_piece());
    work_bytes_ += kJsonPieceWorkBytes;
  }
  take_requests();
  return number_ != before;
}

void JsonSession::resume() {
  is_paused_ = false;
  take_requests();
}

void JsonSession::go_away() {
  keeps_connection_ = false;
  if (!is_answering_) {
    is_over_ = true;
  } else if (is_endless(*call_->method())) {
    send(call_->end(etcd::kStopped.status()));
  }
}

// Python's http.client sends no User-Agent either, but it sends Accept-Encoding.
bool JsonSession::may_await_close() const {
  return call_ && call_->request().is_hand_written && !call_->request().has_accept_encoding &&
         !is_answering_ && !body_ && in_.empty() && out_.empty();
}

void JsonSession::end_streams_that_need_leader() {
  if (!is_answering_ || !call_->request().needs_leader || !is_streaming(*call_->method())) return;
  service_.cancelled(number_);
  send(call_->end(etcd::kNoLeader.status()));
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
  if (stream != number_ || !is_answering_) return;
  std::optional<HttpPart> part = call_->answer(message, status);
  // The end of the connection stops a watch, whose events the service would go on to send.
  if (part && part->end && !status) keeps_connection_ = false;
  send(std::move(part));
}

// Some clients take each chunk for one message. HTTP/1.0 has no chunks, so the end of the
// connection ends a stream there.
void JsonSession::send(std::optional<HttpPart> part) {
  converting_bytes_ = call_->converting_bytes();
  if (!part) return;
  const bool has_chunks = call_->request().is_version_1_1;
  if (!is_streaming_) {
    http::Answer head{.status = part->status, .type = std::string(part->type)};
    if (part->is_gzip) head.headers = "Content-Encoding: gzip\r\n";
    if (part->end) {
      head.body = std::exchange(part->body, {});
    } else {
      is_streaming_ = true;
      keeps_connection_ &= has_chunks;
      if (has_chunks) head.headers += "Transfer-Encoding: chunked\r\n";
      head.more = [] { return std::optional<std::string>(); };  // so it has no length
    }
    out_ += http::text_of(head, call_->request().is_head, keeps_connection_);
  }
  if (!has_chunks) {
    out_ += part->body;
  } else if (!part->body.empty()) {
    out_.append(fmt::format("{:x}\r\n", part->body.size())).append(part->body).append("\r\n");
  }
  if (!part->end) return;
  if (std::exchange(is_streaming_, false) && has_chunks) out_ += "0\r\n\r\n";
  is_answering_ = false;
  is_over_ = !keeps_connection_;
}

void JsonSession::forget_answers() {
  out_ = {};
  converting_bytes_ = 0;
}

size_t JsonSession::unsent_answers_bytes() const {
  return is_answering_ && may_stay_unread(call_->method()) ? 0 : out_.size();
}

}  // namespace topod::grpc
