// Puts a subtree back as it was, for `topoctl undo PATH --at` and its earlier name `revert`.
#pragma once

#include <string>

#include "tools/ctl/archive/past.h"

namespace topod::ctl {

struct RevertOptions {
  std::string path;
  PastOptions past;
  bool dry_run = false;
  bool remove = false;
  bool yes = false;
  bool force = false;
  bool other_ensemble = false;
};

[[nodiscard]] Result<int> run_revert(const Target& target, const RevertOptions& options);

}  // namespace topod::ctl
