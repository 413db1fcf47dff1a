// Everything that doctor can say, in one table: for the terminal and for the page. Pure,
// except that advice names kubectl in place of systemd if KUBERNETES_SERVICE_HOST is set.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/cli/finding.h"
#include "tools/ctl/doctor/impacts.h"

namespace topod::ctl {
struct MemberReport;
}

namespace topod::ctl::doctor {

struct Cause {
  // The id, and behind a slash which of its wordings this is.
  std::string_view key;
  Finding::Severity severity;
  // {NAME} is that one of a finding's numbers; as a time if it ends in Ms, as a size in Bytes.
  std::string_view sentence;
  std::string_view advice = {};
  std::string_view explains = {};  // ids, with blanks between them
};

// What explains stands before what it explains.
[[nodiscard]] std::span<const Cause> all_causes();
// There must be one.
[[nodiscard]] const Cause& cause_of(std::string_view key);
[[nodiscard]] bool explains(const Cause& cause, std::string_view id);

// With the severity, sentence and advice of that row.
[[nodiscard]] Finding finding_of(std::string_view key, std::string where,
                                 Json numbers = Json::object());

// What doctor has found so far.
class Findings {
 protected:
  // What they return is good until the next one is added.
  Finding& add(std::string_view key, std::string where, Json numbers = Json::object());
  Finding& add(std::string_view key, const MemberReport& member, Json numbers = Json::object());

  std::vector<Finding> findings_;
};

}  // namespace topod::ctl::doctor
