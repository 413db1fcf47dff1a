// Where a command writes: its results go to standard output, and its warnings and progress to
// standard error.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "tools/ctl/base/output.h"

namespace topod::ctl {

class Console : public Output {
 public:
  using Progress = std::function<void(const std::string&)>;
  // If `progress` is set, it gets the lines of progress in place of the terminal.
  explicit Console(const Output& output, Progress progress = {})
      : Output(output), progress_(std::move(progress)) {}

  void warn(const std::string& what) const;
  // Replaces the line of progress on a terminal. An empty text removes that line.
  void show_progress(const std::string& text) const;

 private:
  Progress progress_;
};

}  // namespace topod::ctl
