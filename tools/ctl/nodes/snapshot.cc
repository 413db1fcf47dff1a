#include "tools/ctl/nodes/snapshot.h"

#include <optional>
#include <utility>

#include "proto/jute.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/walk.h"
#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/nodes/sequence.h"

namespace topod::ctl {

namespace {

constexpr int kSnapshotAttempts = 8;
// What one multiRead may ask, below the usual limit of a frame, and bring.
constexpr size_t kRequestBytes = 900'000;
constexpr size_t kAnswerBytes = size_t{4} * 1024 * 1024;
constexpr size_t kBytesPerRequest = 14;  // header, length of the path, flag
constexpr size_t kBytesPerAnswer = 81;   // header, length of the data, Stat
// Znodes with about this much data are passed on together, so that one round trip reads their
// sequence counters.
constexpr size_t kPassedBytes = size_t{256} * 1024;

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

// Returns nothing if the server lacks multiRead, or if the connection was lost: the
// request may be longer than this server accepts.
Result<std::optional<Tried>> read_at_once(Znodes& znodes, std::vector<Znode>& all) {
  if (!TRY(may_send(znodes, KeeperFeature::kMultiRead))) return std::nullopt;
  std::vector<client::Request> reads;
  reads.reserve(all.size());
  for (const Znode& znode : all) reads.push_back(client::get_request(znode.path));
  const auto reply = znodes.client().call(client::multi_read_request(reads));
  const bool is_lost = !reply && reply.error().failure == client::Failure::kConnectionLost;
  if (is_lost || (!reply && reply.error().is(ErrorCode::kUnimplemented))) return std::nullopt;
  if (!reply) return tl::unexpected(reply.error());
  auto nodes = client::multi_get_results(*reply, all.size());
  if (!nodes) return failure(ExitCode::kFailed, "the response to multiRead is malformed");
  bool same = true;
  for (size_t i = 0; i < all.size(); ++i) {
    auto& node = (*nodes)[i];
    if (!node) return Tried{};  // the znode is gone
    same = same && has_same_shape(node->stat, all[i].stat);
    all[i].data = std::move(node->data);
    all[i].stat = node->stat;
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
    if (fits_one_request() && !held_.empty()) tried = TRY(read_at_once(znodes_, held_));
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
    if (znodes_.client().is_keeper() && is_within(znode.path, kKeeperPath)) return {};
    is_steady_ = is_steady_ && znode.steady;
    has_steady_shape_ = has_steady_shape_ && znode.steady_shape;
    request_bytes_ += znode.path.size() + kBytesPerRequest;
    answer_bytes_ += (znode.data ? znode.data->size() : 0) + kBytesPerAnswer;
    held_.push_back(std::move(znode));
    const bool has_batch = request_bytes_ + answer_bytes_ >= passed_bytes_ + kPassedBytes;
    return has_batch && !fits_one_request() ? pass_on() : Result<void>();
  }

  Result<void> pass_on() {
    passed_bytes_ = request_bytes_ + answer_bytes_;
    std::vector<CounterReading> readings;
    for (const Znode& znode : held_) {
      if (has_had_children(znode.stat)) readings.push_back({znode.path, znode.stat});
    }
    TRY(read_counters(znodes_, readings));
    auto reading = readings.begin();
    for (Znode& znode : held_) {
      if (!has_had_children(znode.stat)) continue;
      znode.counter = reading->value;
      znode.is_counter_exact = (reading++)->is_exact;
    }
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
  size_t passed_bytes_ = 0;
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
