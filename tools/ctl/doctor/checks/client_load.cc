// Finds the clients that hold or send far more than the others, and more than they used to.
#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

constexpr double kManyWatches = 5'000;
constexpr double kManyZnodes = 5'000;
constexpr double kZnodesPerSecond = 1;
constexpr double kSessionsPerSecond = 10;
// A program that starts opens many sessions at once, and one that ends leaves them.
constexpr int64_t kChurnMs = 3 * kMinuteMs;
// Members end their minutes at about the same time.
constexpr int64_t kSliceMinMs = 1'000;
// An application sets up its znodes, watches and sessions in its first minute and the next. They
// are only a leak if they grow by kLeakShare afterwards, or are this many times their limits.
constexpr int64_t kStartupMs = kMinuteMs - kSliceMinMs;
constexpr double kExcessFactor = 10;
constexpr double kRequestsPerSecond = 1'000;
constexpr int64_t kBusyPercent = 70;

// The use of all servers by one client or by all clients. No file can overflow a double.
struct Use {
  double sessions = 0;
  double watches = 0;
  // These three are rates per second.
  double begun = 0;
  double left = 0;
  double znodes = 0;
};

// A time in which no member has begun a new minute.
struct Slice {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  Use all = {};
  std::map<std::string, Use> clients = {};
  double znodes = 0;  // The whole tree has this many.
  double data_bytes = 0;
  double free_bytes = 0;

  [[nodiscard]] double seconds() const { return static_cast<double>(to_ms - from_ms) / 1'000; }
  [[nodiscard]] Use of(const std::string& who) const {
    const auto found = clients.find(who);
    return found == clients.end() ? Use() : found->second;
  }

  void add(const Minute& minute) {
    const auto real = [](int64_t number) { return static_cast<double>(number); };
    // A slice may be a little longer than the minute, so only the common time counts.
    const int64_t common_ms = std::min(to_ms, minute.to_ms) - std::max(from_ms, minute.from_ms);
    const double share = to_ms == from_ms ? 1 : real(common_ms) / real(to_ms - from_ms);
    const auto rate = [&](int64_t number) { return share * real(number) / minute.seconds(); };
    all = {std::max(all.sessions, real(minute.sessions)), all.watches + real(minute.watches),
           all.begun + rate(minute.begun), all.left + rate(minute.left),
           all.znodes + rate(minute.added)};
    znodes = std::max(znodes, real(minute.znodes));
    data_bytes = std::max(data_bytes, real(minute.data_bytes));
    // A disk that could not be measured is recorded like one without a free byte.
    const double free = real(std::max<int64_t>(minute.free_bytes, minute.is_full ? 1 : 0));
    if (free > 0 && (free_bytes == 0 || free < free_bytes)) free_bytes = free;
    for (const ClientUse& client : minute.clients) {
      Use& use = clients[client.who];
      use = {use.sessions + real(client.sessions), use.watches + real(client.watches),
             use.begun + rate(client.begun), use.left + rate(client.left),
             use.znodes + rate(client.znodes)};
    }
  }
};

std::vector<Slice> slices_of(const std::vector<Record>& records) {
  std::set<int64_t> bounds;
  for (const Record& record : records) {
    for (const Minute& minute : record.minutes) bounds.insert({minute.from_ms, minute.to_ms});
  }
  std::vector<Slice> slices;
  int64_t from_ms = bounds.empty() ? 0 : *bounds.begin();
  for (const int64_t bound_ms : bounds) {
    if (bound_ms - from_ms < kSliceMinMs) continue;
    slices.push_back({std::exchange(from_ms, bound_ms), bound_ms});
  }
  const auto middle_ms = [](const Slice& slice) { return (slice.from_ms + slice.to_ms) / 2; };
  for (const Record& record : records) {
    auto slice = slices.begin();
    for (const Minute& minute : record.minutes) {
      for (; slice != slices.end() && middle_ms(*slice) <= minute.to_ms; ++slice) {
        if (middle_ms(*slice) >= minute.from_ms) slice->add(minute);
      }
    }
  }
  return slices;
}

class ClientLoad {
 public:
  explicit ClientLoad(Examination& exam)
      : exam_(exam), records_(exam.records), slices_(slices_of(records_)) {
    for (const Record& record : records_) {
      if (record.look) now_.add(*record.look);
      for (const Event& event : record.events) {
        if (event.name == "start" && event.holds("new")) ++blank_;
      }
    }
  }

  void check() {
    find_holders(Cause::kClientSessions, Cause::kClientSessionsOnce, &Use::sessions, kManySessions);
    find_holders(Cause::kClientWatches, Cause::kClientWatchesOnce, &Use::watches, kManyWatches);
    for (const Episode& episode : episodes_of(&Use::left, kSessionsPerSecond)) {
      check_churn(Cause::kClientLeft, episode);
    }
    for (const Episode& episode : episodes_of(&Use::begun, kSessionsPerSecond)) {
      check_churn(Cause::kClientNew, episode);
    }
    for (const Episode& episode : episodes_of(&Use::znodes, kZnodesPerSecond)) {
      check_growth(episode);
    }
    for (const Record& record : records_) {
      for (const Minute& minute : record.minutes) check_requests(record, minute, false);
      if (record.look) check_requests(record, *record.look, true);
      check_writers(record, Cause::kClientRequestsFailing, &Writer::failed, kFailedWritesPerSecond);
      check_writers(record, Cause::kClientRequestsBytes, &Writer::bytes, kWrittenBytesPerSecond);
    }
  }

