#include "tools/zookeeper/streams.h"

#include <snappy.h>
#include <zlib.h>

#include <array>
#include <span>
#include <utility>
#include <vector>

#include "proto/jute.h"
#include "storage/file.h"

namespace topod::zookeeper {

namespace {

constexpr size_t kPieceBytes = size_t{256} * 1024;
// Snappy's shortest code for 64 equal bytes takes 3. What claims to grow more is damaged.
constexpr size_t kSnappyGrowthMax = 22;
constexpr std::string_view kSnappyBeginning("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
constexpr std::string_view kSnappyName = kSnappyBeginning.substr(0, 8);
constexpr std::string_view kGzipBeginning = "\x1f\x8b";

class FileStream final : public ByteStream {
 public:
  explicit FileStream(std::unique_ptr<storage::File> file) : file_(std::move(file)) {}

  Result<std::string_view> next() override {
    const auto size = TRY(file_->read(offset_, std::as_writable_bytes(std::span(piece_))));
    offset_ += size;
    return std::string_view(piece_.data(), size);
  }

 private:
  std::unique_ptr<storage::File> file_;
  uint64_t offset_ = 0;
  std::vector<char> piece_ = std::vector<char>(kPieceBytes);
};

class GzipStream final : public ByteStream {
 public:
  explicit GzipStream(std::unique_ptr<ByteStream> packed) : packed_(std::move(packed)) {
    constexpr int kGzipOnly = 16;
    is_ready_ = ::inflateInit2(&state_, MAX_WBITS + kGzipOnly) == Z_OK;
  }
  GzipStream(const GzipStream&) = delete;
  GzipStream& operator=(const GzipStream&) = delete;
  ~GzipStream() override {
    if (is_ready_) ::inflateEnd(&state_);
  }

  Result<std::string_view> next() override {
    if (!is_ready_) return failure("there is no memory to unpack gzip");
    state_.next_out = reinterpret_cast<Bytef*>(piece_.data());
    state_.avail_out = static_cast<uInt>(piece_.size());
    while (!is_at_end_ && state_.avail_out > 0) {
      if (state_.avail_in == 0) {
        const auto more = TRY(packed_->next());
        if (more.empty()) return damaged("its gzip stream is cut short");
        state_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(more.data()));
        state_.avail_in = static_cast<uInt>(more.size());
      }
      const int code = ::inflate(&state_, Z_NO_FLUSH);
      if (code != Z_OK && code != Z_STREAM_END) return damaged("its gzip stream is damaged");
      is_at_end_ = code == Z_STREAM_END;
    }
    return std::string_view(piece_.data(), piece_.size() - state_.avail_out);
  }

 private:
  std::unique_ptr<ByteStream> packed_;
  z_stream state_{};
  bool is_ready_ = false;
  bool is_at_end_ = false;
  std::vector<char> piece_ = std::vector<char>(kPieceBytes);
};

class SnappyStream final : public ByteStream {
 public:
  explicit SnappyStream(std::unique_ptr<ByteStream> packed) : packed_(std::move(packed)) {}

  Result<std::string_view> next() override {
    if (packed_.offset() == 0) {
      const auto beginning = TRY(packed_.take(kSnappyBeginning.size()));
      if (beginning != kSnappyBeginning) return damaged("it does not begin as a Snappy file");
    }
    do {
      const auto head = TRY(packed_.take(sizeof(int32_t)));
      if (head.empty()) return head;
      JuteReader in(head);
      const int32_t size = in.read_int();
      if (!in.ok() || size <= 0) return damaged("its Snappy blocks are damaged");
      const auto block = TRY(packed_.take(static_cast<size_t>(size)));
      if (block.size() < static_cast<size_t>(size))
        return damaged("its last Snappy block is truncated");
      TRY(unpack(block));
    } while (piece_.empty());
    return std::string_view(piece_);
  }

 private:
  Result<> unpack(std::string_view block) {
    size_t size = 0;
    const bool is_sound = snappy::GetUncompressedLength(block.data(), block.size(), &size) &&
                          size / kSnappyGrowthMax <= block.size();
    piece_.resize(is_sound ? size : 0);
    if (!is_sound || !snappy::RawUncompress(block.data(), block.size(), piece_.data())) {
      return damaged("its Snappy blocks are damaged");
    }
    return {};
  }

  StreamReader packed_;
  std::string piece_;
};

}  // namespace

Result<std::string_view> StreamReader::take(size_t size) {
  if (rest_.size() < size) {
    std::string joined(rest_);
    while (joined.size() < size) {
      const auto piece = TRY(stream_->next());
      if (piece.empty()) break;
      joined += piece;
    }
    joined_ = std::move(joined);
    rest_ = joined_;
  }
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(taken.size());
  offset_ += taken.size();
  return taken;
}

std::unique_ptr<ByteStream> unpacked_gzip(std::unique_ptr<ByteStream> packed) {
  return std::make_unique<GzipStream>(std::move(packed));
}

std::unique_ptr<ByteStream> unpacked_snappy(std::unique_ptr<ByteStream> packed) {
  return std::make_unique<SnappyStream>(std::move(packed));
}

Result<std::unique_ptr<ByteStream>> open_stream(const std::string& path) {
  auto file = TRY(storage::posix_file_system().open(path, {}));
  std::array<char, kSnappyName.size()> first{};
  const auto size = TRY(file->read(0, std::as_writable_bytes(std::span(first))));
  const std::string_view beginning(first.data(), size);
  std::unique_ptr<ByteStream> stream = std::make_unique<FileStream>(std::move(file));
  if (beginning.starts_with(kGzipBeginning)) return unpacked_gzip(std::move(stream));
  if (beginning == kSnappyName) return unpacked_snappy(std::move(stream));
  return stream;
}

}  // namespace topod::zookeeper
