#include "tools/ctl/cli/cell_roots.h"

#include <fmt/format.h>

#include <set>

#include "server/config/text_file.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

Result<std::vector<CellRoot>> read_cell_roots(Znodes& global, const std::string& root,
                                              const Registry& registry) {
  const std::string directory = join_path(root, "cells");
  const auto listed = global.children_if_there(directory).value_or(std::vector<std::string>());
  std::set<std::string> cells(listed.begin(), listed.end());
  for (const auto& [cell, entry] : registry) cells.insert(cell);
  std::vector<client::Request> requests;
  requests.reserve(cells.size());
  for (const std::string& cell : cells) {
    requests.push_back(client::get_request(join_path(directory, cell + "/CellInfo")));
  }
  const auto records = TRY(global.call_all(std::exchange(requests, {})));
  std::vector<CellRoot> roots;
  auto reply = records.begin();
  for (const std::string& cell : cells) {
    const auto node = (reply++)->and_then(client::node);
    const auto record = decode_record("CellInfo", node ? node->bytes() : "");
    std::string path = without_slash(record ? record->value("root", "") : "");
    if (!path_trouble(path).empty()) path = "/vitess/" + cell;
    requests.push_back(client::exists_request(path));
    roots.push_back({cell, std::move(path)});
  }
  const auto stats = TRY(global.call_all(std::move(requests)));
  for (size_t i = 0; i < roots.size(); ++i) {
    const auto stat = stats[i].and_then(client::stat_of);
    roots[i].is_in_global = stat ? stat->num_children > 0 || stat->data_length > 0
                                 : !stat.error().is(ErrorCode::kNoNode);
  }
  return roots;
}

void cache_cell_roots(const std::string& servers, const std::vector<CellRoot>& roots) {
  const std::string file = cache_file("roots", servers);
  std::string text;
  for (const CellRoot& root : roots) {
    text += fmt::format("{}\t{}\t{}\n", root.cell, root.path, root.is_in_global);
  }
  if (!file.empty() && config::read_small_file(file) != text) {
    static_cast<void>(write_file(file, text));
  }
}

std::vector<CellRoot> cached_cell_roots(const std::string& servers) {
  std::vector<CellRoot> roots;
  const std::string text = config::read_small_file(cache_file("roots", servers)).value_or("");
  for (const std::string& line : split<std::string>(text, '\n')) {
    const std::vector<std::string> fields = split<std::string>(line, '\t');
    if (fields.size() == 3) roots.push_back({fields[0], fields[1], fields[2] != "false"});
  }
  return roots;
}

Result<CellRoot> root_above(const std::vector<CellRoot>& roots, const Registry& registry,
                            const std::string& path) {
  CellRoot found;
  std::string rival;
  for (const CellRoot& root : roots) {
    if (!registry.contains(root.cell) || root.path == "/" || !is_within(path, root.path)) continue;
    if (root.path.size() > found.path.size()) {
      found = root;
      rival.clear();
    } else if (root.path == found.path && registry.at(root.cell).id != registry.at(found.cell).id) {
      rival = root.cell;
    }
  }
  if (!rival.empty() && !found.is_in_global) {
    return failure(ExitCode::kUsage,
                   fmt::format("the cells {} and {} both have the root {}: choose one with --cell",
                               found.cell, rival, found.path));
  }
  if (found.cell.empty() || registry.at(found.cell).cluster == state::kGlobalName)
    return CellRoot();
  return found;
}

}  // namespace topod::ctl
