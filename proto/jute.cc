#include "proto/jute.h"

#include "proto/base/check.h"

namespace topod {

std::optional<uint32_t> JuteReader::read_count(size_t element_bytes_min) {
  CHECK(element_bytes_min > 0);
  const int32_t count = read_int();
  if (!ok_ || count == -1) return std::nullopt;
  if (count < 0 || static_cast<size_t>(count) > rest_.size() / element_bytes_min) [[unlikely]] {
    fail();
    return std::nullopt;
  }
  return static_cast<uint32_t>(count);
}

void JuteWriter::write_buffer(NullableBytes bytes) {
  if (!bytes) {
    write_null();
    return;
  }
  write_count(bytes->size());
  out_.append(*bytes);
}

void JuteWriter::patch_int(size_t position, int32_t value) {
  CHECK(position + sizeof value <= out_.size());
  const uint32_t raw = jute_detail::big_endian(static_cast<uint32_t>(value));
  std::memcpy(out_.data() + position, &raw, sizeof raw);
}

}  // namespace topod
