#include "tools/ctl/takeover/prepare.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "server/config/text_file.h"
#include "tools/ctl/archive/free_memory.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/service.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/takeover/barrier.h"
#include "tools/ctl/takeover/key_files.h"
#include "tools/ctl/takeover/voters.h"
#include "tools/ctl/takeover/zookeeper_service.h"
#include "tools/zookeeper/files.h"

namespace topod::ctl::takeover {

namespace {

namespace fs = std::filesystem;

constexpr const char* kLogDiskPath = "/var/lib/topod-log";
constexpr uint64_t kSpaceReserveBytes = uint64_t{256} * 1024 * 1024;
// The pause is the stop of the JVM and the reconnection of the clients, and for each second of the
// conversion also the start of topod and a snapshot transfer.
constexpr int64_t kFixedPauseMs = 1'500;
constexpr double kPausePerConversion = 1.5;

dev_t device_of(std::string path) {
  struct stat found{};
  while (stat(path.c_str(), &found) != 0 && path != "/") path = storage::parent_of(path);
  return found.st_dev;
}

std::string whole_path(const std::string& path) {
  std::error_code ignored;
  return path.empty() ? "" : path_from(fs::current_path(ignored), path);
}

Result<ZookeeperProcess> find_zookeeper(const std::string& config_file) {
  if (!config_file.empty()) TRY(read_file(config_file));
  std::vector<ZookeeperProcess> found = running_zookeepers();
  std::vector<std::string> files;
  files.reserve(found.size());
  for (const ZookeeperProcess& process : found) files.push_back(process.config_file);
  if (!config_file.empty()) {
    std::erase_if(found,
                  [&](const auto& one) { return !is_same_file(one.config_file, config_file); });
  }
  if (found.size() == 1) {
    if (!found.front().directory.empty()) return std::move(found.front());
    return failure(ExitCode::kForbidden, "run this as root, or as ZooKeeper's user");
  }
  if (found.empty()) {
    return failure(ExitCode::kNotFound,
                   fmt::format("no ZooKeeper server is running {}. Start it, or convert its files "
                               "with topoctl restore --from-zookeeper{}{}",
                               config_file.empty() ? "on this machine" : "with " + config_file,
                               files.empty() ? "" : ". Others run with ", fmt::join(files, ", ")));
  }
  return failure(ExitCode::kUsage,
                 fmt::format("name the configuration file of one running ZooKeeper server: {}",
                             fmt::join(files, ", ")));
}

class Preparer {
 public:
  Preparer(Machine& machine, const PrepareOptions& options, ZookeeperProcess process)
      : machine_(machine),
        place_(machine.place()),
        options_(options),
        process_(std::move(process)) {}

  Result<Preparation> run() {
    TRY(read_zookeeper_settings());
    TRY(plan_service());
    machine_.set_plan(plan_);
    TRY(ZookeeperService(machine_).check_commands(true));
    TRY(machine_.remove_plan());
    TRY(write_settings());
    TRY(check_session());
    TRY(rehearse());
    machine_.set_plan(plan_);
    TRY(machine_.save_plan());
    warn_of_absent_voters();
    return std::move(found_);
  }

 private:
  void note(std::string sentence) { found_.notes.push_back(std::move(sentence)); }

  Result<void> read_zookeeper_settings() {
    const auto in_container = [] {
      return failure(ExitCode::kUsage,
                     "ZooKeeper's files have other paths on this machine, as in a container. Stop "
                     "it, and convert them with topoctl restore --from-zookeeper");
    };
    if (!process_.shares(process_.config_file)) return in_container();
    config_ = TRY(read_zookeeper_config(process_.config_file, process_.directory));
    for (const std::string& file : process_.open_files()) {
      if (name_in(file).starts_with("zookeeper") && file.ends_with(".jar")) plan_.jar = file;
      const std::string directory = storage::parent_of(file);
      if (name_in(directory) != zookeeper::kVersionFolder || !name_in(file).starts_with("log."))
        continue;
      if (is_same_file(directory + "/..", config_.log_dir)) continue;
      return failure(ExitCode::kConflict,
                     fmt::format("ZooKeeper writes {}, but {} now names {}. Undo that edit first",
                                 file, process_.config_file, config_.log_dir));
    }
    if (!process_.shares(config_.data_dir)) return in_container();
    in_force_ = settings_in_force(config_.settings, process_.properties);
    plan_.config_file = process_.config_file;
    plan_.directory = process_.directory;
    plan_.data_dir = config_.data_dir;
    plan_.log_dir = config_.log_dir;
    plan_.fingerprint = fingerprint_of(in_force_);
    Settings jvm = process_.properties;
    plan_.has_ttl_option = equal_ignoring_case(jvm["zookeeper.extendedTypesEnabled"], "true");
    plan_.max_buffer = parse_number(jvm["jute.maxbuffer"]).value_or(limits::kMaxFrameBytes);
    const GlobalOptions& given = machine_.target().options();
    plan_.auth_file = whole_path(given.auth_file);
    plan_.tls = {whole_path(given.tls.ca), whole_path(given.tls.certificate),
                 whole_path(given.tls.key)};
    return {};
  }

