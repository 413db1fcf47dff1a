#include "server/tls/subject.h"

#include <gmock/gmock.h>
#include <openssl/bio.h>
#include <openssl/x509.h>

#include <fstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/subjects.h"
#include "server/tls/openssl.h"

namespace topod::tls {
namespace {

using testing::Contains;

struct Attribute {
  const char* type;
  std::string_view value;
  bool joins = false;  // the RDN of the one before
  int encoding = MBSTRING_UTF8;
};

using NamePtr = std::unique_ptr<X509_NAME, Free<X509_NAME_free>>;

NamePtr name_of(const std::vector<Attribute>& attributes) {
  NamePtr name(X509_NAME_new());
  for (const Attribute& one : attributes) {
    EXPECT_EQ(
        X509_NAME_add_entry_by_txt(name.get(), one.type, one.encoding,
                                   reinterpret_cast<const unsigned char*>(one.value.data()),
                                   static_cast<int>(one.value.size()), -1, one.joins ? -1 : 0),
        1);
  }
  return name;
}

std::string id_of(const std::vector<Attribute>& attributes) {
  return subject_id(name_of(attributes).get()).value_or("none");
}

// What Java 17 writes.
TEST(Subject, IsWrittenAsJavaDoes) {
  EXPECT_EQ(id_of({{"C", "CH"}, {"O", "Acme, Inc."}, {"OU", "R+D"}, {"CN", "tablet 1"}}),
            R"(CN=tablet 1,OU=R\+D,O=Acme\, Inc.,C=CH)");
  EXPECT_EQ(id_of({{"DC", "com"}, {"CN", "h"}, {"emailAddress", "a@example.com"}}),
            "1.2.840.113549.1.9.1=#160d61406578616d706c652e636f6d,CN=h,DC=com");
  EXPECT_EQ(id_of({{"CN", "  two  "}}), R"(CN=\ \ two\ \ )");
  EXPECT_EQ(id_of({{"CN", "a=b#c\"d\\e;<f>"}}), R"(CN=a\=b\#c\"d\\e\;\<f\>)");
  EXPECT_EQ(id_of({{"CN", "Zürich\t"}}), "CN=Zürich\t");
  EXPECT_EQ(id_of({{"O", "one"}, {"CN", "a"}, {"OU", "b", true}}), "CN=a+OU=b,O=one");
}

std::string from_hex(const std::string& digits) {
  std::string bytes;
  for (size_t i = 0; i < digits.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  }
  return bytes;
}

TEST(Subject, IsWhatJavaMadeOfRandomNames) {
  std::ifstream lines(JAVA_SUBJECTS);
  std::string der;
  std::string expected;
  int count = 0;
  for (; lines >> der >> expected; ++count) {
    const std::string bytes = from_hex(der);
    const auto* place = reinterpret_cast<const unsigned char*>(bytes.data());
    X509_NAME* name = d2i_X509_NAME(nullptr, &place, static_cast<long>(bytes.size()));
    ASSERT_NE(name, nullptr) << der;
    EXPECT_EQ(subject_id(name), from_hex(expected)) << der;
    X509_NAME_free(name);
  }
  EXPECT_EQ(count, 400);
}

std::string printed(const X509_NAME* name, unsigned long flags) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(out.get(), name, 0, flags);
  char* text = nullptr;
  const long length = BIO_get_mem_data(out.get(), &text);
  return {text, static_cast<size_t>(length)};
}

TEST(Subject, IsMeantByWhatOpensslPrints) {
  for (const std::vector<Attribute>& attributes : std::vector<std::vector<Attribute>>{
           {{"C", "CH"}, {"O", "Acme, Inc."}, {"OU", "R+D"}, {"CN", "tablet 1"}},
           {{"DC", "com"}, {"CN", "http/h.example.com"}, {"emailAddress", "a@example.com"}},
           {{"UID", "a=b#c\"d;<f>"}, {"CN", "Zürich"}, {"serialNumber", "7"}},
           {{"O", " two  spaces "}, {"title", "Dr."}},
           {{"O", "one"}, {"CN", "a"}, {"OU", "b", true}}}) {
    const NamePtr name = name_of(attributes);
    const std::string id = subject_id(name.get()).value();
    char* const line = X509_NAME_oneline(name.get(), nullptr, 0);
    EXPECT_THAT(subjects_meant_by(line), Contains(id)) << line;
    OPENSSL_free(line);
    const std::string spaced = printed(name.get(), XN_FLAG_ONELINE);
    EXPECT_THAT(subjects_meant_by(spaced), Contains(id)) << spaced;
  }
}

TEST(Subject, MayBeNone) {
  EXPECT_EQ(id_of({}), "none");
  EXPECT_EQ(id_of({{"CN", std::string_view("\0x", 2), false, V_ASN1_BMPSTRING}}), "none");
}

}  // namespace
}  // namespace topod::tls
