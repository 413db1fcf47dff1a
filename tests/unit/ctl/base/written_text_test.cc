#include "tools/ctl/base/written_text.h"

#include <gmock/gmock.h>

#include "tools/ctl/cli/config_file.h"

namespace topod::ctl {
namespace {

using testing::HasSubstr;

constexpr const char* kMark = "\xEF\xBB\xBF";

TEST(WrittenText, WhatWindowsSavesIsReadAsMeant) {
  const auto config =
      parse_config_file(std::string(kMark) + "default = a\r\n[a]\r\nservers=b:1", "f");
  ASSERT_TRUE(config) << config.error().what;
  EXPECT_EQ(config->contexts.at("a").servers, "b:1");
  const auto credentials = parse_auth_file(std::string(kMark) + "digest:ops:secret\r\n", "f");
  ASSERT_TRUE(credentials) << credentials.error().what;
  EXPECT_EQ(credentials->at(0).scheme, "digest");
  EXPECT_EQ(credentials->at(0).secret, "ops:secret");
  const auto json = written_json(std::string(kMark) + "{\"a\":\r\n1}", "f");
  ASSERT_TRUE(json) << json.error().what;
  EXPECT_EQ(json->dump(), "{\"a\":1}");
  const auto wide = written_json(std::string("\xFF\xFE[\0]\0", 6), "f");
  ASSERT_TRUE(wide) << wide.error().what;
  EXPECT_EQ(wide->dump(), "[]");
}

TEST(WrittenText, AnotherEncodingIsNamedWithItsFile) {
  const std::string wide("[\0", 2);
  EXPECT_EQ(parse_config_file(wide, "f").error().what,
            "f: it is saved as UTF-16: save it as UTF-8");
  EXPECT_EQ(written_json(wide, "f").error().code, ExitCode::kUsage);
}

TEST(WrittenText, WhereJsonCannotBeReadIsNamed) {
  const auto json = written_json("{\n  \"a\": 1,\n  \"b\" \"c\"\n}", "export.json");
  ASSERT_FALSE(json);
  EXPECT_EQ(json.error().code, ExitCode::kUsage);
  EXPECT_THAT(json.error().what, HasSubstr("export.json is not valid JSON: "));
  EXPECT_THAT(json.error().what, HasSubstr("line 3, column 9"));
}

}  // namespace
}  // namespace topod::ctl
