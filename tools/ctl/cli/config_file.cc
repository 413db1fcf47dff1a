#include "tools/ctl/cli/config_file.h"

#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"

namespace topod::ctl {

namespace {

tl::unexpected<Failure> wrong(const std::string& name, size_t line, const std::string& what) {
  return failure(ExitCode::kUsage, name + ":" + std::to_string(line) + ": " + what);
}

}  // namespace

Result<ConfigFile> parse_config_file(std::string_view bytes, const std::string& name) {
  const auto text = TRY(written_text(std::string(bytes), name));
  ConfigFile config;
  SavedContext* section = nullptr;
  size_t number = 0;
  for (const std::string& raw : split<std::string>(text, '\n')) {
    ++number;
    const std::string_view line = trimmed(raw);
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[')) {
      if (!line.ends_with(']'))
        return wrong(name, number, "expected a section header such as [name]");
      const std::string context(trimmed(line.substr(1, line.size() - 2)));
      if (context.empty()) return wrong(name, number, "expected a section header such as [name]");
      if (config.contexts.contains(context))
        return wrong(name, number, context + " is defined twice");
      section = &config.contexts[context];
      section->name = context;
      continue;
    }
    const size_t equals = line.find('=');
    if (equals == std::string_view::npos) return wrong(name, number, "expected key = value");
    const std::string_view key = trimmed(line.substr(0, equals));
    const std::string value(trimmed(line.substr(equals + 1)));
    if (section == nullptr && key == "default") {
      config.default_context = value;
    } else if (section == nullptr) {
      return wrong(name, number, "only \"default\" is allowed before the first [name]");
    } else if (key == "servers") {
      section->servers = value;
    } else if (key == "root") {
      section->root = value;
    } else if (key == "auth-file") {
      section->auth_file = value;
    } else if (key == "tls-ca") {
      section->tls.ca = value;
    } else if (key == "tls-cert") {
      section->tls.certificate = value;
    } else if (key == "tls-key") {
      section->tls.key = value;
    } else {
      return wrong(name, number,
                   "unknown key " + std::string(key) +
                       "; valid keys are servers, root, auth-file, tls-ca, tls-cert and tls-key");
    }
  }
  if (!config.default_context.empty() && !config.contexts.contains(config.default_context)) {
    return failure(ExitCode::kUsage,
                   name + ": the default " + config.default_context + " is not defined");
  }
  return config;
}

Result<std::vector<Credentials>> parse_auth_file(std::string_view bytes, const std::string& name) {
  const auto text = TRY(written_text(std::string(bytes), name));
  std::vector<Credentials> all;
  size_t number = 0;
  for (const std::string& raw : split<std::string>(text, '\n')) {
    ++number;
    const std::string_view line = trimmed(raw);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos || colon == 0) {
      return wrong(name, number, "expected a line such as digest:user:password");
    }
    all.push_back({std::string(line.substr(0, colon)), std::string(line.substr(colon + 1))});
    if (all.back().scheme == kSasl && all.back().secret.find(':') == std::string::npos) {
      return wrong(name, number, "expected sasl:user:password for a SASL login");
    }
  }
  return all;
}

}  // namespace topod::ctl
