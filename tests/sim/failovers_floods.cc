// A flood of writes beside a quiet client. The wait is counted in entries, and not in time.
#include <algorithm>
#include <cstdint>
#include <string>

#include "tests/sim/failovers.h"

namespace topod::sim {

namespace {
// The flood stays below the limits of unanswered requests, so the server reads all of it.
constexpr size_t kFloodWrites = 900;
constexpr size_t kFloodWriteBytes = 1'900;
// One flush of a simulated log holds at most 33 of those writes.
constexpr int64_t kFloodFlushUs = 10 * kMillisecond;
// Some worlds apply only one entry in that time.
constexpr int64_t kSlowestFloodUs = 90 * kSecond;
constexpr size_t kOvertakingEntriesMax = 350;
constexpr int kQuietWrites = 5;
}  // namespace

bool Failovers::flood_until(int64_t within_us, const std::function<bool()>& condition) {
  return await(within_us, [&] {
    const size_t unanswered = std::min(writer_->unanswered(), kFloodWrites);
    if (writer_->is_live()) writer_->write_burst(kFloodWrites - unanswered, kFloodWriteBytes);
    return condition();
  });
}

void Failovers::flood_one_member() {
  const Member& flooded = *voters_[mischief_.random().index(voters_.size())];
  writer_ = take_client_of(flooded);
  if (writer_ == nullptr) return;
  // The quiet client shares the flooded member if that has a second client.
  for (const auto& client : mischief_.clients()) {
    const bool is_at_voter = std::ranges::count(voters_, client->server(), &Member::place) > 0;
    if (client.get() == writer_ || !client->is_live() || !is_at_voter) continue;
    if (probe_ == nullptr || client->server() == flooded.place()) probe_ = client.get();
  }
  if (probe_ == nullptr) return;
  healthy_.clear();
  // Distant members rightly keep more entries in flight.
  for (Member* const voter : voters_) {
    voter->disk_speed() = {kFloodFlushUs, kFloodFlushUs};
    for (const Member* const other : voters_) {
      mischief_.network().set_round_trip(voter->place(), other->place(), 0);
    }
  }
  // An idle window is wide, and takes a few rounds to find that these disks are slow.
  const size_t first = history_.size();
  flood_until(kSlowestFloodUs, [&] { return history_.size() > first + 4 * kFloodWrites; });
  for (int write = 0; write < kQuietWrites && probe_->is_live(); ++write) {
    const size_t before = history_.size();
    probe_->write_burst(1, 100);
    flood_until(kSettledUs, [&] { return !probe_->is_waiting(); });
    const size_t entries = history_.size() - before;
    expect(entries <= kOvertakingEntriesMax,
           "a quiet client's write waits for " + std::to_string(entries) + " entries of a flood");
  }
  // The writes that wait for their admission must keep their order under the next leader.
  if (is_quorum_without(*leader_)) leader_->crash(Stop::kProcess);
  await(kSettledUs, [&] { return !writer_->is_waiting(); });
  for (Member* const voter : voters_) voter->disk_speed() = {};
}

}  // namespace topod::sim
