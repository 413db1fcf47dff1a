// Whatever a file holds that looks like an answer of etcdctl's: it is refused with a remark that
// names the file, or makes a tree that a server can take.
#include <cstdint>
#include <string>

#include "proto/base/check.h"
#include "server/state/path.h"
#include "tools/ctl/transfer/etcd_export.h"

namespace topod::ctl {
namespace {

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

}  // namespace
}  // namespace topod::ctl

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using topod::ctl::Json;
  const Json json = Json::parse(data, data + size, nullptr, false);
  if (!topod::ctl::is_etcd_export(json)) return 0;
  const auto exported = topod::ctl::from_etcd_export(json, "file");
  if (exported) {
    topod::ctl::check_tree(*exported);
  } else {
    CHECK(exported.error().what.starts_with("file: "));
  }
  return 0;
}