  Result<void> plan_service() {
    plan_.stop_command = options_.stop_command;
    plan_.start_command = options_.start_command;
    plan_.command_directory = whole_path(".");
    if (geteuid() == 0) {
      plan_.unit = options_.unit.empty() ? unit_of(process_) : unit_property(options_.unit, "Id");
    }
    const std::string groups = read_file(process_.proc("cgroup")).value_or("");
    if (!options_.unit.empty() &&
        (plan_.unit.empty() || groups.find("/" + plan_.unit) == std::string::npos)) {
      return failure(ExitCode::kUsage,
                     fmt::format("--unit needs root, and a unit that runs ZooKeeper: see systemctl "
                                 "status {}",
                                 process_.pid));
    }
    if (plan_.unit.empty() && plan_.stop_command.empty()) {
      return failure(ExitCode::kUsage,
                     "no systemd unit of its own runs ZooKeeper. Give --stop-command and "
                     "--start-command, such as \"bin/zkServer.sh stop\", or --unit");
    }
    if (plan_.unit.empty()) return {};
    for (const char* relation : {"BoundBy", "ConsistsOf"}) {
      const std::string units = unit_property(plan_.unit, relation);
      if (units.empty()) continue;
      return failure(ExitCode::kConflict,
                     fmt::format("systemd would stop {} together with {}. Remove that BindsTo= or "
                                 "PartOf= first",
                                 units, plan_.unit));
    }
    return {};
  }

  Result<ServerId> server_id() const {
    if (config_.members.empty()) return ServerId(1);
    const auto id = read_my_id(config_.data_dir);
    if (config_.members.size() == 1) return config_.members.front().id;
    if (TRY(id) &&
        std::ranges::count(config_.members, ServerId(**id), &state::ConfiguredMember::id) > 0) {
      return ServerId(**id);
    }
    return failure(ExitCode::kUsage, fmt::format("{}/myid does not name a server.N entry of {}",
                                                 config_.data_dir, plan_.config_file));
  }

  Result<void> add_secret(Settings& settings) {
    const auto is_on = [&](const char* key) {
      return settings.contains(key) && equal_ignoring_case(settings.at(key), "true");
    };
    const bool has_certificates = is_on("sslQuorum") && !is_on("portUnification");
    if (options_.secret_file.empty() && (config_.members.empty() || has_certificates)) return {};
    if (!options_.secret_file.empty()) {
      const std::string secret = TRY(read_option_file(options_.secret_file));
      if (trimmed(secret).empty()) {
        return failure(ExitCode::kUsage,
                       "--secret-file is empty: give the peer secret of the first machine");
      }
      TRY(place_.write(place_.secret_file(), secret));
    } else if (access(place_.secret_file().c_str(), F_OK) != 0) {
      TRY(place_.write(place_.secret_file(), new_secret()));
    }
    found_.has_new_secret = options_.secret_file.empty();
    settings["peerSecretFile"] = place_.secret_file();
    settings["peerSecretNextFile"] = place_.next_secret_file();
    return place_.write(place_.next_secret_file(), "");
  }

  Result<void> choose_log_disk(Settings& settings) {
    if (const auto named = settings.find("dataLogDir"); named != settings.end()) {
      named->second = whole_path(named->second);
      if (place_.unit.empty() || is_within(named->second, kLogDiskPath)) return {};
      return failure(
          ExitCode::kUsage,
          fmt::format("topod's unit can write a dataLogDir only below {}: mount the disk there",
                      kLogDiskPath));
    }
    const dev_t own = device_of(place_.data_dir);
    if (device_of(config_.log_dir) == device_of(config_.data_dir)) return {};
    if (!place_.unit.empty() && device_of(kLogDiskPath) != own &&
        device_of(kLogDiskPath) != device_of("/var/lib")) {
      settings["dataLogDir"] = kLogDiskPath + place_.data_dir.substr(std::strlen("/var/lib/topod"));
    } else if (device_of(config_.log_dir) != own) {
      note(fmt::format(
          "topod's log will be in {}, and not on the disk of {}. To change that, {}, and prepare "
          "again",
          place_.data_dir, config_.log_dir,
          place_.unit.empty() ? "set dataLogDir with --settings"
                              : fmt::format("mount a directory of that disk at {}", kLogDiskPath)));
    }
    return {};
  }

