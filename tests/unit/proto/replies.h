// What a server has sent to a client, taken apart.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "proto/frame.h"
#include "proto/records.h"

namespace topod {

// The reply to a request, or a watch event: then xid is kXidNotification.
struct Reply {
  int32_t xid = 0;
  int64_t zxid = 0;
  ErrorCode error = ErrorCode::kOk;
  std::string body;
};

// Takes the first frame off, without its length. The bytes are whole frames.
[[nodiscard]] inline std::optional<std::string> take_frame(std::string& bytes) {
  if (bytes.empty()) return std::nullopt;
  JuteReader reader(bytes);
  const auto length = static_cast<size_t>(reader.read_int());
  CHECK(reader.ok() && reader.remaining() >= length);
  std::string frame(reader.rest().substr(0, length));
  bytes.erase(0, kFrameHeaderBytes + length);
  return frame;
}

[[nodiscard]] inline Reply parse_reply(std::string_view frame) {
  JuteReader reader(frame);
  ReplyHeader header;
  header.read(reader);
  CHECK(reader.ok());
  return {header.xid, header.zxid, header.error, std::string(reader.rest())};
}

}  // namespace topod
