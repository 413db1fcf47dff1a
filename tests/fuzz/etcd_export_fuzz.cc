// Whatever a file holds that looks like an answer of etcdctl's: it is refused with a remark that
// names the file, or makes a tree that a server can take.
#include <cstdint>
#include <string>

#include "proto/base/check.h"
#include "server/state/path.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/transfer/etcd_export.h"

namespace topod::ctl::etcd_export_fuzz {

void check_tree(const Exported& exported) {
  CHECK(state::is_valid_path(exported.root));
  CHECK(!exported.nodes.empty());
  for (const auto& [relative, node] : exported.nodes) {
    const std::string path = (exported.root == "/" ? "" : exported.root) + relative;
    CHECK(path.empty() || state::is_valid_path(path));
    if (relative.empty() || node.is_ephemeral) continue;
    const auto above = exported.nodes.find(relative.substr(0, relative.rfind('/')));
    CHECK(above != exported.nodes.end());
    CHECK(!above->second.is_ephemeral);
  }
}

void test_input(const uint8_t* data, size_t size) {
  const Json json = Json::parse(data, data + size, nullptr, false);
  if (!is_etcd_export(json)) return;
  const auto exported = from_etcd_export(json, "file");
  if (exported) {
    check_tree(*exported);
  } else {
    CHECK(exported.error().what.starts_with("file: "));
  }
}

const fuzz::Target kTarget("etcd_export_fuzz", test_input);

}  // namespace topod::ctl::etcd_export_fuzz
