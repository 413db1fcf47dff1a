// multi: all operations or none, under one zxid.
#include "proto/requests.h"
#include "server/state/evaluation.h"

namespace topod::state {

namespace {

// Returns the type that precedes the result of an operation.
OpCode result_type(OpCode op) {
  return op == OpCode::kCreateContainer || op == OpCode::kCreateTtl ? OpCode::kCreate2 : op;
}

}  // namespace

// A failed operation is no error of the multi: its reply is Ok and has a body, or clients could
// not see which one it was.
ErrorCode Evaluation::multi(std::string_view body) {
  size_t count = 0;
  if (!for_each_operation(OpCode::kMulti, body, [&](Operation, const auto&) { ++count; })) {
    return ErrorCode::kMarshallingError;
  }
  in_multi_ = true;
  writer_.begin();
  JuteReader in(body);
  JuteWriter out(effects_.body);
  size_t done = 0;
  ErrorCode error = ErrorCode::kOk;
  for (; const std::optional<OpCode> op = next_part(OpCode::kMulti, in); ++done) {
    if (op == OpCode::kCheck) state_.work.add(1);  // the writer counts the others
    MultiHeader{static_cast<int32_t>(result_type(*op)), false, 0}.write(out);
    error = operation(*op, in, effects_.body);
    if (error != ErrorCode::kOk) break;
  }
  if (error != ErrorCode::kOk) {
    writer_.roll_back();
    effects_.events.clear();
    effects_.event_paths.clear();
    effects_.body.clear();
    for (size_t i = 0; i < done; ++i) write_failed_result(out, ErrorCode::kOk);
    write_failed_result(out, error);
    for (size_t i = done + 1; i < count; ++i) {
      write_failed_result(out, ErrorCode::kRuntimeInconsistency);
    }
  }
  MultiHeader::end().write(out);
  return ErrorCode::kOk;
}

}  // namespace topod::state
