#include "server/audit/audit_log.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/system/logging.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::audit {
namespace {

using config::AuditFormat;
using testing::HasSubstr;

std::vector<replica::AuditEvent> one_delete(const std::string& path) {
  std::vector<replica::AuditEvent> records(1);
  records[0].items = {{OpCode::kDelete, path, {}, {}}};
  return records;
}

std::string content(const std::string& path) {
  std::ifstream in(path);
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

TEST(AuditLog, WhatWaitsIsWrittenBeforeItEnds) {
  const storage::TemporaryFolder folder;
  const std::string path = folder / "audit.log";
  {
    const auto log = AuditLog::open(path, AuditFormat::kZooKeeper, ServerId(1));
    ASSERT_TRUE(log) << log.error().text();
    (*log)->note_server("serverStart", 0);
    for (int i = 0; i < 1000; ++i) {
      auto records = one_delete("/" + std::to_string(i));
      (*log)->audited(records, 0);
      EXPECT_TRUE(records.empty());
    }
    (*log)->note_server("serverStop", 0);
  }
  const std::string text = content(path);
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 1002);
  EXPECT_THAT(text, HasSubstr("znode=/999\t"));
  EXPECT_EQ(std::filesystem::status(path).permissions() & std::filesystem::perms::others_all,
            std::filesystem::perms::none);
}

TEST(AuditLog, LimitsTheRefusalsOfEachClientInEachMinute) {
  const storage::TemporaryFolder folder;
  const std::string path = folder / "audit.log";
  {
    const auto log = AuditLog::open(path, AuditFormat::kZooKeeper, ServerId(1));
    ASSERT_TRUE(log) << log.error().text();
    const auto refuse = [&](const std::string& name, int64_t wall_ms) {
      auto records = one_delete("/a");
      records[0].kind = replica::AuditEvent::Kind::kRefusal;
      records[0].ids = {{"ip", "10.0.0.1"}, {"x509", name}};
      (*log)->audited(records, wall_ms);
    };
    for (int i = 0; i < 1'000; ++i) refuse("CN=flood", i);
    refuse("CN=other", 59'999);
    refuse("CN=flood", 60'000);
  }
  const std::string text = content(path);
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 102);
  EXPECT_THAT(text, HasSubstr("CN=other"));
}

TEST(AuditLog, AFileThatWasMovedAwayIsFollowedByANewOne) {
  const storage::TemporaryFolder folder;
  const std::string path = folder / "audit.log";
  std::filesystem::path old = path + ".1";
  for (int run = 0; run < 2; ++run) {
    const auto log = AuditLog::open(path, AuditFormat::kJson, ServerId(1));
    ASSERT_TRUE(log) << log.error().text();
    if (run == 1) std::filesystem::rename(path, old);
    auto records = one_delete("/" + std::to_string(run));
    (*log)->audited(records, 0);
  }
  EXPECT_THAT(content(old), HasSubstr("\"/0\""));
  EXPECT_THAT(content(path), HasSubstr("\"/1\""));
}

TEST(AuditLog, WhatIsLeftOutIsTold) {
  const storage::TemporaryFolder folder;
  std::stringstream told;
  system::start_logging(system::LogLevel::kWarn, &told);
  {
    const auto log = AuditLog::open(folder / "audit.log", AuditFormat::kJson, ServerId(1));
    ASSERT_TRUE(log) << log.error().text();
    std::vector<replica::AuditEvent> too_many(100'007);
    (*log)->audited(too_many, 0);
  }
  system::start_logging(system::LogLevel::kError);
  EXPECT_THAT(told.str(), HasSubstr("some changes are missing from the audit log missing=7"));
}

TEST(AuditLog, APlaceThatCannotBeWrittenIsNamed) {
  const auto log = AuditLog::open("/none/audit.log", AuditFormat::kJson, ServerId(1));
  ASSERT_FALSE(log);
  EXPECT_THAT(log.error().text(), HasSubstr("auditFile: /none/audit.log: No such file"));
}

}  // namespace
}  // namespace topod::audit