  Result<void> write_settings() {
    const Settings overrides =
        options_.settings_file.empty() ? Settings() : TRY(read_settings(options_.settings_file));
    for (const char* key : {"dataDir", "serverId", "beginsEmpty"}) {
      if (!overrides.contains(key)) continue;
      return failure(ExitCode::kUsage,
                     fmt::format("--settings cannot change {}, so remove that line. For another "
                                 "data disk, mount it at {}",
                                 key, place_.data_dir));
    }
    const std::set<uint16_t> ports = process_.listening_ports();
    Settings settings = TRY(translate(in_force_, overrides, ports, found_.notes));
    TRY(adopt_key_files(place_, process_, settings, found_.notes));
    TRY(add_secret(settings));
    TRY(choose_log_disk(settings));
    settings["dataDir"] = place_.data_dir;
    settings["serverId"] = std::to_string(TRY(server_id()).value());
    settings["beginsEmpty"] = "false";
    std::string text = "# Written by topoctl takeover prepare, from " + escaped(plan_.config_file) +
                       ". You may edit it.\n";
    for (const auto& [key, value] : settings) text += setting(key, value);
    const Installation prepared = machine_.prepared_place();
    TRY(place_.write(prepared.config_file, text));
    auto loaded = config::load_config(prepared.config_file, {}, {});
    const std::string remedy = ". Correct ZooKeeper's setting, or override it with --settings";
    if (!loaded) return failure(ExitCode::kUsage, to_string(loaded.error().front()) + remedy);
    if (!Service(prepared).check_configuration()) {
      return failure(ExitCode::kUsage, "topod --check refuses " + prepared.config_file + remedy);
    }
    for (const config::ConfigRemark& remark : loaded->remarks) {
      if (remark.level != system::LogLevel::kWarn) continue;
      note(remark.key.empty() ? remark.text : remark.key + ": " + remark.text);
    }
    found_.settings = std::move(loaded->config);
    TRY(compare_ports(ports));
    if (found_.settings.local_sessions)
      note("local sessions expire at the switch, as in any restart");
    return {};
  }

  Result<void> compare_ports(const std::set<uint16_t>& open) {
    const config::Config& settings = found_.settings;
    std::set<uint16_t> ports = open;
    for (const int32_t port :
         {settings.client_port, settings.secure_client_port, settings.status_port,
          settings.metrics_port, settings.metrics_https_port}) {
      if (port <= 0) continue;
      ports.erase(static_cast<uint16_t>(port));
      if (open.contains(static_cast<uint16_t>(port)) ||
          !accepts_connections({"127.0.0.1", std::to_string(port)}))
        continue;
      return failure(ExitCode::kConflict,
                     fmt::format("topod would listen on port {}, which another program uses. "
                                 "Choose another one with --settings",
                                 port));
    }
    if (const state::ConfiguredMember* self = config::find_self(settings)) {
      for (const state::PeerAddress& address : self->addresses) {
        ports.erase(address.quorum_port);
        ports.erase(address.election_port);
      }
    }
    if (settings.metrics_port >= 0) {
      note(
          fmt::format("the Prometheus port {} stays, without the metrics of the JVM and of "
                      "ZooKeeper's request pipeline",
                      settings.metrics_port));
    }
    if (ports.empty()) return {};
    note(fmt::format("the JVM's other ports, such as those of JMX and its exporters, close: {}",
                     fmt::join(ports, ", ")));
    return {};
  }

  Result<void> check_session() {
    const client::Options login = TRY(zookeeper_login(machine_, found_.settings));
    const auto barrier = Barrier::connect(login, found_.settings);
    if (barrier) return {};
    Failure why = barrier.error();
    if (why.code == ExitCode::kUnreachable) {
      why.what = fmt::format(
          "ZooKeeper at {} gives topoctl no session ({}). It must have a quorum. If it needs a "
          "login "
          "or a certificate, give --auth-file, or --tls-ca and --tls-cert",
          login.servers, why.what);
    }
    return tl::unexpected(std::move(why));
  }

