// The readers of bases (which include backup files) and of archived logs: whatever the bytes are,
// they are refused or understood without reading beyond them.
//
// The input is read as a file, as a file with the right trailer, and as the blocks of a file after
// its format. In a base, the rows of those blocks get the right hashes.
#include <openssl/sha.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "storage/archive_format.h"
#include "tests/fuzz/sealed_rows.h"
#include "tests/fuzz/target.h"
#include "tests/unit/storage/simulated_file.h"

namespace topod::storage::archive_fuzz {

constexpr Zxid kLogAfter{0};
constexpr Zxid kLogThrough{3};

void read_as_both(const std::string& file) {
  SimulatedFileSystem disk;
  CHECK(write_whole_file(disk, "/file", [&](std::string& bytes) -> Result<bool> {
          bytes = file;
          return false;
        }).has_value());
  LoadVisitor nobody;
  if (const auto base = load_base(disk, "/file", nobody)) {
    CHECK(base->tree.nodes == base->tree.meta.znode_count);
  }
  auto log = ArchivedLogReader::open(disk, "/file", kLogAfter, kLogThrough);
  if (!log) return;
  Zxid last = kLogAfter;
  for (auto record = log->next(); record; record = log->next()) {
    if (*record == nullptr) {
      CHECK(last == kLogThrough);
      return;
    }
    CHECK((*record)->zxid > last && (*record)->number == static_cast<uint64_t>(last.value()));
    last = (*record)->zxid;
  }
}

std::string with_trailer(std::string file) {
  file.resize(round_up(file.size(), 512));
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(file.data()), file.size(), hash.data());
  return file.append(reinterpret_cast<const char*>(hash.data()), hash.size());
}

std::string file_of_blocks(std::string_view format, std::string_view rest) {
  BlockWriter writer(format);
  uint32_t length = 0;
  for (size_t number = 0; rest.size() >= sizeof length; ++number) {
    std::memcpy(&length, rest.data(), sizeof length);
    std::string block(rest.substr(sizeof length, length));
    rest.remove_prefix(sizeof length + block.size());
    if (format == kBaseFormat && number > 2) {
      block = with_right_hashes(std::move(block));
    } else if (format == kBaseFormat && number > 0 && block.size() >= kHashBytes &&
               block.size() <= kRowBytesMax) {
      seal_row(Table::kMeta, number == 1 ? kCheckpointKey : kTotalsKey, block.data(), block.size());
    }
    writer.add(block);
  }
  writer.finish();
  return writer.take();
}

void test_input(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  read_as_both(input);
  read_as_both(with_trailer(input));
  read_as_both(file_of_blocks(kBaseFormat, input));
  read_as_both(file_of_blocks(kArchivedLogFormat, input));
}

const fuzz::Target kTarget("archive_fuzz", test_input);

}  // namespace topod::storage::archive_fuzz
