#include "server/record/log_copy.h"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "proto/base/path_prefix.h"

namespace topod::record {

namespace {

using system::Event;

constexpr size_t kTextBytesMax = 400;
// A fatal error ends the process next. A disk that hangs must not keep it from that.
constexpr auto kFatalPatience = std::chrono::milliseconds(100);

// Programs go by these: they never change.
std::string_view id_of(Event event) {
  switch (event) {
    case Event::kNone: break;
    case Event::kStart: return "start";
    case Event::kStartFailed: return "start.failed";
    case Event::kStop: return "stop";
    case Event::kFatal: return "fatal";
    case Event::kLeading: return "leading";
    case Event::kFollowing: return "following";
    case Event::kLooking: return "looking";
    case Event::kLeaderSuspected: return "leader.suspected";
    case Event::kOutageBegan: return "outage.began";
    case Event::kOutageEnded: return "outage.ended";
    case Event::kLinkMade: return "link.made";
    case Event::kLinkLost: return "link.lost";
    case Event::kMemberRefused: return "member.refused";
    case Event::kFlushSlow: return "flush.slow";
    case Event::kDiskFull: return "disk.full";
    case Event::kDiskSpace: return "disk.space";
    case Event::kMemoryFull: return "memory.full";
    case Event::kMemoryFree: return "memory.free";
    case Event::kDamage: return "damage";
    case Event::kDiverged: return "diverged";
    case Event::kCertificateExpires: return "certificate.ends";
    case Event::kKeysRenewed: return "keys.renewed";
    case Event::kConfigRead: return "config.read";
    case Event::kMembersChanged: return "members.changed";
    case Event::kClockJumped: return "clock.jumped";
    case Event::kPaused: return "paused";
    case Event::kLoopBusy: return "loop.busy";
  }
  return {};
}

std::string_view recorded_text(const system::LogField& field, int path_depth) {
  const std::string_view text = std::string_view(field.value).substr(0, kTextBytesMax);
  return field.is_znode ? first_components(text, path_depth) : text;
}

}  // namespace

LogCopy::LogCopy(RecorderStore& record, const system::Clock& clock, int path_depth)
    : record_(record), clock_(clock), path_depth_(path_depth) {
  system::set_log_reader(this);
}

LogCopy::~LogCopy() {
  system::set_log_reader(nullptr);
  end_minute();
}

Json LogCopy::json_of(const system::LogLine& line) const {
  Json json = {{"t", clock_.now().wall_ms}, {"severity", name_of(line.level)}, {"part", line.part}};
  if (line.event != Event::kNone) json["event"] = id_of(line.event);
  json["text"] = line.sentence.substr(0, kTextBytesMax);
  for (const system::LogFields& fields : {line.fields, line.codes}) {
    for (const system::LogField& field : fields) {
      if (field.value.empty()) continue;
      Json value = field.is_text ? Json() : Json::parse(field.value, nullptr, false);
      if (!value.is_number() && !value.is_boolean()) value = recorded_text(field, path_depth_);
      json.emplace(std::string(field.key), std::move(value));
    }
  }
  return json;
}

void LogCopy::logged(const system::LogLine& line) {
  const bool is_event = line.event != Event::kNone;
  // A link that comes and goes must not hide the loss of another.
  std::string key(line.sentence);
  for (const system::LogField& code : line.codes) key += " " + code.value;
  {
    const std::lock_guard lock(mutex_);
    const bool has_room = is_event || bytes_ < kBytesPerMinute;
    Sentence& sentence = sentences_[has_room || sentences_.contains(key) ? key : ""];
    std::string text = line_of(json_of(line));
    if (!has_room || sentence.kept == (is_event ? kEventsPerSentence : kLinesPerSentence)) {
      ++sentence.left_out;
      sentence.last = std::move(text);
      return;
    }
    ++sentence.kept;
    if (!is_event) bytes_ += text.size();
    record_.add(std::move(text));
  }
  if (line.event == Event::kFatal) record_.flush(kFatalPatience);
}

// The last of each stands for the others: it tells how things were left.
void LogCopy::end_minute() {
  const std::lock_guard lock(mutex_);
  for (auto& [key, sentence] : std::exchange(sentences_, {})) {
    if (sentence.left_out == 0) continue;
    Json last = Json::parse(sentence.last);
    last["more"] = sentence.left_out;
    record_.add(line_of(last));
  }
  bytes_ = 0;
}

}  // namespace topod::record
