#include "server/config/client_ports.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr const char* kKeys = "ssl.keyStore.location=/k.pem\n";

TEST(ClientPorts, OneForTlsIsEnough) {
  const std::string lines = "dataDir=/d\nsecureClientPort=2281\n";
  const LoadResult result = read(lines + kKeys);
  ASSERT_TRUE(result) << to_string(result.error().front());
  EXPECT_EQ(result->config.client_port, -1);
  EXPECT_EQ(result->config.secure_client_port, 2281);
  EXPECT_FALSE(read("dataDir=/d\n"));
}

// The first release served no TLS, and started with a warning.
TEST(ClientPorts, WithTlsAreClosedWithoutAKeyStoreIfThereIsAnother) {
  for (const char* line : {"secureClientPort=2281", "client.portUnification=true"}) {
    const LoadResult result = read(std::string(kBase) + line);
    ASSERT_TRUE(result) << line;
    EXPECT_EQ(result->config.secure_client_port, -1);
    EXPECT_FALSE(result->config.client_port_takes_tls);
    EXPECT_THAT(
        remarks_of(line),
        ElementsAre(HasSubstr(
            "ssl.keyStore.location, the file with this server's key and certificate, is missing")));
    EXPECT_THAT(errors_of(std::string(kKeys) + line), IsEmpty());
  }
  EXPECT_FALSE(read("dataDir=/d\nsecureClientPort=2281"));
}

TEST(ClientPorts, WithoutTlsWhatIsSaidOfItIsNoMoreThanAWarning) {
  for (const char* line :
       {"ssl.clientAuth=maybe", "ssl.ocsp=true", "ssl.context.supplier.class=X"}) {
    EXPECT_THAT(errors_of(line), IsEmpty()) << line;
    EXPECT_THAT(errors_of(std::string(kKeys) + "secureClientPort=2281\n" + line), SizeIs(1))
        << line;
  }
}

TEST(ClientPorts, MayStandInTheServersOwnLine) {
  const std::string lines =
      "server.1=127.0.0.1:1:2;2181;10.0.0.1:2281\nserver.2=127.0.0.1:3:4;2182;2282\n"
      "initLimit=5\nsyncLimit=2\n";
  const Files first = {{"/d/myid", "1"}};
  const LoadResult result = read("dataDir=/d\n" + lines + kKeys, first);
  ASSERT_TRUE(result) << to_string(result.error().front());
  EXPECT_EQ(result->config.client_port, 2181);
  EXPECT_EQ(result->config.secure_client_port, 2281);
  EXPECT_EQ(result->config.secure_client_address, "10.0.0.1");
  EXPECT_THAT(errors_of(lines + kKeys + "secureClientPort=9", first),
              ElementsAre(HasSubstr("secureClientPort: expected 2281, the port in")));
}

}  // namespace
}  // namespace topod::config
