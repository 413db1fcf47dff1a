// What the page asks of the past of an ensemble. The servers are asked each time: they have the
// record. Blocking; any thread.
#pragma once

#include <string>
#include <string_view>

#include "tools/ctl/ui/toposphere_monitor.h"

namespace topod::ctl::ui {

// "past": the causes of the last hour, or with `day` those of the day that begins then, and its
// stats. "top": the clients of the minute of `at`. "record": the download.
[[nodiscard]] bool is_about_past(std::string_view question);
[[nodiscard]] Result<std::string> answer_of_past(std::string_view question, std::string_view query,
                                                 const ToposphereMonitor& watch);

}  // namespace topod::ctl::ui