  void warn_of_absent_voters() const {
    const OtherVoters others(found_.settings);
    if (others.without_zookeeper().empty() || others.run_topod()) return;
    machine_.target().console().warn(
        "the switch needs all voters, but ZooKeeper cannot be reached on " +
        servers_text(others.without_zookeeper()));
  }

  Result<void> must_have_memory(const zookeeper::Source& source) const {
    // If the estimate is too low, the kernel must end this process and not ZooKeeper.
    std::ofstream("/proc/self/oom_score_adj") << 1'000;
    const auto files = TRY(zookeeper::find_files(source.data_dir, source.log_dir));
    std::error_code ignored;
    const uintmax_t bytes =
        files.snapshots.empty() ? 0 : fs::file_size(files.snapshots.back().path, ignored);
    TRY(MemoryGuard("The rehearsal needs a second copy of the tree beside ZooKeeper")(
        ignored ? 0 : 2 * bytes));
    return {};
  }

  Result<void> rehearse() {
    const zookeeper::Source source{
        .data_dir = config_.data_dir, .log_dir = config_.log_dir, .is_running = true};
    TRY(must_have_memory(source));
    const auto began = Clock::now();
    auto converted = TRY(read_zookeeper(
        source, [&](const std::string& what) { note(what); }, found_.settings.max_frame_bytes));
    found_.data = converted.data;
    if (!converted.data.keeps_sessions) {
      return failure(
          ExitCode::kConflict,
          "ZooKeeper's files in " + config_.log_dir +
              " lack some of its writes. Let this server resynchronize from its leader first");
    }
    std::vector<int32_t> timeouts_ms;
    for (const auto& [id, session] : converted.state.sessions)
      timeouts_ms.push_back(session.timeout_ms);
    // A snapshot from the leader may arrive beside this server's own tree.
    TRY(place_.hand_over_data());
    TRY(must_have_space(place_.data_dir, 3 * converted.state.tree.memory_bytes()));
    const auto stored = store_converted(std::move(converted), {machine_.scratch_dir(), "", {}});
    plan_.conversion_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began).count();
    machine_.remove_scratch();
    TRY(stored);
    found_.pause_ms =
        kFixedPauseMs +
        static_cast<int64_t>(kPausePerConversion * static_cast<double>(plan_.conversion_ms));
    found_.sessions_at_risk = static_cast<uint64_t>(
        std::ranges::count_if(timeouts_ms, [&](int32_t ms) { return ms < found_.pause_ms; }));
    return {};
  }

  Machine& machine_;
  const Installation& place_;
  const PrepareOptions& options_;
  const ZookeeperProcess process_;
  ZookeeperConfig config_;
  Settings in_force_;
  Plan plan_;
  Preparation found_;
};

}  // namespace

Result<Preparation> prepare(Machine& machine, const PrepareOptions& options) {
  if (TRY(machine.phase()) != Phase::kZookeeper) {
    return failure(ExitCode::kConflict,
                   fmt::format("ZooKeeper has already been stopped on this machine. `{}` continues "
                               "the takeover, and `{}` returns to ZooKeeper",
                               machine.command("start"), machine.command("back")));
  }
  TRY(machine.place().must_be_free());
  ZookeeperProcess process = TRY(find_zookeeper(options.config_file));
  const auto earlier = machine.load_plan() ? ZookeeperService(machine).process() : std::nullopt;
  if (earlier && earlier->pid != process.pid) {
    return failure(ExitCode::kConflict,
                   fmt::format("{} is the plan for the server of {}. Give each server its own "
                               "--instance or --dir, or delete that plan",
                               machine.plan_file(), earlier->config_file));
  }
  return Preparer(machine, options, std::move(process)).run();
}

Result<void> must_be_unchanged(const Machine& machine, const ZookeeperProcess& process) {
  const auto config = TRY(read_zookeeper_config(process.config_file, process.directory));
  const Settings settings = settings_in_force(config.settings, process.properties);
  if (fingerprint_of(settings) == machine.plan().fingerprint) return {};
  return failure(ExitCode::kConflict,
                 "nothing was stopped: ZooKeeper's settings have changed since the takeover was "
                 "prepared. Run " +
                     machine.command("prepare") + " again");
}

Result<void> must_have_space(const std::string& directory, uint64_t bytes) {
  const uint64_t free = TRY(storage::posix_file_system().free_bytes(directory));
  if (free >= bytes + kSpaceReserveBytes) return {};
  return failure(ExitCode::kFailed,
                 fmt::format("the disk of {} has {} free, but needs {}. Free some space first",
                             directory, size_text(free), size_text(bytes + kSpaceReserveBytes)));
}

}  // namespace topod::ctl::takeover
