#include "tools/ctl/nodes/snapshot.h"

#include <optional>
#include <utility>

#include "proto/jute.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/walk.h"

namespace topod::ctl {

namespace {

constexpr int kSnapshotAttempts = 8;
// What one multiRead may ask, below the usual limit of a frame, and bring.
constexpr size_t kRequestBytes = 900'000;
constexpr size_t kAnswerBytes = size_t{4} * 1024 * 1024;
constexpr size_t kBytesPerRequest = 14;  // header, length of the path, flag
constexpr size_t kBytesPerAnswer = 81;   // header, length of the data, Stat

struct Tried {
  bool ok = false;
  Zxid zxid;
};

class StatChecksum {
 public:
  void add(const Znode& znode) {
    std::string bytes;
    JuteWriter out(bytes);
    out.write_long(static_cast<int64_t>(value_));
    out.write_string(znode.path);
    znode.stat.write(out);
    value_ = std::hash<std::string>()(bytes);
  }
  bool operator==(const StatChecksum&) const = default;

 private:
  size_t value_ = 0;
};

// Returns nothing if the connection was lost: the request may be longer than this server accepts.
Result<std::optional<Tried>> read_at_once(Znodes& znodes, std::vector<Znode>& all) {
  client::Request request{OpCode::kMultiRead, all.front().path, {}, client::Watch::kNone};
  JuteWriter out(request.body);
  for (const Znode& znode : all) {
    MultiHeader{static_cast<int32_t>(OpCode::kGetData), false, -1}.write(out);
    PathWatchRequest{znode.path, false}.write(out);
  }
  MultiHeader::end().write(out);
  request.is_asked_once = true;
  const auto reply = znodes.client().call(std::move(request));
  const bool is_lost = !reply && reply.error().failure == client::Failure::kConnectionLost;
  if (is_lost) return std::nullopt;
  if (!reply) return tl::unexpected(reply.error());
  JuteReader in(reply->body);
  bool same = true;
  for (Znode& znode : all) {
    MultiHeader header;
    header.read(in);
    if (static_cast<OpCode>(header.type) != OpCode::kGetData) return Tried{};  // it is gone
    const NullableBytes data = in.read_buffer();
    Stat stat;
    stat.read(in);
    if (!in.ok()) return failure(ExitCode::kFailed, "the response to multiRead is malformed");
    same = same && has_same_shape(stat, znode.stat);
    znode.data = data ? client::Data(std::string(*data)) : std::nullopt;
    znode.stat = stat;
  }
  return Tried{same, reply->zxid};
}

// One attempt to read the subtree at one zxid. Znodes are held back while they would fit into one
// multiRead, which replaces their data.
class SnapshotAttempt {
 public:
  SnapshotAttempt(Znodes& znodes, const SubtreeSink& sink) : znodes_(znodes), sink_(sink) {}

  Result<Tried> run(const std::string& root) {
    sink_.begin();
    TRY(walk_subtree(znodes_, root, {.with_data = true, .with_acls = true},
                     {.enter = [this](Znode& znode, const WalkPosition&) { return add(znode); }}));
    const Zxid zxid = znodes_.client().last_zxid();
    std::optional<Tried> tried;
    if (fits_one_request()) tried = TRY(read_at_once(znodes_, held_));
    if (!tried) tried = Tried{is_steady_ && TRY(is_unchanged(root)), zxid};
    TRY(pass_on());
    return tried->ok ? *tried : Tried{false, zxid};
  }

 private:
  [[nodiscard]] bool fits_one_request() const {
    return has_steady_shape_ && request_bytes_ <= kRequestBytes && answer_bytes_ <= kAnswerBytes;
  }

  Result<void> add(Znode& znode) {
    checksum_.add(znode);
    is_steady_ = is_steady_ && znode.steady;
    has_steady_shape_ = has_steady_shape_ && znode.steady_shape;
    request_bytes_ += znode.path.size() + kBytesPerRequest;
    answer_bytes_ += (znode.data ? znode.data->size() : 0) + kBytesPerAnswer;
    held_.push_back(std::move(znode));
    return fits_one_request() ? Result<void>() : pass_on();
  }

  Result<void> pass_on() {
    for (Znode& znode : std::exchange(held_, {})) TRY(sink_.add(std::move(znode)));
    return {};
  }

  Result<bool> is_unchanged(const std::string& root) {
    StatChecksum again;
    const auto add_again = [&](const Znode& znode, const WalkPosition&) -> Result<void> {
      again.add(znode);
      return {};
    };
    TRY(walk_subtree(znodes_, root, {}, {.enter = add_again}));
    return again == checksum_;
  }

  Znodes& znodes_;
  const SubtreeSink& sink_;
  std::vector<Znode> held_;
  StatChecksum checksum_;
  size_t request_bytes_ = 0;
  size_t answer_bytes_ = 0;
  bool is_steady_ = true;
  bool has_steady_shape_ = true;
};

}  // namespace

Result<Subtree> read_subtree(Znodes& znodes, const std::string& root, bool fuzzy) {
  std::vector<Znode> all;
  const auto add = [&](Znode znode) -> Result<void> {
    all.push_back(std::move(znode));
    return {};
  };
  Subtree subtree = TRY(stream_subtree(znodes, root, fuzzy, {[&] { all.clear(); }, add}));
  subtree.znodes = std::move(all);
  return subtree;
}

Result<Subtree> stream_subtree(Znodes& znodes, const std::string& root, bool fuzzy,
                               const SubtreeSink& sink) {
  TRY(znodes.sync());
  Subtree subtree;
  subtree.root = root;
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    const Tried tried = TRY(SnapshotAttempt(znodes, sink).run(root));
    subtree.zxid = tried.zxid;
    subtree.at_one_zxid = tried.ok;
    if (tried.ok) return subtree;
  }
  if (fuzzy) return subtree;
  return failure(ExitCode::kFailed, root +
                                        " keeps changing, so it could not be read at one zxid. Try "
                                        "a smaller subtree, `topoctl backup`, or --fuzzy");
}

}  // namespace topod::ctl
