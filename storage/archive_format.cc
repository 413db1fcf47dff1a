#include "storage/archive_format.h"

#include <openssl/evp.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <utility>

#include "proto/base/check.h"

namespace topod::storage {

namespace {

constexpr size_t kSha256Bytes = 32;
constexpr size_t kTrailerAlignBytes = 512;
constexpr int kGzipWindowBits = 15 + 16;
constexpr int kGzipMemoryLevel = 8;
// zlib is given at most this much input or output space at once.
constexpr size_t kCodecStepBytes = size_t{64} * 1024;
// A block of a log is one piece, whose last record may have any allowed length.
constexpr size_t kBlockBytesMax = limits::kMaxRecordBytes + 16 * kArchivePieceBytes;
constexpr size_t kFormatBlockBytesMax = 256;

template <class Value>
std::string_view raw_bytes(const Value& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

Result<> verify_trailer(File& file, const std::string& path,
                        const std::function<bool()>& is_cancelled) {
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> sha256(EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free);
  if (!sha256 || EVP_DigestInit_ex(sha256.get(), EVP_sha256(), nullptr) != 1) {
    return failure("there is not enough memory to verify " + path);
  }
  static_assert(kCodecStepBytes % kTrailerAlignBytes == 0);
  std::string piece(kCodecStepBytes, '\0');
  for (uint64_t offset = 0; !is_cancelled(); offset += piece.size()) {
    const size_t count = TRY(file.read(offset, std::as_writable_bytes(std::span(piece))));
    const size_t hashed = count - count % kTrailerAlignBytes;
    EVP_DigestUpdate(sha256.get(), piece.data(), hashed);
    if (count == piece.size()) continue;
    std::array<unsigned char, kSha256Bytes> hash{};
    EVP_DigestFinal_ex(sha256.get(), hash.data(), nullptr);
    if (std::string_view(piece).substr(hashed, count - hashed) == raw_bytes(hash)) return {};
    return damaged(path + " is corrupt: it is truncated, or its SHA-256 is wrong");
  }
  return failure("verifying " + path + " was interrupted");
}

Result<std::string> required_block(BlockReader& blocks) {
  const auto block = TRY(blocks.next());
  if (!block) return blocks.corrupt("its header is incomplete");
  return std::string(*block);
}

struct OpenBase {
  int64_t time_ms = 0;
  StreamedTree tree;  // without `reopen`
};

Result<OpenBase> open_base(FileSystem& files, const std::string& path) {
  OpenBase base;
  auto opened = TRY(BlockReader::open(files, path, kBaseFormat));
  const auto blocks = std::make_shared<BlockReader>(std::move(opened));
  const std::string time = TRY(required_block(*blocks));
  if (time.size() != sizeof base.time_ms) return blocks->corrupt("its time is malformed");
  std::memcpy(&base.time_ms, time.data(), time.size());
  base.tree.checkpoint = TRY(required_block(*blocks));
  base.tree.totals = TRY(required_block(*blocks));
  base.tree.next_piece = [blocks] { return blocks->next(); };
  return base;
}

Result<LoadedBase> read_base(FileSystem& files, const std::string& path, LoadVisitor* visitor) {
  OpenBase base = TRY(open_base(files, path));
  base.tree.reopen = [&] {
    return open_base(files, path).map([](const OpenBase& again) { return again.tree.next_piece; });
  };
  return LoadedBase{TRY(load_streamed_tree(base.tree, path, visitor)), base.time_ms};
}

}  // namespace

// ---- blocks --------------------------------------------------------------------------------

struct BlockWriter::Codec {
  z_stream zlib{};
  EVP_MD_CTX* sha256 = EVP_MD_CTX_new();
  uint64_t file_bytes = 0;
  std::string output;
};

BlockWriter::BlockWriter(std::string_view format) : codec_(std::make_unique<Codec>()) {
  is_intact_ = codec_->sha256 != nullptr &&
               EVP_DigestInit_ex(codec_->sha256, EVP_sha256(), nullptr) == 1 &&
               deflateInit2(&codec_->zlib, Z_BEST_SPEED, Z_DEFLATED, kGzipWindowBits,
                            kGzipMemoryLevel, Z_DEFAULT_STRATEGY) == Z_OK;
  add(format);
}

BlockWriter::~BlockWriter() {
  deflateEnd(&codec_->zlib);
  EVP_MD_CTX_free(codec_->sha256);
}

void BlockWriter::add(std::string_view block) {
  CHECK(block.size() <= kBlockBytesMax);
  const auto length = static_cast<uint32_t>(block.size());
  compress(raw_bytes(length), Z_NO_FLUSH);
  compress(block, Z_NO_FLUSH);
}

void BlockWriter::compress(std::string_view bytes, int flush) {
  if (!is_intact_) return;
  z_stream& zlib = codec_->zlib;
  zlib.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  zlib.avail_in = static_cast<uInt>(bytes.size());
  std::array<char, kCodecStepBytes> space;
  do {
    zlib.next_out = reinterpret_cast<Bytef*>(space.data());
    zlib.avail_out = kCodecStepBytes;
    CHECK(deflate(&zlib, flush) != Z_STREAM_ERROR);
    emit({space.data(), space.size() - zlib.avail_out});
  } while (zlib.avail_out == 0);
}

void BlockWriter::emit(std::string_view bytes) {
  EVP_DigestUpdate(codec_->sha256, bytes.data(), bytes.size());
  codec_->file_bytes += bytes.size();
  codec_->output += bytes;
}

void BlockWriter::finish() {
  if (!is_intact_) return;
  compress({}, Z_FINISH);
  emit(std::string(round_up(codec_->file_bytes, kTrailerAlignBytes) - codec_->file_bytes, '\0'));
  std::array<unsigned char, kSha256Bytes> hash{};
  EVP_DigestFinal_ex(codec_->sha256, hash.data(), nullptr);
  codec_->output += raw_bytes(hash);
}

std::string BlockWriter::take() { return std::exchange(codec_->output, {}); }

Result<> BlockWriter::check() const {
  if (is_intact_) return {};
  return failure("there is not enough memory to compress a file");
}

struct BlockReader::Codec {
  ~Codec() { inflateEnd(&zlib); }
  z_stream zlib{};
  std::string path;
  std::unique_ptr<File> file;
  uint64_t offset = 0;  // of the next read
  std::array<std::byte, kCodecStepBytes> input{};
  bool has_ended = false;
  std::string block;
};

BlockReader::BlockReader() : codec_(std::make_unique<Codec>()) {}
BlockReader::BlockReader(BlockReader&&) noexcept = default;
BlockReader::~BlockReader() = default;

Result<BlockReader> BlockReader::open(FileSystem& files, const std::string& path,
                                      std::string_view format) {
  BlockReader reader;
  Codec& codec = *reader.codec_;
  codec.path = path;
  codec.file = TRY(files.open(path, {}));
  if (inflateInit2(&codec.zlib, kGzipWindowBits) != Z_OK) {
    return failure("there is not enough memory to read " + path);
  }
  const std::string_view kind = format.substr(0, format.rfind(' ') + 1);
  const auto first = reader.read_block(kFormatBlockBytesMax);
  if (!first && first.error().kind != Error::kDamaged) return tl::unexpected(first.error());
  if (!first || !*first || !(*first)->starts_with(kind)) {
    return failure(Error::kForeign,
                   path + " is not a " + std::string(kind) + "file, or its beginning is corrupt");
  }
  TRY(verify_trailer(*codec.file, path, [] { return false; }));
  if (**first != format) {
    return failure(Error::kNewerVersion,
                   path + " was written by a newer topod: use the topoctl of that version");
  }
  return reader;
}

// Fills `block` with that many bytes, or with fewer at the end of the stream.
Result<> BlockReader::decompress(size_t bytes) {
  Codec& codec = *codec_;
  z_stream& zlib = codec.zlib;
  codec.block.clear();
  while (codec.block.size() < bytes && !codec.has_ended) {
    const size_t filled = codec.block.size();
    if (zlib.avail_in == 0) {
      const size_t count = TRY(codec.file->read(codec.offset, codec.input));
      codec.offset += count;
      zlib.next_in = reinterpret_cast<Bytef*>(codec.input.data());
      zlib.avail_in = static_cast<uInt>(count);
    }
    codec.block.resize(std::min(bytes, filled + kCodecStepBytes));
    zlib.next_out = reinterpret_cast<Bytef*>(codec.block.data() + filled);
    zlib.avail_out = static_cast<uInt>(codec.block.size() - filled);
    const int code = inflate(&zlib, Z_NO_FLUSH);
    if (code != Z_OK && code != Z_STREAM_END) return corrupt("it cannot be decompressed");
    codec.has_ended = code == Z_STREAM_END;
    codec.block.resize(codec.block.size() - zlib.avail_out);
  }
  return {};
}

Result<std::optional<std::string_view>> BlockReader::next() { return read_block(kBlockBytesMax); }

Result<std::optional<std::string_view>> BlockReader::read_block(size_t bytes_max) {
  const std::string& block = codec_->block;
  uint32_t length = 0;
  TRY(decompress(sizeof length));
  if (block.empty()) return std::nullopt;
  if (block.size() < sizeof length) return corrupt("its last block is incomplete");
  std::memcpy(&length, block.data(), sizeof length);
  if (length > bytes_max) return corrupt("a block is too long");
  TRY(decompress(length));
  if (block.size() < length) return corrupt("its last block is incomplete");
  return std::string_view(block);
}

tl::unexpected<Error> BlockReader::corrupt(const std::string& why) const {
  return damaged(codec_->path + " is corrupt: " + why);
}

Result<> verify_archive_file(FileSystem& files, const std::string& path,
                             const std::function<bool()>& is_cancelled) {
  const auto file = TRY(files.open(path, {}));
  return verify_trailer(*file, path, is_cancelled);
}

// ---- bases ---------------------------------------------------------------------------------

Result<Producer> base_producer(Snapshot snapshot, int64_t time_ms) {
  const Totals totals = TRY(snapshot.totals());
  std::string totals_row;
  encode(totals, totals_row);
  seal_row(Table::kMeta, kTotalsKey, totals_row.data(), totals_row.size());
  auto opened = TRY(SnapshotSource::open(std::move(snapshot), kArchivePieceBytes));
  const auto source = std::make_shared<SnapshotSource>(std::move(opened));
  const auto blocks = std::make_shared<BlockWriter>(kBaseFormat);
  TRY(blocks->check());
  blocks->add(raw_bytes(time_ms));
  blocks->add(source->encoded_meta());
  blocks->add(totals_row);
  return Producer([source, blocks](std::string& bytes) -> Result<bool> {
    SnapshotPiece piece;
    const bool has_more = TRY(source->next(piece));
    if (has_more) {
      blocks->add(piece.rows);
    } else {
      blocks->finish();
    }
    bytes = blocks->take();
    return has_more;
  });
}

Result<LoadedBase> load_base(FileSystem& files, const std::string& path, LoadVisitor& visitor) {
  return read_base(files, path, &visitor);
}

Result<LoadedBase> verify_base(FileSystem& files, const std::string& path) {
  return read_base(files, path, nullptr);
}

Result<CheckpointMeta> read_base_checkpoint(FileSystem& files, const std::string& path) {
  const OpenBase base = TRY(open_base(files, path));
  return decode_checkpoint(base.tree.checkpoint);
}

// ---- logs ----------------------------------------------------------------------------------

RecordBatch closing_record(const CheckpointMeta& meta) {
  const std::array<uint64_t, 2> digest{meta.digest_low, meta.digest_high};
  RecordBatch batch;
  batch.add(LogRecordKind::kSnapshot, meta.zxid, 0, raw_bytes(digest));
  return batch;
}

Result<ArchivedLogReader> ArchivedLogReader::open(FileSystem& files, const std::string& path,
                                                  Zxid after, Zxid through) {
  auto blocks = TRY(BlockReader::open(files, path, kArchivedLogFormat));
  return ArchivedLogReader(std::move(blocks), after, through);
}

Result<const LogRecordView*> ArchivedLogReader::next() {
  while (!has_ended_) {
    const auto record = cursor_.next();
    if (!record) {
      if (cursor_.malformed()) return blocks_.corrupt("a record is malformed");
      const auto block = TRY(blocks_.next());
      if (!block) return blocks_.corrupt("it ends without a digest");
      cursor_ = RecordCursor(*block);
    } else if (record->kind == LogRecordKind::kSnapshot && record->zxid == through_ &&
               last_ == through_ && record->payload.size() == sizeof digest_) {
      std::memcpy(digest_.data(), record->payload.data(), sizeof digest_);
      has_ended_ = true;
    } else if (record->kind == LogRecordKind::kTransaction && record->zxid > last_ &&
               record->zxid <= through_ && Zxid(static_cast<int64_t>(record->number)) == last_) {
      last_ = record->zxid;
      record_ = *record;
      return &record_;
    } else {
      return blocks_.corrupt("the record after zxid " + to_hex(last_) + " does not belong there");
    }
  }
  return nullptr;
}

}  // namespace topod::storage
