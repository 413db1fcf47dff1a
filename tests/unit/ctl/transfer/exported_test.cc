#include "tools/ctl/transfer/exported.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>

#include "tests/unit/storage/temporary_folder.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {
namespace {

Exported sample_subtree() {
  Exported result{.root = "/r", .zxid = Zxid(0x1f), .at_one_zxid = true, .nodes = {}};
  result.nodes[""] = {.data = std::nullopt, .acls = client::open_acls()};
  result.nodes["/bin"] = {.data = std::string("\xff\x00\x01", 3), .acls = client::open_acls()};
  result.nodes["/text"] = {.data = "grüße", .acls = {{kPermRead, "digest", "u:h:="}}};
  result.nodes["/empty"] = {.data = "", .acls = client::open_acls(), .is_ephemeral = true};
  result.nodes["/z1/CellInfo"] = {.data = *encode_record("CellInfo", {{"root", "/z1"}}),
                                  .acls = client::open_acls()};
  return result;
}

// The text that `export` prints for the sample.
std::string exported_text(bool decode) {
  const Exported sample = sample_subtree();
  ExportWriter writer(sample.root, {.path = "-", .decode = decode});
  for (const auto& [relative, node] : sample.nodes) {
    EXPECT_TRUE(writer.add({.path = path_below(sample.root, relative),
                            .data = node.data,
                            .stat = {.ephemeral_owner = node.is_ephemeral ? 1 : 0},
                            .acls = node.acls,
                            .children = {}}));
  }
  char* bytes = nullptr;
  size_t size = 0;
  std::FILE* file = open_memstream(&bytes, &size);
  Output out(Format::kJson, false, file);
  EXPECT_TRUE(writer.finish({sample.root, sample.zxid, true, {}}, "now", out));
  std::fclose(file);
  std::string text(bytes, size);
  std::free(bytes);
  return text;
}

// Errors name the file "f", without its directory.
Result<Exported> read_export_text(const std::string& text) {
  const storage::TemporaryFolder folder;
  const std::string path = folder / "f";
  std::ofstream(path) << text;
  auto result = read_export(path);
  if (!result) result.error().what.erase(0, path.size() - 1);
  return result;
}

void expect_same(const Exported& a, const Exported& b) {
  EXPECT_EQ(a.root, b.root);
  EXPECT_EQ(a.zxid, b.zxid);
  ASSERT_EQ(a.nodes.size(), b.nodes.size());
  for (const auto& [path, node] : a.nodes) {
    ASSERT_TRUE(b.nodes.contains(path)) << path;
    EXPECT_EQ(node.data, b.nodes.at(path).data) << path;
    EXPECT_EQ(node.acls, b.nodes.at(path).acls) << path;
    EXPECT_EQ(node.is_ephemeral, b.nodes.at(path).is_ephemeral) << path;
  }
}

TEST(Export, IsReadAsItWasWritten) {
  for (const bool decode : {false, true}) {
    const auto again = read_export_text(exported_text(decode));
    ASSERT_TRUE(again) << again.error().what;
    expect_same(sample_subtree(), *again);
  }
}

TEST(Export, HasTheLayoutOfADocumentThatIsPrintedAtOnce) {
  const std::string text = exported_text(true);
  EXPECT_EQ(text, json_text(Json::parse(text)) + "\n");
}

TEST(Export, ShowsRecordsDecodedIfThatIsWished) {
  const Json json = Json::parse(exported_text(true));
  EXPECT_EQ(json["znodes"].back()["type"], "CellInfo");
  EXPECT_EQ(json["znodes"].back()["value"], Json({{"root", "/z1"}}));
}

TEST(Export, ThatMakesNoSenseIsRefusedWithItsZnode) {
  const auto refused = [](const char* text) {
    const auto result = read_export_text(text);
    return result ? "" : result.error().what;
  };
  EXPECT_EQ(refused("{}"), "f: not a topoctl export");
  EXPECT_EQ(refused(R"({"format": "topoctl export 1"})"), "f: \"znodes\" is missing");
  EXPECT_EQ(refused(R"({"format": "topoctl export 1", "znodes": [{"path": "../x"}]})"),
            "f: a znode has no valid \"path\"");
  EXPECT_EQ(refused(R"({"format": "topoctl export 1",
                        "znodes": [{"path": "/a", "encoding": "base64", "value": "!"}]})"),
            "f: znode \"/a\": \"value\" is not valid base64");
}

TEST(Export, NamesFilesSafelyWhateverAZnodeIsCalled) {
  EXPECT_EQ(file_name_of("zone1-0000000100"), "zone1-0000000100");
  EXPECT_EQ(file_name_of("a b@"), "a%20b%40");
  EXPECT_EQ(file_name_of(".."), "%..");
  EXPECT_NE(file_name_of(".."), file_name_of("%.."));
}

TEST(AclText, IsNotTypedWithAPasswordInThePlaceOfItsHash) {
  EXPECT_TRUE(parse_typed_acls({"digest:u:0DPiKuNIrrVmD8IUCuw1hQxNqZc=:cdrwa", "auth::cdrwa"}));
  for (const char* text : {"digest:u:secret:cdrwa", "digest:u:cdrwa", "digest:u:secret"}) {
    const auto refused = parse_typed_acls({text});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().what.find("secret"), std::string::npos);
  }
}

TEST(AclText, GoesThereAndBack) {
  for (const char* text : {"world:anyone:cdrwa", "digest:user:aGFzaA==:r", "ip:10.0.0.0/8:rw"}) {
    const auto acl = parse_acl(text);
    ASSERT_TRUE(acl) << text;
    EXPECT_EQ(acl_text(*acl), text);
  }
  for (const char* wrong : {"", "world", "world:anyone", "world:anyone:", "world:anyone:x"}) {
    EXPECT_FALSE(parse_acl(wrong)) << wrong;
  }
}

TEST(MaskedAcl, NamesWhoseCredentialsAreMissing) {
  const Acl anyone{kPermRead, "world", "anyone"};
  EXPECT_EQ(mask_text({anyone, {kPermAll, "digest", "x:aGFzaA=="}}), "");
  EXPECT_EQ(mask_text({anyone, {kPermAll, "sasl", "a:x"}}), "");
  EXPECT_THAT(mask_text({anyone, {kPermWrite, "digest", "a:x"}, {kPermAll, "digest", "b:x"}}),
              testing::EndsWith("the credentials of digest:b or the superuser"));
}

TEST(MaskedAcl, IsTroubleUnlessItIsNotImportedOrKnownToBeSo) {
  Exported exported = sample_subtree();
  const Acls masked_acls = {{kPermAll, "digest", "u:x"}};
  exported.nodes["/empty"].acls = masked_acls;  // it is ephemeral
  EXPECT_EQ(acl_trouble(exported), "");
  exported.nodes["/text"].acls = masked_acls;
  EXPECT_THAT(acl_trouble(exported), testing::StartsWith("/r/text: "));
  exported.nodes["/bin"].acls = masked_acls;
  EXPECT_THAT(acl_trouble(exported), testing::EndsWith("(likewise for 1 more znodes)"));
  exported.is_backup = true;
  EXPECT_EQ(acl_trouble(exported), "");
}

TEST(Value, IsCutToTheWidthThatItMayTake) {
  EXPECT_EQ(value_line("/x", "abc", 3), "abc");
  EXPECT_EQ(value_line("/x", "äöüß", 3), "äö…");
  EXPECT_EQ(value_line("/x", std::nullopt, 3), "");
}

}  // namespace
}  // namespace topod::ctl
