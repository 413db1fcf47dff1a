#include "server/config/version.h"

#include <string>

namespace topod::config {

// A program has its own (commit.cc.in), which wins. So a commit links no test again.
[[gnu::weak]] std::string_view commit() { return {}; }

std::string_view topod_version() {
  // Without Git, Meson puts the release in place of the commit.
  const bool has_commit = !commit().empty() && commit() != TOPOD_VERSION;
  static const std::string version =
      TOPOD_VERSION + (has_commit ? "-" + std::string(commit()) : "");
  return version;
}

std::string_view protocol_version() {
  static const std::string version =
      "3.9.4-topod-" + std::string(topod_version()) + ", built on 08/01/2026 00:00 GMT";
  return version;
}

}  // namespace topod::config
