// Snapshots of ZooKeeper, which may be damaged, and packed or not: they are refused, or topod can
// serve what they hold.
//
// Input: a byte that says what the rest is: 0 a file, 1 one with gzip, 2 one with Snappy, others a
// file without its last check sum, which is added.
#include <zlib.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proto/jute.h"
#include "tests/fuzz/target.h"
#include "tests/fuzz/zookeeper_state.h"
#include "tools/zookeeper/snapshot.h"

namespace topod::zookeeper::zookeeper_snapshot_fuzz {

class InputStream final : public ByteStream {
 public:
  explicit InputStream(std::string_view bytes) : rest_(bytes) {}
  Result<std::string_view> next() override {
    constexpr size_t kInputPieceBytes = 50;
    const std::string_view piece = rest_.substr(0, kInputPieceBytes);
    rest_.remove_prefix(piece.size());
    return piece;
  }

 private:
  std::string_view rest_;
};

void add_seal(std::string& bytes) {
  const uLong sum = ::adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
  JuteWriter out(bytes);
  out.write_long(static_cast<int64_t>(sum));
  out.write_string("/");
}

void read(std::string bytes) {
  const char kind = bytes.front();
  bytes.erase(0, 1);
  if (kind < 0 || kind > 2) add_seal(bytes);
  std::unique_ptr<ByteStream> stream = std::make_unique<InputStream>(bytes);
  if (kind == 1) stream = unpacked_gzip(std::move(stream));
  if (kind == 2) stream = unpacked_snappy(std::move(stream));
  RebuiltTree tree;
  const auto shown = read_snapshot(std::move(stream), tree);
  if (shown) check_tree(std::move(tree), *shown);
}

void test_input(const uint8_t* data, size_t size) {
  if (size > 0) read({reinterpret_cast<const char*>(data), size});
}

const fuzz::Target kTarget("zookeeper_snapshot_fuzz", test_input);

}  // namespace topod::zookeeper::zookeeper_snapshot_fuzz
