#include "server/tls/stores.h"

#include <gmock/gmock.h>

#include "tests/unit/tls/certificates.h"

namespace topod::tls {
namespace {

using ::testing::HasSubstr;

class Stores : public ::testing::Test {
 protected:
  Stores()
      : authority_(make_certificate({.common_name = "authority"})),
        server_(make_certificate({.common_name = "server"}, &authority_)) {
    X509_up_ref(authority_.certificate.get());
    server_.chain.emplace_back(authority_.certificate.get());
  }
  void expect_server(const tl::expected<KeyStore, std::string>& store) const {
    ASSERT_TRUE(store) << store.error();
    EXPECT_EQ(X509_cmp(store->certificate.get(), server_.certificate.get()), 0);
    EXPECT_EQ(EVP_PKEY_eq(store->key.get(), server_.key.get()), 1);
  }

  KeyStore authority_;
  KeyStore server_;
};

TEST_F(Stores, ReadsPem) {
  const auto store = parse_key_store(pem_of(server_), "");
  expect_server(store);
  EXPECT_EQ(store->chain.size(), 1u);
  expect_server(parse_key_store(pem_of(server_, "s3cret"), "s3cret"));
  EXPECT_FALSE(parse_key_store(pem_of(server_, "s3cret"), "other"));
}

TEST_F(Stores, ReadsPkcs12) {
  expect_server(parse_key_store(pkcs12_of(server_, "s3cret"), "s3cret"));
  const auto wrong = parse_key_store(pkcs12_of(server_, "s3cret"), "other");
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error(), "cannot be decrypted with this password");
}

TEST_F(Stores, ReadsWhomToTrust) {
  const std::string pem = pem_of(*authority_.certificate) + pem_of(*server_.certificate);
  const auto store = parse_trust_store("# comments are allowed\n" + pem, "");
  ASSERT_TRUE(store) << store.error();
  EXPECT_EQ(store->certificates.size(), 2u);
}

TEST_F(Stores, ReadsRevocationLists) {
  const std::string pem = pem_of(*make_revocation_list(authority_));
  EXPECT_EQ(parse_revocation_lists(pem + pem).value().lists.size(), 2u);
  unsigned char* der = nullptr;
  const int length = i2d_X509_CRL(make_revocation_list(authority_).get(), &der);
  const std::string bytes(reinterpret_cast<char*>(der), static_cast<size_t>(length));
  OPENSSL_free(der);
  EXPECT_EQ(parse_revocation_lists(bytes).value().lists.size(), 1u);
  for (const std::string& wrong : {std::string(), std::string("half a fi"), bytes.substr(0, 50),
                                   pem_of(*server_.certificate), pem.substr(0, 100)}) {
    EXPECT_FALSE(parse_revocation_lists(wrong)) << wrong;
  }
}

TEST_F(Stores, SaysWhatIsWrong) {
  const auto why = [](std::string_view bytes) {
    const auto store = parse_key_store(bytes, "");
    return store ? std::string("nothing") : store.error();
  };
  EXPECT_THAT(why("\xfe\xed\xfe\xed more"), HasSubstr("keytool -importkeystore"));
  EXPECT_EQ(why(""), "is neither PEM nor PKCS12");
  EXPECT_THAT(why(pem_of(*server_.certificate)), HasSubstr("has no private key"));
  KeyStore mixed = make_certificate({.common_name = "mixed"}, &authority_);
  mixed.key = std::move(server_.key);
  EXPECT_THAT(why(pem_of(mixed)), HasSubstr("does not belong to its first certificate"));
  EXPECT_THAT(why("\x30\x82garbage"), HasSubstr("is not a readable PKCS12 file"));
}

}  // namespace
}  // namespace topod::tls
