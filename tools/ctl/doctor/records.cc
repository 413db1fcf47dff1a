#include "tools/ctl/doctor/records.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/thresholds.h"

namespace topod::ctl::doctor {

namespace {

// Servers write a third of that at most, and three levels.
constexpr size_t kLineBytesMax = 256 * 1024;
constexpr int kDepthMax = 8;
// Times and counts beyond it are nonsense, and would overflow where they are added.
constexpr int64_t kNumberMax = 100'000'000'000'000;
// A clock that is nearer to ours is taken as right: then a time is the same whenever one asks.
constexpr int64_t kClocksAlikeMs = 500;
constexpr int64_t kStarvedStalls = 4;
constexpr int64_t kStarvedMs = 1'250;

// Copying and printing JSON recurse.
bool is_too_deep(std::string_view line) {
  int depth = 0;
  bool is_in_string = false;
  for (size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    if (c == '"') is_in_string = !is_in_string;
    if (c == '\\') ++at;
    if (is_in_string) continue;
    if (c == '}' || c == ']') --depth;
    if ((c == '{' || c == '[') && ++depth > kDepthMax) return true;
  }
  return false;
}

const Json& field(const Json& object, const char* key) {
  static const Json kNothing;
  const auto found = object.find(key);
  return found == object.end() ? kNothing : *found;
}

int64_t bounded(int64_t number) { return std::clamp(number, -kNumberMax, kNumberMax); }

int64_t whole(const Json& value, double factor = 1) {
  constexpr auto kMax = static_cast<double>(kNumberMax);
  return value.is_number() ? std::llround(std::clamp(value.get<double>() * factor, -kMax, kMax))
                           : 0;
}

int64_t count_of(const Json& value) { return std::max<int64_t>(whole(value), 0); }
int64_t count_in(const Json& object, const char* key) { return count_of(field(object, key)); }

std::string word_in(const Json& object, const char* key) {
  const Json& value = field(object, key);
  return value.is_string() ? value.get<std::string>() : "";
}

const Json& list_in(const Json& object, const char* key) {
  static const Json kNone = Json::array();
  const Json& value = field(object, key);
  return value.is_array() ? value : kNone;
}

Durations durations_in(const Json& line, const char* key) {
  const Json& three = list_in(line, key);
  if (three.size() < 3) return {};
  return {count_of(three[0]), count_of(three[1]), count_of(three[2])};
}

ClientUse client_of(const Json& json) {
  return {.who = word_in(json, "who"),
          .mostly = word_in(json, "mostly"),
          .session = word_in(json, "session"),
          .requests = count_in(json, "requests"),
          .bytes = count_in(json, "bytes"),
          .begun = count_in(json, "new"),
          .left = count_in(json, "left"),
          .refused = count_in(json, "refused"),
          .znodes = count_in(json, "znodes"),
          .sessions = count_in(json, "sessions"),
          .watches = count_in(json, "watches"),
          .locks = count_in(json, "locks")};
}

ClientFailure client_failure_of(const Json& json) {
  return {.what = word_in(json, "what"),
          .who = word_in(json, "who"),
          .count = count_in(json, "count"),
          .why = word_in(json, "why"),
          .operation = word_in(json, "op"),
          .path = word_in(json, "path"),
          .bytes = count_in(json, "bytes"),
          .server = count_in(json, "server"),
          .last_ms = count_in(json, "lastMs"),
          .first_ms = count_in(json, "firstMs")};
}

int64_t length_ms(const Json& line) { return std::max<int64_t>(whole(field(line, "s"), 1'000), 0); }

Minute minute_of(Json line) {
  Minute minute;
  minute.from_ms = whole(field(line, "t"));
  minute.to_ms = minute.from_ms + length_ms(line);
  minute.is_open = field(line, "open") == true;
  minute.role = word_in(line, "role");
  minute.leader = count_in(line, "leader");
  for (const Json& id : list_in(line, "linked")) minute.linked.push_back(count_of(id));
  minute.lag = count_in(line, "lag");
  minute.free_bytes = count_in(line, "free");
  minute.is_full = field(line, "full") == true;
  minute.connections = count_in(line, "connections");
  minute.sessions = count_in(line, "sessions");
  minute.watches = count_in(line, "watches");
  minute.znodes = count_in(line, "znodes");
  minute.data_bytes = count_in(line, "dataBytes");
  minute.no_leader_ms = count_in(line, "noLeaderMs");
  minute.requests = count_in(line, "requests");
  minute.reads = durations_in(line, "read");
  minute.writes = durations_in(line, "write");
  minute.flushes = durations_in(line, "flush");
  minute.flushing_ms = count_in(line, "flushMs");
  minute.writing_ms = count_in(line, "writeMs");
  minute.stalls = count_in(line, "stalls");
  minute.stalled_ms = count_in(line, "stalledMs");
  minute.begun = count_in(line, "new");
  minute.left = count_in(line, "left");
  minute.added = count_in(line, "added");
  minute.expired = count_in(line, "expired");
  for (const auto& [key, counts] :
       {std::pair("refused", &minute.refused), {"limited", &minute.limited}}) {
    const Json& by_reason = field(line, key);
    if (!by_reason.is_object()) continue;
    for (const auto& one : by_reason.items()) (*counts)[one.key()] = count_of(one.value());
  }
  for (const Json& one : list_in(line, "failures")) {
    if (field(one, "who").is_string()) minute.failures.push_back(client_failure_of(one));
  }
  const auto add_wait = [&](const Json& wait) {
    minute.lock_waits.emplace_back(word_in(wait, "path"), count_in(wait, "ms"),
                                   count_in(wait, "waiters"), word_in(wait, "holder"),
                                   field(wait, "isLock") == true);
  };
  if (const Json& wait = field(line, "lockWait"); wait.is_object()) add_wait(wait);
  for (const Json& wait : list_in(line, "moreLockWaits")) add_wait(wait);
  minute.busy_percent = count_in(line, "busy");
  for (const Json& client : list_in(line, "clients")) {
    if (field(client, "who").is_string()) minute.clients.push_back(client_of(client));
  }
  for (const Json& one : list_in(line, "writers")) {
    minute.writers.push_back({word_in(one, "who"), count_in(one, "bytes"), count_in(one, "failed"),
                              word_in(one, "op"), word_in(one, "path")});
  }
  for (const Json& path : list_in(line, "paths")) {
    if (!field(path, "path").is_string()) continue;
    minute.paths.push_back({word_in(path, "path"), count_in(path, "requests")});
  }
  minute.json = std::move(line);
  return minute;
}

bool is_minute(const Json& line) { return field(line, "s").is_number(); }

// The lines of one server, as they stand in the text.
struct Lines {
  Json asked;
  Json head;
  std::vector<Json> timed;

  [[nodiscard]] bool is_empty() const { return asked.is_null() && head.is_null() && timed.empty(); }
};

int64_t ahead_ms_of(const Lines& lines) {
  if (lines.asked.is_null() || lines.head.is_null()) return 0;
  const int64_t now_ms = count_in(lines.head, "now");
  const int64_t sent_ms = count_in(lines.asked, "asked");
  const int64_t received_ms = count_in(lines.asked, "answered");
  if (now_ms > sent_ms - kClocksAlikeMs && now_ms < received_ms + kClocksAlikeMs) return 0;
  // It read its clock first, and then sent what may be megabytes.
  return now_ms - sent_ms;
}

// From the newest line back, as that clock was ahead then.
void move_to_our_clock(std::vector<Json>& timed, int64_t ahead_ms) {
  for (auto line = timed.rbegin(); line != timed.rend(); ++line) {
    (*line)["t"] = whole(field(*line, "t")) - ahead_ms;
    if (field(*line, "event") != "clock.jumped") continue;
    ahead_ms = bounded(ahead_ms - whole(field(*line, "ms")));
  }
}

void take(Json line, Record& record) {
  const bool names_itself = is_minute(line) || field(line, "event") == "start";
  if (names_itself && record.server == 0) record.server = count_in(line, "server");
  if (!is_minute(line)) {
    Event event{whole(field(line, "t")), word_in(line, "event"), word_in(line, "text"), {}};
    event.json = std::move(line);
    record.events.push_back(std::move(event));
  } else if (field(line, "look") == true) {
    record.look = minute_of(std::move(line));
  } else {
    record.minutes.push_back(minute_of(std::move(line)));
  }
}

// A file has no head that would say so.
void measure_extent(Record& record) {
  std::vector<int64_t> times;
  times.reserve(record.events.size());
  for (const Event& event : record.events) times.push_back(event.at_ms);
  for (const Minute& minute : record.minutes) {
    times.insert(times.end(), {minute.from_ms, minute.to_ms});
  }
  if (times.empty()) return;
  record.since_ms = *std::min_element(times.begin(), times.end());
  record.until_ms = *std::max_element(times.begin(), times.end());
}

Record record_of(Lines lines) {
  Record record;
  record.address = word_in(lines.asked, "address");
  record.silent = word_in(lines.asked, "silent");
  record.untold = word_in(lines.asked, "untold");
  record.is_withheld = lines.asked.contains("withheld");
  record.is_told = !lines.head.is_null() || !lines.timed.empty();
  record.runs = !lines.head.is_null();
  record.server = count_in(lines.head.is_null() ? lines.asked : lines.head, "server");
  record.version = word_in(lines.head, "version");
  record.cell = word_in(lines.head, "cell");
  record.file = word_in(lines.head, "file");
  record.clock_ahead_ms = ahead_ms_of(lines);
  move_to_our_clock(lines.timed, record.clock_ahead_ms);
  for (Json& line : lines.timed) take(std::move(line), record);
  if (!lines.head.is_null()) {
    record.since_ms = count_in(lines.head, "since") - record.clock_ahead_ms;
    record.until_ms = count_in(lines.head, "now") - record.clock_ahead_ms;
  } else if (record.is_told) {
    measure_extent(record);
  } else {
    record.since_ms = record.until_ms = count_in(lines.asked, "asked");
  }
  return record;
}

// The clients of a killed server move to the others, whose minutes end later and count them too.
// What the others count is therefore subtracted from the minute in which the server was killed.
void subtract_moved(Minute& killed, const std::vector<Record>& records) {
  for (const Record& record : records) {
    const auto minute = std::ranges::partition_point(
        record.minutes, [&](const Minute& one) { return one.to_ms <= killed.to_ms; });
    if (minute == record.minutes.end() || minute->from_ms >= killed.to_ms) continue;
    for (ClientUse& use : killed.clients) {
      const auto moved = std::ranges::find(minute->clients, use.who, &ClientUse::who);
      if (moved == minute->clients.end()) continue;
      killed.watches -= std::min({killed.watches, use.watches, moved->watches});
      for (const auto held : {&ClientUse::sessions, &ClientUse::watches, &ClientUse::locks}) {
        use.*held -= std::min(use.*held, *moved.*held);
      }
    }
  }
}

}  // namespace

double Minute::seconds() const {
  return static_cast<double>(std::max<int64_t>(to_ms - from_ms, 1)) / 1'000;
}

bool Minute::is_starved() const {
  return stalls >= kStarvedStalls &&
         stalled_ms >= std::max(kStarvedMs, (to_ms - from_ms) * kStarvedPercent / 100);
}

const Minute* Record::look_after(const Minute& minute) const {
  return look && until_ms - minute.to_ms <= kMinuteMs ? &*look : nullptr;
}

int64_t Event::number(const char* key) const { return whole(field(json, key)); }
std::string Event::word(const char* key) const { return word_in(json, key); }
bool Event::holds(const char* key) const { return field(json, key) == true; }

std::string line_of(const Asked& asked) {
  Json line = {
      {"asked", asked.sent_ms}, {"answered", asked.received_ms}, {"address", asked.address}};
  if (asked.server != 0) line["server"] = asked.server;
  if (!asked.silent.empty()) line["silent"] = asked.silent;
  if (!asked.untold.empty()) line["untold"] = asked.untold;
  if (asked.is_withheld) line["withheld"] = true;
  return line.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::vector<Record> read_records(std::string_view text) {
  std::vector<Record> records;
  Lines lines;
  const auto finish = [&] {
    if (!lines.is_empty()) records.push_back(record_of(std::exchange(lines, {})));
  };
  while (!text.empty()) {
    const std::string_view bytes = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(bytes.size() + 1, text.size()));
    if (bytes.size() > kLineBytesMax || is_too_deep(bytes)) continue;
    Json line = Json::parse(bytes, nullptr, false);
    if (!line.is_object()) continue;
    if (field(line, "t").is_number()) {
      if (is_minute(line) || field(line, "text").is_string()) {
        lines.timed.push_back(std::move(line));
      }
    } else if (field(line, "asked").is_number()) {
      finish();
      lines.asked = std::move(line);
    } else if (field(line, "now").is_number()) {
      if (!lines.head.is_null() || !lines.timed.empty()) finish();
      lines.head = std::move(line);
    }
  }
  finish();
  for (Record& record : records) {
    for (Minute& minute : record.minutes) {
      if (minute.is_open && &minute != &record.minutes.back()) subtract_moved(minute, records);
    }
  }
  return records;
}

int64_t end_of(const std::vector<Record>& records) {
  int64_t end_ms = 0;
  for (const Record& record : records) end_ms = std::max(end_ms, record.until_ms);
  return end_ms;
}

}  // namespace topod::ctl::doctor
