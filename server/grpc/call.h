// One call of a client on its way through a session: what has come of its request, and what is
// still to be sent of its answer. Plain data; nothing outside this folder sees it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/grpc/json_call.h"
#include "server/grpc/message_queue.h"
#include "server/grpc/message_reader.h"
#include "server/replica/etcd/calls.h"

namespace topod::grpc {

struct Call {
  explicit Call(size_t message_bytes_max) : reader(message_bytes_max) {}

  // Of the request's headers.
  std::string path;
  enum class Verb : uint8_t { kOther, kGet, kHead, kPost } verb = Verb::kOther;
  bool is_grpc = false;
  bool has_origin = false;
  bool accepts_gzip = false;
  bool expects_continue = false;
  bool needs_leader = false;  // "hasleader", as clients with WithRequireLeader send it
  size_t header_bytes = 0;

  std::optional<replica::EtcdMethod> method;  // none: it is refused
  MessageReader reader;
  std::optional<std::string> request;  // of a method that takes one message, until it is complete
  bool is_given = false;               // the service knows of it

  // The stream's flow-control window, less the initial window.
  int64_t credit_bytes = 0;
  // These are 0 unless a crowded session has admitted the call's current message.
  size_t admitted_bytes = 0;  // the call may gather so many
  size_t reserved_bytes = 0;  // the part that had not arrived at its admission

  // Set if the request is not gRPC. Its body is then in `request`.
  std::unique_ptr<JsonCall> json;
  size_t converting_bytes = 0;  // of a long answer that is not JSON yet

  MessageQueue unsent;
  std::optional<replica::EtcdStatus> end;  // nothing is added to `unsent` after it
  bool is_answered = false;                // the answer's headers are on their way
  bool is_idle = false;                    // HTTP/2 waits to be told that there is more to send

  // Of the request, while it is incomplete.
  [[nodiscard]] size_t gathered_bytes() const {
    return reader.gathered_bytes() + (request ? request->size() : 0);
  }
  // Somebody works on an answer, and nobody would take it if the call were gone.
  [[nodiscard]] bool is_awaited() const { return is_given && !end; }
};

}  // namespace topod::grpc
