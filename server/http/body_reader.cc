#include "server/http/body_reader.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "proto/base/text.h"

namespace topod::http {

BodyReader::BodyReader(const Request& head, size_t bytes_max)
    : bytes_max_(bytes_max),
      is_chunked_(head.is_post && head.is_chunked),
      part_(is_chunked_ ? Part::kSize : Part::kData),
      left_(head.is_post ? head.body_bytes : 0) {}

BodyReader::Verdict BodyReader::read(std::string_view& bytes) {
  while (part_ != Part::kEnd) {
    if (part_ == Part::kData) {
      const std::string_view data = bytes.substr(0, left_);
      bytes.remove_prefix(data.size());
      take_data(data);
      if (left_ > 0) return Verdict::kNeedMore;
      part_ = is_chunked_ ? Part::kDataEnd : Part::kEnd;
      continue;
    }
    const size_t length = std::min(bytes.find('\n'), bytes.size());
    if (line_.size() + length > kRequestBytesMax) return Verdict::kMalformed;
    line_ += bytes.substr(0, length);
    bytes.remove_prefix(length);
    if (bytes.empty()) return Verdict::kNeedMore;
    bytes.remove_prefix(1);
    if (line_.ends_with('\r')) line_.pop_back();
    if (!take_line(std::exchange(line_, {}))) return Verdict::kMalformed;
  }
  return is_too_long_ ? Verdict::kTooLong : Verdict::kComplete;
}

void BodyReader::take_data(std::string_view data) {
  is_too_long_ = is_too_long_ || left_ > bytes_max_ - body_.size();
  left_ -= data.size();
  if (is_too_long_) {
    std::string().swap(body_);
  } else {
    body_ += data;
  }
}

// Chunk extensions and trailer fields are ignored.
bool BodyReader::take_line(std::string_view line) {
  if (part_ == Part::kDataEnd) {
    part_ = Part::kSize;
    return line.empty();
  }
  if (part_ == Part::kTrailer) {
    if (line.empty()) part_ = Part::kEnd;
    return true;
  }
  const std::string_view digits = trimmed(line.substr(0, line.find(';')));
  const char* const end = digits.data() + digits.size();
  const auto number = std::from_chars(digits.data(), end, left_, 16);
  part_ = left_ == 0 ? Part::kTrailer : Part::kData;
  return number.ec == std::errc() && number.ptr == end;
}

}  // namespace topod::http