 private:
  using Measure = double Use::*;

  Finding& add_client(Cause cause, const std::string& who, int64_t from_ms, int64_t to_ms,
                      Json numbers) {
    Finding& finding = exam_.add_past(cause, "client " + who, from_ms, to_ms, std::move(numbers));
    finding.client = who;
    finding.is_by_minutes = true;
    return finding;
  }

  static bool has_half(const Slice& slice, const std::string& who, Measure measure, double least) {
    const double own = slice.of(who).*measure;
    return own >= least && 2 * own >= slice.all.*measure;
  }

  // ---- sessions and watches
  // -----------------------------------------------------------------------

  // Returns the slice of a day earlier or else the earliest one, or null if the ensemble was new.
  [[nodiscard]] const Slice* usual_for(const Slice& slice) const {
    auto usual = std::partition_point(slices_.begin(), slices_.end(), [&](const Slice& earlier) {
      return earlier.to_ms < slice.to_ms - kDayMs;
    });
    const auto told = std::count_if(records_.begin(), records_.end(),
                                    [](const Record& record) { return record.is_told; });
    if (usual == slices_.begin() && blank_ >= told) return nullptr;
    // A server has no clients in its first seconds.
    const int64_t settled_ms = slices_.front().from_ms + kMinuteMs / 2;
    while (&*usual != &slice && usual->to_ms < settled_ms) ++usual;
    return &*usual;
  }

  // What the client held at a member that is silent now is unknown, and has moved to the others.
  [[nodiscard]] bool may_have_moved(const Slice& slice, const std::string& who,
                                    Measure measure) const {
    return std::any_of(records_.begin(), records_.end(), [&](const Record& record) {
      const Event* loss = record.is_told ? nullptr : last_loss_of(records_, record.server);
      if (loss == nullptr || slice.to_ms < loss->at_ms) return false;
      const auto after = std::partition_point(
          slices_.begin(), slices_.end() - 1,
          [&](const Slice& one) { return one.to_ms < loss->at_ms + kMinuteMs / 4; });
      return slice.of(who).*measure < 2 * (after->of(who).*measure);
    });
  }

  void find_holders(Cause leak, Cause start, Measure measure, double least) {
    struct Holder {
      int64_t since_ms = 0;
      double after_start = 0;
    };
    std::map<std::string, Holder> holders;  // These held that much in the previous slice.
    for (const Slice& slice : slices_) {
      const auto before = std::exchange(holders, {});
      for (const auto& [who, use] : slice.clients) {
        if (!has_half(slice, who, measure, least)) continue;
        const Slice* usual = usual_for(slice);
        const double usually = usual == nullptr ? 0 : usual->of(who).*measure;
        if (use.*measure < 2 * usually) continue;
        if (!before.contains(who) && may_have_moved(slice, who, measure)) continue;
        Holder& holder = holders[who] = before.contains(who) ? before.at(who) : Holder{slice.to_ms};
        if (slice.from_ms - holder.since_ms < kStartupMs) holder.after_start = use.*measure;
        const bool was_settled = usually > 0 && holder.since_ms - usual->to_ms > kChurnMs;
        const bool is_leak = was_settled || use.*measure >= kExcessFactor * least ||
                             use.*measure > (1 + kLeakShare) * holder.after_start;
        add_client(is_leak ? leak : start, who, slice.from_ms, slice.to_ms,
                   {{"held", std::llround(use.*measure)},
                    {"all", std::llround(std::max(use.*measure, slice.all.*measure))},
                    {"before", std::llround(usually)}})
            .is_over = !is_recent(slice) || !has_half(now_, who, measure, least);
      }
    }
  }

  [[nodiscard]] bool is_recent(const Slice& slice) const {
    return slices_.back().to_ms - slice.to_ms < kMinuteMs / 4;
  }

  // ---- rates ----------------------------------------------------------------------------------

  // One client did half of all that was done in these consecutive slices.
  struct Episode {
    std::string who;
    const Slice* first = nullptr;
    const Slice* last = nullptr;
    double sum = 0;
    double sum_after_start = 0;
    double most_per_second = 0;
    bool goes_on = false;
  };

