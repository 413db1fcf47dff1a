#include "server/sasl/jaas.h"

#include <gtest/gtest.h>

#include <string>

namespace topod::sasl {
namespace {

TEST(Jaas, ReadsWhatZooKeepersServersHave) {
  const auto sections = parse_jaas(R"(
/* logins of
   the servers */
Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required
    user_super="s3cret"   // the administrator
    user_bob="b\"ob";
};
Client { com.sun.security.auth.module.Krb5LoginModule REQUIRED
  useKeyTab=true "keyTab"='/etc/topod/keytab' ;
};
)");
  ASSERT_TRUE(sections) << sections.error();
  const auto& server = sections->at("Server");
  ASSERT_EQ(server.size(), 1u);
  EXPECT_EQ(server[0].name, "org.apache.zookeeper.server.auth.DigestLoginModule");
  EXPECT_EQ(server[0].options.at("user_super"), "s3cret");
  EXPECT_EQ(server[0].options.at("user_bob"), "b\"ob");
  EXPECT_EQ(sections->at("Client")[0].options.at("keyTab"), "/etc/topod/keytab");
}

TEST(Jaas, NamesTheLineThatIsWrong) {
  const auto why = [](std::string_view text) {
    const auto sections = parse_jaas(text);
    return sections ? std::string("nothing") : sections.error();
  };
  EXPECT_EQ(why("Server {\n a.B required x=\"1\";\n}"), "line 3: ';' is missing");
  EXPECT_EQ(why("Server {\n a.B x=1;\n};"), "line 2: 'required' is missing after the module name");
  EXPECT_EQ(why("Server {\n a.B required x=\"${home}\";\n};"),
            "line 2: ${...} is not expanded; write its value");
  EXPECT_EQ(why("Server { a.B required x=\"1\n;};"), "line 1: unterminated quoted string");
  EXPECT_EQ(why("Server /* "), "line 1: unterminated comment");
  EXPECT_EQ(why("A {};A {};"), "section A appears twice");
  EXPECT_EQ(why("Server {"), "line 1: a name is missing");
  EXPECT_EQ(why(""), "nothing");
}

}  // namespace
}  // namespace topod::sasl
