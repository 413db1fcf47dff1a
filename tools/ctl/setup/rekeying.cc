#include "tools/ctl/setup/rekeying.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <thread>

#include "proto/base/codecs.h"
#include "server/config/operator_key.h"
#include "server/config/peer_trust.h"
#include "server/config/text_file.h"
#include "server/join/messages.h"
#include "server/tls/key_files.h"
#include "server/tls/secrets.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/members/agreed_members.h"

namespace topod::ctl {

namespace {

constexpr int kLastStep = 3;
constexpr int kRefusalPollsMax = 600;
// After an error, the background process tries again this much later.
constexpr auto kRekeyRetry = std::chrono::seconds(1);

// Only one process changes the secrets at a time. The configuration file is locked, because the
// files of the secrets are replaced.
class SecretsLock {
 public:
  explicit SecretsLock(const config::Config& settings)
      : file_(open(settings.file.c_str(), O_RDONLY | O_CLOEXEC)) {
    while (flock(file_, LOCK_EX) != 0 && errno == EINTR) continue;
  }
  ~SecretsLock() { close(file_); }
  SecretsLock(const SecretsLock&) = delete;
  SecretsLock& operator=(const SecretsLock&) = delete;

 private:
  int file_;
};

config::Secret secret_in(const std::string& path) {
  return config::read_peer_secret(path, true, config::read_small_file).value_or(config::Secret());
}

// The server accepts the same secrets from operators as from members.
Result<void> await_refusal(const RunningServer& server, const config::Secret& old) {
  const std::string key = config::operator_key(old).reveal();
  for (int attempt = 0; attempt < kRefusalPollsMax; ++attempt) {
    const auto session = TRY(Connections::open({.servers = server.socket()}));
    const auto shown = session->authenticate(state::kSchemeOperator, key);
    if (!shown && shown.error().failure == client::Failure::kAuthenticationFailed) return {};
    std::this_thread::sleep_for(kSetupPoll);
  }
  return failure(ExitCode::kFailed, "the server still accepts the old secret: see its log");
}

// Whoever reads this program's output, such as ssh, must not wait for the background process.
void detach_from_terminal() {
  setsid();
  const int nothing = open("/dev/null", O_RDWR);
  for (const int file : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(nothing, file);
  syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, 0);
}

}  // namespace

Result<tls::Authority> authority_of(const config::Config& settings) {
  auto authority = tls::read_authority(settings.client_tls.authority_file);
  if (!authority) return failure(ExitCode::kFailed, authority.error());
  return std::move(*authority);
}

Result<tls::Authority> read_authority_option(const std::string& file) {
  std::string bytes = TRY(read_option_file(file));
  auto authority = tls::KeyFiles::of(file == "-" ? "standard input" : file, std::move(bytes))
                       .and_then([](const tls::KeyFiles& files) { return files.authority(); });
  if (!authority) return failure(ExitCode::kUsage, authority.error());
  return std::move(*authority);
}

std::string key_file_of_authority(const config::Config& settings) {
  const std::string& path = settings.client_tls.authority_file;
  return tls::separate_key_file(path, config::read_small_file(path).value_or(""));
}

std::vector<uint32_t> members_holding_up_rekey(std::string_view steps,
                                               const std::vector<uint32_t>& members) {
  std::string latest;
  std::map<std::string, std::map<int64_t, int64_t>> taken;  // by round and member
  for (const std::string& line : split<std::string>(steps, '\n')) {
    const std::vector<std::string> words = split<std::string>(line, ' ');
    if (words.size() != 3) continue;
    latest = words[0];
    int64_t& step = taken[latest][parse_number(words[1]).value_or(-1)];
    step = std::max(step, parse_number(words[2]).value_or(0));
  }
  auto& round = taken[latest];
  // A member that joined after the rekey has taken no step.
  const auto is_in_between = [&](uint32_t id) { return round[id] > 0 && round[id] < kLastStep; };
  if (std::ranges::none_of(members, is_in_between)) return {};
  int64_t furthest = 0;
  for (const uint32_t id : members) furthest = std::max(furthest, round[id]);
  std::vector<uint32_t> behind = members;
  std::erase_if(behind, [&](uint32_t id) { return round[id] == furthest; });
  return behind.empty() ? members : behind;
}

Rekeying::Rekeying(const config::Config& settings, std::string secrets)
    : settings_(settings),
      secrets_(std::move(secrets)),
      secret_(secrets_.substr(0, secrets_.find('\n'))),
      name_(to_hex(tls::hmac_sha256(secret_.reveal(), "rekey").substr(0, 8))) {}

std::optional<Rekeying> Rekeying::in_progress(const config::Config& settings) {
  if (settings.peer_secret_file.empty()) return std::nullopt;
  auto kept = config::read_small_file(join::rekey_file(settings.peer_secret_file));
  if (!kept || kept->find('\n') == std::string::npos) return std::nullopt;
  return Rekeying(settings, std::move(*kept));
}

Result<void> Rekeying::keep() const {
  const SecretsLock lock(settings_);
  return write(join::rekey_file(settings_.peer_secret_file), secrets_);
}

Result<Rekeying::Progress> Rekeying::run(
    const Target& target, const Installation& place, std::chrono::seconds patience,
    const std::function<bool(const Progress&)>& keeps_waiting) const {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  auto server = RunningServer::open(target, place);
  while (true) {
    const Progress progress = TRY(server ? advance(*server) : Progress{});
    if (progress.is_done || !keeps_waiting(progress)) return progress;
    if (std::chrono::steady_clock::now() >= deadline) return progress;
    std::this_thread::sleep_for(kSetupPoll);
    if (!server || is_final(server->znodes().client().state())) {
      server = RunningServer::open(target, place);
    }
  }
}

Result<Rekeying::Progress> Rekeying::advance(const RunningServer& server) const {
  const SecretsLock lock(settings_);
  const auto steps = server.read(kRekeyStepsPath);
  const auto ensemble = steps.and_then([&](const auto&) { return read_members(server.znodes()); });
  if (!ensemble) return Progress{};
  const auto has_taken = [&](ServerId member, int step) {
    return steps->find(line_of(member, step)) != std::string::npos;
  };
  Progress progress{.members = std::max<size_t>(ensemble->members.size(), 1)};
  if (const auto kept = in_progress(settings_); !kept || kept->secret_ != secret_) {
    progress.is_done = has_taken(settings_.server_id, kLastStep);  // by another process
    if (progress.is_done) return progress;
    return failure(ExitCode::kConflict, "another topoctl rekey has replaced this one");
  }
  while (progress.step < kLastStep) {
    const int step = ++progress.step;
    if (!has_taken(settings_.server_id, step)) {
      TRY(take_step(server, step));
      if (!note_step(server, step)) return Progress{};
    }
    // Of two members that take a step at the same time, at least one must see the other's.
    const auto noted = server.read(kRekeyStepsPath);
    if (!noted) return Progress{};
    for (const auto& member : ensemble->members) {
      if (noted->find(line_of(member.id, step)) != std::string::npos) continue;
      progress.missing.push_back(member.id.value());
    }
    if (!progress.missing.empty()) return progress;
  }
  const std::string path = join::rekey_file(settings_.peer_secret_file);
  if (unlink(path.c_str()) != 0) {
    return failure(ExitCode::kFailed, path + " cannot be deleted: " + std::strerror(errno));
  }
  progress.is_done = true;
  return progress;
}

// A step may be taken again after an interruption.
Result<void> Rekeying::take_step(const RunningServer& server, int step) const {
  const std::string& own_file = settings_.peer_secret_file;
  const std::string& next_file = settings_.peer_secret_next_file;
  const bool is_in_use = secret_in(own_file) == secret_;
  const config::Secret old = secret_in(is_in_use ? next_file : own_file);
  if (step == 1 && !is_in_use) TRY(write(next_file, secret_.reveal() + "\n"));
  if (step == 2) {
    TRY(write(own_file, secret_.reveal() + "\n"));
    TRY(write(next_file, old.reveal() + "\n"));
  }
  if (step == kLastStep) {
    TRY(write(next_file, ""));
    const std::string authority = secrets_.substr(secret_.reveal().size() + 1);
    if (!authority.empty() && !settings_.client_tls.authority_file.empty()) {
      TRY(write(settings_.client_tls.authority_file, authority));
    }
  }
  ask_to_read_files(server.socket());
  if (step == kLastStep && !old.empty() && old != secret_) return await_refusal(server, old);
  return {};
}

// The first step replaces the next secret of any other round, so that round must wait again.
Result<void> Rekeying::note_step(const RunningServer& server, int step) const {
  const std::string own = line_of(settings_.server_id, step);
  const std::string outdated = fmt::format(" {} 1", settings_.server_id.value());
  return server.change(kRekeyStepsPath, [&](std::string_view text) {
    if (text.find(own) != std::string::npos) return std::string(text);
    std::string steps;
    for (const std::string& line : split<std::string>(text, '\n')) {
      if (!line.empty() && !(step == 1 && line.ends_with(outdated))) steps += line + "\n";
    }
    return steps + own;
  });
}

std::string Rekeying::line_of(ServerId member, int step) const {
  return fmt::format("{} {} {}\n", name_, member.value(), step);
}

Result<void> Rekeying::write(const std::string& path, std::string_view bytes) const {
  return write_owned(path, bytes, owner_of(settings_.peer_secret_file));
}

Result<void> resume_rekey(const Target& target, const Installation& place) {
  const auto settings = TRY(settings_of(place));
  if (!Rekeying::in_progress(settings)) return {};
  const pid_t child = fork();
  if (child < 0) {
    return failure(ExitCode::kFailed,
                   std::string("cannot start a background process: ") + std::strerror(errno));
  }
  if (child > 0) return {};
  detach_from_terminal();
  // Errors are not reported here: the initiator names this member, and `topoctl rekey` shows them.
  while (const auto rekeying = Rekeying::in_progress(settings)) {
    const auto progress = rekeying->run(target, place, std::chrono::hours(1),
                                        [](const auto& now) { return now.step > 0; });
    if (!progress || !progress->is_done) std::this_thread::sleep_for(kRekeyRetry);
  }
  _exit(0);
}

}  // namespace topod::ctl
