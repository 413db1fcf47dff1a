#include "storage/lost_identity.h"

#include <algorithm>
#include <vector>

#include "proto/entry.pb.h"
#include "storage/data_dir.h"
#include "storage/loader.h"
#include "storage/wal/log_segment.h"

namespace topod::storage {

namespace {

// An ensemble is founded with the first records of a log, and each later segment begins with them.
constexpr int kBatchesMax = 64;

using Candidates = std::vector<DirectoryIdentity>;

void add_candidate(Candidates& candidates, uint32_t server, std::string_view instance,
                   uint64_t ensemble) {
  DirectoryIdentity one;
  if (instance.size() != one.instance.size()) return;
  one.server = ServerId(server);
  one.ensemble = EnsembleId(ensemble);
  std::copy(instance.begin(), instance.end(), one.instance.begin());
  candidates.push_back(one);
}

// The hashes of these records cannot be checked before it is known whose they are.
void read_founders(FileSystem& files, const std::string& log_dir, uint64_t segment,
                   Candidates& candidates) {
  auto reader = SegmentReader::open(files, log_dir, segment);
  if (!reader || !reader->well_sized()) return;
  uint64_t offset = 0;
  for (int batches = 0; batches < kBatchesMax && offset < reader->size(); ++batches) {
    const auto first = reader->bytes(offset, limits::kBatchAlignBytes);
    if (!first) return;
    const auto header = unproved_header(*first, {segment, offset});
    if (!header || batch_bytes(header->length) > reader->size() - offset) return;
    const auto whole = reader->bytes(offset, batch_bytes(header->length));
    if (!whole) return;
    offset += whole->size();
    RecordCursor cursor(extract_records(*whole, *header));
    while (const auto record = cursor.next()) {
      entry::Founding founding;
      if (record->kind != LogRecordKind::kFounding ||
          !founding.ParseFromArray(record->payload.data(),
                                   static_cast<int>(record->payload.size()))) {
        continue;
      }
      for (const entry::Founding::Voter& voter : founding.voters()) {
        add_candidate(candidates, voter.server(), voter.instance(), founding.ensemble());
      }
    }
  }
}

class Members final : public SalvageVisitor {
 public:
  explicit Members(Candidates& candidates) : candidates_(candidates) {}
  void begin(const CheckpointMeta& meta) override { meta_ = meta; }
  bool member(const MemberRow& row, std::string&) override {
    if (row.id != meta_.server || row.instance == InstanceId{}) return true;
    candidates_.push_back({meta_.ensemble, row.id, row.instance});
    return true;
  }
  void lost_node(NodeId, NodeId, std::string_view) override {}

 private:
  Candidates& candidates_;
  CheckpointMeta meta_;
};

struct Segment {
  std::string folder;
  uint64_t number = 0;
};

// Whether this identity's log is there; true as well if there is no log at all.
bool is_proved(FileSystem& files, const std::vector<Segment>& segments,
               const DirectoryIdentity& identity) {
  const uint64_t seed = seed_of({identity.instance, identity.server});
  return segments.empty() ||
         std::any_of(segments.begin(), segments.end(), [&](const Segment& segment) {
           auto reader = SegmentReader::open(files, segment.folder, segment.number);
           Batch batch;
           return reader && reader->well_sized() &&
                  reader->read_batch(0, seed, batch) == BatchState::kValid;
         });
}

}  // namespace

std::optional<DirectoryIdentity> find_identity(FileSystem& files, const std::string& data_dir,
                                               FileSystem& log_files,
                                               const std::vector<std::string>& log_dirs) {
  Candidates candidates;
  std::vector<Segment> segments;
  for (const std::string& folder : log_dirs) {
    if (const auto copy = read_identity(log_files, folder); copy && *copy) {
      candidates.push_back(**copy);
    }
    const auto numbers = list_segments(log_files, folder);
    if (!numbers) continue;
    for (const uint64_t number : *numbers) segments.push_back({folder, number});
  }
  const auto first_proved = [&]() -> std::optional<DirectoryIdentity> {
    for (const DirectoryIdentity& one : candidates) {
      if (is_proved(log_files, segments, one)) return one;
    }
    return std::nullopt;
  };
  if (auto found = first_proved()) return found;
  candidates.clear();
  for (const Segment& segment : segments) {
    read_founders(log_files, segment.folder, segment.number, candidates);
  }
  if (auto found = first_proved()) return found;
  candidates.clear();
  Members members(candidates);
  const auto trees = generations(files, data_dir);
  for (size_t at = 0; trees && at < trees->size(); ++at) {
    static_cast<void>(salvage_tree(tree_path(data_dir, (*trees)[at]), members));
  }
  return first_proved();
}

}  // namespace topod::storage
