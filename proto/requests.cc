#include "proto/requests.h"

namespace topod {

std::optional<OpCode> next_part(OpCode whole, JuteReader& in) {
  MultiHeader header;
  header.read(in);
  if (!in.ok() || header.done) return std::nullopt;
  const auto part = static_cast<OpCode>(header.type);
  if (may_contain(whole, part)) return part;
  in.fail();
  return std::nullopt;
}

std::string_view first_path(OpCode op, std::string_view body) {
  JuteReader in(body);
  if (has_parts(op)) op = next_part(op, in).value_or(OpCode::kError);
  return begins_with_path(op) ? in.read_string().value_or("") : "";
}

}  // namespace topod
