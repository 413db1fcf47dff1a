#include "tools/zookeeper/snapshot.h"

#include <zlib.h>

#include <algorithm>
#include <string>
#include <utility>

#include "proto/jute.h"
#include "server/state/path.h"

namespace topod::zookeeper {

namespace {

constexpr size_t kNodeNumbersBytes = 68;  // all but path and data
constexpr size_t kSealBytes = 13;
constexpr size_t kDigestPartBytes = 20;
constexpr size_t kLastZxidPartBytes = 8;

class SnapshotReader {
 public:
  SnapshotReader(std::unique_ptr<ByteStream> bytes, RebuiltTree& tree)
      : stream_(std::move(bytes)), tree_(tree) {}

  Result<Zxid> read() {
    const auto beginning = TRY(take(kSnapshotBeginning.size()));
    if (beginning != kSnapshotBeginning)
      return fault("the file is not a ZooKeeper snapshot of version 2");
    TRY(read_sessions());
    TRY(read_acls());
    TRY(read_nodes());
    TRY(read_seal());
    TRY(read_last_parts());
    tree_.finish_snapshot();
    return shown_;
  }

 private:
  [[nodiscard]] tl::unexpected<Error> fault(const std::string& what) const {
    return damaged("at byte " + std::to_string(stream_.offset()) + ": " + what);
  }

  Result<std::string_view> take(size_t size) {
    const auto bytes = TRY(stream_.take(size));
    if (bytes.size() < size) return fault("it is cut short");
    if (size > 0) {
      sum_ = ::adler32_z(sum_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
    }
    return bytes;
  }

  Result<int32_t> take_int() {
    const auto bytes = TRY(take(sizeof(int32_t)));
    return JuteReader(bytes).read_int();
  }

  // Of a string, buffer or vector. None: it is null.
  Result<std::optional<size_t>> take_length() {
    const auto length = TRY(take_int());
    if (length < -1) return fault("a length is negative");
    if (length == -1) return std::nullopt;
    return static_cast<size_t>(length);
  }

  Result<std::string> take_text() {
    const auto length = TRY(take_length());
    const auto bytes = TRY(take(length.value_or(0)));
    return std::string(bytes);
  }

  Result<> read_sessions() {
    const auto count = TRY(take_length());
    for (size_t i = 0; i < count.value_or(0); ++i) {
      const auto bytes = TRY(take(sizeof(int64_t) + sizeof(int32_t)));
      JuteReader in(bytes);
      const int64_t id = in.read_long();
      tree_.open_session(id, in.read_int());
    }
    return {};
  }

  Result<> read_acls() {
    const auto count = TRY(take_length());
    for (size_t i = 0; i < count.value_or(0); ++i) {
      const auto number_bytes = TRY(take(sizeof(int64_t)));
      const int64_t number = JuteReader(number_bytes).read_long();
      const auto entries = TRY(take_length());
      state::Acl acl;
      for (size_t entry = 0; entry < entries.value_or(0); ++entry) {
        const auto perms = TRY(take_int());
        auto scheme = TRY(take_text());
        auto id = TRY(take_text());
        acl.push_back({perms, std::move(scheme), std::move(id)});
      }
      tree_.load_acl(number, acl);
    }
    return {};
  }

  Result<> read_nodes() {
    while (true) {
      const auto path = TRY(take_text());
      if (path == kEndOfNodes) return {};
      const auto length = TRY(take_length());
      const auto bytes = TRY(take(length.value_or(0) + kNodeNumbersBytes));
      const NullableBytes data = length ? NullableBytes(bytes.substr(0, *length)) : NullableBytes();
      JuteReader in(bytes.substr(length.value_or(0)));
      const int64_t acl_number = in.read_long();
      state::NodeFields fields;
      fields.czxid = Zxid(in.read_long());
      fields.mzxid = Zxid(in.read_long());
      fields.ctime_ms = in.read_long();
      fields.mtime_ms = in.read_long();
      fields.version = in.read_int();
      fields.children_created = in.read_int();
      fields.aversion = in.read_int();
      fields.owner_or_ttl_ms = in.read_long();
      fields.pzxid = Zxid(in.read_long());
      // ZooKeeper gives that one the version of a file, without a transaction.
      if (path != state::kConfigPath) {
        shown_ = std::max({shown_, fields.czxid, fields.mzxid, fields.pzxid});
      }
      if (!tree_.load_node(path, data, acl_number, fields)) {
        return fault("a znode has no parent, or appears twice");
      }
    }
  }

  Result<> read_seal() {
    const auto expected = static_cast<int64_t>(sum_);
    const auto bytes = TRY(take(kSealBytes));
    JuteReader in(bytes);
    if (in.read_long() != expected || in.read_string() != kEndOfNodes) {
      return fault("the checksum of the preceding data is wrong");
    }
    return {};
  }

  // Which of them are there is known only by how many bytes are left.
  Result<> read_last_parts() {
    constexpr size_t kDigest = kDigestPartBytes + kSealBytes;
    constexpr size_t kLastZxid = kLastZxidPartBytes + kSealBytes;
    const auto rest = TRY(stream_.take(kDigest + kLastZxid + 1));
    const std::string kept(rest);
    std::string_view left = kept;
    if (left.size() == kDigest || left.size() == kDigest + kLastZxid) {
      TRY(read_last_part(left, kDigestPartBytes));
    }
    if (left.size() == kLastZxid) TRY(read_last_part(left, kLastZxidPartBytes));
    if (!left.empty()) return fault("its end is truncated or has an unknown format");
    return {};
  }

  Result<> read_last_part(std::string_view& rest, size_t size) {
    const auto add = [this](std::string_view bytes) {
      sum_ = ::adler32_z(sum_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
    };
    shown_ = std::max(shown_, Zxid(JuteReader(rest).read_long()));
    add(rest.substr(0, size));
    JuteReader seal(rest.substr(size, kSealBytes));
    if (seal.read_long() != static_cast<int64_t>(sum_) || seal.read_string() != kEndOfNodes) {
      return fault("its last checksum is wrong");
    }
    add(rest.substr(size, kSealBytes));
    rest.remove_prefix(size + kSealBytes);
    return {};
  }

  StreamReader stream_;
  RebuiltTree& tree_;
  uLong sum_ = 1;  // Adler-32 of nothing
  Zxid shown_;
};

}  // namespace

Result<Zxid> read_snapshot(std::unique_ptr<ByteStream> bytes, RebuiltTree& tree) {
  return SnapshotReader(std::move(bytes), tree).read();
}

}  // namespace topod::zookeeper
