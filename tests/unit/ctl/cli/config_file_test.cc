#include "tools/ctl/cli/config_file.h"

#include <gtest/gtest.h>

namespace topod::ctl {
namespace {

TEST(ConfigFile, NamesTopospheres) {
  const auto config = parse_config_file(
      "# ours\n"
      "default = production\n"
      "[production]\n"
      "servers = a:2181,b:2181\n"
      "auth-file = ~/auth\n"
      "tls-ca = ca.pem\n"
      "tls-cert = me.pem\n"
      "tls-key = me.key\n"
      "\n"
      "[ test ]\n"
      "servers=localhost\n"
      "root = /t\n",
      "config");
  ASSERT_TRUE(config) << config.error().what;
  EXPECT_EQ(config->default_context, "production");
  EXPECT_EQ(config->contexts.at("production").servers, "a:2181,b:2181");
  EXPECT_EQ(config->contexts.at("production").auth_file, "~/auth");
  EXPECT_EQ(config->contexts.at("production").tls.ca, "ca.pem");
  EXPECT_EQ(config->contexts.at("production").tls.certificate, "me.pem");
  EXPECT_EQ(config->contexts.at("production").tls.key, "me.key");
  EXPECT_EQ(config->contexts.at("test").root, "/t");
  EXPECT_EQ(config->contexts.at("test").tls.ca, "");
}

TEST(ConfigFile, SaysInWhichLineItIsWrong) {
  const auto refused = [](const char* text) {
    const auto config = parse_config_file(text, "f");
    EXPECT_TRUE(config || config.error().code == ExitCode::kUsage);
    return config ? "" : config.error().what;
  };
  EXPECT_EQ(
      refused("[a]\nsevers = x\n"),
      "f:2: unknown key severs; valid keys are servers, root, auth-file, tls-ca, tls-cert and "
      "tls-key");
  EXPECT_EQ(refused("servers = x\n"), "f:1: only \"default\" is allowed before the first [name]");
  EXPECT_EQ(refused("[a\n"), "f:1: expected a section header such as [name]");
  EXPECT_EQ(refused("[a]\n[a]\n"), "f:2: a is defined twice");
  EXPECT_EQ(refused("default = b\n[a]\n"), "f: the default b is not defined");
}

TEST(AuthFile, HoldsASchemeAndASecretInEachLine) {
  const auto all = parse_auth_file("# secret\ndigest:user:pass:word\n", "f");
  ASSERT_TRUE(all) << all.error().what;
  ASSERT_EQ(all->size(), 1U);
  EXPECT_EQ(all->front().scheme, "digest");
  EXPECT_EQ(all->front().secret, "user:pass:word");
  EXPECT_FALSE(parse_auth_file("nonsense\n", "f"));
  EXPECT_TRUE(parse_auth_file("sasl:user:\nkerberos:\n", "f"));
  EXPECT_FALSE(parse_auth_file("sasl:user\n", "f"));
}

}  // namespace
}  // namespace topod::ctl
