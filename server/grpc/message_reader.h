// Cuts what a client sends in one call into messages. Before each stand a byte that says whether it
// is compressed, and four of its length. Used by one thread.
//
// Memory is given to bytes that arrive, never to a length that was announced.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace topod::grpc {

// Before each message, in both directions.
inline constexpr size_t kPrefixBytes = 5;

class MessageReader {
 public:
  enum class Verdict {
    kMessage,
    kNeedMore,
    kCompressed,  // and nothing was offered that it could be compressed with
    kTooLong,
  };

  explicit MessageReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  // Takes bytes from the front, as many as the next message needs. A message lives until the next
  // call, and as long as the bytes that it came in.
  Verdict next(std::string_view& bytes, std::string_view& message);
  // Frees what was gathered.
  void clear();
  // Of a message whose end has not come.
  [[nodiscard]] size_t gathered_bytes() const { return is_given_ ? 0 : gathered_.size(); }
  // The bytes that this message still lacks, or 0 if its length is not known yet.
  [[nodiscard]] size_t missing_bytes() const;

 private:
  size_t message_bytes_max_;
  std::string gathered_;   // with the prefix
  bool is_given_ = false;  // as a message
};

}  // namespace topod::grpc
