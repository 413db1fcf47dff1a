// One connection of an etcd client without its socket: bytes in, bytes out. What HTTP/2 takes is
// nghttp2's work, such as headers, flow control, pings and limits against floods; here its streams
// become calls and their messages, as gRPC frames them. Other requests go to the JSON gateway.
//
// Back-pressure: when the service has enough, or the client does not take its answers, messages
// wait here and the client is given no more credit. The socket is read all the same: pings must be
// answered, and answers need the credit that the client gives.
//
// Large requests: a client may interleave many of them, so that none becomes complete. When they
// hold too much memory, the session is *crowded*. It then shrinks the window of every stream to the
// size of a small request, and admits larger ones, oldest first, as far as their rest fits into a
// budget. Withholding the connection's window instead would also block the requests that could
// finish. The usual windows return when no request waits any more.
//
// One thread at a time. Memory has a bound, whatever the client does.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/grpc/call.h"
#include "server/grpc/client_session.h"
#include "server/replica/etcd/calls.h"

namespace topod::grpc {

class Session final : public ClientSession {
 public:
  Session(Service& service, const SessionLimits& limits);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  void receive(std::string_view bytes) override;
  void write(std::string& out, size_t bytes_max) override;
  bool step() override;
  [[nodiscard]] size_t take_work_bytes() override { return std::exchange(work_bytes_, 0); }
  void resume() override;
  void answer(int32_t stream, std::optional<replica::ClientBytes> message,
              const std::optional<replica::EtcdStatus>& end) override;
  void go_away() override;
  void end_streams_that_need_leader() override;
  bool reset_unread_watches() override;
  bool ping() override;
  bool answer_held_ping() override;
  void forget_answers() override;

  [[nodiscard]] bool has_output() const override {
    return !is_broken_ && (nghttp2_session_want_write(http_.get()) != 0 || !converting_.empty());
  }
  [[nodiscard]] bool is_greeted() const override { return is_greeted_; }
  [[nodiscard]] bool is_over() const override;
  [[nodiscard]] const std::string& error() const override { return error_; }
  [[nodiscard]] size_t request_bytes() const override { return gathered_bytes_ + waiting_bytes_; }
  [[nodiscard]] size_t unsent_bytes() const override { return unsent_bytes_; }
  [[nodiscard]] size_t unsent_bytes_of(int32_t stream) const override {
    const auto found = calls_.find(stream);
    return found == calls_.end() ? 0 : found->second.unsent.size();
  }
  [[nodiscard]] size_t own_unsent_bytes() const override { return own_unsent_bytes_; }
  [[nodiscard]] size_t unsent_answers_bytes() const override { return unsent_answers_bytes_; }
  [[nodiscard]] size_t unsent_page_bytes() const override { return unsent_page_bytes_; }
  [[nodiscard]] size_t calls() const override { return calls_.size(); }

 private:
  struct Free {
    void operator()(nghttp2_session* session) const { nghttp2_session_del(session); }
  };
  struct Waiting {
    int32_t stream;
    std::optional<std::string> message;  // none: the client has ended its part

    [[nodiscard]] size_t bytes() const { return sizeof(Waiting) + (message ? message->size() : 0); }
  };

  static const nghttp2_session_callbacks* callbacks();
  static ssize_t read_answer(nghttp2_session* http, int32_t stream, uint8_t* room, size_t length,
                             uint32_t* flags, nghttp2_data_source* source, void* self);
  static int send_answer(nghttp2_session* http, nghttp2_frame* frame, const uint8_t* header,
                         size_t length, nghttp2_data_source* source, void* self);

  // What nghttp2 tells; other results than 0 are errors of its own.
  int received_header(const nghttp2_frame& frame, std::string_view name, std::string_view value);
  void received_frame(const nghttp2_frame& frame);
  void received_data(int32_t stream, std::string_view bytes);
  void received_invalid_frame(const nghttp2_frame& frame, int error);
  void received_ping(const nghttp2_ping& ping);
  void answer_ping(const uint8_t* payload);
  void sent_frame(const nghttp2_frame& frame);
  void closed_stream(int32_t stream);

