// An HTTP/2 client in memory, made of nghttp2's other side, and a service that notes what it hears.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/grpc/session.h"

namespace topod::grpc {

inline constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kPut = "/etcdserverpb.KV/Put";
inline constexpr std::string_view kWatch = "/etcdserverpb.Watch/Watch";

// With the prefix of gRPC.
[[nodiscard]] std::string framed(std::string_view message);

// What a client has heard of one call.
struct Heard {
  std::string body;
  std::map<std::string, std::string> headers;  // with those that end the answer
  std::optional<uint32_t> closed;              // HTTP/2's error code
};

class Client {
 public:
  Client();

  // Returns the stream. More may follow unless it `ends`.
  int32_t call(std::string_view path, std::string body, bool ends = true,
               std::string_view type = "application/grpc");
  // A request that is not gRPC, perhaps with one more header.
  int32_t http(std::string_view method, std::string_view path, std::string body = {},
               std::string_view name = "accept", std::string_view value = "*/*");
  // Later gRPC calls carry the metadata of etcd's WithRequireLeader.
  void require_leader() { requires_leader_ = true; }
  void send(int32_t stream, std::string_view body, bool ends = false);
  void cancel(int32_t stream);
  void ping(const uint8_t* payload = nullptr);
  // The client takes no more than it has credit for.
  void stop_taking() { is_taking_ = false; }

  [[nodiscard]] const Heard& heard(int32_t stream) { return heard_[stream]; }
  // gRPC's number, or "none".
  [[nodiscard]] std::string status(int32_t stream);
  [[nodiscard]] int pongs() const { return pongs_; }
  [[nodiscard]] std::optional<int32_t> last_stream() const { return last_stream_; }
  [[nodiscard]] size_t unsent(int32_t stream) { return requests_[stream].body.size(); }

  [[nodiscard]] std::string output();
  void receive(std::string_view bytes);
  // Until neither has anything to say. `piece`: how many bytes the server is given at a time.
  void talk_to(Session& server, size_t piece = SIZE_MAX);

 private:
  struct Request {
    std::string body;
    bool ends = false;
    bool is_idle = false;
  };
  struct Free {
    void operator()(nghttp2_session* session) const { nghttp2_session_del(session); }
  };
  int32_t submit(std::span<const nghttp2_nv> headers, std::string body, bool ends);
  static ssize_t read_body(nghttp2_session* http, int32_t stream, uint8_t* room, size_t length,
                           uint32_t* flags, nghttp2_data_source* source, void* self);

  std::map<int32_t, Request> requests_;
  std::map<int32_t, Heard> heard_;
  int pongs_ = 0;
  std::optional<int32_t> last_stream_;  // that the server has worked on, if it goes away
  bool is_taking_ = true;
  bool requires_leader_ = false;
  std::unique_ptr<nghttp2_session, Free> http_;
};

class NotingService final : public Service {
 public:
  struct Message {
    int32_t stream;
    replica::EtcdMethod method;
    std::string text;
  };
  bool message(int32_t stream, replica::EtcdMethod method, std::string_view message) override {
    messages.push_back({stream, method, std::string(message)});
    return takes_more;
  }
  void ended(int32_t stream) override { ended_streams.push_back(stream); }
  void cancelled(int32_t stream) override { cancelled_streams.push_back(stream); }

  bool lacks_leader_for(replica::EtcdMethod) override { return !has_leader; }
  void calls_limit_reached() override { ++limits_reached; }
  void request_too_large() override { ++too_large; }
  bool scrape(int32_t, const std::string& query, bool) override {
    scrapes.push_back(query);
    return has_certificate;
  }

  bool takes_more = true;
  bool has_leader = true;
  bool has_certificate = false;
  int limits_reached = 0;
  int too_large = 0;
  std::vector<std::string> scrapes;
  std::vector<Message> messages;
  std::vector<int32_t> ended_streams;
  std::vector<int32_t> cancelled_streams;
};

}  // namespace topod::grpc
