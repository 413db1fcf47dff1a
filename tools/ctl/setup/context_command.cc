// topoctl save-context: stores the servers and credentials of the command line under a name.
#include <fmt/format.h>

#include <filesystem>

#include "storage/file.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/setup/commands.h"

namespace topod::ctl {

namespace {

struct SaveContextOptions {
  std::string name;
};

void declare_save_context(CLI::App& app, SaveContextOptions& options) {
  app.add_option("name", options.name, "name of the context (default: that of the deployment)")
      ->type_name("NAME")
      ->check(trouble_with_deployment_name);
}

std::string section_text(const SavedContext& context) {
  std::string text = "[" + context.name + "]\n";
  for (const auto& [key, value] : {std::pair("servers", context.servers),
                                   {"root", context.root},
                                   {"tls-ca", context.tls.ca},
                                   {"tls-cert", context.tls.certificate},
                                   {"tls-key", context.tls.key},
                                   {"auth-file", context.auth_file}}) {
    if (!value.empty()) text += fmt::format("{} = {}\n", key, value);
  }
  return text;
}

Result<int> run_save_context(const Target& target, const SaveContextOptions& options) {
  GlobalOptions given = target.options();
  if (given.servers.empty()) {
    return failure(ExitCode::kUsage,
                   "give the servers to save with --servers, and their TLS options");
  }
  const std::string path = config_file_of(given);
  given.creates_config = true;
  const Target saved = target.with_options(given);
  // This also proves that the options work.
  const std::string deployment = TRY(saved.deployment())->identity.deployment;
  const std::string name = options.name.empty() ? deployment : options.name;
  if (name.empty()) {
    return failure(ExitCode::kUsage,
                   "these servers belong to no deployment: give the context a NAME");
  }
  const bool is_new =
      TRY(save_context(path, {name, given.servers, given.root, given.auth_file, given.tls}));
  target.console().print_done(fmt::format("context {} is in {}", name, path),
                              {{"context", name}, {"file", path}, {"changed", is_new}});
  return kDone;
}

}  // namespace

Result<bool> save_context(const std::string& path, SavedContext context) {
  for (std::string* file :
       {&context.auth_file, &context.tls.ca, &context.tls.certificate, &context.tls.key}) {
    if (!file->empty() && !file->starts_with("~/")) *file = std::filesystem::absolute(*file);
  }
  std::error_code ignored;
  if (path == "-" || std::filesystem::is_other(path, ignored)) {
    return failure(ExitCode::kUsage, "the context cannot be saved, because " + path +
                                         " is not a regular file: name one with --config");
  }
  std::string text = TRY(written_text(read_file(path).value_or(""), path));
  const auto known = TRY(parse_config_file(text, path));
  if (const auto same = known.contexts.find(context.name); same != known.contexts.end()) {
    if (section_text(same->second) == section_text(context)) return false;
    return failure(ExitCode::kConflict, path + " has [" + context.name + "] already");
  }
  if (known.contexts.empty()) text = "default = " + context.name + "\n" + text;
  TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(path)));
  TRY(write_file(path, text + "\n" + section_text(context)));
  return true;
}

Command save_context_command() {
  return {
      "save-context",
      group::kClients,
      "save --servers and the credentials as a context",
      "Checks that they work, and adds them to the file of --config or TOPOCTL_CONFIG, or else\n"
      "to ~/.config/topoctl/config. The first context becomes the default.",
      "topoctl --servers g1,g2,g3 --tls-ca ca.pem --tls-cert alice.pem save-context",
      with_options(declare_save_context, run_save_context),
      kWithoutCell};
}

}  // namespace topod::ctl
