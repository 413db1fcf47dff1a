// One connection of a client that speaks etcd's API as JSON over HTTP/1.1, as etcd's own gateway
// serves it: one call after the other. A watch, and the renewal of a lease, answer with a chunk for
// each message. One thread at a time; memory has a bound, whatever the client does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/grpc/client_session.h"
#include "server/http/request.h"

namespace topod::grpc {

struct JsonMethod;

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
  bool ping() override { return false; }
  void forget_answers() override {
    out_ = {};
    long_answer_.reset();
  }

  [[nodiscard]] bool has_output() const override {
    return !out_.empty() || long_answer_.has_value();
  }
  [[nodiscard]] bool is_greeted() const override { return number_ > 0; }
  [[nodiscard]] bool is_over() const override { return is_over_ && out_.empty(); }
  [[nodiscard]] const std::string& error() const override { return error_; }
  [[nodiscard]] size_t unsent_bytes() const override {
    return out_.size() + (long_answer_ ? long_answer_->message.size() : 0);
  }
  [[nodiscard]] size_t own_unsent_bytes() const override { return unsent_bytes(); }
  [[nodiscard]] size_t unsent_answers_bytes() const override;
  [[nodiscard]] size_t calls() const override { return method_ == nullptr ? 0 : 1; }

 private:
  // A long message is converted to JSON a few fields at a time, one piece in each `step`.
  struct LongAnswer {
    std::string message;
    size_t converted = 0;
    uint32_t last_tag = 0;  // of the fields that are converted
  };

  void convert_piece();
  void take_requests();
  void begin(const http::Request& request);
  void respond(int status, std::string body, const char* type = "application/json");
  void refuse(const replica::EtcdStatus& status);
  void end(const replica::EtcdStatus& status);
  void add_chunk(std::string_view text);

  Service& service_;
  SessionLimits limits_;
  std::string in_;
  std::string out_;
  std::string error_;
  int32_t number_ = 0;                  // of the last call
  const JsonMethod* method_ = nullptr;  // of the call under way; null: there is none
  std::string body_;                    // its answer, until it ends
  std::optional<LongAnswer> long_answer_;
  size_t work_bytes_ = 0;
  bool has_begun_ = false;  // chunks of its answer are out
  bool keeps_connection_ = false;
  bool is_head_ = false;
  bool is_paused_ = false;  // by the service
  bool is_over_ = false;
};

}  // namespace topod::grpc
