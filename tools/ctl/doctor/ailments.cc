#include <algorithm>
#include <cstdlib>

#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/doctor/finders.h"
#include "tools/ctl/doctor/moments.h"

namespace topod::ctl::past {

namespace {

// These four are bounds of the servers' histograms.
constexpr int64_t kSlowFlushMs = 66;
constexpr int64_t kSlowRequestMs = 263;
constexpr int64_t kBelowAnyPauseMs = 525;
constexpr int64_t kStuckRequestMs = 1'049;
// Of few, the p99 is the slowest one, and any disk has such a one now and then.
constexpr int64_t kSlowFlushingMs = 1'000;
// The server logs shorter turns too, but they make no request slow.
constexpr int64_t kBusyLoopCpuMs = 250;
constexpr int64_t kRequestsToJudge = 100;
constexpr int64_t kManyExpired = 10;
constexpr int64_t kManyRefused = 10;

bool is_slow(const Durations& requests) {
  return requests.p99_ms > (requests.count < kRequestsToJudge ? kStuckRequestMs : kSlowRequestMs);
}

class Ailments : RecordedFindings {
 public:
  explicit Ailments(const Record& record) : record_(record) {}

  std::vector<Finding> run() {
    for (const Event& event : record_.events) {
      if (event.name == "paused") pauses_.push_back(&event);
    }
    for (auto event = record_.events.begin(); event != record_.events.end(); ++event) judge(event);
    int64_t leader_before = 0;
    for (const Minute& minute : record_.minutes) {
      judge_disk(minute);
      judge_requests(minute, leader_before);
      judge_sessions(minute);
      leader_before = minute.leader;
    }
    return std::move(findings_);
  }

 private:
  using EventAt = std::vector<Event>::const_iterator;

  Finding& add_at(std::string_view key, const Event& event, Json numbers = Json::object()) {
    return add_past(key, record_, event.at_ms, event.at_ms, std::move(numbers));
  }

  Finding& add_in(std::string_view key, const Minute& minute, Json numbers) {
    Finding& finding = add_past(key, record_, minute.from_ms, minute.to_ms, std::move(numbers));
    finding.is_by_minutes = true;
    return finding;
  }

  // From this event to the next one that ends it, or to the next start, which says it again.
  template <class Ends>
  Finding& add_until(std::string_view key, EventAt event, Ends ends, Json numbers) {
    const auto end = std::find_if(event + 1, record_.events.end(), [&](const Event& later) {
      return ends(later) || later.name == "start";
    });
    const bool is_over = end != record_.events.end();
    Finding& finding = add_past(key, record_, event->at_ms, is_over ? end->at_ms : record_.until_ms,
                                std::move(numbers));
    finding.is_over = is_over;
    return finding;
  }

  void judge(EventAt event) {
    const std::string& name = event->name;
    const int64_t ms = event->number("ms");
    const auto is = [](const char* wanted) {
      return [wanted](const Event& later) { return later.name == wanted; };
    };
    if (name == "paused") {
      add_past("server.paused", record_, event->at_ms - ms, event->at_ms,
               {{"pausedMs", ms}, {"times", 1}});
    } else if (name == "loop.busy") {
      judge_busy_loop(*event);
    } else if (name == "flush.slow") {
      judge_flush(*event);
    } else if (name == "disk.full") {
      const auto& look = record_.look;
      // The event that ends it may have been one of too many.
      add_until("disk.full/recorded", event, is("disk.space"), Json::object()).is_over |=
          look && look->from_ms > event->at_ms && look->free_bytes > kFreeProblemBytes;
    } else if (name == "memory.full") {
      add_until("memory.full/recorded", event, is("memory.free"),
                {{"largestBytes", event->number("largestBytes")},
                 {"largest", event->word("largest")},
                 {"limitBytes", event->number("limitBytes")}});
    } else if (name == "member.refused" && event->number("member") != 0) {
      judge_refusal(event);
    } else if (name == "certificate.ends") {
      // What only ends soon has done no harm yet, and members tell it themselves.
      if (event->word("severity") != "error") return;
      add_until("certificate.ended/recorded", event, is("keys.renewed"),
                {{"text", event->text}, {"port", event->word("port")}});
    } else if (name == "start.failed") {
      add_at("start.failed", *event, {{"times", 1}, {"why", event->word("why")}});
    } else if (name == "diverged" && event->number("droppedCommits") > 0) {
      add_until("diverged/lost", event, is("start"), {{"dataDir", "its data directory"}});
    } else if (name == "diverged") {
      add_until("diverged", event, is("start"), Json::object());
    } else if (name == "damage") {
      add_at("data.damaged", *event, {{"text", event->text}});
    } else if (name == "clock.jumped") {
      add_at("clock.jumped", *event,
             {{"jumpMs", std::abs(ms)}, {"direction", ms > 0 ? "ahead" : "back"}, {"times", 1}});
    } else if (name == "config.read" && event->word("changed") != "nothing") {
      add_at("config.read", *event, {{"changed", event->word("changed")}});
    } else if (name == "keys.renewed") {
      add_at("keys.renewed", *event);
    } else if (name == "members.changed") {
      add_past("members.changed", kEnsemble, event->at_ms, event->at_ms,
               {{"members", event->word("members")}});
    }
  }

  // Who is refused and not known may be anybody who has found the port.
  void judge_refusal(EventAt event) {
    const int64_t member = event->number("member");
    const auto is_mended = [member](const Event& later) {
      return later.name == "members.changed" ||
             (later.name == "link.made" && later.number("member") == member);
    };
    add_until("members.refuse", event, is_mended,
              {{"member", member}, {"why", event->word("why")}, {"remedy", ""}})
        .servers.push_back(member);
  }