  [[nodiscard]] Call* find(int32_t stream);
  void begin_call(int32_t stream, Call& call);
  void read_messages(int32_t stream, Call& call, std::string_view bytes);
  void take_message(int32_t stream, Call& call, std::string_view message);
  void client_ended(int32_t stream, Call& call);
  [[nodiscard]] size_t waiting_count() const { return waiting_.size() + waiting_renewals_.size(); }
  [[nodiscard]] bool has_service_room() const;
  [[nodiscard]] bool may_give() const { return has_service_room() && waiting_count() == 0; }
  // What is unsent is changed by `change` alone, so that it is counted.
  template <class Change>
  void change_unsent(Call& call, const Change& change) {
    const size_t before = call.unsent.size() + call.converting_bytes;
    own_unsent_bytes_ -= call.unsent.own_size() + call.converting_bytes;
    change(call.unsent);
    own_unsent_bytes_ += call.unsent.own_size() + call.converting_bytes;
    const size_t more = call.unsent.size() + call.converting_bytes - before;  // modulo 2^64
    unsent_bytes_ += more;
    if (!may_stay_unread(call.method)) unsent_answers_bytes_ += more;
    if (call.method == replica::EtcdMethod::kRangeStream) unsent_page_bytes_ += more;
  }
  void forget_unsent(Call& call);
  void give(int32_t stream, Call& call, const std::optional<std::string_view>& message);
  void give_later(const Call& call, Waiting waiting);
  void drop_waiting_of_closed();
  void give_waiting();
  void send_messages(int32_t stream, Call& call);
  void end(int32_t stream, Call& call, replica::EtcdStatus status);
  void give_up(int32_t stream, Call& call, const etcd::Refusal& why);
  // Submits the headers of a response whose body is `call.unsent`.
  void respond(int32_t stream, Call& call, std::span<const nghttp2_nv> headers);

  // Flow control of requests.
  void credit_connection(size_t bytes);
  void credit_stream(int32_t stream, Call& call);
  void regulate_windows();
  void set_crowded(bool is_crowded);
  void admit_requests();
  void end_admission(int32_t stream, Call& call);
  [[nodiscard]] size_t gathered_bytes_max() const;

  // Streams that are not gRPC, in json_streams.cc.
  void begin_json(int32_t stream, Call& call, std::string_view target);
  void read_body(int32_t stream, Call& call, std::string_view bytes);
  void give_json(int32_t stream, Call& call, std::string_view body);
  void convert_piece();
  void send_part(int32_t stream, Call& call, std::optional<HttpPart> part);

  Service& service_;
  SessionLimits limits_;
  std::unordered_map<int32_t, Call> calls_;
  std::deque<Waiting> waiting_;
  std::deque<Waiting> waiting_renewals_;  // These go first, so that no lease waits for bulk work.
  std::set<int32_t> unadmitted_;          // streams whose large request waits for its window
  std::vector<int32_t> given_up_;         // of which the service does not know yet
  std::vector<int32_t> drained_;          // RangeStream calls whose next page is due
  std::deque<int32_t> converting_;        // streams with a long answer for JSON
  size_t work_bytes_ = 0;
  std::string* out_ = nullptr;  // where `write` writes to, and until it is so long
  size_t out_bytes_max_ = 0;
  size_t gathered_bytes_ = 0;  // of incomplete messages
  size_t reserved_bytes_ = 0;  // for admitted messages
  size_t waiting_bytes_ = 0;
  size_t closed_since_search_ = 0;  // streams, since `waiting_` was last searched for them
  size_t owed_bytes_ = 0;  // the connection's credit, which is withheld while messages wait
  size_t unsent_bytes_ = 0;
  size_t own_unsent_bytes_ = 0;
  size_t unsent_answers_bytes_ = 0;
  size_t unsent_page_bytes_ = 0;
  size_t bytes_since_ping_ = 0;  // of responses since the client's last ping
  std::string error_;
  std::string proxy_frame_;  // the payload of an incomplete proxy frame
  bool is_paused_ = false;   // by the service
  bool holds_ping_ = false;
  bool is_crowded_ = false;
  bool is_greeted_ = false;
  bool has_gone_away_ = false;
  bool has_client_left_ = false;  // it has sent GOAWAY without an error
  bool is_broken_ = false;
  std::unique_ptr<nghttp2_session, Free> http_;  // last: it points to the calls
};

}  // namespace topod::grpc
