#include "server/config/config.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <map>
#include <utility>

#include "proto/base/text.h"
#include "server/config/client_ports.h"
#include "server/config/config_keys.h"
#include "server/config/config_values.h"
#include "server/config/http_keys.h"
#include "server/config/login_keys.h"
#include "server/config/lost_id.h"
#include "server/config/peer_trust.h"
#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "server/config/tls_keys.h"
#include "server/state/state.h"

namespace topod::config {
namespace {

constexpr std::string_view kZooKeeperPrefix = "zookeeper.";

std::string_view without_prefix(std::string_view key) {
  if (key.starts_with(kZooKeeperPrefix)) key.remove_prefix(kZooKeeperPrefix.size());
  return key;
}

// One reading of one configuration: gathers remarks and errors on its way.
class Loader {
 public:
  Loader(std::string file, const Overrides& overrides, const ConfigOptions& options,
         const ReadFile& read_file)
      : file_(std::move(file)), overrides_(overrides), options_(options), read_file_(read_file) {}

  LoadResult load(std::string_view text) {
    const auto decoded = decoded_text(std::string(text));
    if (!decoded) {
      remark(system::LogLevel::kError, file_, 0, "", decoded.error());
      return tl::unexpected(std::move(errors_));
    }
    config_.file = file_;
    read_properties(*decoded, file_);
    read_dynamic_file();
    apply_overrides();
    settle_members();
    settle_client_port();
    settle_session_timeouts();
    settle_http(config_);
    check_relations();
    settle_words();
    settle_peer_trust(config_, read_file_,
                      [this](system::LogLevel level, std::string_view key, std::string what) {
                        remark_on(level, key, std::move(what));
                      });
    if (!options_.strict) forgive_unused();
    if (errors_.empty()) return Loaded{std::move(config_), std::move(remarks_)};
    // What is missing may be there under a misspelt name.
    std::copy_if(remarks_.begin(), remarks_.end(), std::back_inserter(errors_),
                 [](const ConfigRemark& remark) {
                   return remark.level == system::LogLevel::kWarn && remark.line > 0;
                 });
    return tl::unexpected(std::move(errors_));
  }

 private:
  void read_properties(std::string_view text, const std::string& file);
  void take(const Property& property, const std::string& file);
  void ignore(const IgnoredKey& known, const Property& property, const std::string& file);
  void take_unknown(const Property& property, const std::string& file);
  void read_dynamic_file();
  void take_dynamic(const Property& property, const std::string& file);
  void apply_overrides();
  void settle_members();
  [[nodiscard]] bool add_guest();
  void read_server_id();
  void keep_id_of_data();
  [[nodiscard]] std::string listed_ids() const;
  void settle_client_port();
  void tell(std::vector<Fault> faults);
  void settle_session_timeouts();
  void check_relations();
  void settle_words();
  void forgive_unused();

  // Of what is probably a mistake.
  [[nodiscard]] system::LogLevel doubtful_level() const {
    return options_.strict ? system::LogLevel::kError : system::LogLevel::kWarn;
  }
  void remark(system::LogLevel level, const std::string& file, int line, std::string_view key,
              std::string text) {
    auto& list = level == system::LogLevel::kError ? errors_ : remarks_;
    list.push_back({level, file, line, std::string(key), std::move(text)});
  }
  // About a key of the main file, with the line it stands in, if it does.
  void remark_on(system::LogLevel level, std::string_view key, std::string text) {
    const auto line = lines_.find(key);
    remark(level, file_, line == lines_.end() ? 0 : line->second, key, std::move(text));
  }
  void fail_on(std::string_view key, std::string text) {
    remark_on(system::LogLevel::kError, key, std::move(text));
  }
  // A key that is there and has no value yet had a bad one, which has been told.
  void fail_without(std::string_view key, std::string text) {
    if (!lines_.contains(key)) fail_on(key, std::move(text));
  }

  const std::string file_;
  const Overrides& overrides_;
  const ConfigOptions& options_;
  const ReadFile& read_file_;

