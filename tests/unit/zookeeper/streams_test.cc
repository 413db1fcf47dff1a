#include "tools/zookeeper/streams.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <snappy.h>

#include <array>

#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/zookeeper/written_files.h"

namespace topod::zookeeper {
namespace {

using ::testing::HasSubstr;

constexpr std::string_view kSnappyHead("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);

std::string gzip(std::string_view bytes) {
  std::string packed(bytes.size() + 100, '\0');
  z_stream state{};
  EXPECT_EQ(deflateInit2(&state, 6, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
  state.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  state.avail_in = static_cast<uInt>(bytes.size());
  state.next_out = reinterpret_cast<Bytef*>(packed.data());
  state.avail_out = static_cast<uInt>(packed.size());
  EXPECT_EQ(deflate(&state, Z_FINISH), Z_STREAM_END);
  packed.resize(state.total_out);
  deflateEnd(&state);
  return packed;
}

std::string snappy_blocks(const std::vector<std::string>& blocks) {
  std::string packed(kSnappyHead);
  for (const std::string& block : blocks) {
    std::string bytes;
    snappy::Compress(block.data(), block.size(), &bytes);
    JuteWriter(packed).write_buffer(bytes);
  }
  return packed;
}

Result<std::string> all_of(ByteStream& stream) {
  std::string all;
  while (true) {
    const auto piece = TRY(stream.next());
    if (piece.empty()) return all;
    all += piece;
  }
}

std::string trouble_with(std::unique_ptr<ByteStream> stream) {
  const auto all = all_of(*stream);
  return all ? "none" : all.error().what;
}

TEST(Streams, AReaderGetsWhatItAsksForAcrossPiecesAndLessAtTheEnd) {
  StreamReader reader(stream_of("0123456789abcdef"));
  EXPECT_EQ(*reader.take(3), "012");
  EXPECT_EQ(*reader.take(0), "");
  EXPECT_EQ(*reader.take(10), "3456789abc");
  EXPECT_EQ(*reader.take(1'000'000), "def");
  EXPECT_EQ(*reader.take(1), "");
  EXPECT_EQ(reader.offset(), 16);
}

TEST(Streams, FilesAreUnpackedAsTheirNamesSay) {
  const storage::TemporaryFolder folder;
  const std::string bytes = std::string(1'000'000, 'a') + "end";
  write_bytes(folder / "plain", bytes);
  write_bytes(folder / "packed.gz", gzip(bytes));
  write_bytes(folder / "packed.snappy",
              snappy_blocks({bytes.substr(0, 700'000), "", bytes.substr(700'000)}));
  for (const char* name : {"plain", "packed.gz", "packed.snappy"}) {
    auto stream = open_stream(folder / name);
    ASSERT_TRUE(stream) << name;
    EXPECT_TRUE(all_of(**stream) == bytes) << name;
  }
}

TEST(Streams, PackedBytesThatAreCutOrChangedAreDamaged) {
  const std::string zipped = gzip("some text that is long enough");
  EXPECT_THAT(trouble_with(unpacked_gzip(stream_of(zipped.substr(0, 20)))), HasSubstr("cut short"));
  EXPECT_THAT(trouble_with(unpacked_gzip(stream_of("no gzip"))), HasSubstr("damaged"));
  const std::string snapped = snappy_blocks({"some text"});
  EXPECT_THAT(trouble_with(unpacked_snappy(stream_of(snapped.substr(0, snapped.size() - 1)))),
              HasSubstr("truncated"));
  EXPECT_THAT(trouble_with(unpacked_snappy(stream_of("ZKSN"))), HasSubstr("does not begin"));
}

TEST(Streams, ASnappyBlockThatClaimsToBeHugeTakesNoMemory) {
  std::string packed(kSnappyHead);
  JuteWriter(packed).write_buffer(
      "\xff\xff\xff\xff\x0f"
      "a");  // 4 GiB
  EXPECT_THAT(trouble_with(unpacked_snappy(stream_of(packed))), HasSubstr("damaged"));
}

}  // namespace
}  // namespace topod::zookeeper
