// Copies the lines of the log into the record, as long as it exists. Anybody who may ask `past`
// reads them, so the paths of znodes are cut. No flood may push yesterday out, so only some lines
// of each sentence are kept in a minute, then their number.
//
// Any thread. There is one at a time, made before the other threads and destroyed after them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "server/record/recorder_store.h"
#include "server/system/clock.h"
#include "server/system/logging.h"

namespace topod::record {

class LogCopy final : public system::LogReader {
 public:
  static constexpr uint64_t kLinesPerSentence = 3;
  // Doctor judges by those, and an election has several.
  static constexpr uint64_t kEventsPerSentence = 20;
  // Of all that are no events: some sentences differ each time.
  static constexpr size_t kBytesPerMinute = 4'096;

  // `path_depth`: so many components of a znode's path are kept.
  LogCopy(RecorderStore& record, const system::Clock& clock, int path_depth);
  ~LogCopy() override;
  LogCopy(const LogCopy&) = delete;
  LogCopy& operator=(const LogCopy&) = delete;

  void logged(const system::LogLine& line) override;
  // Tells how many were left out, and counts anew.
  void end_minute();

 private:
  struct Sentence {
    uint64_t kept = 0;
    uint64_t left_out = 0;
    std::string last = {};  // of those left out
  };
  [[nodiscard]] Json json_of(const system::LogLine& line) const;

  RecorderStore& record_;
  const system::Clock& clock_;
  const int path_depth_;
  std::mutex mutex_;
  std::map<std::string, Sentence> sentences_;
  size_t bytes_ = 0;
};

}  // namespace topod::record
