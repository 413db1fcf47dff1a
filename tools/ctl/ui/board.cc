#include "tools/ctl/ui/board.h"

#include <algorithm>
#include <vector>

#include "tools/ctl/base/text.h"

namespace topod::ctl::ui {

namespace {

// Names and values are whatever clients wrote: what is no UTF-8 is replaced.
std::string one_line(const Json& message) {
  return message.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string event_of(const std::string& line) { return "data: " + line + "\n\n"; }

}  // namespace

void Board::put(const std::string& name, const Json& message, For whom) {
  std::string text = one_line(message);
  {
    const std::scoped_lock guard(mutex_);
    Message& place = messages_[name];
    if (place.text == text) return;
    place = {std::move(text), ++last_, whom};
  }
  changed_.notify_all();
}

void Board::remove(const std::string& name) {
  const std::scoped_lock guard(mutex_);
  messages_.erase(name);
}

std::optional<std::string> Board::next(Follower& follower, std::chrono::milliseconds wait) {
  std::unique_lock guard(mutex_);
  const auto is_over = [&] { return is_closed_ || follower.is_sent_away_; };
  changed_.wait_for(guard, wait, [&] { return is_over() || follower.seen_ < last_; });
  if (is_over()) return std::nullopt;
  std::vector<const Message*> news;
  for (const auto& [name, message] : messages_) {
    const bool is_for_him = message.whom == For::kEverybody || follower.seen_ == 0;
    if (is_for_him && message.number > follower.seen_) news.push_back(&message);
  }
  std::sort(news.begin(), news.end(),
            [](const Message* a, const Message* b) { return a->number < b->number; });
  follower.seen_ = last_;
  std::string text;
  for (const Message* message : news) text += event_of(message->text);
  if (text.empty()) text = event_of(one_line({{"type", "beat"}, {"now", wall_ms()}}));
  return text;
}

void Board::send_away(Follower& follower) {
  {
    const std::scoped_lock guard(mutex_);
    follower.is_sent_away_ = true;
  }
  changed_.notify_all();
}

void Board::close() {
  {
    const std::scoped_lock guard(mutex_);
    is_closed_ = true;
  }
  changed_.notify_all();
}

}  // namespace topod::ctl::ui
