#include "server/tls/authority.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "server/tls/context.h"
#include "server/tls/expiry.h"
#include "server/tls/session.h"
#include "server/tls/subject.h"
#include "tests/unit/tls/certificates.h"

namespace topod::tls {
namespace {

using ::testing::HasSubstr;

// Why a client at this name ends the connection, or the server does; empty: both are content.
std::string refusal(const KeyStore& server_keys, const TrustStore& server_trusts,
                    const KeyStore& client_keys, const TrustStore& client_trusts,
                    const std::string& host = "topo1") {
  const auto at_server = make_context({.keys = &server_keys, .trusted = &server_trusts});
  const auto at_client = make_context({.keys = &client_keys, .trusted = &client_trusts});
  Session server(**at_server);
  Session client(**at_client, host);
  std::string unused;
  client.receive({}, unused);
  while (!client.output().empty() || !server.output().empty()) {
    server.receive(std::exchange(client.output(), {}), unused);
    client.receive(std::exchange(server.output(), {}), unused);
  }
  return client.error() + server.error();
}

TEST(Authority, SignsForBothEnds) {
  const Authority authority = Authority::make();
  const KeyStore server = authority.sign_server({"topo1", "cell.example", "192.0.2.1", "::1"}, 90);
  const KeyStore client = authority.sign_client("vtctld", 365).value();
  const TrustStore trusted = authority.trusted();
  for (const char* host : {"topo1", "cell.example", "192.0.2.1", "::1"}) {
    EXPECT_EQ(refusal(server, trusted, client, trusted, host), "") << host;
  }
  EXPECT_EQ(refusal(server, trusted, server, trusted), "") << "members are clients, too";
  EXPECT_NE(refusal(server, trusted, client, trusted, "topo2"), "");
  EXPECT_NE(refusal(client, trusted, client, trusted), "") << "a client posed as a server";
  const TrustStore others = Authority::make().trusted();
  EXPECT_NE(refusal(server, others, client, trusted), "");
  EXPECT_NE(refusal(server, trusted, client, others), "");
  EXPECT_EQ(subject_id(X509_get_subject_name(client.certificate.get())), "CN=vtctld");
}

TEST(Authority, SurvivesItsFile) {
  const Authority first = Authority::make();
  const std::string pem = first.pem();
  const Authority read = Authority::parse(pem).value();
  EXPECT_EQ(read.pem(), pem);
  const KeyStore server = first.sign_server({"topo1"}, 90);
  const KeyStore client = read.sign_client("vtctld", 365).value();
  EXPECT_EQ(refusal(server, read.trusted(), client, first.trusted()), "");
  EXPECT_EQ(Authority::parse(to_pem(client)).error(),
            "holds the certificate of a server or client, not of a CA");
  EXPECT_THAT(Authority::parse(to_pem(first.trusted())).error(), HasSubstr("has no private key"));
}

TEST(Authority, SurvivesEveryName) {
  const Authority authority = Authority::make();
  const std::string host(63, 'a');
  const std::string long_name = host + "." + host + ".example";
  const std::string odd = "x,email:copy,DNS:topo9";
  const KeyStore server = authority.sign_server({long_name, odd, "two words", "", "topo1"}, 90);
  EXPECT_TRUE(names_host(*server.certificate, long_name));
  EXPECT_TRUE(names_host(*server.certificate, "topo1"));
  EXPECT_FALSE(names_host(*server.certificate, "topo9"));
  for (const std::string& name :
       {std::string(), std::string(65, 'a'), std::string("a\nb"), std::string("\xff")}) {
    EXPECT_FALSE(authority.sign_client(name, 365)) << name;
  }
  EXPECT_TRUE(authority.sign_client("Zoë, O=Shop", 365));
}

TEST(Authority, IsReplacedWhileBothCount) {
  const Authority first = Authority::make();
  const Authority second = Authority::parse(first.successor().pem()).value();
  const KeyStore old_client = first.sign_client("vtctld", 365).value();
  const KeyStore new_client = second.sign_client("vtctld", 365).value();
  const KeyStore old_server = first.sign_server({"topo1"}, 90);
  const KeyStore new_server = second.sign_server({"topo1"}, 90);
  EXPECT_EQ(refusal(new_server, second.trusted(), old_client, first.trusted()), "");
  EXPECT_EQ(refusal(new_server, second.trusted(), new_client, second.trusted()), "");
  EXPECT_EQ(refusal(old_server, first.trusted(), new_client, second.trusted()), "");

  const Authority last = second.without_predecessors();
  const KeyStore last_server = last.sign_server({"topo1"}, 90);
  EXPECT_EQ(refusal(last_server, last.trusted(), new_client, last.trusted()), "");
  EXPECT_NE(refusal(last_server, last.trusted(), old_client, last.trusted()), "");
  EXPECT_NE(refusal(last_server, last.trusted(), new_client, first.trusted()), "");
}

TEST(Authority, AcceptsTheSuccessorOfItsCaButNotOfARetiredOne) {
  const Authority retired = Authority::make();
  const Authority current = retired.successor();
  const auto objection = [&](const KeyStore& client, const CertificatePtr& issuer) {
    STACK_OF(X509)* chain = sk_X509_new_null();
    sk_X509_push(chain, issuer.get());
    const int result =
        current.objection(*client.certificate, {.sole_authority = current.name()}, chain);
    sk_X509_free(chain);
    return result;
  };
  const KeyStore next = current.successor().sign_client("app", 1).value();
  EXPECT_EQ(objection(next, next.chain.front()), X509_V_OK);
  EXPECT_NE(current.objection(*next.certificate, {.sole_authority = current.name()}), X509_V_OK);
  const KeyStore forged = retired.successor().sign_client("app", 1).value();
  EXPECT_NE(objection(forged, forged.chain.front()), X509_V_OK);
  EXPECT_NE(objection(forged, next.chain.front()), X509_V_OK);

  // The key of an ordinary client must not sign certificates.
  const KeyStore client = current.sign_client("app", 1).value();
  ASSERT_GT(X509_sign(forged.certificate.get(), client.key.get(), nullptr), 0);
  EXPECT_NE(objection(forged, client.certificate), X509_V_OK);
}

TEST(Authority, ObjectsToWhatWasWithdrawn) {
  const Authority first = Authority::make();
  const Authority second = first.successor();
  const std::time_t now_s = std::time(nullptr);
  const KeyStore stolen = first.sign_client("vtctld", 365, now_s).value();
  const KeyStore later = second.sign_client("vtctld", 365, now_s + 1).value();
  EXPECT_EQ(second.objection(*stolen.certificate, {}), X509_V_OK);

  const Withdrawn revoked{.made_until_s = {{"vtctld", now_s}}};
  EXPECT_EQ(second.objection(*stolen.certificate, revoked), X509_V_ERR_CERT_REVOKED);
  EXPECT_EQ(second.objection(*later.certificate, revoked), X509_V_OK);
  EXPECT_EQ(second.objection(*first.sign_client("other", 1)->certificate, revoked), X509_V_OK);

  const Withdrawn finished{.sole_authority = second.name()};
  EXPECT_NE(second.objection(*stolen.certificate, finished), X509_V_OK);
  EXPECT_EQ(second.objection(*later.certificate, finished), X509_V_OK);
  EXPECT_EQ(second.successor().objection(*later.certificate, finished), X509_V_OK)
      << "the next round began with both";
  EXPECT_NE(second.successor().objection(*stolen.certificate, finished), X509_V_OK)
      << "a retired CA came back with the next round";
}

// Why a client with the files of one CA cannot connect to a server of the other.
std::string refusal(const Authority& of_server, const Authority& of_client) {
  return refusal(of_server.sign_server({"topo1"}, 90), of_server.trusted(),
                 of_client.sign_client("vtctld", 365).value(),
                 of_client.without_predecessors().trusted());
}

Authority authority_of(const Wanted& wanted, const KeyStore* issuer = nullptr) {
  return Authority::parse(pem_of(make_certificate(wanted, issuer))).value();
}

TEST(Authority, TrustsEveryPredecessorUntilItIsRetired) {
  std::vector<Authority> all;
  all.push_back(Authority::make());
  EXPECT_FALSE(all.back().has_predecessors());
  while (all.size() < 4) all.push_back(Authority::parse(all.back().successor().pem()).value());
  const Authority& last = all.back();
  EXPECT_EQ(last.predecessors(), 3U);
  for (const Authority& one : all) EXPECT_EQ(refusal(last, one), "");

  const Authority partly = last.without_retired(all[1].name());
  EXPECT_NE(refusal(partly, all[0]), "");
  EXPECT_EQ(refusal(partly, all[1]), "");
  EXPECT_EQ(last.without_retired("").pem(), last.pem());

  const Authority finished = Authority::parse(last.without_retired(last.name()).pem()).value();
  EXPECT_FALSE(finished.has_predecessors());
  EXPECT_NE(refusal(finished, all[2]), "");
  EXPECT_EQ(refusal(finished, last), "");
  EXPECT_EQ(refusal(finished.sign_server({"topo1"}, 90), finished.trusted(),
                    last.sign_client("vtctld", 1).value(), all[0].trusted()),
            "")
      << "a client with an old ca.pem cannot verify the server";
  EXPECT_TRUE(finished.descends_from(*all[0].trusted().certificates.front()));
  EXPECT_FALSE(finished.descends_from(*Authority::make().trusted().certificates.front()));
  EXPECT_EQ(finished.successor().sign_server({"topo1"}, 90).chain.size(), 1U);
}

TEST(Authority, MayHaveAnyKeyThatSignsAndNoKeyIdentifier) {
  for (const char* type : {"ED25519", "ED448", "RSA", "P-256", "P-384", "P-521"}) {
    const Authority authority = authority_of({.common_name = "own", .key_type = type});
    EXPECT_EQ(refusal(authority, authority), "") << type;
    EXPECT_EQ(refusal(authority.successor(), authority), "") << type;
  }
  const KeyStore root = make_certificate({.common_name = "root"});
  const Wanted unfit{.common_name = "own", .is_authority = true, .key_type = "X25519"};
  EXPECT_THAT(Authority::parse(pem_of(make_certificate(unfit, &root))).error(),
              HasSubstr("cannot sign"));
}

TEST(Authority, MayBeAnIntermediateOrHaveAnOddName) {
  const KeyStore root = make_certificate({.common_name = "root"});
  const Authority below = authority_of({.common_name = "own", .is_authority = true}, &root);
  EXPECT_EQ(refusal(below.successor().successor(), below), "");
  const Authority odd = authority_of({.common_name = "two\nlines"});
  EXPECT_THAT(odd.name(), testing::MatchesRegex("CA [0-9]+"));
  EXPECT_EQ(issuer_name(*odd.sign_client("vtctld", 1)->certificate), odd.name());
}

TEST(Authority, KnowsWhenClientsWouldRefuseItsSuccessor) {
  const Authority own = authority_of({.common_name = "own", .more_constraints = ",pathlen:1"});
  EXPECT_TRUE(own.can_cross_sign());
  const Authority second = own.successor();
  EXPECT_EQ(refusal(second, own), "");
  EXPECT_FALSE(second.can_cross_sign());
  EXPECT_NE(refusal(second.successor(), own), "");
}

TEST(Authority, SignsNothingThatOutlastsIt) {
  const Authority brief = authority_of({.common_name = "own"});
  const int64_t end_s = brief.expiry_s("own").value();
  EXPECT_EQ(expiry_of(brief.sign_server({"topo1"}, 90), nullptr, {}).certificate_s, end_s);
  EXPECT_EQ(expiry_of(*brief.sign_client("vtctld", 365), nullptr, {}).certificate_s, end_s);
  EXPECT_EQ(brief.why_invalid(end_s - 1), "");
  EXPECT_THAT(brief.why_invalid(end_s), HasSubstr("expired at"));
  EXPECT_THAT(brief.why_invalid(brief.valid_from_s() - 1), HasSubstr("not valid before"));
}

}  // namespace
}  // namespace topod::tls
