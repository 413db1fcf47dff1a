// How a `MemberStatus` is requested and framed.
//
// The request is `srvr` and one more byte. ZooKeeper and older versions of topod ignore that byte,
// as they do the line feed of `echo srvr | nc`, and answer with text. No text begins with it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/jute.h"
#include "proto/status.pb.h"

namespace topod::status {

inline constexpr char kMark = '\x01';
inline constexpr std::string_view kRequest = "srvr\x01";

// The answer is the mark, a length and the message.
[[nodiscard]] inline std::string encode(const MemberStatus& status) {
  std::string answer(1, kMark);
  JuteWriter(answer).write_string(status.SerializeAsString());
  return answer;
}

// Returns nothing if the answer is truncated or corrupt.
[[nodiscard]] inline std::optional<MemberStatus> decode(std::string_view answer) {
  if (!answer.starts_with(kMark)) return std::nullopt;
  JuteReader in(answer.substr(1));
  const std::string_view bytes = in.read_buffer().value_or("");
  MemberStatus status;
  if (!in.ok() || !status.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return std::nullopt;
  }
  return status;
}

}  // namespace topod::status
