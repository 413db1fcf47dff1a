// A getEphemerals or multiRead whose reply is made in pieces while the tree goes on changing. The
// reply shows the state at the last piece. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/codes.h"
#include "proto/jute.h"
#include "server/state/read/read.h"

namespace topod::state {

struct ReadContext;

class LongRead {
 public:
  // Whether this request takes more than about `work_bytes` of work.
  [[nodiscard]] static bool is_needed(const State& state, SessionId session, OpCode op,
                                      std::string_view body, size_t work_bytes);

  LongRead(OpCode op, std::string_view body) : op_(op), request_(body), in_(request_) {}
  LongRead(const LongRead&) = delete;
  LongRead& operator=(const LongRead&) = delete;

  // Goes on for about as much work as it is to write so many bytes.
  void step(const State& state, Watches& watches, const Reader& reader, size_t work_bytes);
  [[nodiscard]] bool is_complete() const { return is_complete_; }
  // Once it is complete.
  [[nodiscard]] ErrorCode error() const { return error_; }
  [[nodiscard]] std::string take_body() { return std::move(body_); }

 private:
  // One operation of a multiRead, and the znode as its result shows it.
  struct Part {
    OpCode op;
    NullableBytes path;
    NodeId node = {};
    Stat stat = {};
    std::string result = {};
  };

  void list_ephemerals(const ReadContext& context, size_t work_bytes);
  void read_parts(const ReadContext& context, size_t work_bytes);
  // False: the reply is too long.
  [[nodiscard]] bool refresh(const ReadContext& context, Part& part);
  void finish(ErrorCode error);

  OpCode op_;
  std::string request_;
  JuteReader in_;
  bool is_complete_ = false;
  ErrorCode error_ = ErrorCode::kOk;
  std::string body_;

  std::vector<Part> parts_;
  size_t result_bytes_ = 0;

  NodeId last_;         // ephemeral that was visited
  size_t visited_ = 0;  // ephemerals
  int32_t listed_ = 0;  // of them
  int attempts_ = 1;
};

}  // namespace topod::state
