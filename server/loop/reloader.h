// Reloads files when they change. A worker checks and reads them every ten seconds, because a disk
// may hang, and the event loop applies the result. A failed load is retried at every check.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "server/config/text_file.h"

namespace topod::loop {

class Reloader {
 public:
  // Runs on the loop. `is_changed` is false if `reload_all` was the only reason for the load.
  using Apply = std::function<void(bool is_changed)>;
  struct Source {
    // The files to watch. Their marks must be taken before the owner first reads them.
    config::FileMarks marks = {};
    // Runs on the worker, and can demand a load although no file has changed.
    std::function<bool()> is_due = [] { return false; };
    // Runs on the worker. Whatever it uses must outlive the Reloader.
    std::function<Result<Apply>()> load;
    // Runs on the loop, but not while the same error repeats. Required if `load` can fail.
    std::function<void(const std::string& why)> failed = {};
  };

  Reloader(asio::io_context& loop, const char* thread_name);

  void add(Source source);
  // Runs the periodic check now.
  void reload_changed() {
    worker_.post([this] { check(false); });
  }
  // Loads every source regardless of its marks, as SIGHUP demands.
  void reload_all() {
    worker_.post([this] { check(true); });
  }

 private:
  struct Entry {
    Source source;
    std::optional<std::string> error;  // of the last load
  };

  void check(bool is_forced);

  asio::io_context& loop_;
  std::vector<Entry> entries_;  // used only by the worker
  Worker worker_;
};

}  // namespace topod::loop
