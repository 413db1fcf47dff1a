// The last hour of one ensemble in stats, or any day, made of the records of its members. Of
// those that keep none, such as ZooKeeper, it is what mntr has told since we came, with means
// instead of quantiles. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/doctor/records.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::ui {

class Stats {
 public:
  static constexpr int64_t kHourMs = 3'600'000;
  static constexpr int64_t kStepMs = 5'000;
  static constexpr size_t kPoints = kHourMs / kStepMs + 1;

  // To be called each `kStepMs`. True: who has the hour before needs all of it anew, since there is
  // another member, or one tells its latencies otherwise.
  bool take(const std::vector<MemberReport>& reports, const std::vector<doctor::Record>& records,
            int64_t now_ms);
  // For who comes anew: the whole hour.
  [[nodiscard]] Json history(const std::string& ensemble) const;
  // For who has the hour before: the last point.
  [[nodiscard]] Json last(const std::string& ensemble) const;
  // As `history`, a point a minute.
  [[nodiscard]] static Json of_day(const std::vector<doctor::Record>& records, int64_t from_ms);

 private:
  using Value = std::optional<double>;  // nothing: nobody has told
  // requests and events per second; reads, writes and flush: milliseconds, of 99 in 100 or the
  // mean; watches.
  static constexpr std::array<const char*, 6> kNames = {"requests", "reads",   "writes",
                                                        "flush",    "watches", "events"};
  using Point = std::array<Value, kNames.size()>;
  struct Member {
    std::deque<Point> points = std::deque<Point>(kPoints);  // of all members as many
    bool has_record = false;  // so its latencies are not means; it may be silent now
  };
  using Members = std::map<int64_t, Member>;

  [[nodiscard]] static Point point_of(const MemberReport& before, const MemberReport& now,
                                      int64_t passed_ms);
  [[nodiscard]] static Point point_of(const doctor::Minute& time);
  [[nodiscard]] static Member member_of(const doctor::Record& record, int64_t from_ms,
                                        int64_t step_ms, size_t points);
  [[nodiscard]] static Json json_of(const Members& members, int64_t from_ms, int64_t step_ms);

  Members members_;
  std::map<int64_t, MemberReport> before_;
  int64_t at_ms_ = 0;
};

}  // namespace topod::ctl::ui