  [[nodiscard]] std::vector<Episode> episodes_of(Measure measure, double least) const {
    std::vector<Episode> episodes;
    for (const Slice& slice : slices_) {
      for (const auto& [who, use] : slice.clients) {
        if (!has_half(slice, who, measure, least)) continue;
        if (episodes.empty() || episodes.back().who != who ||
            slice.from_ms - episodes.back().last->to_ms >= kMinuteMs / 4) {
          episodes.push_back({who, &slice});
        }
        Episode& episode = episodes.back();
        episode.last = &slice;
        episode.sum += use.*measure * slice.seconds();
        if (slice.from_ms - episode.first->to_ms >= kStartupMs) {
          episode.sum_after_start += use.*measure * slice.seconds();
        }
        episode.most_per_second = std::max(episode.most_per_second, use.*measure);
        episode.goes_on = is_recent(slice) && has_half(now_, who, measure, least);
      }
    }
    return episodes;
  }

  Finding& add_episode(Cause cause, const Episode& episode, Json numbers) {
    Finding& finding = add_client(cause, episode.who, episode.first->from_ms, episode.last->to_ms,
                                  std::move(numbers));
    finding.is_over = !episode.goes_on;
    return finding;
  }

  void check_churn(Cause cause, const Episode& episode) {
    if (episode.last->to_ms - episode.first->from_ms < kChurnMs) return;
    add_episode(cause, episode, {{"perSecond", std::llround(episode.most_per_second)}});
  }

  void check_growth(const Episode& episode) {
    if (episode.sum < kManyZnodes) return;
    const Slice& after = *episode.last;
    const Slice* before = episode.first;
    // The size of the tree at the beginning of a minute is recorded in the previous one.
    while (before != slices_.data() && before->znodes >= episode.first->znodes &&
           episode.first->to_ms - before->to_ms <= kMinuteMs) {
      --before;
    }
    const bool is_first = before == slices_.data() && before->znodes >= episode.first->znodes;
    const double had = before->znodes - (is_first ? before->all.znodes * before->seconds() : 0);
    // In a queue, other clients delete what this one adds.
    if (2 * (after.znodes - had) < episode.sum) return;
    const double grown_bytes = after.data_bytes - before->data_bytes;
    // Data are written to the log and to the tree, whose pages are not full.
    const bool fills = before->free_bytes > 0 && 4 * grown_bytes >= before->free_bytes;
    const bool is_leak =
        episode.sum_after_start > kLeakShare * (episode.sum - episode.sum_after_start);
    add_episode(fills     ? Cause::kClientZnodesFilling
                : is_leak ? Cause::kClientZnodes
                          : Cause::kClientZnodesOnce,
                episode,
                {{"znodes", std::llround(episode.sum)},
                 {"all", std::llround(after.znodes)},
                 {"grownBytes", std::llround(std::max(grown_bytes, 0.0))}});
  }

  // A client keeps the event loop of one server busy, so each server is checked alone.
  void check_requests(const Record& record, const Minute& minute, bool is_now) {
    for (const ClientUse& client : minute.clients) {
      const double per_second = static_cast<double>(client.requests) / minute.seconds();
      if (per_second < kRequestsPerSecond || 2 * client.requests < minute.requests) continue;
      Finding& finding = add_client(
          minute.busy_percent >= kBusyPercent ? Cause::kClientRequests
                                              : Cause::kClientRequestsBorne,
          client.who, minute.from_ms, minute.to_ms,
          {{"perSecond", std::llround(per_second)},
           {"mostly", client.mostly},
           {"percent", 100 * client.requests / std::max(minute.requests, client.requests)},
           {"busyPercent", minute.busy_percent}});
      finding.servers = {record.server};
      finding.is_over = !is_now;
    }
  }

  void check_writers(const Record& record, Cause cause, int64_t Writer::* measure, double limit) {
    const auto rate = [&](const Minute& minute, const Writer& writer) {
      return static_cast<double>(writer.*measure) / minute.seconds();
    };
    std::map<std::string, int64_t> since_ms;  // These clients were over the limit a minute earlier.
    for (const Minute& minute : record.minutes) {
      auto before = std::exchange(since_ms, {});
      for (const Writer& writer : minute.writers) {
        if (rate(minute, writer) <= limit) continue;
        const int64_t from_ms = before.try_emplace(writer.who, minute.from_ms).first->second;
        since_ms[writer.who] = from_ms;
        if (minute.to_ms - from_ms < kLongWritingMs) continue;
        const Minute* look = record.look_after(minute);
        add_client(
            cause, writer.who, from_ms, minute.to_ms,
            {{writer.bytes > 0 ? "writtenBytes" : "perSecond", std::llround(rate(minute, writer))},
             {"mostly", writer.operation},
             {"path", writer.path.empty() ? "/" : writer.path}})
            .is_over =
            look == nullptr || std::ranges::none_of(look->writers, [&](const Writer& one) {
              return one.who == writer.who && rate(*look, one) > limit;
            });
      }
    }
  }

  Examination& exam_;
  const std::vector<Record>& records_;
  const std::vector<Slice> slices_;
  Slice now_;            // This is the sum of the last five seconds of all members.
  ptrdiff_t blank_ = 0;  // This many starts had an empty data directory.
};

}  // namespace

void check_client_load(Examination& exam) { ClientLoad(exam).check(); }

}  // namespace topod::ctl::doctor
