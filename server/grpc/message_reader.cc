#include "server/grpc/message_reader.h"

#include <algorithm>

#include "proto/jute.h"

namespace topod::grpc {

namespace {

void move_up_to(size_t size, std::string& gathered, std::string_view& bytes) {
  const size_t count = std::min(size - gathered.size(), bytes.size());
  gathered.append(bytes.substr(0, count));
  bytes.remove_prefix(count);
}

uint32_t announced_length(std::string_view prefix) {
  return static_cast<uint32_t>(JuteReader(prefix.substr(1)).read_int());
}

}  // namespace

size_t MessageReader::missing_bytes() const {
  if (gathered_bytes() < kPrefixBytes) return 0;
  return kPrefixBytes + announced_length(gathered_) - gathered_.size();
}

void MessageReader::clear() {
  is_given_ = false;
  std::string().swap(gathered_);  // an assignment would keep the capacity
}

MessageReader::Verdict MessageReader::next(std::string_view& bytes, std::string_view& message) {
  if (is_given_) clear();
  // Mostly a message comes in one piece and is not copied.
  if (!gathered_.empty() || bytes.size() < kPrefixBytes) {
    move_up_to(std::max(kPrefixBytes, gathered_.size()), gathered_, bytes);
  }
  const std::string_view prefix = gathered_.empty() ? bytes : std::string_view(gathered_);
  if (prefix.size() < kPrefixBytes) return Verdict::kNeedMore;
  if (prefix.front() != 0) return Verdict::kCompressed;
  const uint32_t length = announced_length(prefix);
  if (length > message_bytes_max_) return Verdict::kTooLong;
  const size_t size = kPrefixBytes + length;
  if (gathered_.empty() && bytes.size() >= size) {
    message = bytes.substr(kPrefixBytes, length);
    bytes.remove_prefix(size);
    return Verdict::kMessage;
  }
  move_up_to(size, gathered_, bytes);
  if (gathered_.size() < size) return Verdict::kNeedMore;
  is_given_ = true;
  message = std::string_view(gathered_).substr(kPrefixBytes);
  return Verdict::kMessage;
}

}  // namespace topod::grpc
