#include "tools/ctl/transfer/etcd_export.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tools/ctl/base/text.h"

namespace topod::ctl {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

Json key(const std::string& name, const std::string& value = "x", int64_t lease = 0) {
  Json json = {{"key", to_base64(name)}, {"create_revision", 7}, {"version", 1}};
  // As etcdctl writes them.
  if (!value.empty()) json["value"] = to_base64(value);
  if (lease != 0) json["lease"] = lease;
  return json;
}

Json answer(const std::vector<Json>& keys) {
  return {{"header", {{"revision", 9}}}, {"kvs", keys}, {"count", keys.size()}};
}

std::vector<std::string> paths_in(const Exported& exported) {
  std::vector<std::string> paths;
  for (const auto& [relative, node] : exported.nodes) {
    paths.push_back(path_below(exported.root, relative) + (node.data ? "=" + *node.data : "") +
                    (node.is_ephemeral ? " (ephemeral)" : ""));
  }
  return paths;
}

std::string refused(const Json& json) {
  EXPECT_TRUE(is_etcd_export(json));
  const auto exported = from_etcd_export(json, "f");
  return exported ? "" : exported.error().what;
}

TEST(EtcdExport, IsASubtreeWhoseDirectoriesHaveNoData) {
  const Json json = answer({key("/v/a/b/File", std::string("\0\xff", 2)), key("/v/a/empty", ""),
                            key("/v/a-b/File"), key("/v/a/locks/123", "lock", 123)});
  ASSERT_TRUE(is_etcd_export(json));
  const auto exported = from_etcd_export(json, "f");
  ASSERT_TRUE(exported) << exported.error().what;
  EXPECT_EQ(exported->root, "/v");
  EXPECT_THAT(paths_in(*exported), ElementsAre("/v", "/v/a", "/v/a-b", "/v/a-b/File=x", "/v/a/b",
                                               std::string("/v/a/b/File=\0\xff", 14),
                                               "/v/a/empty=", "/v/a/locks/123=lock (ephemeral)"));
}

TEST(EtcdExport, HasTheDeepestPathThatAllKeysHaveInCommon) {
  const auto root = [](const std::vector<Json>& keys) {
    const auto exported = from_etcd_export(answer(keys), "f");
    return exported ? exported->root : exported.error().what;
  };
  EXPECT_EQ(root({key("/a/b")}), "/a/b");
  EXPECT_EQ(root({key("/a/b"), key("/a/b/c")}), "/a/b");
  EXPECT_EQ(root({key("/a/b"), key("/a/bc")}), "/a");
  EXPECT_EQ(root({key("/a"), key("/b")}), "/");
  EXPECT_EQ(root({key("stolon/a"), key("stolon/b")}), "/%%etcd/stolon");
}

TEST(EtcdExport, ThatMakesNoSenseIsRefusedWithItsKey) {
  Json bad_value = key("/a");
  bad_value["value"] = "!";
  EXPECT_EQ(refused(answer({key("/b"), bad_value})),
            "f: kvs[1]: key \"/a\": \"value\" is not valid base64");
  Json bad_key = key("/a");
  bad_key["key"] = 5;
  EXPECT_EQ(refused(answer({bad_key})), "f: kvs[0]: \"key\" is not valid base64");
  EXPECT_EQ(refused(answer({key("/a"), Json(7)})), "f: kvs[1]: the entry is not an object");
  EXPECT_EQ(refused(answer({key("")})), "f: kvs[0]: the entry has no key");
  EXPECT_EQ(refused(answer({key("/a"), key("/a")})), "f: key \"/a\" appears twice");
}

TEST(EtcdExport, OfOnlyAPartOfWhatThereIsIsRefused) {
  EXPECT_THAT(refused(answer({})), HasSubstr("no keys"));
  EXPECT_THAT(refused({{"header", Json::object()}, {"count", 3}}), HasSubstr("no keys"));
  EXPECT_THAT(refused(answer({key("/a", ""), key("/b", "")})), HasSubstr("--keys-only"));
  Json limited = answer({key("/a")});
  limited["more"] = true;
  EXPECT_THAT(refused(limited), HasSubstr("--limit"));
}

}  // namespace
}  // namespace topod::ctl
