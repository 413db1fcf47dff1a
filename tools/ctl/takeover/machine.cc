#include "tools/ctl/takeover/machine.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <thread>
#include <utility>
#include <vector>

#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/takeover/programs.h"
#include "tools/ctl/transfer/zookeeper_process.h"

namespace topod::ctl::takeover {

namespace {

constexpr const char* kPlanFormat = "1";
// The order is that of the enumeration.
constexpr std::array<std::string_view, 5> kPhaseNames = {"", "switching", "topod", "aborting",
                                                         "returning"};

volatile std::sig_atomic_t abort_requested = 0;

template <class AnyPlan>
auto texts_of(AnyPlan& plan) {
  return std::vector<std::pair<const char*, decltype(&plan.unit)>>{
      {"configFile", &plan.config_file},
      {"directory", &plan.directory},
      {"dataDir", &plan.data_dir},
      {"dataLogDir", &plan.log_dir},
      {"fingerprint", &plan.fingerprint},
      {"jar", &plan.jar},
      {"unit", &plan.unit},
      {"stopCommand", &plan.stop_command},
      {"startCommand", &plan.start_command},
      {"commandDirectory", &plan.command_directory},
      {"authFile", &plan.auth_file},
      {"tlsCa", &plan.tls.ca},
      {"tlsCert", &plan.tls.certificate},
      {"tlsKey", &plan.tls.key}};
}

Result<void> remove_durably(const std::string& path) {
  storage::FileSystem& files = storage::posix_file_system();
  if (TRY(files.exists(path))) TRY(files.remove(path));
  TRY(files.sync_dir(storage::parent_of(path)));
  return {};
}

}  // namespace

Installation Machine::prepared_place() const {
  Installation prepared = place_;
  prepared.config_file = place_.prefix + "takeover.settings";
  return prepared;
}

zookeeper::Directories Machine::directories() const { return {plan_.data_dir, plan_.log_dir}; }

void Machine::remove_scratch() const {
  std::error_code ignored;
  std::filesystem::remove_all(scratch_dir(), ignored);
}

Result<void> Machine::lock(bool interrupts) {
  storage::FileSystem& files = storage::posix_file_system();
  const std::string path = place_.prefix + "takeover.lock";
  TRY(storage::make_dirs(files, storage::parent_of(path)));
  static_cast<void>(std::signal(SIGUSR1, [](int) { abort_requested = 1; }));
  for (bool has_told = false;; std::this_thread::sleep_for(5 * kPollInterval)) {
    auto taken = files.lock(path);
    if (taken) {
      lock_ = std::move(*taken);
      remove_scratch();
      return {};
    }
    if (taken.error().code != EWOULDBLOCK) return tl::unexpected(taken.error());
    if (std::exchange(has_told, true)) continue;
    target_.console().note("Waiting for another takeover command. Its progress is in " +
                           log_file() + ".");
    if (interrupts) signal_lock_holder(path, "topoctl", SIGUSR1);
  }
}

Result<void> Machine::load_plan() {
  const std::string path = plan_file();
  if (access(path.c_str(), F_OK) != 0) {
    return failure(ExitCode::kNotFound, "no takeover is prepared on this machine: there is no " +
                                            path + ". Run " + command("prepare") + " first");
  }
  Settings lines = TRY(read_settings(path));
  for (const auto& [key, field] : texts_of(plan_)) *field = lines[key];
  plan_.has_ttl_option = lines["extendedTypesOption"] == "true";
  plan_.max_buffer = parse_number(lines["maxBuffer"]).value_or(limits::kMaxFrameBytes);
  plan_.conversion_ms =
      std::clamp<int64_t>(parse_number(lines["conversionMs"]).value_or(0), 0, INT32_MAX);
  if (lines["format"] == kPlanFormat && !plan_.data_dir.empty() && !plan_.log_dir.empty())
    return {};
  return failure(ExitCode::kUsage,
                 path + " is incomplete, or from a newer topoctl. Restore the file, or upgrade");
}

Result<void> Machine::save_plan() const {
  std::string text = "# Written by topoctl takeover prepare. The way back needs this file.\n";
  text += setting("format", kPlanFormat);
  for (const auto& [key, field] : texts_of(plan_)) text += setting(key, *field);
  text += fmt::format("extendedTypesOption={}\nmaxBuffer={}\nconversionMs={}\n",
                      plan_.has_ttl_option, plan_.max_buffer, plan_.conversion_ms);
  return write_owned(plan_file(), text, {});
}

Result<void> Machine::remove_plan() const { return remove_durably(plan_file()); }

Result<Phase> Machine::phase() const {
  if (!TRY(storage::posix_file_system().exists(phase_file()))) return Phase::kZookeeper;
  const std::string text = TRY(read_file(phase_file()));
  const auto* found = std::find(kPhaseNames.begin() + 1, kPhaseNames.end(), trimmed(text));
  if (found != kPhaseNames.end()) return static_cast<Phase>(found - kPhaseNames.begin());
  return failure(ExitCode::kUsage, phase_file() +
                                       " names no phase of a takeover. If topod has served on this "
                                       "machine, write the word topod into it");
}

Result<void> Machine::set_phase(Phase phase) const {
  if (phase == Phase::kZookeeper) return remove_durably(phase_file());
  return place_.write(phase_file(), std::string(kPhaseNames[static_cast<size_t>(phase)]) + "\n");
}

std::string Machine::log_file() const {
  return storage::parent_of(place_.log_file) + "/takeover.log";
}

int Machine::open_log() const {
  static_cast<void>(
      storage::make_dirs(storage::posix_file_system(), storage::parent_of(log_file())));
  return open(log_file().c_str(), O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0640);
}

void Machine::log(const std::string& line) const {
  const int file = open_log();
  if (file < 0) return;
  dprintf(file, "%s %s\n", time_text_ms(wall_ms()).c_str(), escaped(line).c_str());
  close(file);
}

void Machine::tell(const std::string& line) const {
  log(line);
  if (!target_.console().is_json()) target_.console().print_line(line);
  target_.console().flush();
}

std::string Machine::command(const std::string& verb) const {
  const std::string words = "topoctl takeover " + verb;
  if (place_.unit.empty()) return words + " --dir " + shell_word(without_slash(place_.prefix));
  const size_t at = place_.unit.find('@');
  return at == std::string::npos ? words : words + " --instance " + place_.unit.substr(at + 1);
}

void outlive_terminal() {
  for (const int number : {SIGHUP, SIGPIPE}) static_cast<void>(std::signal(number, SIG_IGN));
}

void ignore_interrupts() {
  static_cast<void>(std::signal(SIGINT, SIG_IGN));
  // Unlike an ignored signal, a handler is not inherited by the servers that this command starts.
  static_cast<void>(std::signal(SIGTERM, [](int) {}));
}

bool is_abort_requested() { return abort_requested != 0; }

void sync_file_system(const std::string& directory) {
  const int file = open(directory.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return;
  syncfs(file);
  close(file);
}

std::string seconds_text(Clock::duration duration) {
  return fmt::format("{:.1f} s", std::chrono::duration<double>(duration).count());
}

}  // namespace topod::ctl::takeover
