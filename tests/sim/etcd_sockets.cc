#include <utility>

#include "tests/sim/etcd_client.h"
#include "tests/sim/process.h"

namespace topod::sim {

namespace {
// Above the numbers of other clients' connections.
constexpr uint64_t kFirstEtcdConnection = uint64_t{1} << 40;
constexpr uint64_t kCongestedEvery = 7;
constexpr int64_t kCongestedUs = 200'000;

ConnectionId etcd_id_of(StreamId stream) { return ConnectionId(kFirstEtcdConnection + stream); }
StreamId etcd_stream_of(ConnectionId id) { return id.value() - kFirstEtcdConnection; }
}  // namespace

void Member::EtcdSockets::opened(StreamId stream, Place from) {
  unread_[stream] = {};
  member_.process_->event_loop.etcd_opened(etcd_id_of(stream), "10.0.0." + std::to_string(from), 0,
                                           "");
}

bool Member::EtcdSockets::received(StreamId stream, const std::string& text) {
  const auto unread = unread_.find(stream);
  if (unread == unread_.end()) return false;
  if (paused_.contains(stream)) {
    unread->second.push_back(text);
  } else {
    read(stream, text);
  }
  return true;
}

void Member::EtcdSockets::read(StreamId stream, const std::string& text) {
  const EtcdFrame frame = EtcdFrame::of(text);
  const replica::EtcdStream call{etcd_id_of(stream), frame.call};
  loop::EventLoop& loop = member_.process_->event_loop;
  switch (frame.kind) {
    case EtcdFrame::Kind::kMessage:
      if (!loop.etcd_message(call, static_cast<replica::EtcdMethod>(frame.method_or_code),
                             frame.bytes)) {
        paused_.insert(stream);
      }
      break;
    case EtcdFrame::Kind::kEnd: loop.etcd_ended(call); break;
    case EtcdFrame::Kind::kCancelled: loop.etcd_cancelled(call); break;
  }
}

void Member::EtcdSockets::closed(StreamId stream) {
  if (unread_.erase(stream) == 0) return;
  paused_.erase(stream);
  member_.process_->event_loop.etcd_closed(etcd_id_of(stream));
}

void Member::EtcdSockets::answer_etcd(replica::EtcdAnswer answer) {
  const StreamId stream = etcd_stream_of(answer.stream.connection);
  if (!unread_.contains(stream)) return;
  const auto send = [&](EtcdFrame::Kind kind, int32_t code, std::string bytes) {
    const EtcdFrame frame{answer.stream.stream, kind, static_cast<uint8_t>(code), std::move(bytes)};
    member_.network_.send(stream, member_.place(), frame.text());
  };
  if (answer.message) send(EtcdFrame::Kind::kMessage, 0, answer.message->text());
  if (answer.end) send(EtcdFrame::Kind::kEnd, answer.end->code, std::move(answer.end->text));
  // A watch that is congested while it catches up may be compacted, which the oracle does not
  // expect.
  const bool are_live = !member_.process_->replica.etcd().watches().has_work();
  if (!answer.end && are_live && ++streamed_ % kCongestedEvery == 0) congest(answer.stream);
}

void Member::EtcdSockets::congest(const replica::EtcdStream& call) {
  member_.process_->event_loop.etcd_congested(call);
  member_.world_.after(kCongestedUs, [&member = member_, call, life = member_.life_] {
    if (life != member.life_ || member.process_ == nullptr) return;
    member.deliver([&member, call] { member.process_->event_loop.etcd_drained(call); });
  });
}

void Member::EtcdSockets::resume_etcd(ConnectionId id) {
  const StreamId stream = etcd_stream_of(id);
  paused_.erase(stream);
  const auto found = unread_.find(stream);
  if (found == unread_.end()) return;
  while (!found->second.empty() && !paused_.contains(stream)) {
    const std::string text = std::move(found->second.front());
    found->second.pop_front();
    read(stream, text);
  }
}

}  // namespace topod::sim
