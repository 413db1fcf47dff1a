#include "tools/ctl/takeover/translation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "server/config/config_keys.h"
#include "server/tls/secrets.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/settings.h"

namespace topod::ctl::takeover {

namespace {

constexpr std::string_view kPropertyPrefix = "zookeeper.";
constexpr const char* kWhitelistKey = "4lw.commands.whitelist";
// ZooKeeper reads the JVM options with these beginnings without its prefix.
constexpr std::array<std::string_view, 4> kUnprefixed = {"jute.maxbuffer", "readonlymode.",
                                                         "znode.container.", "fsync."};
// `prepare` sets these itself, or topod does the same without them.
constexpr std::array<std::string_view, 7> kReplaced = {
    "dataDir",     "dataLogDir", "datadir.autocreate",     "serverId",
    "beginsEmpty", "peerAuth",   "requireClientAuthScheme"};

std::string_view without_prefix(std::string_view key) {
  return key.starts_with(kPropertyPrefix) ? key.substr(kPropertyPrefix.size()) : key;
}

bool is_built_in_provider(std::string_view key, std::string_view value) {
  return key.starts_with("authProvider") &&
         (value == "org.apache.zookeeper.server.auth.SASLAuthenticationProvider" ||
          value == "org.apache.zookeeper.server.auth.X509AuthenticationProvider");
}

bool is_applied(const std::string& key) {
  return state::MembershipReader::owns(key) || config::find_applied_key(key) != nullptr;
}

// Returns false if the setting is to be left out.
Result<bool> carries_over(const std::string& key, const std::string& value, Notes& notes) {
  if (is_applied(key)) return true;
  const config::IgnoredKey* ignored = config::find_ignored_key(key);
  if (ignored == nullptr) {
    notes.push_back(key + " is left out: topod does not know this setting");
  } else if (!config::is_harmless(*ignored, value) && !is_built_in_provider(key, value)) {
    const std::string what = fmt::format("{}={}", key, config::shown(key, value));
    if (ignored->is_protection) {
      return failure(
          ExitCode::kConflict,
          fmt::format("topod cannot keep the protection of {}: {}. To do without it, put "
                      "the line {}= into a file, and give that file with --settings",
                      what, ignored->reason, key));
    }
    notes.push_back(fmt::format("{} is left out: {}", what, ignored->reason));
  }
  return false;
}

// ZooKeeper enables its AdminServer by default, but only if it finds Jetty.
void keep_admin_server(Settings& settings, const std::set<uint16_t>& open_ports, Notes& notes) {
  const auto named = settings.find("admin.serverPort");
  const auto port = named == settings.end() ? std::optional<uint16_t>(config::kStatusPort)
                                            : parse_port(named->second);
  const bool is_open = port && open_ports.contains(*port);
  settings["admin.enableServer"] = is_open ? "true" : "false";
  if (!is_open) return;
  settings.try_emplace("admin.serverAddress", config::kAnyIpv4Address);
  notes.push_back(
      fmt::format("the AdminServer stays on port {}, without the commands that change anything or "
                  "take snapshots",
                  *port));
}

void extend_whitelist(Settings& settings, Notes& notes) {
  std::vector<std::string> words = {"srvr"};
  for (const std::string& word : split<std::string>(settings[kWhitelistKey], ',')) {
    if (trimmed(word) == config::kEveryWord) return;
    if (!trimmed(word).empty() && trimmed(word) != "srvr") words.emplace_back(trimmed(word));
  }
  std::vector<std::string> added;
  for (const std::string& word : config::Config().four_letter_words) {
    if (std::ranges::count(words, word) == 0) added.push_back(word);
  }
  words.insert(words.end(), added.begin(), added.end());
  settings[kWhitelistKey] = fmt::to_string(fmt::join(words, ","));
  if (added.empty()) return;
  notes.push_back(
      fmt::format("{} also allows {}, which topoctl uses", kWhitelistKey, fmt::join(added, ", ")));
}

}  // namespace

Settings settings_in_force(const Settings& file, const Settings& jvm) {
  Settings settings;
  Settings unprefixed;
  for (const auto& [name, value] : jvm) {
    const std::string key(without_prefix(name));
    const auto begins = [&](std::string_view start) { return key.starts_with(start); };
    const bool is_known =
        config::find_applied_key(key) != nullptr || config::find_ignored_key(key) != nullptr;
    if (name == "java.security.auth.login.config") {
      settings["jaasFile"] = value.substr(value.starts_with('=') ? 1 : 0);
    } else if (is_known && name != key) {
      settings[key] = value;
    } else if (is_known && std::ranges::any_of(kUnprefixed, begins)) {
      unprefixed[key] = value;
    }
  }
  // ZooKeeper copies each line of the file that it does not know into a JVM option, with the
  // prefix.
  for (const auto& [key, value] : file) settings[std::string(without_prefix(key))] = value;
  unprefixed.merge(settings);
  return unprefixed;
}

Result<Settings> translate(Settings settings, const Settings& overrides,
                           const std::set<uint16_t>& open_ports, Notes& notes) {
  for (const std::string_view key : kReplaced) settings.erase(std::string(key));
  if (!overrides.contains("admin.enableServer")) keep_admin_server(settings, open_ports, notes);
  if (!overrides.contains(kWhitelistKey)) extend_whitelist(settings, notes);
  // A TTL node that ZooKeeper could not have created would block the way back.
  settings.try_emplace("extendedTypesEnabled", "false");
  // Java also reads hexadecimal numbers, as in ZooKeeper's own default of 0xfffff.
  if (const auto buffer = settings.find("jute.maxbuffer"); buffer != settings.end()) {
    if (const auto bytes = parse_number(buffer->second)) buffer->second = std::to_string(*bytes);
  }
  for (const auto& [name, value] : overrides) {
    const std::string key(without_prefix(name));
    if (!value.empty() && !is_applied(key) && config::find_ignored_key(key) == nullptr) {
      return failure(
          ExitCode::kUsage,
          "--settings names " + key + ", which topod does not know. Correct or remove that line");
    }
    settings[key] = value;
  }
  Settings kept;
  for (const auto& [key, value] : settings) {
    if (!value.empty() && TRY(carries_over(key, value, notes))) kept[key] = value;
  }
  return kept;
}

std::string fingerprint_of(const Settings& settings) {
  std::string text;
  for (const auto& [key, value] : settings) text += setting(key, value);
  return to_hex(tls::hmac_sha256("takeover", text));
}

}  // namespace topod::ctl::takeover
