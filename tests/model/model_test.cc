// A few steps of the exhaustive search, so that the model itself does not go blind.
#include <gtest/gtest.h>

#include <string>

#include "tests/model/founding.h"
#include "tests/model/options.h"
#include "tests/model/search.h"

namespace topod::model {
namespace {

class Model : public testing::Test {
 protected:
  Model() {
    options = {};
    options.bits = 20;
  }
  ~Model() override { options = {}; }
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  // What is found with this rule switched off.
  static std::string without(const char* rule) {
    EXPECT_TRUE(set_option(std::string("no-") + rule));
    const char* wrong = search();
    return wrong != nullptr ? wrong : "";
  }
};

TEST_F(Model, FindsThatOnlyTheNewestConfigurationIsAsked) { EXPECT_NE(without("r1"), ""); }
TEST_F(Model, FindsThatAChangeIsInForceTooLate) { EXPECT_NE(without("r2"), ""); }
TEST_F(Model, FindsThatAWipedDirectoryVotes) { EXPECT_NE(without("r6"), ""); }
TEST_F(Model, FindsThatABetterHistoryIsCutTooEarly) { EXPECT_NE(without("r8cut"), ""); }
TEST_F(Model, FindsThatAFounderBelievesToBeAlone) { EXPECT_NE(without("r12"), ""); }
TEST_F(Model, FindsThatANewcomerFollowsWhoHasLeft) { EXPECT_NE(without("r16"), ""); }

TEST_F(Model, FindsNothingWrongInTheFirstStepsWithAllRules) {
  options.bits = 16;  // the table is full after six steps
  EXPECT_EQ(search(), nullptr);
}

TEST_F(Model, FindsNoSecondTreeAndNoEmptyOneWithAllRules) {
  EXPECT_EQ(search_foundings(), nullptr);
}

TEST_F(Model, FindsOneWithoutAnyRuleOfFounding) {
  for (const char* rule :
       {"r11", "r13", "r13all", "r13called", "r13key", "r17", "r18", "r18start"}) {
    options = {};
    ASSERT_TRUE(set_option(std::string("no-") + rule));
    EXPECT_NE(search_foundings(), nullptr) << rule;
  }
}

TEST_F(Model, KnowsItsOptions) {
  EXPECT_TRUE(set_option("voters=3"));
  EXPECT_EQ(options.voters, 3);
  for (const char* wrong : {"r99", "no-r99", "voters=", "voters=3x", "no-r1=1", "", "no-"}) {
    EXPECT_FALSE(set_option(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace topod::model
