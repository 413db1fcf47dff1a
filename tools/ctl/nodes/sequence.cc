#include "tools/ctl/nodes/sequence.h"

#include <algorithm>
#include <deque>
#include <utility>

#include <fmt/format.h>

#include "proto/base/text.h"
#include "server/state/attribute_paths.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/keeper.h"

namespace topod::ctl {

namespace {

constexpr size_t kGoalsPerStep = 500;
// Transactions are short, so that other clients are served between them.
constexpr size_t kMultiBytes = size_t{64} * 1024;
// The transactions that are sent together have about this size.
constexpr size_t kCountingStepBytes = 8 * kMultiBytes;
// Creating and deleting a child takes this much, besides the two copies of its parent's path.
constexpr size_t kBytesPerChild = 100;
constexpr const char* kCountingChild = "topoctl-counts";
// Progress is reported only while so many numbers remain.
constexpr int64_t kReportedRemainder = 50'000;
constexpr int64_t kCountingReportMs = 10'000;
// A Stat gives the counter modulo this number.
constexpr int64_t kStatCounterRange = int64_t{1} << 31;
constexpr const char* kBeyondCounting =
    "the server cannot set that number (topod needs feature level 7), and counting up ends at "
    "2147483647";

Result<void> search_keeper_counters(Znodes& znodes, std::span<CounterReading> readings) {
  std::deque<std::pair<CounterReading*, KeeperCounterSearch>> open;
  const auto advance = [&](CounterReading& reading, KeeperCounterSearch search) {
    reading.value = search.upper_bound();
    if (reading.is_exact && !search.is_done()) open.emplace_back(&reading, std::move(search));
  };
  for (CounterReading& one : readings) advance(one, {one.path, one.stat, one.value});
  while (!open.empty()) {
    std::vector<client::Request> probes;
    for (size_t bytes = 0; probes.size() < open.size() && bytes < kCountingStepBytes;) {
      bytes += probes.emplace_back(open[probes.size()].second.probe()).body.size();
    }
    const auto replies = TRY(znodes.call_all(std::move(probes)));
    for (const auto& reply : replies) {
      auto [reading, search] = std::move(open.front());
      open.pop_front();
      const auto results = reply.and_then(client::multi_results);
      reading->is_exact = results && search.take(*results);
      advance(*reading, std::move(search));
    }
  }
  return {};
}

client::Request counting_request(const std::string& path, int64_t count) {
  const auto create = client::without_stat(client::create_request(path, std::nullopt, {}));
  const auto remove = client::remove_request(path, kAnyVersion);
  std::vector<client::Request> operations;
  for (int64_t i = 0; i < count; ++i) operations.insert(operations.end(), {create, remove});
  return client::multi_request(operations);
}

// Returns why a request was refused, without its path.
std::string counter_refusal(ErrorCode code) {
  const char* advice = code == ErrorCode::kNoAuth ? ". Raising a counter needs the permissions to "
                                                    "create and delete children, or the superuser"
                                                  : "";
  return Failure(client::Error{.code = code}).what + advice;
}

ErrorCode outcome_of_multi(const client::Result<client::Reply>& reply) {
  if (!reply) return reply.error().code;
  const auto results = client::multi_results(*reply);
  if (!results) return ErrorCode::kMarshallingError;
  for (const client::MultiResult& result : *results) {
    if (result.error != ErrorCode::kOk) return result.error;
  }
  return ErrorCode::kOk;
}

// Updates `current` in the goals, and returns whether the server knows counter paths.
Result<bool> read_goals(Znodes& znodes, const std::vector<CounterGoal*>& goals) {
  std::vector<client::Request> requests;
  requests.reserve(goals.size());
  for (const CounterGoal* goal : goals) requests.push_back(client::exists_request(goal->path));
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  std::vector<CounterReading> readings;
  std::vector<CounterGoal*> found;
  for (size_t i = 0; i < goals.size(); ++i) {
    CounterGoal& goal = *goals[i];
    if (const auto stat = replies[i].and_then(client::stat_of)) {
      readings.push_back({goal.path, *stat, stat->czxid == goal.czxid ? goal.current : 0});
      found.push_back(&goal);
    } else {
      goal.refusal = counter_refusal(stat.error().code);
    }
  }
  TRY(read_counters(znodes, readings));
  for (size_t i = 0; i < found.size(); ++i) {
    const CounterReading& reading = readings[i];
    found[i]->is_exact = reading.is_exact;
    found[i]->czxid = reading.stat.czxid;
    found[i]->current = reading.is_exact ? reading.value : reading.stat.num_children;
  }
  return std::ranges::any_of(readings, &CounterReading::has_counter_path);
}

// The goals stay open if the ensemble's feature level is too low.
Result<void> set_counters(Znodes& znodes, const std::vector<CounterGoal*>& goals) {
  std::vector<client::Request> requests;
  requests.reserve(goals.size());
  for (const CounterGoal* goal : goals) {
    requests.push_back(client::set_request(state::counter_path(goal->path),
                                           std::to_string(goal->next), kAnyVersion));
  }
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  for (size_t i = 0; i < goals.size(); ++i) {
    if (replies[i]) {
      goals[i]->current = goals[i]->next;
    } else if (!replies[i].error().is(ErrorCode::kBadArguments)) {
      goals[i]->refusal = counter_refusal(replies[i].error().code);
    }
  }
  return {};
}

// A write of zero changes no counter, and a server without counter paths refuses its path.
Result<bool> can_set_counters(Znodes& znodes, const std::string& path) {
  if (znodes.client().is_keeper()) return false;
  const auto replies =
      TRY(znodes.call_all({client::set_request(state::counter_path(path), "0", kAnyVersion)}));
  return replies[0] || !replies[0].error().is(ErrorCode::kBadArguments);
}

}  // namespace

bool has_sequential_name(const std::string& path) {
  constexpr size_t kSequenceDigits = 10;
  const size_t digits = path.size() - path.find_last_not_of("0123456789") - 1;
  return digits >= kSequenceDigits && name_in(parent_of(path)) != "tablets";
}

bool has_had_children(const Stat& stat) {
  return stat.cversion != 0 || stat.num_children != 0 || stat.pzxid != stat.czxid;
}

Result<void> read_counters(Znodes& znodes, std::span<CounterReading> readings) {
  if (znodes.client().is_keeper()) return search_keeper_counters(znodes, readings);
  std::vector<client::Request> requests;
  for (const CounterReading& reading : readings) {
    requests.push_back(client::get_request(state::counter_path(reading.path)));
  }
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  for (size_t i = 0; i < readings.size(); ++i) {
    CounterReading& reading = readings[i];
    reading.value = children_created(reading.stat);
    const auto node = replies[i].and_then(client::node);
    int64_t now = 0;
    reading.has_counter_path = node && parse_integer(node->bytes(), now) && now >= 0;
    // Children that were created after the Stat was read are not counted.
    if (reading.has_counter_path) {
      reading.value += (now - reading.value) / kStatCounterRange * kStatCounterRange;
    }
  }
  return {};
}

std::string CounterGoal::low_text() const {
  return fmt::format(
      "{}: the next sequential child gets {}, but in the source it is {}: {}. New children "
      "would sort before existing ones, or repeat their names",
      path, is_exact ? fmt::format("number {}", current) : "an unknown number", next, refusal);
}

Result<std::vector<CounterGoal>> predict_low_counters(Console& console, Znodes& znodes,
                                                      std::vector<CounterGoal> goals) {
  int64_t to_count = 0;
  for (const CounterGoal& goal : goals) {
    if (goal.next < kStatCounterRange) to_count += goal.next - goal.current;
  }
  if (goals.empty()) return goals;
  const std::string path = goals.front().path;
  std::erase_if(goals, [](const CounterGoal& goal) { return goal.next < kStatCounterRange; });
  if (goals.empty() && to_count < kReportedRemainder) return goals;
  if (TRY(can_set_counters(znodes, path))) {
    std::erase_if(goals,
                  [](const auto& goal) { return goal.next <= state::counter_max(goal.path); });
  } else if (to_count >= kReportedRemainder) {
    console.warn(fmt::format(
        "{} cannot set sequence counters (topod needs feature level 7), so a child would be "
        "created and deleted {} times",
        znodes.addresses(), to_count));
  }
  for (CounterGoal& goal : goals) goal.refusal = kBeyondCounting;
  return goals;
}

Result<void> CounterRaiser::step(Znodes& znodes, std::span<CounterGoal> goals) {
  const int64_t began_ms = client::monotonic_ms();
  std::vector<CounterGoal*> open;
  for (auto goal = goals.begin(); goal != goals.end() && open.size() < kGoalsPerStep; ++goal) {
    if (goal->is_open()) open.push_back(&*goal);
  }
  const auto drop_closed = [&] {
    std::erase_if(open, [](const CounterGoal* goal) { return !goal->is_open(); });
  };
  // A transaction whose reply was lost may have been applied.
  TRY(znodes.sync());
  if (TRY(read_goals(znodes, open))) {
    drop_closed();
    TRY(set_counters(znodes, open));
  }
  drop_closed();
  if (open.empty()) return {};
  TRY(count_up(znodes, open));
  counting_ms_ += client::monotonic_ms() - began_ms;
  report_progress(znodes, goals);
  return {};
}

Result<void> CounterRaiser::finish(Znodes& znodes, std::span<CounterGoal> goals) {
  while (true) {
    goals = {std::ranges::find_if(goals, &CounterGoal::is_open), goals.end()};
    if (goals.empty()) return {};
    TRY(step(znodes, goals));
  }
}

Result<void> CounterRaiser::count_up(Znodes& znodes, const std::vector<CounterGoal*>& goals) {
  std::vector<client::Request> requests;
  std::vector<CounterGoal*> owners;
  size_t bytes = 0;
  const std::string child =
      kCountingChild + (name_conflicts_ == 0 ? "" : std::to_string(name_conflicts_));
  for (CounterGoal* goal : goals) {
    if (goal->next >= kStatCounterRange) {
      goal->refusal = kBeyondCounting;
      continue;
    }
    const auto most =
        static_cast<int64_t>(kMultiBytes / (2 * goal->path.size() + kBytesPerChild)) + 1;
    for (int64_t at = goal->current; at < goal->next && bytes < kCountingStepBytes; at += most) {
      requests.push_back(
          counting_request(join_path(goal->path, child), std::min(goal->next - at, most)));
      bytes += requests.back().body.size();
      owners.push_back(goal);
    }
  }
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  std::vector<CounterGoal*> counted;
  std::vector<CounterGoal> before;
  for (size_t i = 0; i < owners.size(); ++i) {
    const ErrorCode code = outcome_of_multi(replies[i]);
    if (code == ErrorCode::kNodeExists) {
      ++name_conflicts_;
    } else if (code != ErrorCode::kOk) {
      owners[i]->refusal = counter_refusal(code);
    } else if (counted.empty() || counted.back() != owners[i]) {
      counted.push_back(owners[i]);
      before.push_back(*owners[i]);
    }
  }
  TRY(read_goals(znodes, counted));
  for (size_t i = 0; i < counted.size(); ++i) {
    CounterGoal& goal = *counted[i];
    if (goal.current > before[i].current) {
      counted_ += goal.current - before[i].current;
    } else if (goal.is_open() && goal.czxid == before[i].czxid) {
      goal.refusal = "the server does not assign sequence numbers as ZooKeeper does";
    }
  }
  return {};
}

void CounterRaiser::report_progress(const Znodes& znodes, std::span<const CounterGoal> goals) {
  if (counted_ == 0 || client::monotonic_ms() < next_report_ms_) return;
  int64_t remaining = 0;
  for (const CounterGoal& goal : goals) {
    if (goal.is_open() && goal.next < kStatCounterRange) remaining += goal.next - goal.current;
  }
  if (remaining < kReportedRemainder) return;
  next_report_ms_ = client::monotonic_ms() + kCountingReportMs;
  const double ms_each = static_cast<double>(counting_ms_) / static_cast<double>(counted_);
  const CounterGoal& first = *std::ranges::find_if(goals, &CounterGoal::is_open);
  target_.console().warn(fmt::format(
      "{} cannot set sequence counters (topod needs feature level 7), so they are counted up: {} "
      "is at {} of {}; about {} left{}",
      znodes.addresses(), first.path, first.current, first.next,
      age_text(static_cast<int64_t>(ms_each * static_cast<double>(remaining))), advice_));
}

}  // namespace topod::ctl
