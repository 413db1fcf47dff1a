// The options with which `history` and `undo` select the same changes.
#pragma once

#include <string>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/history/changes.h"

namespace topod::ctl {

// Returns the option of the path.
inline CLI::Option* add_filter_options(CLI::App& app, ChangeFilter& filter, std::string& data_dir) {
  CLI::Option* const path = add_path_or_key(app, filter.path);
  app.add_flag("-r,--recursive", filter.recursive, "include all descendants");
  app.add_flag("--all", filter.all, "include ephemeral descendants and locks");
  app.add_option("--by", filter.by, "only changes by this certificate name, user or address")
      ->type_name("AUTHOR")
      ->allow_extra_args(false);
  app.add_option("--data-dir", data_dir,
                 "read the history in this data directory (default: ask the servers)")
      ->type_name(kDirectoryType);
  return path;
}

}  // namespace topod::ctl
