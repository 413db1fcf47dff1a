// What clients of etcd's API send: HTTP/2 behind its first words, in pieces whose length the input
// gives. The service answers every call, and now and then wants no more.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/check.h"
#include "server/grpc/session.h"
#include "tests/fuzz/target.h"

namespace topod::grpc_session_fuzz {

using topod::grpc::Session;

constexpr size_t kMessageBytesMax = 1'000;

class Answering final : public topod::grpc::Service {
 public:
  bool message(int32_t stream, topod::replica::EtcdMethod, std::string_view message) override {
    CHECK(message.size() <= kMessageBytesMax);
    asked.push_back(stream);
    return message.size() % 2 == 0;
  }
  void ended(int32_t stream) override { ended_streams.push_back(stream); }
  void cancelled(int32_t) override {}

  std::vector<int32_t> asked;
  std::vector<int32_t> ended_streams;
};

void step(Session& session, Answering& service) {
  for (const int32_t stream : service.asked)
    session.answer(stream, topod::replica::ClientBytes("answer"), std::nullopt);
  for (const int32_t stream : service.ended_streams) {
    session.answer(stream, std::nullopt, topod::replica::EtcdStatus{});
  }
  service.asked.clear();
  service.ended_streams.clear();
  std::string out;
  session.write(out, SIZE_MAX);
  session.step();
}

void test_input(const uint8_t* bytes, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(bytes), size);
  Answering service;
  Session session(service, {.message_bytes_max = kMessageBytesMax, .unsent_pause_bytes = 100});
  // The client's first words and empty settings: nothing goes on without them.
  session.receive(std::string_view("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33));
  while (!input.empty() && !session.is_over()) {
    const size_t length = std::min<size_t>(static_cast<uint8_t>(input.back()) + 1, input.size());
    session.receive(input.substr(0, length));
    input.remove_prefix(length);
    step(session, service);
    if (length % 2 == 0) session.resume();
  }
  session.end_streams_that_need_leader();
  session.go_away();
  step(session, service);
  CHECK(session.is_over() || session.calls() > 0);
  CHECK(session.calls() > 0 || session.request_bytes() == 0);
}

const fuzz::Target kTarget("grpc_session_fuzz", test_input);

}  // namespace topod::grpc_session_fuzz
