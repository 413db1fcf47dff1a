#include "tools/ctl/transfer/zookeeper_process.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <iomanip>
#include <iterator>
#include <optional>
#include <sstream>

#include "server/config/config_keys.h"
#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/base/listeners.h"
#include "tools/ctl/base/text.h"
#include "tools/zookeeper/files.h"

namespace topod::ctl {

namespace {

namespace fs = std::filesystem;

using Words = std::vector<std::string>;

bool is_main_class(std::string_view word) {
  return word == "org.apache.zookeeper.server.quorum.QuorumPeerMain" ||
         word == "org.apache.zookeeper.server.ZooKeeperServerMain";
}

// Splits a text at spaces, except inside quotes, as the JVM splits its variables and @files.
Words jvm_words(std::string_view text) {
  Words words(1);
  char quote = '\0';
  for (const char one : text) {
    if (quote == '\0' ? one == '"' || one == '\'' : one == quote) {
      quote = quote == '\0' ? one : '\0';
    } else if (quote == '\0' && std::isspace(static_cast<unsigned char>(one)) != 0) {
      words.emplace_back();
    } else {
      words.back() += one;
    }
  }
  return words;
}

Words words_in(const std::string& proc_file) {
  return split<std::string>(read_file(proc_file).value_or(""), '\0');
}

void take_property(const std::string& word, Settings& properties) {
  if (!word.starts_with("-D")) return;
  const size_t equals = std::min(word.find('='), word.size());
  properties[word.substr(2, equals - 2)] = word.substr(std::min(equals + 1, word.size()));
}

// Later sources override earlier ones, as in the JVM.
void read_properties(const Words& options, ZookeeperProcess& process) {
  const Words environment = words_in(process.proc("environ"));
  const auto take_text = [&](std::string_view text) {
    for (const auto& [name, value] : jvm_properties(text)) process.properties[name] = value;
  };
  const auto take_variable = [&](std::string_view name) {
    for (const std::string& one : environment) {
      if (one.starts_with(name)) take_text(one.substr(name.size()));
    }
  };
  take_variable("JAVA_TOOL_OPTIONS=");
  take_variable("JDK_JAVA_OPTIONS=");
  for (const std::string& option : options) {
    if (!option.starts_with('@')) {
      take_property(option, process.properties);
      continue;
    }
    const auto text = config::read_small_file(path_from(process.directory, option.substr(1)));
    for (const std::string& line : split<std::string>(text.value_or(""), '\n')) {
      if (!trimmed(line).starts_with('#')) take_text(line);
    }
  }
  take_variable("_JAVA_OPTIONS=");
}

std::optional<ZookeeperProcess> zookeeper_with(pid_t pid) {
  ZookeeperProcess process;
  process.pid = pid;
  const Words words = words_in(process.proc("cmdline"));
  const auto main_class = std::ranges::find_if(words, is_main_class);
  // A wrapper such as sudo or start-stop-daemon has the same arguments.
  if (main_class == words.end() || name_in(words.front()) != "java") return std::nullopt;
  std::error_code hidden;
  process.directory = fs::read_symlink(process.proc("cwd"), hidden);
  if (main_class + 1 != words.end()) {
    process.config_file = path_from(process.directory, *(main_class + 1));
  }
  read_properties(Words(words.begin(), main_class), process);
  return process;
}

}  // namespace

Settings jvm_properties(std::string_view options) {
  Settings properties;
  for (const std::string& word : jvm_words(options)) take_property(word, properties);
  return properties;
}

std::string path_from(const std::string& directory, const std::string& path) {
  return without_slash((fs::path(directory) / path).lexically_normal());
}

bool is_same_file(const std::string& one, const std::string& other) {
  std::error_code missing;
  return fs::equivalent(one, other, missing);
}

Result<Settings> read_settings(const std::string& file) {
  const auto text = config::read_small_file(file).and_then(config::decoded_text);
  if (!text) return failure(ExitCode::kUsage, file + " cannot be read: " + text.error());
  const auto properties = config::parse_properties(*text);
  if (!properties) {
    return failure(ExitCode::kUsage,
                   fmt::format("{}:{}: expected {}", file, properties.error().line,
                               properties.error().expected));
  }
  Settings settings;
  for (const config::Property& one : *properties) settings[one.key] = one.value;
  return settings;
}

Result<ZookeeperConfig> read_zookeeper_config(const std::string& file,
                                              const std::string& directory) {
  ZookeeperConfig config;
  Settings& settings = config.settings;
  settings = TRY(read_settings(file));
  if (const auto dynamic = settings.extract(std::string(config::kDynamicConfigFileKey))) {
    Settings lines = TRY(read_settings(path_from(directory, dynamic.mapped())));
    lines.erase("version");
    settings.merge(lines);
  }
  if (!settings.contains("dataDir")) return failure(ExitCode::kUsage, file + " has no dataDir");
  config.data_dir = config.log_dir = path_from(directory, settings["dataDir"]);
  if (settings.contains("dataLogDir"))
    config.log_dir = path_from(directory, settings["dataLogDir"]);
  state::MembershipReader reader;
  for (const auto& [key, value] : settings) {
    if (!state::MembershipReader::owns(key) || !state::MembershipReader::id_in(key)) continue;
    if (const auto expected = reader.add(key, value)) {
      return failure(ExitCode::kUsage, fmt::format("{}: {}: expected {}", file, key, *expected));
    }
  }
  auto members = reader.finish();
  if (!members) return failure(ExitCode::kUsage, file + ": expected " + members.error().front());
  config.members = std::move(*members);
  return config;
}

std::string ZookeeperProcess::proc(const std::string& name) const {
  return fmt::format("/proc/{}/{}", pid, name);
}

std::set<std::string> ZookeeperProcess::open_files() const { return open_files_of(pid); }

std::set<uint16_t> ZookeeperProcess::listening_ports() const {
  const std::set<std::string> files = open_files();
  std::set<uint16_t> ports;
  for (const Listener& listener : tcp_listeners()) {
    if (files.contains(listener.socket)) ports.insert(listener.port);
  }
  return ports;
}

bool ZookeeperProcess::shares(const std::string& path) const {
  // The kernel would resolve an absolute link below /proc/PID/root in this process's root.
  std::error_code missing;
  const std::string real = fs::canonical(path, missing);
  return !missing && is_same_file(proc("root") + real, real);
}

std::vector<ZookeeperProcess> running_zookeepers() {
  std::vector<ZookeeperProcess> found;
  for (const pid_t pid : all_processes()) {
    if (auto process = zookeeper_with(pid)) found.push_back(std::move(*process));
  }
  return found;
}

Result<void> refuse_running_zookeeper(const std::string& data_dir) {
  const bool names_files = name_in(data_dir) == zookeeper::kVersionFolder;
  const std::string wanted = names_files ? data_dir + "/.." : data_dir;
  for (const ZookeeperProcess& process : running_zookeepers()) {
    // The files of a process in a container are below its root, if this user may look there.
    const std::string root = process.directory.empty() || process.shares(process.config_file)
                                 ? ""
                                 : process.proc("root");
    const auto settings = read_settings(root + process.config_file).value_or(Settings());
    const auto own = settings.find("dataDir");
    if (own == settings.end()) continue;
    const std::string path = path_from(process.directory, own->second);
    if (!is_same_file(process.shares(path) ? path : root + path, wanted)) continue;
    return failure(ExitCode::kConflict,
                   fmt::format("ZooKeeper is running on {} (process {}), so its files are not "
                               "final. Stop it first, or use topoctl takeover",
                               data_dir, process.pid));
  }
  return {};
}

}  // namespace topod::ctl
