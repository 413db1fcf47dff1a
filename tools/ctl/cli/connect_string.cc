#include "tools/ctl/cli/connect_string.h"

#include "tools/ctl/base/text.h"

namespace topod::ctl {

Result<ConnectString> parse_connect_string(std::string_view text, const std::string& origin) {
  const auto invalid = [&](const std::string& why) {
    return failure(ExitCode::kUsage, origin + ": " + why);
  };
  ConnectString parsed;
  for (const std::string& item : split<std::string>(text, ',')) {
    if (!parsed.chroot.empty()) return invalid("a chroot must follow the last server only");
    std::string_view server = trimmed(item);
    if (const size_t end = server.find("://"); end != std::string_view::npos) {
      const std::string_view scheme = server.substr(0, end);
      if (scheme != "http" && scheme != "https" && scheme != "zk") {
        return invalid("the scheme of a URL must be http, https or zk");
      }
      parsed.needs_tls = parsed.needs_tls || scheme == "https";
      server.remove_prefix(end + 3);
      if (server.empty() || server.starts_with('/')) return invalid("a URL has no host");
      if (server.find('@') != std::string_view::npos) {
        return invalid("a URL cannot contain credentials: use --auth-file");
      }
    }
    // A leading slash starts the path of a socket.
    if (const size_t slash = server.find('/'); slash != std::string_view::npos && slash > 0) {
      const std::string path = without_slash(std::string(server.substr(slash)));
      if (const std::string trouble = path_trouble(path); !trouble.empty()) return invalid(trouble);
      if (path != "/") parsed.chroot = path;
      server = server.substr(0, slash);
    }
    parsed.servers.append(server).append(",");
  }
  if (!parsed.servers.empty()) parsed.servers.pop_back();
  return parsed;
}

}  // namespace topod::ctl
