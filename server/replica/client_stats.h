// Stats of connections and their requests. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/codes.h"

namespace topod::replica {

struct LatencyStats {
  uint64_t count = 0;
  int64_t sum_us = 0;
  int64_t min_us = -1;  // -1: none yet
  int64_t max_us = 0;

  void add(int64_t latency_us) {
    ++count;
    sum_us += latency_us;
    min_us = min_us < 0 ? latency_us : std::min(min_us, latency_us);
    max_us = std::max(max_us, latency_us);
  }
};

// Of one connection, for the words `cons` and `stat`.
struct ConnectionStats {
  uint64_t received = 0;
  uint64_t sent = 0;
  OpCode last_op = OpCode::kNotification;
  int32_t last_xid = -1;
  int64_t last_zxid = -1;
  int64_t last_response_ms = 0;
  int64_t established_wall_ms = 0;
  int64_t last_latency_us = 0;
  LatencyStats latency;
};

// What a connection has done since the recorder last took this.
struct Usage {
  // Operations are numbered as `OpCode`; from here on as `EtcdMethod`.
  static constexpr int32_t kEtcdOps = 1'000;
  struct Peak {
    int64_t value = 0;
    int32_t op = 0;
    void note(int32_t its_op, int64_t its_value) {
      if (its_value > value) *this = {its_value, its_op};
    }
  };
  // The requests that were refused, or were troublesome, for one reason.
  struct Failed {
    static constexpr size_t kBodyBytesMax = 512;  // This is enough for a path.
    std::string_view reason;                      // It is a literal.
    uint64_t count = 0;
    // The rest describes the latest of these requests, as far as it is known.
    int32_t op = 0;
    std::string body = {};
    int64_t reply_bytes = 0;
  };
  // A sum over writes, with the operation and the beginning of the largest one.
  struct Writes {
    uint64_t sum = 0;
    uint64_t largest = 0;
    int32_t op = 0;
    std::string body = {};
    void add(uint64_t amount, int32_t its_op, std::string_view its_body);
  };
  static constexpr std::string_view kDenied = "noAuth";
  static constexpr std::string_view kLargeReply = "large_reply";

  uint64_t requests = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  int64_t znodes = 0;  // by which its writes have made the tree grow
  uint64_t writes = 0;
  Writes written_bytes;
  Writes failed_writes;  // This includes the errors that recipes expect.
  Peak slowest_us;
  Peak largest_bytes;
  std::vector<Failed> failed;
  // The operation of more than half of the requests, if there is one (Boyer and Moore's vote).
  int32_t mostly = 0;
  uint32_t lead = 0;
  bool has_begun = false;  // its session, be it new or attached again

  void asked(size_t bytes) {
    ++requests;
    bytes_in += bytes;
  }
  void vote(int32_t op) {
    if (lead == 0) mostly = op;
    lead = op == mostly ? lead + 1 : lead - 1;
  }
  void answered(int32_t op, int64_t latency_us, int64_t bytes) {
    bytes_out += static_cast<uint64_t>(bytes);
    slowest_us.note(op, latency_us);
    largest_bytes.note(op, bytes);
  }
  void count_write(int32_t op, std::string_view body, bool has_failed);
  Failed& fail(std::string_view reason, int32_t op = 0, std::string_view body = {});
  // Each of these ignores the errors that recipes expect, such as NoNode and BadVersion.
  void note_error(OpCode op, std::string_view body, ErrorCode error);
  void note_etcd_status(int32_t op, std::string_view body, int32_t code);
  // Calls `count_write`, and `note_error` for the write or for the part of a multi that has failed.
  void note_write(OpCode op, std::string_view body, ErrorCode error, std::string_view reply);
};

// Sums over all connections since start, or since `reset`.
struct ClientStats {
  uint64_t received = 0;
  uint64_t sent = 0;
  LatencyStats latency;
  uint64_t auth_failures = 0;
  int64_t last_reply_bytes = -1;
  int64_t min_reply_bytes = -1;
  int64_t max_reply_bytes = -1;
  uint64_t notifications = 0;

  void add_reply(int64_t latency_us, int64_t bytes) {
    ++sent;
    latency.add(latency_us);
    last_reply_bytes = bytes;
    max_reply_bytes = std::max(max_reply_bytes, bytes);
    min_reply_bytes = min_reply_bytes < 0 ? bytes : std::min(min_reply_bytes, bytes);
  }
};

}  // namespace topod::replica
