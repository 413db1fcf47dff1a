#include "tools/ctl/proxy/route.h"

#include <gtest/gtest.h>

namespace topod::ctl::proxy {

namespace {

View view_of(const std::string& name, const std::string& id, const std::string& cluster_id) {
  View view;
  if (!name.empty()) view.identity = {"prod", name, id};
  view.cluster_id = cluster_id;
  return view;
}

// Version 1 of the cache file. Later versions must still read it.
TEST(ProxyRoutes, TheCacheFileIsReadAndWritten) {
  const std::string stored =
      "route 2180 global - - 18102504 g1:2181 -\n"
      "route 2191 zone1 prod/zone1 5f0c1a9e33d84b27 77 a1:2181,[::1]:2181 a4:2181\n";
  const std::vector<Route> routes = {
      {2180, "global", "", "", "18102504", {{"g1"}}, {}},
      {2191, "zone1", "prod/zone1", "5f0c1a9e33d84b27", "77", {{"a1"}, {"::1"}}, {{"a4"}}}};
  EXPECT_EQ(parse_routes("later format\nroute 0 a - - - - -\nroute 7\n" + stored), routes);
  EXPECT_EQ(routes_text(routes), stored);
}

TEST(ProxyRoutes, OnlyARegisteredCellWithALoopbackRecordGetsAPort) {
  View global = view_of("global", "g", "1");
  global.registry = {{"direct", {"direct", "d", "127.0.0.1:2181"}},
                     {"remote", {"remote", "r", "r1:2181"}},
                     {"zone1", {"east", "e", "a1:2181,/var/lib/topod/operator"}}};
  global.records = {{{"direct", "127.0.0.1:2181"},
                     {"remote", "10.0.0.1:2191"},
                     {"unregistered", "127.0.0.1:2192"},
                     {"zone1", "127.0.0.1:2191"}}};
  const std::vector<Route> routes = {{2191, "zone1", "prod/east", "e", "", {{"a1"}}, {}}};
  EXPECT_EQ(cell_routes(global), routes);
}

TEST(ProxyRoutes, TheCacheIsOnlyUsedForTheSameServers) {
  const std::string stored = "route 2180 global - - 1 g1:2181 g1:2181,g2:2181\n";
  EXPECT_EQ(cached_routes(stored, {{"g4"}, {"g2"}}).size(), 1);
  EXPECT_EQ(cached_routes(stored, {{"other"}}).size(), 0);
}

TEST(ProxyRoutes, AMemberOfACellNeedsTheRegisteredId) {
  const Route cell{2191, "zone1", "prod/zone1", "z", "7"};
  EXPECT_EQ(cell.objection_to(view_of("zone1", "z", "8")), "");
  EXPECT_EQ(cell.objection_to(view_of("zone2", "y", "7")),
            "the member serves prod/zone2, not prod/zone1");
  EXPECT_NE(cell.objection_to(view_of("zone1", "y", "8")), "");
  EXPECT_NE(cell.objection_to({}), "");
}

TEST(ProxyRoutes, TheGlobalEnsembleIsKnownByEitherOfItsIds) {
  const Route global{2180, "global", "prod/global", "g", "7"};
  EXPECT_EQ(global.objection_to(view_of("global", "g", "restored")), "");
  EXPECT_EQ(global.objection_to(view_of("", "", "7")), "");
  EXPECT_NE(global.objection_to(view_of("global", "new", "8")), "");
  EXPECT_EQ((Route{2180, "global"}).objection_to(view_of("global", "new", "8")), "");
}

}  // namespace

}  // namespace topod::ctl::proxy
