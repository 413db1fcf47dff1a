#include "tools/ctl/data/lockout.h"

#include <gmock/gmock.h>

#include "tools/ctl/nodes/value.h"

namespace topod::ctl {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

const char* const kHash = "xQJmxLMiHGwaqBvst5y6rkB6HQs=";

Acls list(const std::vector<std::string>& entries) { return parse_typed_acls(entries).value(); }

class Lockout : public testing::Test {
 protected:
  std::string cost(const std::vector<std::string>& becomes) const {
    return lockout(list({"world:anyone:cdrwa"}), list(becomes), ids_);
  }

  std::vector<state::AuthId> ids_ = ids_of({{"ip", "10.0.0.1"}, {"digest", "alice"}}, {"bob"});
};

TEST_F(Lockout, IsToldWhateverTheScheme) {
  for (const char* other : {"x509:CN=ops:cdrwa", "sasl:carol:cdrwa", "ip:10.0.0.2:cdrwa"}) {
    EXPECT_THAT(cost({other, "world:anyone:r"}),
                HasSubstr("you (ip:10.0.0.1, digest:alice, digest:bob) cannot change it again"));
  }
  EXPECT_THAT(cost({"digest:carol:" + std::string(kHash) + ":cdrwa"}), HasSubstr("cannot change"));
  EXPECT_THAT(cost({"world:anyone:cdrw"}), HasSubstr("only the superuser"));
}

TEST_F(Lockout, IsNoneForWhoIsInTheList) {
  for (const std::string own : {"ip:10.0.0.0/8:a", "auth::a", "world:anyone:a"}) {
    EXPECT_THAT(cost({own}), IsEmpty()) << own;
  }
  for (const char* user : {"alice", "bob"}) {
    EXPECT_THAT(cost({"digest:" + std::string(user) + ":" + kHash + ":a"}), IsEmpty()) << user;
  }
  ids_.push_back({"super", ""});
  EXPECT_THAT(cost({"world:anyone:r"}), IsEmpty());
}

TEST_F(Lockout, IsNoneForWhoCouldNotChangeTheListBefore) {
  EXPECT_THAT(lockout(list({"sasl:carol:a"}), list({"sasl:dave:a"}), ids_), IsEmpty());
}

TEST_F(Lockout, IsToldWhoeverWroteTheListBefore) {
  ids_.push_back({"x509", "CN=ops,O=Shop"});
  const Acls was = {{kPermAdmin, "x509", "O = Shop, CN = ops"}};
  EXPECT_THAT(lockout(was, list({"sasl:dave:a"}), ids_), HasSubstr("cannot change it again"));
}

TEST(TypedSubjects, AreInTheListAsServersHaveThem) {
  const auto text = [](const char* entry) { return acls_json(list({entry})).dump(); };
  EXPECT_EQ(text("x509:CN=ops,O=Shop:r"), R"(["x509:CN=ops,O=Shop:r"])");
  EXPECT_EQ(text("x509:/O=Shop/CN=ops:r"), R"(["x509:CN=ops,O=Shop:r"])");
  EXPECT_EQ(text("x509:O = Shop, CN = ops:r"),
            R"(["x509:O=Shop,CN=ops:r","x509:CN=ops,O=Shop:r"])");
  EXPECT_EQ(text("x509:URI:spiffe://shop/ops:r"), R"(["x509:URI:spiffe://shop/ops:r"])");
}

}  // namespace
}  // namespace topod::ctl
