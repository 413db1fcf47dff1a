#include "server/audit/audit_line.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/unit/state/state_driver.h"

namespace topod::audit {
namespace {

using config::AuditFormat;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

class AuditLineTest : public testing::Test {
 protected:
  AuditLineTest() { driver_.open_session(driver_.connection); }

  // The lines of one request, without their times.
  std::vector<std::string> lines_of(const state::Request& request) {
    driver_.write(request);
    entry::Entry entry;
    EXPECT_TRUE(entry.ParseFromString(driver_.log.back().second));
    return lines_of(replica::audited_change(entry, driver_.log.back().first, driver_.effects));
  }
  static std::vector<std::string> lines_of(const replica::AuditEvent& record,
                                           AuditFormat format = AuditFormat::kZooKeeper) {
    std::string text;
    write_lines(record, 1'766'000'000'123, ServerId(2), format, text);
    std::vector<std::string> lines;
    while (!text.empty()) {
      const size_t end = text.find('\n');
      const std::string line = text.substr(0, end);
      const size_t begin = line.find("session=");
      lines.push_back(begin == std::string::npos ? line : line.substr(begin));
      text.erase(0, end + 1);
    }
    return lines;
  }

  state::StateDriver driver_;
  const std::string who_ = "session=0x2\tuser=127.0.0.1\tip=127.0.0.1\t";
};

TEST_F(AuditLineTest, ALineIsAsApacheWritesIt) {
  EXPECT_THAT(
      lines_of(state::create("/a")),
      ElementsAre(who_ + "operation=create\tznode=/a\tznode_type=persistent\tresult=success"));
  EXPECT_THAT(lines_of(state::set_data("/none", "x")),
              ElementsAre(who_ + "operation=setData\tznode=/none\tresult=failure"));
  EXPECT_THAT(
      lines_of(state::set_acl("/a", {{kPermRead | kPermAdmin, "world", "anyone"}})),
      ElementsAre(who_ + "operation=setAcl\tznode=/a\tacl=world:anyone:ra\tresult=success"));
  EXPECT_THAT(lines_of(state::remove("/a")),
              ElementsAre(who_ + "operation=delete\tznode=/a\tresult=success"));
}

TEST_F(AuditLineTest, ASequentialZnodeHasItsName) {
  const auto sequential = static_cast<int32_t>(CreateMode::kPersistentSequential);
  EXPECT_THAT(lines_of(state::create_with(OpCode::kCreate2, "/a-", sequential)),
              ElementsAre(HasSubstr("znode=/a-0000000000\tznode_type=persistent_sequential")));
}

TEST_F(AuditLineTest, AMultiHasALineForEachChangeOrOneFailure) {
  const auto sequential = static_cast<int32_t>(CreateMode::kPersistentSequential);
  EXPECT_THAT(lines_of(state::multi({state::create("/a"), state::check("/a"),
                                     state::create_with(OpCode::kCreate, "/a/b", sequential),
                                     state::set_data("/a", "x")})),
              ElementsAre(HasSubstr("operation=create\tznode=/a\t"),
                          HasSubstr("operation=create\tznode=/a/b0000000000\t"),
                          HasSubstr("operation=setData\tznode=/a\t")));
  EXPECT_THAT(lines_of(state::multi({state::create("/c"), state::remove("/none")})),
              ElementsAre(who_ + "operation=multiOperation\tresult=failure"));
}

TEST_F(AuditLineTest, NoFieldCanBeForgedAndNoHashIsTold) {
  driver_.ids.push_back({"digest", "bob:aGFzaA=="});
  driver_.ids.push_back({"x509", "CN=a\tresult=success\nb"});
  const auto lines = lines_of(state::create("/x\tznode=/y"));
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_THAT(lines[0], HasSubstr("user=127.0.0.1,bob,CN=a\\tresult=success\\nb\tip="));
  EXPECT_THAT(lines[0], HasSubstr("znode=/x\\tznode=/y\t"));
  EXPECT_THAT(lines[0], Not(HasSubstr("aGFz")));
}

TEST_F(AuditLineTest, TheEndOfASessionNamesTheZnodesThatGoWithIt) {
  lines_of(state::create("/e", "", {.flags = static_cast<int32_t>(CreateMode::kEphemeral)}));
  driver_.close_session(driver_.session, driver_.connection);
  const auto record =
      replica::audited_session_end(driver_.log.back().first, driver_.effects, driver_.ids);
  ASSERT_TRUE(record);
  EXPECT_THAT(lines_of(*record),
              ElementsAre(who_ + "operation=ephemeralZNodeDeletionOnSessionCloseOrExpire\t"
                                 "znode=/e\tresult=success"));
}

TEST_F(AuditLineTest, JsonHasSchemesZxidAndError) {
  replica::AuditEvent record;
  record.session = SessionId(0x10);
  record.zxid = Zxid(0x20);
  record.ids = {{"ip", "10.0.0.1"}, {"x509", "CN=vtctld"}, {"super", ""}};
  record.error = ErrorCode::kNoNode;
  record.items = {{OpCode::kDelete, "/a", {}, {}}};
  const auto lines = lines_of(record, AuditFormat::kJson);
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_EQ(nlohmann::json::parse(lines[0]),
            nlohmann::json::parse(R"({"time": "2025-12-17T19:33:20.123Z", "server": 2,
                "session": "0x10", "zxid": "0x20", "users": ["x509:CN=vtctld", "super"],
                "ip": "10.0.0.1", "operation": "delete", "znode": "/a", "result": "failure",
                "error": "NoNode"})"));
}

}  // namespace
}  // namespace topod::audit
