#include "tools/zookeeper/log.h"

#include <zlib.h>

#include <algorithm>
#include <span>

#include "proto/jute.h"
#include "tools/zookeeper/transactions.h"

namespace topod::zookeeper {

namespace {

constexpr std::string_view kLogBeginning("ZKLG\0\0\0\2\0\0\0\0\0\0\0\0", 16);
constexpr size_t kWindowBytes = size_t{1} * 1024 * 1024;
constexpr size_t kRecordHeadBytes = 12;  // check sum and length
constexpr size_t kRecordBytesMin = kRecordHeadBytes + kTransactionHeaderBytes;
constexpr char kRecordEnd = 'B';

bool is_zero(std::string_view bytes) { return bytes.find_first_not_of('\0') == bytes.npos; }

}  // namespace

Result<LogReader> LogReader::open(const std::string& path) {
  auto file = TRY(storage::posix_file_system().open(path, {}));
  const auto size = TRY(file->size());
  return LogReader(std::move(file), size);
}

Result<std::optional<std::string_view>> LogReader::next() {
  if (next_offset_ == 0) {
    const auto beginning = TRY(view(0, kLogBeginning.size()));
    // The disk was full, or power failed, when it was to be written.
    if (beginning.size() < kLogBeginning.size()) return std::nullopt;
    if (beginning != kLogBeginning && !is_zero(beginning)) {
      return damaged("the file is not a ZooKeeper log of version 2");
    }
    next_offset_ = kLogBeginning.size();
  }
  offset_ = next_offset_;
  const auto record = TRY(record_at(offset_));
  if (record) {
    next_offset_ += kRecordHeadBytes + record->size() + sizeof kRecordEnd;
    last_zxid_ = std::max(last_zxid_, read_header(*record).zxid.value());
  }
  return record;
}

Result<LogReader::End> LogReader::examine_end() {
  uint64_t at = offset_;
  bool is_clean = true;
  while (is_clean && at < size_) {
    const auto bytes = TRY(view(at, kWindowBytes));
    if (bytes.empty()) break;  // somebody has just cut the file
    is_clean = is_zero(bytes);
    at += bytes.size();
  }
  if (is_clean) return End::kClean;
  // A server that runs has written on.
  if (TRY(record_at(offset_))) return End::kClean;
  at = offset_;
  while (true) {
    const auto bytes = TRY(view(at, kWindowBytes));
    if (bytes.size() < kRecordBytesMin) return End::kTorn;
    const auto possible = possible_record(bytes);
    if (!possible) {
      at += bytes.size() - kRecordBytesMin + 1;
      continue;
    }
    at += *possible;
    const auto record = TRY(record_at(at));
    if (record) {
      // A running server may have completed the last record during this search.
      window_.clear();
      return TRY(record_at(offset_)) ? End::kClean : End::kDamaged;
    }
    ++at;
  }
}

Result<std::string_view> LogReader::view(uint64_t offset, size_t size) {
  size = static_cast<size_t>(std::min<uint64_t>(size, size_ - std::min(offset, size_)));
  if (size == 0) return std::string_view();
  if (offset < window_offset_ || offset + size > window_offset_ + window_.size()) {
    window_.resize(
        static_cast<size_t>(std::min<uint64_t>(std::max(size, kWindowBytes), size_ - offset)));
    window_offset_ = offset;
    const auto read = TRY(file_->read(offset, std::as_writable_bytes(std::span(window_))));
    window_.resize(read);
  }
  return std::string_view(window_).substr(static_cast<size_t>(offset - window_offset_), size);
}

Result<std::optional<std::string_view>> LogReader::record_at(uint64_t offset) {
  const auto head = TRY(view(offset, kRecordHeadBytes));
  JuteReader in(head);
  const int64_t sum = in.read_long();
  const int32_t length = in.read_int();
  if (!in.ok() || length < static_cast<int32_t>(kTransactionHeaderBytes)) return std::nullopt;
  const auto size = static_cast<size_t>(length);
  if (offset + kRecordHeadBytes + size >= size_) return std::nullopt;
  const auto bytes = TRY(view(offset + kRecordHeadBytes, size + sizeof kRecordEnd));
  if (bytes.size() <= size || bytes[size] != kRecordEnd) return std::nullopt;
  const uLong found = ::adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), size);
  if (static_cast<int64_t>(found) != sum) return std::nullopt;
  return bytes.substr(0, size);
}

// Where a record may begin that is later than those before. Few other places look like it, so that
// few check sums are made in vain.
std::optional<size_t> LogReader::possible_record(std::string_view bytes) const {
  constexpr size_t kSumBytes = 8;
  for (size_t at = 0; at + kRecordBytesMin <= bytes.size(); ++at) {
    const size_t next = bytes.find_first_not_of('\0', at);
    if (next == bytes.npos) return std::nullopt;
    at = std::max(at + kSumBytes, next + 1) - kSumBytes;  // no check sum is 0
    if (at + kRecordBytesMin > bytes.size()) return std::nullopt;
    JuteReader in(bytes.substr(at, kRecordBytesMin));
    const int64_t sum = in.read_long();
    const int32_t length = in.read_int();
    if (sum <= 0 || sum > UINT32_MAX || length < static_cast<int32_t>(kTransactionHeaderBytes)) {
      continue;
    }
    const TransactionHeader header = read_header(in.rest());
    if (header.zxid.value() > last_zxid_ && is_known(header.type)) return at;
  }
  return std::nullopt;
}

}  // namespace topod::zookeeper
