#include "tools/ctl/takeover/key_files.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>

#include "server/config/text_file.h"
#include "server/sasl/jaas.h"
#include "server/tls/secrets.h"
#include "tools/ctl/archive/temporary_files.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/takeover/programs.h"

namespace topod::ctl::takeover {

namespace {

namespace fs = std::filesystem;

// topod's unit hides these directories.
constexpr std::array<std::string_view, 5> kHiddenDirectories = {"/home", "/root", "/run/user",
                                                                "/tmp", "/var/tmp"};
constexpr std::string_view kLocation = "location";

bool names_file(std::string_view key) {
  return key.ends_with("Store.location") || key.ends_with(".passwordPath") || key == "jaasFile" ||
         key == "saslKeytab";
}

bool is_java_store(std::string_view bytes) {
  return bytes.starts_with("\xfe\xed\xfe\xed") || bytes.starts_with("\xce\xce\xce\xce");
}

class KeyFiles {
 public:
  KeyFiles(const Installation& place, const ZookeeperProcess& process, Settings& settings,
           Notes& notes)
      : place_(place), process_(process), settings_(settings), notes_(notes) {}

  Result<void> adopt_all() {
    TRY(read_jaas_file());
    // The conversion of a store replaces its password, and may remove the setting of its file.
    for (const auto& [key, value] : Settings(settings_)) {
      if (names_file(key) && settings_.contains(key)) TRY(adopt(key));
    }
    return {};
  }

 private:
  [[nodiscard]] std::string path_of(const std::string& key) const {
    return path_from(process_.directory, settings_.at(key));
  }

  // Kafka's installations often have a JAAS file only for their clients, or for the quorum.
  Result<void> read_jaas_file() {
    if (!settings_.contains("jaasFile")) return {};
    const std::string path = path_of("jaasFile");
    auto sections =
        config::read_small_file(path).and_then(config::decoded_text).and_then(sasl::parse_jaas);
    if (!sections) return failure(ExitCode::kUsage, path + ": " + sections.error());
    if (!sections->contains("Server")) {
      settings_.erase("jaasFile");
      notes_.push_back(path + " is left out: it has no section Server, for the logins of clients");
      return {};
    }
    for (const sasl::JaasModule& module : (*sections)["Server"]) {
      const auto keytab = module.options.find("keyTab");
      if (keytab != module.options.end()) settings_.try_emplace("saslKeytab", keytab->second);
    }
    return {};
  }

  // Returns an empty text if topod can use the file where it is.
  [[nodiscard]] std::string why_unusable(const std::string& key, const std::string& path) const {
    if (!key.ends_with("trustStore.location") && config::is_open_to_others(path)) {
      return "topod refuses secrets that all users can read";
    }
    if (place_.unit.empty()) return "";
    std::error_code ignored;
    const std::string real = fs::canonical(path, ignored);
    const auto hides = [&](std::string_view top) {
      return is_below(path, top) || is_below(real, top);
    };
    const bool is_readable =
        std::ranges::none_of(kHiddenDirectories, hides) &&
        Program({.words = {"test", "-r", path}, .user = place_.of_data}).succeeds();
    return is_readable ? "" : "the user topod cannot read it";
  }

  Result<void> adopt(const std::string& key) {
    const std::string path = settings_[key] = path_of(key);
    auto bytes = config::read_small_file(path);
    if (!bytes) {
      return failure(ExitCode::kUsage,
                     fmt::format("{}: {} cannot be read: {}", key, path, bytes.error()));
    }
    std::string why = why_unusable(key, path);
    if (key.ends_with(kLocation) && is_java_store(*bytes)) {
      why = "topod needs PKCS12 in place of JKS";
      bytes = TRY(converted_store(key.substr(0, key.size() - kLocation.size()), *bytes));
    }
    if (why.empty()) return {};
    settings_[key] = place_.prefix + "zookeeper." + key;
    notes_.push_back(fmt::format("{} is copied to {}, because {}. Renewals must replace the copy",
                                 path, settings_[key], why));
    return place_.write(settings_[key], *bytes);
  }

  // Runs the keytool of ZooKeeper's own Java, as ZooKeeper's user. `store` is "ssl.keyStore.", say.
  Result<std::string> converted_store(const std::string& store, std::string_view bytes) {
    std::string password = settings_[store + "password"];
    if (settings_.contains(store + "passwordPath")) {
      password = trimmed(TRY(read_option_file(path_of(store + "passwordPath"))));
      settings_.erase(store + "passwordPath");
    }
    settings_[store + "password"] = to_hex(tls::random_bytes(16));
    FileOwner user = owner_of(process_.proc(""));
    user.mode = 0600;
    std::error_code ignored;
    const fs::path keytool =
        fs::read_symlink(process_.proc("exe"), ignored).parent_path() / "keytool";
    std::string directory = temporary_directory() + "/topoctl-XXXXXX";
    if (mkdtemp(directory.data()) == nullptr)
      return tl::unexpected(storage::io_failure("mkdir", directory).value());
    Invocation run{
        .words = {keytool, "-importkeystore", "-noprompt", "-srckeystore", "old", "-destkeystore",
                  "new", "-deststoretype", "PKCS12", "-deststorepass:env", "NEW"},
        .directory = directory,
        .environment = {{"OLD", password}, {"NEW", settings_[store + "password"]}},
        .user = user};
    if (!password.empty()) run.words.insert(run.words.end(), {"-srcstorepass:env", "OLD"});
    const bool is_converted = write_owned(directory + "/old", bytes, user) &&
                              chown(directory.c_str(), user.user, user.group) == 0 &&
                              Program(run).succeeds();
    run.words = {"cat", "new"};
    const auto converted = is_converted ? output_of(run) : std::nullopt;
    fs::remove_all(directory, ignored);
    if (converted) return *converted;
    return failure(
        ExitCode::kFailed,
        fmt::format("{} could not convert {} from JKS. Convert it to PKCS12 with keytool "
                    "-importkeystore, and set {}location with --settings",
                    keytool.string(), path_of(store + "location"), store));
  }

  const Installation& place_;
  const ZookeeperProcess& process_;
  Settings& settings_;
  Notes& notes_;
};

}  // namespace

Result<void> adopt_key_files(const Installation& place, const ZookeeperProcess& process,
                             Settings& settings, Notes& notes) {
  return KeyFiles(place, process, settings, notes).adopt_all();
}

}  // namespace topod::ctl::takeover
