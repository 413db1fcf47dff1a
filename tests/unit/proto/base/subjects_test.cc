#include "proto/base/subjects.h"

#include <gmock/gmock.h>

namespace topod {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::StartsWith;

TEST(Subjects, IsReadFromBothEnds) {
  const std::string ours = "CN=ops,O=Shop,C=CH";
  const std::string other = "C=CH,O=Shop,CN=ops";
  for (const char* text : {"CN=ops,O=Shop,C=CH", "CN=ops, O=Shop, C=CH",
                           " cn = ops ; o=Shop ; c=CH ", "CN=\"ops\",O=Shop,C=CH"}) {
    EXPECT_THAT(subjects_meant_by(text), ElementsAre(ours, other)) << text;
  }
  // As openssl 3 prints it.
  EXPECT_THAT(subjects_meant_by("C = CH, O = Shop, CN = ops"), ElementsAre(other, ours));
  EXPECT_THAT(subjects_meant_by("CN=ops"), ElementsAre("CN=ops"));
}

TEST(Subjects, WithSlashesCanBeReadInOneWay) {
  EXPECT_THAT(subjects_meant_by("/C=CH/O=Shop/CN=ops"), ElementsAre("CN=ops,O=Shop,C=CH"));
  EXPECT_THAT(subjects_meant_by("/O=a/b, c+d/CN=http/h.example.com"),
              ElementsAre("CN=http/h.example.com,O=a/b\\, c\\+d"));
  EXPECT_THAT(subjects_meant_by("/CN=Z\\xC3\\xBCrich"), ElementsAre("CN=Zürich"));
}

TEST(Subjects, MayHaveWhatIsEscapedOrQuoted) {
  for (const char* text : {R"(O=Acme\, Inc.)", R"(O = "Acme, Inc.")", R"(O=Acme\2C Inc.)"}) {
    EXPECT_THAT(subjects_meant_by(text), ElementsAre("O=Acme\\, Inc.")) << text;
  }
  EXPECT_THAT(subjects_meant_by(R"(CN = Z\C3\BCrich)"), ElementsAre("CN=Zürich"));
  EXPECT_THAT(subjects_meant_by(R"(CN=\ a\ )"), ElementsAre("CN=\\ a\\ "));
}

TEST(Subjects, KeepsTogetherWhatIsOnePart) {
  EXPECT_THAT(subjects_meant_by("O = one, CN = a + OU = b"),
              ElementsAre("O=one,CN=a+OU=b", "CN=a+OU=b,O=one"));
}

// Java has no name for their type, and shows the value in hex.
TEST(Subjects, KnowsMailAddressesAndOtherTypes) {
  const char* const java = "1.2.840.113549.1.9.1=#160d61406578616d706c652e636f6d";
  for (const char* type : {"emailAddress", "EMAILADDRESS", "E", "1.2.840.113549.1.9.1"}) {
    EXPECT_THAT(subjects_meant_by(std::string(type) + " = a@example.com"), ElementsAre(java))
        << type;
  }
  // Some authorities write the strings of these types in one way, some in another.
  EXPECT_THAT(subjects_meant_by("/postalCode=8001/CN=a"),
              ElementsAre("CN=a,2.5.4.17=#0c0438303031", "CN=a,2.5.4.17=#130438303031"));
  EXPECT_THAT(subjects_meant_by("oid.1.2.3=" + std::string(300, 'a')).front(),
              StartsWith("1.2.3=#0c82012c6161"));
}

TEST(Subjects, MayBeNone) {
  for (const char* text : {"", "ops", "URI:spiffe://shop/ops", "DNS:ops.example.com", "NOTYPE=ops",
                           "CN=", "CN=ops,", "CN=ops,O", "=", "/", "CN=#0c01"}) {
    EXPECT_THAT(subjects_meant_by(text), IsEmpty()) << text;
  }
}

}  // namespace
}  // namespace topod