  Config config_;
  state::MembershipReader membership_;
  bool has_bad_member_ = false;  // which has been told
  std::string dynamic_file_;
  std::map<std::string, int, std::less<>> lines_;  // of the main file's keys
  std::vector<ConfigRemark> remarks_;
  std::vector<ConfigError> errors_;
};

void Loader::read_properties(std::string_view text, const std::string& file) {
  const auto properties = parse_properties(text);
  if (!properties) {
    remark(system::LogLevel::kError, file, properties.error().line, "",
           "expected " + properties.error().expected);
    return;
  }
  // As in Java, the last line with a key is the one that counts.
  for (const Property& property : *properties) {
    const std::string_view name = without_prefix(property.key);
    const auto [place, is_new] = lines_.try_emplace(std::string(name), property.line);
    if (is_new) continue;
    remark(system::LogLevel::kWarn, file, place->second, name,
           "is set again in line " + std::to_string(property.line) + ", which takes precedence");
    place->second = property.line;
  }
  for (const Property& property : *properties) {
    if (lines_.find(without_prefix(property.key))->second == property.line) {
      take(property, file);
    }
  }
}

void Loader::take(const Property& property, const std::string& file) {
  const std::string_view name = without_prefix(property.key);
  if (state::MembershipReader::owns(name) || find_applied_key(name) != nullptr) {
    config_.values[std::string(name)] = Secret(property.value);
  }
  if (state::MembershipReader::owns(name)) {
    if (!state::MembershipReader::id_in(name)) {
      remark(system::LogLevel::kError, file, property.line, name,
             "expected a key that ends in " + expected_number(0, state::kServerIdMax));
    } else if (const auto expected = membership_.add(name, property.value)) {
      remark(system::LogLevel::kError, file, property.line, name,
             "expected " + *expected + ", not " + shown(name, property.value));
      has_bad_member_ = true;
    }
  } else if (name == kDynamicConfigFileKey) {
    dynamic_file_ = property.value;
  } else if (const AppliedKey* applied = find_applied_key(name)) {
    if (const auto expected = applied->apply(property.value, config_)) {
      remark(system::LogLevel::kError, file, property.line, name,
             "expected " + *expected + ", not " + shown(name, property.value));
    } else if (applied->doubt != nullptr) {
      if (const auto doubt = applied->doubt(property.value)) {
        remark(doubtful_level(), file, property.line, name,
               shown(name, property.value) + " " + *doubt);
      }
    }
  } else if (const IgnoredKey* known = find_ignored_key(name)) {
    ignore(*known, property, file);
  } else {
    take_unknown(property, file);
  }
}

void Loader::ignore(const IgnoredKey& known, const Property& property, const std::string& file) {
  const std::string_view name = without_prefix(property.key);
  const std::string reason(known.reason);
  if (is_harmless(known, property.value)) {
    remark(system::LogLevel::kInfo, file, property.line, name, "ignored: " + reason);
  } else if (known.is_protection) {
    remark(system::LogLevel::kError, file, property.line, name,
           "expected " + std::string(known.harmless.empty() ? "none" : known.harmless) + ", not " +
               shown(name, property.value) + ": " + reason);
  } else {
    remark(system::LogLevel::kWarn, file, property.line, name,
           shown(name, property.value) + " is ignored: " + reason);
  }
}

void Loader::take_unknown(const Property& property, const std::string& file) {
  std::string text = "is not a key that topod or ZooKeeper knows";
  if (const auto similar = similar_key(without_prefix(property.key))) {
    text += "; did you mean " + std::string(*similar) + "?";
  }
  std::string key = shown("", property.key);
  remark(doubtful_level(), file, property.line, key, std::move(text));
}

void Loader::read_dynamic_file() {
  if (dynamic_file_.empty()) return;
  const auto text = read_file_(dynamic_file_).and_then(decoded_text);
  if (!text) {
    fail_on(kDynamicConfigFileKey, "cannot read " + shown("", dynamic_file_) + ": " + text.error());
    return;
  }
  const auto properties = parse_properties(*text);
  if (!properties) {
    remark(system::LogLevel::kError, dynamic_file_, properties.error().line, "",
           "expected " + properties.error().expected);
    return;
  }
  for (const Property& property : *properties) take_dynamic(property, dynamic_file_);
}

void Loader::take_dynamic(const Property& property, const std::string& file) {
  if (property.key == "version") return;
  if (state::MembershipReader::owns(property.key)) {
    take(property, file);
    return;
  }
  remark(system::LogLevel::kError, file, property.line, shown("", property.key),
         "expected server.N, group.N, weight.N, cell.N or version in a dynamic configuration");
}

void Loader::apply_overrides() {
  if (overrides_.data_dir) config_.data_dir = *overrides_.data_dir;
  if (overrides_.client_port) config_.client_port = *overrides_.client_port;
  if (overrides_.log_level) config_.log_level = *overrides_.log_level;
  if (overrides_.client_address && read_host(*overrides_.client_address, config_.client_address)) {
    remark(system::LogLevel::kError, "", 0, "--client-address",
           "expected a host name or an address without a port, not " +
               shown("", *overrides_.client_address));
  }
}

void Loader::settle_members() {
  auto members = membership_.finish();
  if (!members) {
    for (std::string& wrong : members.error()) {
      remark(system::LogLevel::kError, dynamic_file_.empty() ? file_ : dynamic_file_, 0, "",
             "expected " + wrong);
    }
    return;
  }
  config_.members = std::move(*members);
  if (config_.members.empty()) return keep_id_of_data();
  read_server_id();
  if (config_.members.size() < 2) return;
  if (config_.init_limit_ticks == 0) config_.init_limit_ticks = kInitLimitTicks;
  if (config_.sync_limit_ticks == 0) config_.sync_limit_ticks = kSyncLimitTicks;
  const auto voters = std::count_if(config_.members.begin(), config_.members.end(),
                                    [](const state::ConfiguredMember& member) {
                                      return member.role == state::MemberRole::kParticipant;
                                    });
  if (voters % 2 == 0) {
    remark(system::LogLevel::kWarn, file_, 0, "",
           std::to_string(voters) + " voters tolerate the loss of " +
               std::to_string((voters - 1) / 2) + ", no more than " + std::to_string(voters - 1) +
               " would: use an odd number");
  }
}

// The id of this server, from its key or the file myid of the data directory. A lone server needs
// none.
void Loader::read_server_id() {
  if (config_.data_dir.empty()) return;
  const bool is_in_key = config_.own_id >= 0;
  const std::string path = is_in_key ? file_ : config_.data_dir + "/myid";
  auto text = is_in_key ? std::to_string(config_.own_id) : read_file_(path).and_then(decoded_text);
  if (const auto known = id_of_data(text, config_.data_dir, read_file_); known && !is_in_key) {
    remark(system::LogLevel::kWarn, path, 0, "",
           "has no server id; the data directory belongs to server " + *known);
    text = *known;
  }
  if (!text) {
    if (config_.members.size() == 1)
      config_.server_id = config_.members.front().id;
    else
      remark(system::LogLevel::kError, path, 0, "",
             "expected this server's id, one of " + listed_ids() +
                 ", in a line of its own: " + text.error());
    return;
  }
  const auto id = parse_whole_number(trimmed(*text));
  if (!id || *id < 0 || *id > state::kServerIdMax) {
    remark(system::LogLevel::kError, path, 1, "",
           "expected " + expected_number(0, state::kServerIdMax) + ", not " +
               shown("", trimmed(*text)));
    return;
  }
  config_.server_id = ServerId(static_cast<uint32_t>(*id));
  if (find_self(config_) != nullptr || has_bad_member_) return;
  const std::string ids = listed_ids();
  if (add_guest()) {
    remark(system::LogLevel::kInfo, path, 1, "",
           "server " + std::to_string(*id) + " has no server.N entry (" + ids +
               "): unless the ensemble knows it as a member, it starts as a non-member replica");
  } else {
    remark(system::LogLevel::kError, path, 1, "",
           "expected the id of a server.N entry (" + ids + "), not " + std::to_string(*id) +
               ": add a line server." + std::to_string(*id) + ", or correct the id");
  }
}

// Without server lines, a server is server 1, unless a restore has made its data for another id.
void Loader::keep_id_of_data() {
  const auto known = id_of_data(tl::unexpected(std::string()), config_.data_dir, read_file_);
  const auto id = known ? parse_whole_number(*known) : std::nullopt;
  if (id && trimmed(read_file_(config_.data_dir + "/myid").value_or("")) == *known) {
    config_.server_id = ServerId(static_cast<uint32_t>(*id));
  }
}

// Where members may change, the lines can be those of others, as which the ensemble is found. Such
// a server has their ports.
bool Loader::add_guest() {
  if (config_.feature_level_max == state::kFirstFeatureLevel || config_.peer_secret_file.empty()) {
    return false;
  }
  state::ConfiguredMember guest;
  guest.id = config_.server_id;
  guest.role = state::MemberRole::kObserver;
  guest.addresses = {config_.members.front().addresses.front()};
  guest.addresses.front().host.clear();
  const auto place =
      std::find_if(config_.members.begin(), config_.members.end(),
                   [&](const state::ConfiguredMember& each) { return each.id > guest.id; });
  config_.members.insert(place, std::move(guest));
  return true;
}

std::string Loader::listed_ids() const {
  std::string ids;
  for (const state::ConfiguredMember& member : config_.members) {
    ids += (ids.empty() ? "" : ", ") + std::to_string(member.id.value());
  }
  return ids;
}

void Loader::settle_client_port() { tell(settle_client_ports(config_, overrides_, options_)); }

void Loader::tell(std::vector<Fault> faults) {
  for (Fault& fault : faults) {
    if (fault.is_doubt) {
      remark_on(doubtful_level(), fault.key, std::move(fault.text));
    } else if (fault.is_missing) {
      fail_without(fault.key, std::move(fault.text));
    } else {
      fail_on(fault.key, std::move(fault.text));
    }
  }
}

void Loader::settle_session_timeouts() {
  int32_t& min_ms = config_.min_session_timeout_ms;
  int32_t& max_ms = config_.max_session_timeout_ms;
  if (min_ms == 0) fail_on("minSessionTimeout", "expected a number from 1, or -1 for two ticks");
  if (max_ms == 0) fail_on("maxSessionTimeout", "expected a number from 1, or -1 for 20 ticks");
  if (min_ms < 0) min_ms = limits::kMinSessionTimeoutTicks * config_.tick_time_ms;
  if (max_ms < 0) max_ms = limits::kMaxSessionTimeoutTicks * config_.tick_time_ms;
  if (min_ms > max_ms) {
    fail_on("minSessionTimeout", "expected at most maxSessionTimeout (" + std::to_string(max_ms) +
                                     " ms), not " + std::to_string(min_ms) + " ms");
  }
}

void Loader::check_relations() {
  if (config_.data_dir.empty()) {
    fail_on("dataDir", "is required: the directory that holds the data (or --data-dir)");
  }
  if (!config_.super_digest.empty() && !config_.digest_enabled) {
    remark_on(system::LogLevel::kWarn, "DigestAuthenticationProvider.superDigest",
              "has no effect: nobody can log in as the superuser while "
              "DigestAuthenticationProvider.enabled is false");
  }
  if (config_.skip_acl) {
    remark_on(system::LogLevel::kWarn, "skipACL", "every client may read and change everything");
  }
  tell(settle_tls(config_));
  tell(find_login_faults(config_));
  tell(find_http_faults(config_));
  tell(find_shared_ports(config_));
}

// Configurations of ZooKeeper's may say things about TLS that topod cannot do. Where no port speaks
// it that does not matter.
void Loader::forgive_unused() {
  const auto unused =
      std::stable_partition(errors_.begin(), errors_.end(), [this](const ConfigError& error) {
        const bool is_of_clients = error.key.starts_with("ssl.") && !options_.requires_client_port;
        return !is_of_clients && !is_unused_tls_key(config_, error.key);
      });
  for (auto error = unused; error != errors_.end(); ++error) {
    error->level = system::LogLevel::kWarn;
    remarks_.push_back(std::move(*error));
  }
  errors_.erase(unused, errors_.end());
}

void Loader::settle_words() {
  for (const std::string& word : config_.four_letter_words) {
    const bool is_known =
        word == kEveryWord ||
        std::find(kFourLetterWords.begin(), kFourLetterWords.end(), word) != kFourLetterWords.end();
    if (!is_known) {
      remark_on(system::LogLevel::kWarn, "4lw.commands.whitelist",
                shown("", word) + " is not a four-letter command");
    }
  }
  // As in ZooKeeper, whatever the list says: zkServer.sh asks the one, and clients that look for a
  // server which takes writes the other.
  std::vector<std::string>& words = config_.four_letter_words;
  const auto add = [&words](const char* word) {
    if (std::find(words.begin(), words.end(), word) == words.end()) words.emplace_back(word);
  };
  add("srvr");
  if (config_.read_only_enabled) add("isro");
}

// Checks that need the file system.
void check_data_dir(const Config& config, const std::string& file,
                    std::vector<ConfigError>& errors) {
  std::error_code error;
  const std::filesystem::file_status status = std::filesystem::status(config.data_dir, error);
  const auto fail = [&](std::string text) {
    errors.push_back({system::LogLevel::kError, file, 0, "dataDir", std::move(text)});
  };
  if (status.type() == std::filesystem::file_type::not_found) {
    if (!config.create_data_dir) {
      fail("expected an existing directory, because datadir.autocreate is false: " +
           shown("", config.data_dir));
    }
  } else if (status.type() != std::filesystem::file_type::directory) {
    fail("expected a directory: " + shown("", config.data_dir));
  }
}

void check_secret_files(const Config& config, const std::string& file,
                        std::vector<ConfigError>& errors) {
  const auto check = [&](const char* key, const std::string& path) {
    if (path.empty() || !is_open_to_others(path)) return;
    errors.push_back({system::LogLevel::kError, file, 0, key,
                      "expected a file that others cannot read or write, not " + shown("", path) +
                          ": " + kHowToClose});
  };
  check("peerSecretFile", config.peer_secret_file);
  check("peerSecretNextFile", config.peer_secret_next_file);
}

}  // namespace

uint32_t feature_level(const Config& config) {
  return std::max(config.feature_level_max, state::kFirstFeatureLevel);
}

bool members_may_change(const Config& config) {
  return feature_level(config) >= state::kConfigurationLevel;
}

const state::ConfiguredMember* find_self(const Config& config) {
  const auto self = std::find_if(
      config.members.begin(), config.members.end(),
      [&](const state::ConfiguredMember& each) { return each.id == config.server_id; });
  return self == config.members.end() ? nullptr : &*self;
}

std::string to_string(const ConfigRemark& remark) {
  std::string text = remark.file.empty() ? "command line" : remark.file;
  if (remark.line > 0) text += ":" + std::to_string(remark.line);
  if (!remark.key.empty()) text += ": " + remark.key;
  text += ": " + remark.text;
  // A remark is one line, whatever was in the file.
  std::replace_if(
      text.begin(), text.end(),
      [](char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; }, '?');
  return text;
}

LoadResult parse_config(std::string_view text, const std::string& file, const Overrides& overrides,
                        const ConfigOptions& options, const ReadFile& read_file) {
  return Loader(file, overrides, options, read_file).load(text);
}

LoadResult load_config(const std::optional<std::string>& file, const Overrides& overrides,
                       const ConfigOptions& options) {
  std::string text;
  if (file) {
    auto read = read_small_file(*file);
    if (!read) {
      return tl::unexpected(std::vector<ConfigError>{
          {system::LogLevel::kError, *file, 0, "", "cannot be read: " + read.error()}});
    }
    text = std::move(*read);
  }
  LoadResult result = parse_config(text, file.value_or(""), overrides, options, read_small_file);
  if (!result) return result;
  std::vector<ConfigError> errors;
  check_data_dir(result->config, file.value_or(""), errors);
  check_secret_files(result->config, file.value_or(""), errors);
  if (!errors.empty()) return tl::unexpected(std::move(errors));
  return result;
}

LogFormat log_format_in(const std::string& file) {
  const auto properties =
      parse_properties(read_small_file(file).and_then(decoded_text).value_or(""));
  if (!properties) return LogFormat::kText;
  Config config;
  for (const Property& property : *properties) {
    if (without_prefix(property.key) == "logFormat") log_format(property.value, config);
  }
  return config.log_format;
}

}  // namespace topod::config
