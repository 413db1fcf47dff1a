// Logs of ZooKeeper: whatever their records say, topod can serve the tree that they make.
//
// Input: records, each a length of two bytes and so many bytes of content, to which a right check
// sum is added; a length of 0 ends them, and the rest follows as it is.
#include <zlib.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>

#include "proto/jute.h"
#include "tests/fuzz/target.h"
#include "tests/fuzz/zookeeper_state.h"
#include "tools/zookeeper/log.h"
#include "tools/zookeeper/transactions.h"

namespace topod::zookeeper::zookeeper_log_fuzz {

class MemoryFile final : public storage::File {
 public:
  explicit MemoryFile(std::string bytes) : bytes_(std::move(bytes)) {}
  Result<size_t> read(uint64_t offset, std::span<std::byte> into) override {
    CHECK(offset <= bytes_.size());
    const size_t size = std::min<size_t>(into.size(), bytes_.size() - offset);
    if (size > 0) std::memcpy(into.data(), bytes_.data() + offset, size);
    return size;
  }
  Result<> write(uint64_t, std::span<const std::byte>) override { return failure("read only"); }
  Result<> sync() override { return failure("read only"); }
  Result<uint64_t> size() override { return bytes_.size(); }
  Result<> allocate(uint64_t, bool) override { return failure("read only"); }

 private:
  const std::string bytes_;
};

std::string log_from(std::string_view input) {
  std::string log = "ZKLG";
  JuteWriter out(log);
  out.write_int(2);
  out.write_long(0);
  while (input.size() >= 2) {
    const size_t length =
        size_t{static_cast<uint8_t>(input[0])} << 8 | static_cast<uint8_t>(input[1]);
    input.remove_prefix(2);
    if (length == 0) break;
    const std::string_view content = input.substr(0, length);
    input.remove_prefix(content.size());
    out.write_long(static_cast<int64_t>(
        ::adler32_z(1, reinterpret_cast<const Bytef*>(content.data()), content.size())));
    out.write_buffer(content);
    out.write_byte('B');
  }
  return log.append(input);
}

void replay(const std::string& log) {
  LogReader reader(std::make_unique<MemoryFile>(log), log.size());
  RebuiltTree tree = RebuiltTree::blank();
  Zxid last;
  while (true) {
    const auto record = reader.next();
    CHECK(record.has_value());  // it begins as a log does, and the file can be read
    if (!*record) break;
    last = std::max(last, read_header(**record).zxid);
    if (!apply_transaction(**record, tree)) break;
  }
  CHECK(reader.examine_end().has_value());
  check_tree(std::move(tree), last);
}

void test_input(const uint8_t* data, size_t size) {
  replay(log_from({reinterpret_cast<const char*>(data), size}));
}

const fuzz::Target kTarget("zookeeper_log_fuzz", test_input);

}  // namespace topod::zookeeper::zookeeper_log_fuzz
