#include "server/record/recorder_store.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include <nlohmann/json.hpp>

#include "server/system/logging.h"

namespace topod::record {

namespace {

// Takes the key and the whole part of its number from the front.
std::optional<int64_t> take_number(std::string_view& text, std::string_view key) {
  // No sum of such numbers overflows, whoever has written them.
  constexpr int64_t kNumberMax = int64_t{1} << 50;
  if (!text.starts_with(key)) return std::nullopt;
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin() + key.size(), text.end(), number);
  if (error != std::errc() || number < 0 || number > kNumberMax) return std::nullopt;
  text = {end, text.end()};
  return number;
}

}  // namespace

std::string line_of(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

// By its two ends alone: to parse megabytes would hold up each start. After a power cut there may
// be zeros in the place of what was not on the disk.
std::optional<RecorderStore::Line> RecorderStore::parse(std::string text) {
  std::string_view rest = text;
  const auto begin_ms = take_number(rest, R"({"t":)");
  if (!begin_ms || !rest.ends_with("}\n") || rest.find('\0') != std::string_view::npos) {
    return std::nullopt;
  }
  const auto seconds = take_number(rest, R"(,"s":)");
  const int64_t lasts_s = seconds.value_or(0) + (rest.starts_with('.') ? 1 : 0);
  return Line{*begin_ms, *begin_ms + lasts_s * 1'000, std::move(text)};
}

void RecorderStore::open(const std::string& data_dir) {
  if (file_) return;
  const std::string tail = read_tail(files_, data_dir, kMemoryBytes);
  const std::lock_guard lock(mutex_);
  std::deque<Line> early = std::exchange(lines_, {});
  bytes_ = 0;
  for (size_t begin = 0, end = 0; (end = tail.find('\n', begin)) != std::string::npos;) {
    begin = tail.find_first_not_of(' ', begin);
    keep(tail.substr(begin, end + 1 - begin));
    begin = end + 1;
  }
  written_ = added_;
  for (Line& line : early) keep(std::move(line.text));
  file_.emplace(files_, data_dir);
  if (added_ > 0 || !unfinished_.empty()) schedule_write();
}

void RecorderStore::keep(std::string text) {
  std::optional<Line> line = parse(std::move(text));
  if (!line) return;
  line->text.shrink_to_fit();
  bytes_ += line->text.size();
  lines_.push_back(std::move(*line));
  ++added_;
  for (; bytes_ > kMemoryBytes; lines_.pop_front()) bytes_ -= lines_.front().text.size();
}

void RecorderStore::add(std::string line) {
  const std::lock_guard lock(mutex_);
  keep(std::move(line));
  schedule_write();
}

void RecorderStore::set_minute(std::string line, bool is_whole) {
  const std::lock_guard lock(mutex_);
  if (is_whole) keep(std::exchange(line, {}));
  unfinished_ = std::move(line);
  schedule_write();
}

void RecorderStore::shift(int64_t ms) {
  const std::lock_guard lock(mutex_);
  for (Line& line : lines_) {
    line.begin_ms += ms;
    line.end_ms += ms;
  }
}

void RecorderStore::flush(std::chrono::milliseconds patience) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, patience, [this] { return !is_write_scheduled_ && !is_writing_; });
}

void RecorderStore::append_since(int64_t wall_ms, std::string& text) const {
  const std::lock_guard lock(mutex_);
  for (const Line& line : lines_) {
    if (line.end_ms >= wall_ms) text += line.text;
  }
  text += unfinished_;
}

std::optional<int64_t> RecorderStore::begin_ms() const {
  const std::lock_guard lock(mutex_);
  if (lines_.empty()) return std::nullopt;
  return lines_.front().begin_ms;
}

void RecorderStore::schedule_write() {
  if (file_ && !std::exchange(is_write_scheduled_, true)) worker_.post([this] { write(); });
}

// After a failure, the next write includes the same lines again. It is only seconds away.
void RecorderStore::write() {
  std::unique_lock lock(mutex_);
  is_write_scheduled_ = false;
  const uint64_t last = added_;
  std::string lines;
  const size_t count = std::min<uint64_t>(last - written_, lines_.size());
  for (size_t at = lines_.size() - count; at < lines_.size(); ++at) lines += lines_[at].text;
  const std::string unfinished = unfinished_;
  is_writing_ = true;
  lock.unlock();
  const Result<> done = file_->write(std::move(lines), unfinished);
  // Where another process has it, this one is about to say that it does not start.
  if (!std::exchange(has_failed_, !done) && !done && done.error().code != EWOULDBLOCK) {
    system::log_info("record",
                     "cannot write the flight recorder's file; its data stays in memory until it "
                     "can be written",
                     {{"why", done.error().what}});
  }
  lock.lock();
  if (done) written_ = last;
  is_writing_ = false;
  changed_.notify_all();
}

}  // namespace topod::record
