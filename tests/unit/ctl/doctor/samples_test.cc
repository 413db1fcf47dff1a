// What doctor makes of the records of real servers, which tests/clients/incidents has kept. The
// first line of each says what was done to them.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <string>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/doctor/diagnosis.h"

namespace topod::ctl::doctor {
namespace {

std::vector<std::string> names_of(const std::vector<Record>& records) {
  const int64_t end_ms = end_of(records);
  std::vector<std::string> names;
  for (Finding& finding : diagnose(records, {}, {end_ms - kRecentMs, end_ms}, false)) {
    if (finding.severity == Finding::Severity::kGood || finding.id() == "record.short") continue;
    std::sort(finding.servers.begin(), finding.servers.end());
    std::string whom;
    for (const int64_t server : finding.servers) {
      whom += (whom.empty() ? " " : ",") + std::to_string(server);
    }
    if (!finding.client.empty()) whom = " " + finding.client;
    names.push_back(std::string(finding.id()) + whom);
  }
  std::sort(names.begin(), names.end());
  return names;
}

std::string with_clock_ahead(const std::string& text, int64_t server) {
  std::string moved;
  bool is_its = false;
  for (const std::string& bytes : split<std::string>(trimmed(text), '\n')) {
    Json line = Json::parse(bytes);
    if (line.contains("asked")) is_its = line["server"] == server;
    for (const char* key : {"t", "now", "since"}) {
      if (is_its && line.contains(key)) line[key] = line[key].get<int64_t>() + 95'000;
    }
    moved += line.dump() + "\n";
  }
  return moved;
}

TEST(Samples, EachGivesItsCausesAlsoWithOneClockAhead) {
  size_t samples = 0;
  for (const auto& file : std::filesystem::directory_iterator(PAST_SAMPLES)) {
    SCOPED_TRACE(file.path());
    const std::string text = read_file(file.path()).value();
    const Json causes = Json::parse(text.substr(0, text.find('\n')))["causes"];
    for (const int64_t ahead : {0, 1, 2, 3}) {
      EXPECT_EQ(Json(names_of(read_records(with_clock_ahead(text, ahead)))).dump(), causes.dump())
          << "with the clock of server " << ahead;
    }
    ++samples;
  }
  EXPECT_GE(samples, 20U);
}

}  // namespace
}  // namespace topod::ctl::doctor
