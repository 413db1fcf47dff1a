// One HTTP/1.1 connection to etcd's JSON gateway: one call after the other. A stream is answered
// with a chunk for each message. One thread at a time; memory is bounded, whatever the client does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/grpc/client_session.h"
#include "server/grpc/json_call.h"
#include "server/http/body_reader.h"

namespace topod::grpc {

class JsonSession final : public ClientSession {
 public:
  JsonSession(Service& service, const SessionLimits& limits) : service_(service), limits_(limits) {}

  void receive(std::string_view bytes) override;
  void write(std::string& out, size_t bytes_max) override;
  bool step() override;
  [[nodiscard]] size_t take_work_bytes() override { return std::exchange(work_bytes_, 0); }
  void resume() override;
  void answer(int32_t stream, std::optional<replica::ClientBytes> message,
              const std::optional<replica::EtcdStatus>& end) override;
  void go_away() override;
  void end_streams_that_need_leader() override;
  bool ping() override { return false; }
  [[nodiscard]] bool may_await_close() const override;
  void forget_answers() override;

  [[nodiscard]] bool has_output() const override { return unsent_bytes() > 0; }
  [[nodiscard]] bool is_greeted() const override { return number_ > 0; }
  [[nodiscard]] bool is_over() const override { return is_over_ && out_.empty(); }
  [[nodiscard]] const std::string& error() const override { return error_; }
  [[nodiscard]] size_t request_bytes() const override {
    return in_.size() + (body_ ? body_->body().size() : 0);
  }
  [[nodiscard]] size_t unsent_bytes() const override { return out_.size() + converting_bytes_; }
  [[nodiscard]] size_t own_unsent_bytes() const override { return unsent_bytes(); }
  [[nodiscard]] size_t unsent_answers_bytes() const override;
  [[nodiscard]] size_t calls() const override { return is_answering_ ? 1 : 0; }

 private:
  void take_requests();
  // These return false if more bytes are needed.
  [[nodiscard]] bool take_head();
  [[nodiscard]] bool take_body();
  void open_call(http::Request request);
  // Ends the connection too, because the start of the next request is unknown.
  void refuse_and_close(const replica::EtcdStatus& status);
  void send(std::optional<HttpPart> part);

  Service& service_;
  SessionLimits limits_;
  std::string in_;
  std::string out_;
  std::string error_;
  int32_t number_ = 0;                    // of complete requests, and of the last one's call
  std::optional<JsonCall> call_;          // from its head until the next one's
  std::optional<http::BodyReader> body_;  // while the call's body arrives
  size_t converting_bytes_ = 0;
  size_t work_bytes_ = 0;
  bool is_answering_ = false;  // the service has the call
  bool is_streaming_ = false;  // the head of its response is out
  bool keeps_connection_ = false;
  bool is_paused_ = false;  // by the service
  bool is_over_ = false;
};

}  // namespace topod::grpc