  void judge_busy_loop(const Event& event) {
    if (event.number("cpuMs") < kBusyLoopCpuMs) return;
    const int64_t ms = event.number("ms");
    const std::string request = event.word("request");
    add_past(
        request == "unknown" ? "server.busy/unknown" : "server.busy", record_, event.at_ms - ms,
        event.at_ms,
        {{"busyMs", ms}, {"times", 1}, {"request", request}, {"client", event.word("client")}});
  }

  struct Pauses {
    int64_t count = 0;
    int64_t ms = 0;
  };
  // Those that overlap this time, in their whole length.
  [[nodiscard]] Pauses pauses_in(int64_t from_ms, int64_t to_ms) const {
    Pauses sum;
    for (const Event* pause : pauses_) {
      const int64_t ms = std::clamp<int64_t>(pause->number("ms"), 0, kDayMs);
      if (pause->at_ms < from_ms || pause->at_ms - ms > to_ms) continue;
      ++sum.count;
      sum.ms += ms;
    }
    return sum;
  }

  // A paused process measures the pause as part of an fsync. The rest is the disk's.
  void judge_flush(const Event& event) {
    const int64_t from_ms = event.at_ms - event.number("ms");
    const Pauses paused = pauses_in(from_ms, event.at_ms);
    const int64_t ms = event.number("ms") - paused.ms;
    if (paused.count > 0 && ms < kSlowFlushingMs) return;
    add_past("disk.slow", record_, from_ms, event.at_ms, {{"flushMs", ms}}).is_over =
        !is_slow_since(event.at_ms);
    slow_flushes_.push_back(event.at_ms);
  }

  // Nothing has shown it to be quick again, and that was not long ago.
  [[nodiscard]] bool is_slow_since(int64_t at_ms) const {
    const auto& look = record_.look;
    if (!look || record_.until_ms - at_ms > kMinuteMs) return false;
    if (look->to_ms <= at_ms - 1) return true;
    if (look->flushes.count > 0) return look->flushes.p99_ms > kSlowFlushMs;
    return look->from_ms - at_ms < look->to_ms - look->from_ms;
  }

  [[nodiscard]] bool is_last(const Minute& minute) const {
    return record_.look && &minute == &record_.minutes.back();
  }

  void judge_disk(const Minute& minute) {
    const Durations& flushes = minute.flushes;
    if (flushes.p99_ms <= kSlowFlushMs || minute.flushing_ms < kSlowFlushingMs) return;
    const Pauses paused = pauses_in(minute.from_ms, minute.to_ms);
    const int64_t rest_ms = minute.flushing_ms - paused.ms;
    if (flushes.p99_ms > kBelowAnyPauseMs && paused.count > 0) {
      // Each pause lengthens one flush. The p99 shows that if they are more than one in a hundred.
      const bool is_p99_a_pause = paused.count > flushes.count / 100;
      if (rest_ms < kSlowFlushingMs) return;
      if (is_p99_a_pause && rest_ms / std::max<int64_t>(flushes.count, 1) <= kSlowFlushMs) return;
    }
    // Events know the time better.
    if (std::any_of(slow_flushes_.begin(), slow_flushes_.end(), [&](int64_t at_ms) {
          return minute.from_ms <= at_ms && at_ms <= minute.to_ms;
        })) {
      return;
    }
    const int64_t longest_ms = std::min(flushes.max_ms, std::max(rest_ms, kBelowAnyPauseMs));
    // The minute may just have ended, and the next one is too short to be judged.
    add_in("disk.slow", minute, {{"flushMs", longest_ms}}).is_over =
        !record_.look || record_.until_ms - minute.to_ms > kMinuteMs ||
        record_.look->flushes.p99_ms <= kSlowFlushMs;
  }

  void judge_requests(const Minute& minute, int64_t leader_before) {
    if (!is_slow(minute.writes) && !is_slow(minute.reads)) return;
    const bool of_writes = is_slow(minute.writes);
    Finding& finding = add_in("requests.slow", minute,
                              {{"longestMs", (of_writes ? minute.writes : minute.reads).max_ms},
                               {"kind", of_writes ? "writes" : "reads"}});
    finding.blames = {record_.server, minute.leader, leader_before};
    finding.is_over =
        !is_last(minute) || (!is_slow(record_.look->writes) && !is_slow(record_.look->reads));
  }

  void judge_sessions(const Minute& minute) {
    if (minute.expired >= kManyExpired) {
      Finding& finding = add_in("sessions.left", minute, {{"count", minute.expired}});
      finding.where = kEnsemble;
      finding.servers.clear();
    }
    const auto most =
        std::max_element(minute.refused.begin(), minute.refused.end(),
                         [](const auto& a, const auto& b) { return a.second < b.second; });
    if (most == minute.refused.end() || most->second < kManyRefused) return;
    std::string who;
    for (const ClientUse& client : minute.clients) {
      if (2 * client.refused > most->second) who = client.who;
    }
    Finding& finding = add_in("connections.refused", minute,
                              {{"count", most->second},
                               {"why", most->first},
                               {"whose", who.empty() ? "" : " from " + who}});
    finding.client = who;
    finding.is_over = !is_last(minute) || !record_.look->refused.contains(most->first);
  }

  const Record& record_;
  std::vector<const Event*> pauses_;
  std::vector<int64_t> slow_flushes_;  // when they ended
};

}  // namespace

std::vector<Finding> find_ailments(const Record& record) { return Ailments(record).run(); }

}  // namespace topod::ctl::past
