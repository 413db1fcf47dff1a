#include "tools/zookeeper/replay.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/zookeeper/zxids.h"

namespace topod::zookeeper {

namespace {

// ZooKeeper counts from 1 in each epoch.
bool follows(Zxid zxid, Zxid last) {
  const bool begins_epoch =
      epoch_in(zxid) > epoch_in(last) && static_cast<uint32_t>(zxid.value()) == 1;
  return zxid.value() == last.value() + 1 || begins_epoch;
}

}  // namespace

Result<> Replay::follow(const std::vector<DataFile>& logs) {
  // The newest one that may hold the next transaction.
  auto first = std::find_if(logs.begin(), logs.end(),
                            [this](const DataFile& log) { return log.zxid > applied_; });
  if (first != logs.begin()) --first;
  for (auto log = first; log != logs.end() && loss_.empty(); ++log) TRY(follow(log->path));
  return {};
}

Result<> Replay::follow(const std::string& path) {
  auto log = TRY(LogReader::open(path));
  const auto lose = [&](const std::string& what) {
    loss_ = fmt::format("{}, byte {}: {}", path, log.offset(), what);
  };
  while (true) {
    const auto record = log.next();
    if (!record && record.error().kind != Error::kDamaged) return tl::unexpected(record.error());
    if (!record) {
      lose(record.error().what);
      return {};
    }
    if (!*record) break;
    const Zxid zxid = read_header(**record).zxid;
    last_read_ = std::max(last_read_, zxid);
    if (zxid <= applied_) continue;
    if (const std::string trouble = apply(**record); !trouble.empty()) {
      lose(trouble);
      return {};
    }
  }
  const auto end = TRY(log.examine_end());
  if (end == LogReader::End::kDamaged) {
    lose("the log is corrupt here, and intact transactions follow");
  } else if (end == LogReader::End::kTorn) {
    report_(
        fmt::format("{}, byte {}: the last transaction is cut short. It was never acknowledged, "
                    "and is left out",
                    path, log.offset()));
  }
  return {};
}

std::string Replay::apply(std::string_view record) {
  const TransactionHeader header = read_header(record);
  if (!follows(header.zxid, applied_)) {
    return fmt::format("zxid {:#x} comes after {:#x}: the transactions in between are missing",
                       header.zxid.value(), applied_.value());
  }
  const auto digest = apply_transaction(record, tree_);
  if (!digest) return digest.error().what;
  applied_ = header.zxid;
  time_ms_ = header.time_ms;
  if (applied_ < shown_ || !*digest) return {};
  if (**digest == tree_.digest()) {
    differs_from_ = {};
  } else if (differs_from_ == Zxid{}) {
    differs_from_ = applied_;
  }
  return {};
}

Result<Zxid> first_zxid(const std::string& path) {
  auto log = TRY(LogReader::open(path));
  const auto record = TRY(log.next());
  return record ? read_header(*record).zxid : Zxid{};
}

}  // namespace topod::zookeeper
