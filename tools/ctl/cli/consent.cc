#include "tools/ctl/cli/consent.h"

#include <unistd.h>

#include <iostream>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

Result<void> accept_cost(const std::string& cost, bool yes) {
  if (cost.empty() || yes) return {};
  if (isatty(STDIN_FILENO) != 1) {
    return failure(ExitCode::kUsage, "nothing was changed: " + cost + ". Use --yes to proceed");
  }
  std::cerr << "Warning: " << escaped(cost) << ". Continue? [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  if (answer == "y" || answer == "yes") return {};
  return failure(ExitCode::kFailed, "nothing was changed");
}

Result<void> accept_or_tell(Console& console, const std::string& cost, bool yes) {
  if (cost.empty()) return {};
  if (!yes && isatty(STDIN_FILENO) == 1) return accept_cost(cost, yes);
  console.warn(cost);
  return {};
}

bool is_interactive() { return isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1; }

}  // namespace topod::ctl
