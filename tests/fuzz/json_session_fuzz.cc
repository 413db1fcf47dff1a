// What clients of etcd's API send as JSON over HTTP/1.1, in pieces whose length the input gives.
// The service answers every call with the bytes that it was asked with.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/check.h"
#include "server/grpc/json_session.h"
#include "tests/fuzz/target.h"

namespace topod::json_session_fuzz {

constexpr size_t kMessageBytesMax = 1'000;

class Echo final : public topod::grpc::Service {
 public:
  bool message(int32_t stream, topod::replica::EtcdMethod, std::string_view message) override {
    asked.emplace(stream, message);
    return message.size() % 2 == 0;
  }
  void ended(int32_t) override {}
  void cancelled(int32_t) override {}

  std::optional<std::pair<int32_t, std::string>> asked;
};

void test_input(const uint8_t* bytes, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(bytes), size);
  Echo service;
  topod::grpc::JsonSession session(service, {.message_bytes_max = kMessageBytesMax});
  while (!input.empty() && !session.is_over()) {
    const size_t length = std::min<size_t>(static_cast<uint8_t>(input.back()) + 1, input.size());
    session.receive(input.substr(0, length));
    input.remove_prefix(length);
    CHECK(session.calls() == (service.asked ? 1 : 0));
    if (const auto asked = std::exchange(service.asked, std::nullopt)) {
      session.answer(asked->first, topod::replica::ClientBytes(asked->second),
                     topod::replica::EtcdStatus{});
    }
    std::string out;
    session.write(out, SIZE_MAX);
    session.resume();
  }
}

const fuzz::Target kTarget("json_session_fuzz", test_input);

}  // namespace topod::json_session_fuzz
