#include "tools/ctl/cli/empty_targets.h"

#include <set>
#include <string>
#include <string_view>

#include "proto/base/text.h"

namespace topod::ctl {

bool selects_target(const CLI::Option& option) {
  static const std::set<std::string_view> kNames = {
      // Ensembles and servers
      "--servers", "--context", "--cell", "--config", "--topod-config", "--dir", "--instance",
      "--server", "--server-id", "--lost", "--replace", "--for", "--new-cell", "--as",
      "--deployment", "--global", "--cell-servers", "server", "member",
      // Stored data
      "--data-dir", "--from", "--from-backup", "--revocations-from", "--record", "--out", "from",
      "to",
      // Znodes, locks and changes
      "--token", "--version", "--by"};
  // `get_name` is empty for a hidden option.
  const std::string name = (option.get_lnames().empty() ? "" : "--") + option.get_single_name();
  // The hidden --name is the earlier name of --instance.
  return option.get_items_expected_max() > 0 &&
         (kNames.contains(name) || (name == "--name" && option.get_group().empty()));
}

void refuse_empty_targets(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) {
    if (!selects_target(*option)) continue;
    // A transformation runs before the option's other checks.
    option->transform([](std::string text) {
      if (trimmed(text).empty()) throw CLI::ValidationError(kEmptyTarget);
      return text;
    });
  }
}

}  // namespace topod::ctl
