#include "tools/ctl/proxy/core/http2_relay.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "proto/jute.h"
#include "proto/proxy_frame.h"

namespace topod::ctl::proxy {

namespace {

constexpr char kHeadersFrame = 1;
constexpr char kContinuationFrame = 9;
constexpr char kEndHeadersFlag = 4;
// The frame has the highest stream id and no error, so it cancels no call.
constexpr std::string_view kGoawayFrame("\0\0\x08\x07\0\0\0\0\0\x7f\xff\xff\xff\0\0\0\0", 17);

}  // namespace

std::string_view Http2Relay::pass(std::string_view bytes) {
  std::optional<size_t> gap;
  for (size_t passed = 0;;) {
    if (!gap && may_insert_ && header_.empty() && payload_left_ == 0) gap = passed;
    if (passed == bytes.size()) break;
    if (payload_left_ > 0) {
      const size_t length = std::min(payload_left_, bytes.size() - passed);
      payload_left_ -= length;
      passed += length;
      continue;
    }
    const std::string_view part = bytes.substr(passed, kHttp2FrameHeaderBytes - header_.size());
    passed += part.size();
    if (header_.append(part).size() < kHttp2FrameHeaderBytes) continue;
    payload_left_ = static_cast<uint32_t>(JuteReader(header_).read_int()) >> 8;
    const bool has_headers = header_[3] == kHeadersFrame || header_[3] == kContinuationFrame;
    may_insert_ = !has_headers || (header_[4] & kEndHeadersFlag) != 0;
    header_.clear();
  }
  if (!owes_goaway_ || !gap) return bytes;
  owes_goaway_ = false;
  return spliced_.assign(bytes).insert(*gap, kGoawayFrame);
}

}  // namespace topod::ctl::proxy
