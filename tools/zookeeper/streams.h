// The bytes of ZooKeeper's snapshots, from the first to the last: as they lie in the file, or
// unpacked from gzip or Snappy. Reads only. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proto/base/error.h"

namespace topod::zookeeper {

class ByteStream {
 public:
  virtual ~ByteStream() = default;
  // The next bytes, as many as are at hand; they are valid until the next call. None: the end.
  virtual Result<std::string_view> next() = 0;
};

// Cuts a stream into what its reader asks for.
class StreamReader {
 public:
  explicit StreamReader(std::unique_ptr<ByteStream> stream) : stream_(std::move(stream)) {}
  StreamReader(const StreamReader&) = delete;
  StreamReader& operator=(const StreamReader&) = delete;

  // The next `size` bytes, fewer only at the end; valid until the next call. A false size takes no
  // more memory than there are bytes.
  Result<std::string_view> take(size_t size);
  // How many have been taken.
  [[nodiscard]] uint64_t offset() const { return offset_; }

 private:
  std::unique_ptr<ByteStream> stream_;
  std::string joined_;     // of several pieces
  std::string_view rest_;  // of the last piece, or of `joined_`
  uint64_t offset_ = 0;
};

[[nodiscard]] std::unique_ptr<ByteStream> unpacked_gzip(std::unique_ptr<ByteStream> packed);
// In the frames of the Java library that ZooKeeper uses.
[[nodiscard]] std::unique_ptr<ByteStream> unpacked_snappy(std::unique_ptr<ByteStream> packed);

// The content of a file, unpacked if it begins like one that is packed.
[[nodiscard]] Result<std::unique_ptr<ByteStream>> open_stream(const std::string& path);

}  // namespace topod::zookeeper
