#include "server/loop/reloader.h"

#include <chrono>
#include <utility>

#include <asio/post.hpp>

namespace topod::loop {

namespace {
constexpr auto kReloadPeriod = std::chrono::seconds(10);
}  // namespace

Reloader::Reloader(asio::io_context& loop, const char* thread_name)
    : loop_(loop), worker_(thread_name) {
  worker_.every(kReloadPeriod, [this] { reload_changed(); });
}

void Reloader::add(Source source) {
  worker_.post([this, added = std::move(source)] { entries_.push_back({added, std::nullopt}); });
}

void Reloader::check(bool is_forced) {
  for (auto& [source, error] : entries_) {
    // The marks are taken first, so that a change during the load causes another load.
    config::FileMarks marks = source.marks;
    for (auto& [path, mark] : marks) mark = config::mark_of(path);
    const bool is_changed = error || marks != source.marks || source.is_due();
    if (!is_changed && !is_forced) continue;
    if (Result<Apply> loaded = source.load()) {
      source.marks = std::move(marks);
      error.reset();
      asio::post(loop_, [apply = std::move(*loaded), is_changed] { apply(is_changed); });
    } else if (error != loaded.error().text()) {
      error = loaded.error().text();
      asio::post(loop_, [failed = source.failed, why = *error] { failed(why); });
    }
  }
}

}  // namespace topod::loop
