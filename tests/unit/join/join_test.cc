#include <gtest/gtest.h>

#include "server/join/client_list.h"
#include "server/join/invitations.h"
#include "server/join/messages.h"
#include "server/join/token.h"

namespace topod::join {
namespace {

using config::Secret;
using enum JoinResponse::Verdict;

TEST(Token, EachMemberFindsItsKeyAndNoOtherEnsembleDoes) {
  const Token made = new_token(Secret("ours"));
  const Token read = parse_token(text_of(made)).value();
  EXPECT_TRUE(looks_like_token(text_of(made)));
  EXPECT_EQ(read.key, token_of(read.id, Secret("ours")).key);
  EXPECT_NE(read.key, token_of(read.id, Secret("theirs")).key);
  EXPECT_NE(read.key, new_token(Secret("ours")).key);
}

TEST(ClientList, MergingTakesOnlyLaterRevocations) {
  ClientList cell = ClientList::parse(
      "client old 10 99 0 old:hash ca\nclient renewed 30 99 0 - ca\nclient later 10 0 40 pass:hash "
      "\n");
  const ClientList global = ClientList::parse(
      "client old 0 0 20 -\nclient renewed 0 0 20 -\nclient later 0 0 20 -\n"
      "client valid 10 99 0 valid:hash ca\nauthority unknown\n");
  cell.merge_revocations(global);
  EXPECT_EQ(
      cell.text(),
      "client later 10 0 40 pass:hash \nclient old 10 0 20 - \nclient renewed 30 99 20 - ca\n");
  EXPECT_EQ(cell.revocation_sum(), 80);
}

TEST(Invitations, ACellTokenIsHiddenFromOlderServersAndGivesNoServerId) {
  Invitations all{3, {{.id = "6162", .until_ms = 9, .new_cell = "a plan"}}};
  EXPECT_EQ(all.text().find("invitation"), std::string::npos);
  all = Invitations::parse(all.text(), 0);
  EXPECT_EQ(all.use({.token_id = "ab"}, "a", {1}).verdict, kAskOtherwise);
  const JoinRequest request{.token_id = "ab", .creates_cell = true};
  EXPECT_EQ(all.use(request, "a", {1}).new_cell, "a plan");
  EXPECT_EQ(all.last_server, 3U);
  EXPECT_EQ(Invitations::parse(all.text(), 0).use(request, "b", {1}).verdict, kNotInvited);
}

TEST(Token, EveryWrongCharacterIsNoticed) {
  const std::string text = text_of(token_of("12345", Secret("ours")));
  ASSERT_EQ(text.size(), 44U);
  for (size_t place = 0; place < text.size(); ++place) {
    for (int letter = 0; letter < 256; ++letter) {
      std::string typed = text;
      typed[place] = static_cast<char>(letter);
      ASSERT_EQ(parse_token(typed).has_value(), typed == text) << place << " " << letter;
    }
  }
}

TEST(JoinRequest, AProofIsGoodForOneSessionOneSideAndOneMessage) {
  const Secret key("key");
  const std::string request = encode(JoinRequest{"12345", false, 7, true}, key, "session");
  EXPECT_EQ(decode_join_request(request)->server, 7U);
  EXPECT_TRUE(is_proved(request, key, "session"));
  EXPECT_FALSE(is_proved(request, key, "another"));
  EXPECT_FALSE(is_proved(request, Secret("guess"), "session"));
  EXPECT_FALSE(decode_join_response(request, key, "session")) << "sent back";

  const std::string response =
      encode(JoinResponse{.secret = Secret("s"), .server = 7}, key, "session");
  EXPECT_EQ(decode_join_response(response, key, "session")->secret, Secret("s"));
  EXPECT_FALSE(decode_join_response(response, key, "another"));
  EXPECT_FALSE(is_proved(response, key, "session"));
  for (size_t place = 0; place < response.size(); ++place) {
    std::string changed = response;
    changed[place] ^= 1;
    EXPECT_FALSE(decode_join_response(changed, key, "session")) << place;
    EXPECT_FALSE(decode_join_response(response.substr(0, place), key, "session")) << place;
  }
}

TEST(Invitations, EndWithTheirLastUseOrTheirTime) {
  const Invitations made{0, {{"3132", 1'000, 2, 1}}};
  Invitations all = Invitations::parse(made.text(), 999);
  const JoinRequest request{"12"};
  EXPECT_EQ(all.use(request, "192.0.2.2", {1}).replaces, 1U);
  EXPECT_EQ(all.use(request, "[2001:db8::3]", {1}).verdict, kAccepted);
  all = Invitations::parse(all.text(), 999);
  EXPECT_EQ(all.use(request, "192.0.2.4", {1}).why,
            "this token was used by 192.0.2.2, [2001:db8::3]. To get a new one, run topoctl invite "
            "on a member");
  EXPECT_EQ(Invitations::parse(made.text(), 1'000).use(request, "192.0.2.2", {1}).verdict,
            kNotInvited);
}

TEST(Invitations, GiveNoNumberTwice) {
  Invitations all{3, {{"3132", 1, 9}}};
  EXPECT_EQ(all.use({"12"}, "a", {1, 2}).server, 4U) << "3 has been removed";
  EXPECT_EQ(all.use({"12"}, "b", {1, 2}).server, 5U) << "4 is no member yet";
  EXPECT_EQ(all.use({"12"}, "c", {1, 20}).server, 21U);
  EXPECT_EQ(all.use({"12", false, 1}, "d", {1}).verdict, kAskOtherwise);
  EXPECT_EQ(all.use({"12"}, "d", {UINT32_MAX}).verdict, kAskOtherwise);
  EXPECT_EQ(all.open[0].used_by.size(), 3U);
}

TEST(ClientList, SaysWhatIsWithdrawnAndWhoHasAPassword) {
  const ClientList list = ClientList::parse(
      ClientList{{{"a", {1, 2, 0, "a:hash", "topod 1"}}, {"b", {3, 0, 4, "", ""}}}, "topod 2"}
          .text() +
      "nonsense\nclient c x\n");
  EXPECT_EQ(list.clients.size(), 2U);
  EXPECT_EQ(list.clients.at("a").authority, "topod 1");
  EXPECT_EQ(list.withdrawn(), (tls::Withdrawn{{{"b", 4}}, "topod 2"}));
  EXPECT_EQ(list.digest_users(), state::DigestUsers{"a:hash"});
}

TEST(ClientList, KeepsRestrictedAccessWhenAnEarlierVersionRewritesIt) {
  const ClientList list{{{"a", {1, 2, 0, "", "topod 1", {tls::Access::kBackup}}}}, ""};
  EXPECT_EQ(list.text(), "client a 1 2 0 - topod 1\nclient a/backup 1 0 0 -\n");
  const auto access_of = [](std::string_view text) {
    const ClientList parsed = ClientList::parse(text);
    EXPECT_EQ(parsed.clients.size(), 1U);
    return parsed.clients.at("a").rights.access;
  };
  EXPECT_EQ(access_of(list.text()), tls::Access::kBackup);
  // As 6e325094 writes it after a revocation, and after it has issued a certificate itself.
  EXPECT_EQ(access_of("client a 1 0 5 - \nclient a/backup 1 0 0 - \n"), tls::Access::kBackup);
  EXPECT_EQ(access_of("client a 7 9 0 - topod 1\nclient a/backup 1 0 0 - \n"),
            tls::Access::kReadWrite);
}

TEST(ClientList, StoresAPrefixAsALineThatEarlierVersionsKeep) {
  const tls::Rights rights{tls::Access::kReadOnly, "/backup"};
  const ClientList list{{{"a", {1, 2, 0, "", "topod 1", rights, 77}}}, "", "g1:2181"};
  EXPECT_EQ(list.text(),
            "client a 1 2 0 - topod 1\nclient a/read-only 1 0 0 -\nclient a/prefix=backup 1 0 0 -\n"
            "restore a 77\nglobal g1:2181\n");
  EXPECT_EQ(ClientList::parse(list.text()).text(), list.text());
  // An earlier version sorts the lines, and issues certificates without a prefix.
  const std::string lines = "client a/prefix=backup 1 0 0 - \nclient a/read-only 1 0 0 - \n";
  EXPECT_EQ(ClientList::parse("client a 1 0 5 - \n" + lines).clients.at("a").rights, rights);
  EXPECT_EQ(ClientList::parse("client a 7 9 0 - \n" + lines).clients.at("a").rights, tls::Rights{});
}

TEST(ClientList, TakesRestrictionsOfACellOnlyForNamesWithoutCredentials) {
  const ListedClient reader{5, 9, 0, "", "topod 1", {tls::Access::kReadOnly}};
  const ListedClient admin{5, 9, 0, "", "topod 1", {tls::Access::kAdmin}};
  ClientList global{{{"revoked", {1, 0, 6, "", ""}}, {"writer", {1, 9, 0, "", "topod 1"}}}, ""};
  global.merge_restrictions(
      {{{"admin", admin}, {"new", reader}, {"revoked", reader}, {"writer", reader}}, ""});
  EXPECT_EQ(global.text(),
            "client new 5 9 0 - topod 1\nclient new/read-only 5 0 0 -\n"
            "client revoked 5 0 6 - \nclient revoked/read-only 5 0 0 -\n"
            "client writer 1 9 0 - topod 1\n");
}

}  // namespace
}  // namespace topod::join
