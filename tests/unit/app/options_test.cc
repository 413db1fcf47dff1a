// What a configuration means to the parts of a server.
#include "server/app/options.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <set>
#include <sstream>
#include <string>

#include "server/config/changes.h"
#include "server/config/config_keys.h"
#include "server/config/memory_cap.h"
#include "server/config/tls_keys.h"
#include "server/recovery/founding_zxid.h"
#include "server/recovery/replica_config.h"
#include "storage/archive_format.h"
#include "tests/unit/config/config_text.h"

namespace topod::server {
namespace {

config::Config three_members() {
  config::Config config;
  config.server_id = ServerId(1);
  for (uint32_t id = 1; id <= 4; ++id) {
    state::ConfiguredMember member;
    member.id = ServerId(id);
    member.addresses = {{"10.0.0." + std::to_string(id), 2888, 3888}};
    if (id == 4) member.role = state::MemberRole::kObserver;
    config.members.push_back(member);
  }
  return config;
}

uint64_t told_by(const std::function<void(config::Config&)>& change) {
  config::Config config = three_members();
  change(config);
  return peer_options(config, {}).voters_hash;
}

TEST(Options, PeersAreToldWhoVotes) {
  const uint64_t told = told_by([](config::Config&) {});
  EXPECT_NE(told, 0U) << "which would say that nothing is told";
  EXPECT_NE(told,
            told_by([](config::Config& config) { config.members.erase(config.members.begin()); }));
  EXPECT_NE(told, told_by([](config::Config& config) { config.members[1].weight = 2; }));
  EXPECT_NE(told, told_by([](config::Config& config) { config.members[1].group = 1; }));
  EXPECT_NE(told, told_by([](config::Config& config) {
              config.members[2].role = state::MemberRole::kObserver;
            }));
}

// A machine is replaced, an observer added, while the others run.
TEST(Options, WhatMayDifferIsNotPartOfIt) {
  const uint64_t told = told_by([](config::Config&) {});
  EXPECT_EQ(told, told_by([](config::Config& config) { config.server_id = ServerId(2); }));
  EXPECT_EQ(told, told_by([](config::Config& config) {
              config.members[1].addresses = {{"10.0.0.9", 2888, 3888}};
            }));
  EXPECT_EQ(told, told_by([](config::Config& config) { config.members.pop_back(); }));
}

// Only who wants no plain connections has none at the port for etcd's clients, either.
TEST(Options, ThePortForEtcdsClientsListensWhereTheOthersDo) {
  config::Config config;
  config.client_port = 2181;
  config.client_address = "10.0.0.1";
  config.secure_client_address = "10.0.0.2";
  EXPECT_FALSE(client_options(config, 0).etcd);
  config.etcd_port = 2379;
  EXPECT_EQ(client_options(config, 0).etcd->host, "10.0.0.1");
  config.client_port = -1;
  config.secure_client_port = 2281;
  EXPECT_EQ(client_options(config, 0).etcd->host, "10.0.0.2");
  EXPECT_EQ(client_options(config, 0).etcd->port, 2379);
}

TEST(Options, AnEnsembleThatIsFoundedLaterBeginsAboveAnEarlierOne) {
  constexpr int64_t kDayMs = 86'400'000;
  constexpr int64_t kNowMs = 1'800'000'000'000;  // in 2027
  constexpr int64_t kWritesPerMs = 1'000;
  for (const int64_t later_ms : {int64_t{1}, int64_t{60'000}, kDayMs, 10'000 * kDayMs}) {
    const Zxid before = recovery::founding_zxid(kNowMs);
    const Zxid after = recovery::founding_zxid(kNowMs + later_ms);
    EXPECT_GT(after.value(), before.value() + std::min(later_ms, kDayMs) * kWritesPerMs)
        << later_ms;
  }
  // Whatever a clock says, there are epochs left, and time until the first one ends.
  for (const int64_t wrong_ms : {int64_t{0}, int64_t{1} << 60}) {
    EXPECT_GE(epoch_of(recovery::founding_zxid(wrong_ms)), Epoch(1));
    EXPECT_LT(epoch_of(recovery::founding_zxid(wrong_ms)).value(), kEpochMax / 4);
    EXPECT_LT(counter_of(recovery::founding_zxid(wrong_ms)), kZxidCounterMax / 3);
  }
}

TEST(Options, ClientsLeaveOpenFilesToTheLog) {
  const auto clients_of = [](uint64_t open_files_max) {
    return client_options(three_members(), open_files_max).max_connections_by_files;
  };
  EXPECT_EQ(clients_of(1'024), 1'024U - 192);
  EXPECT_EQ(clients_of(100), 50U) << "very few are shared";
  EXPECT_EQ(clients_of(0), UINT64_MAX) << "nobody knows how many there are";
}

TEST(Options, ClientsLeaveOpenFilesToEachHttpPort) {
  config::Config config = three_members();
  config.metrics_port = config.metrics_https_port = config.status_port = 0;
  EXPECT_EQ(client_options(config, 1'024).max_connections_by_files, 1'024U - 192 - 3 * 64);
}

config::Config read_with_cap(const std::string& lines, uint64_t cap_mib) {
  config::Config config = config::config_of(lines);
  config.system_memory = {cap_mib << 20, "test"};
  return config;
}

// All limits are pure functions of the configuration, so equal configurations give equal limits.
void expect_reload_equals_start(config::Config running, const config::Config& read) {
  config::Config started = read;
  config::fit_limits_to_memory(started);
  config::fit_limits_to_memory(running);
  EXPECT_TRUE(config::take_changes(running, read).need_restart.empty());
  EXPECT_TRUE(running == started);
  EXPECT_TRUE(recovery::replica_limits(running) == recovery::replica_config(started, {}));
}

TEST(LiveSettings, ReloadEqualsFreshStartForEveryLiveKey) {
  const std::string values[] = {"100000000", "7", "debug"};
  for (const config::AppliedKey& key : config::applied_keys()) {
    if (key.live == config::kRestart) continue;
    SCOPED_TRACE(key.name);
    const auto* value = std::ranges::find_if(values, [&](const std::string& candidate) {
      config::Config changed;
      return !key.apply(candidate, changed) && changed != config::Config();
    });
    ASSERT_NE(value, std::end(values));
    const std::string line = std::string(key.name) + "=" + *value + "\n";
    expect_reload_equals_start(read_with_cap("", 256), read_with_cap(line, 256));
    expect_reload_equals_start(read_with_cap(line, 256), read_with_cap("", 256));
    expect_reload_equals_start(read_with_cap(line, 256), read_with_cap(line, 4'096));
  }
}

// The sample is the only description of the settings.
TEST(SampleConfiguration, HasEverySetting) {
  std::ifstream sample(TOPOD_SAMPLE_CONFIG);
  std::set<std::string, std::less<>> described;
  for (std::string line; std::getline(sample, line);) {
    if (line.starts_with('#')) line.erase(0, 1);
    described.insert(line.substr(0, line.find('=')));
  }
  for (const config::AppliedKey& key : config::applied_keys()) {
    EXPECT_TRUE(described.contains(key.name.substr(0, key.name.find(".*")))) << key.name;
  }
  config::visit_tls_keys([&](std::string_view name) {
    if (!name.starts_with("ssl.") || name.starts_with("ssl.quorum.")) return;
    EXPECT_TRUE(described.contains(name) || config::find_applied_tls_key(name) == nullptr) << name;
  });
}

TEST(ReleasedSamples, IncludeTheArchiveFormatsOfToday) {
  const auto samples =
      std::filesystem::path(TOPOD_CONF_DIRECTORY) / "../tests/clients/released/archives";
  for (const std::string_view format : {storage::kBaseFormat, storage::kArchivedLogFormat}) {
    EXPECT_TRUE(std::filesystem::is_directory(samples / format.substr(format.rfind(' ') + 1)))
        << format;
  }
}

TEST(LiveSettings, ManualListsExactlyTheLiveKeys) {
  std::ifstream manual(
      std::filesystem::path(TOPOD_SAMPLE_CONFIG).replace_filename("docs/configuration.md"));
  std::string line;
  while (std::getline(manual, line) && !line.ends_with("take effect at once:")) {
  }
  std::set<std::string> listed;
  while (std::getline(manual, line) && !line.empty()) {
    std::istringstream words(line);
    for (std::string name; std::getline(words, name, '`') && std::getline(words, name, '`');) {
      listed.insert(name);
    }
  }
  std::set<std::string> live;
  for (const config::AppliedKey& key : config::applied_keys()) {
    if (key.live != config::kRestart) live.emplace(key.name);
  }
  EXPECT_EQ(listed, live);
}

}  // namespace
}  // namespace topod::server
