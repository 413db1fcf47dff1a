#include "tools/ctl/members/founder_file.h"

#include <algorithm>
#include <fstream>

#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "storage/identity.h"

namespace topod::ctl {

std::string keep_from_founding(const std::string& file, const state::Configuration& members) {
  const auto bytes = config::read_small_file(file);
  const auto text = bytes.and_then(config::decoded_text);
  if (!text) return {};
  const auto properties = config::parse_properties(*text);
  if (!properties) return {};
  std::string data_dir;
  size_t servers = 0;
  for (const config::Property& property : *properties) {
    if (property.key == "beginsEmpty" || property.key == "dynamicConfigFile") return {};
    if (property.key == "dataDir") data_dir = property.value;
    if (property.key.starts_with("server.")) ++servers;
  }
  if (servers > 1 || data_dir.empty()) return {};
  const auto identity = storage::read_identity(storage::posix_file_system(), data_dir);
  if (!identity || !*identity ||
      std::ranges::count(members.members, (*identity)->server, &state::ConfiguredMember::id) == 0) {
    return {};
  }
  const std::string why =
      ", so that this server does not start with an empty tree if it loses its disk.";
  // In another encoding the line would be none. The empty one ends what a backslash has continued.
  if (bytes->ends_with(*text)) {
    std::ofstream out(file, std::ios::app);
    out << (text->ends_with('\n') ? "\n" : "\n\n") << "beginsEmpty=false\n";
    if (out.flush()) return "Wrote beginsEmpty=false into " + file + why;
  }
  return "Write beginsEmpty=false into " + file + why;
}

}  // namespace topod::ctl
