#include "tests/sim/reconfig_client.h"

#include <utility>

#include "proto/base/check.h"
#include "proto/frame.h"
#include "proto/records.h"
#include "tests/unit/proto/replies.h"

namespace topod::sim {

namespace {
constexpr int32_t kXid = 1;
constexpr int32_t kTimeoutMs = 4'000;
constexpr int64_t kReconfigPingUs = 1 * kSecond;
constexpr int64_t kPatienceUs = 20 * kSecond;
}  // namespace

ReconfigClient::ReconfigClient(World& world, Network& network, History& history, Place place)
    : world_(world), network_(network), history_(history), place_(place) {
  network_.attach(place_, this);
}

void ReconfigClient::ask(Place server, std::string body, Answered answered) {
  CHECK(!is_waiting());
  body_ = std::move(body);
  answered_ = std::move(answered);
  session_ = {};
  deadline_us_ = world_.now_us() + kPatienceUs;
  stream_ = network_.open(place_, server);
  std::string bytes;
  JuteWriter out(bytes);
  ConnectRequest{.timeout_ms = kTimeoutMs}.write(out);
  network_.send(stream_, place_, std::move(bytes));
  keep_alive();
}

void ReconfigClient::keep_alive() {
  world_.after(kReconfigPingUs, [this, stream = stream_] {
    if (stream != stream_ || !is_waiting()) return;
    if (world_.now_us() > deadline_us_) return end(std::nullopt);
    if (session_ != SessionId{}) send_frame(kXidPing, OpCode::kPing, {});
    keep_alive();
  });
}

void ReconfigClient::send_frame(int32_t xid, OpCode op, std::string_view body) {
  std::string bytes;
  JuteWriter out(bytes);
  RequestHeader{xid, static_cast<int32_t>(op)}.write(out);
  out.write_raw(body);
  network_.send(stream_, place_, std::move(bytes));
}

void ReconfigClient::send_request(std::string_view connected) {
  JuteReader reader(connected);
  ConnectResponse response;
  response.read(reader);
  if (!reader.ok() || response.session == 0) return end(std::nullopt);
  session_ = SessionId(response.session);
  history_.issue(session_, OpCode::kReconfig, body_);
  send_frame(kXid, OpCode::kReconfig, body_);
}

void ReconfigClient::stream_received(StreamId stream, std::string bytes) {
  while (stream == stream_ && is_waiting()) {
    const auto frame = topod::take_frame(bytes);
    if (!frame) return;
    if (session_ == SessionId{}) {
      send_request(*frame);
      continue;
    }
    const Reply reply = parse_reply(*frame);
    if (reply.xid != kXid) continue;
    Answer answer{reply.error, {}};
    if (reply.error == ErrorCode::kOk) {
      JuteReader reader(reply.body);
      static_cast<void>(reader.read_string());
      Stat stat;
      stat.read(reader);
      answer.version = Zxid(stat.mzxid);
    }
    end(answer);
  }
}

void ReconfigClient::stream_closed(StreamId stream) {
  if (stream == stream_ && is_waiting()) end(std::nullopt);
}

void ReconfigClient::end(std::optional<Answer> answer) {
  network_.close(stream_, place_);
  stream_ = 0;
  std::exchange(answered_, nullptr)(answer);
}

}  // namespace topod::sim
