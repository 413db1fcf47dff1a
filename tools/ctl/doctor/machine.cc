#include "tools/ctl/doctor/machine.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <sstream>

#include "proto/base/local_socket.h"
#include "server/config/config.h"
#include "server/join/client_list.h"
#include "server/system/logging.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/setup/rekeying.h"

namespace topod::ctl {

namespace {

// Only a server that has just reported a leader is asked.
constexpr int32_t kSuperReadTimeoutMs = 2'000;
constexpr std::streamoff kLogTailBytes = 4'096;

std::string end_of_file(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  file.seekg(std::max<std::streamoff>(std::streamoff(file.tellg()) - kLogTailBytes, 0));
  std::string text(kLogTailBytes, '\0');
  file.read(text.data(), kLogTailBytes);
  text.resize(static_cast<size_t>(file.gcount()));
  return text;
}

// Returns the beginning of a command's output, or nothing on a machine without systemd.
std::string ask_systemd(const std::string& command) {
  if (access("/run/systemd/system", F_OK) != 0) return "";
  FILE* output = popen((command + " 2>&1").c_str(), "re");
  if (output == nullptr) return "";
  std::string text(kLogTailBytes, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), output));
  pclose(output);
  return text;
}

// Only a configuration file in the package's directory has a unit.
void examine_unit(const std::filesystem::path& file, MemberReport::Machine& machine) {
  if (file.parent_path() != std::filesystem::path(kUsualTopodConfig).parent_path()) return;
  machine.unit = file == kUsualTopodConfig ? "topod" : "topod@" + file.stem().string();
  std::map<std::string, std::string> shown;
  for (const std::string& line : split<std::string>(
           ask_systemd("systemctl show -p ActiveState,UnitFileState,Result,ExecMainStatus " +
                       shell_word(machine.unit)),
           '\n')) {
    shown[line.substr(0, line.find('='))] = line.substr(line.find('=') + 1);
  }
  const std::string& state = shown["UnitFileState"];
  if (shown["ActiveState"] == "active" && (state == "disabled" || state == "masked")) {
    machine.unit_state = state;
  }
  if (state == "masked") {
    machine.unit_result = "its unit is masked";
  } else if (const std::string& result = shown["Result"]; !result.empty() && result != "success") {
    machine.unit_result =
        fmt::format("systemd reports {} with status {}", result, shown["ExecMainStatus"]);
  }
}

// Returns the field `why` if the log ends with an error of the component "start". The flight
// recorder may add a line of its own when it cannot save the failure.
std::string start_error_in(std::string_view log) {
  constexpr std::string_view kField = " why=";
  log = trimmed(log);
  std::string_view line = log.substr(log.rfind('\n') + 1);
  if (line.find(" info  record: ") != std::string_view::npos) {
    log = trimmed(log.substr(0, log.size() - line.size()));
    line = log.substr(log.rfind('\n') + 1);
  }
  const size_t found = line.find(kField, line.find(" error start: "));
  if (found == std::string_view::npos) return "";
  std::string why;
  std::istringstream fields(std::string(line.substr(found + kField.size())));
  fields >> std::quoted(why);
  // The errors that a starting server survives have more fields.
  return fields.peek() == EOF ? why : "";
}

// A server that cannot write to its data directory leaves its reason only in the log.
void examine_log(const std::filesystem::path& file, MemberReport::Machine& machine) {
  std::error_code ignored;
  const std::filesystem::path log = file.parent_path() / "topod.log";
  if (std::filesystem::is_regular_file(log, ignored)) {
    machine.log_command = "tail -n 50 " + shell_word(log.string());
    machine.start_error = start_error_in(system::log_as_text(end_of_file(log)));
    return;
  }
  const std::string unit = machine.unit.empty() ? "topod" : machine.unit;
  machine.log_command =
      fmt::format("systemctl status {0}; journalctl -u {0} -n 50", shell_word(unit));
  if (!machine.unit.empty()) machine.start_error = start_error_in(end_of_journal(unit, 2));
}

// The kernel accepts a connection and names the listener, whatever state that is in.
void examine_process(const std::string& socket_path, MemberReport::Machine& machine) {
  const auto connection = connect_locally(socket_path);
  if (!connection) return;
  ucred listener{};
  socklen_t size = sizeof listener;
  getsockopt(*connection, SOL_SOCKET, SO_PEERCRED, &listener, &size);
  close(*connection);
  if (listener.pid <= 0) return;  // in another container
  machine.pid = listener.pid;
  const std::string process = "/proc/" + std::to_string(listener.pid);
  const std::string status = read_file(process + "/status").value_or("");
  machine.is_suspended = status.find("\nState:\tT") != std::string::npos ||
                         status.find("\nState:\tt") != std::string::npos;
  rlimit limit{};
  if (prlimit(listener.pid, RLIMIT_NOFILE, nullptr, &limit) != 0) return;
  machine.open_files_max = static_cast<int64_t>(limit.rlim_cur);
  std::error_code error;
  for (std::filesystem::directory_iterator entry(process + "/fd", error), end;
       !error && entry != end; entry.increment(error)) {
    ++machine.open_files;
  }
}

// topoctl may run outside the server's container, and then has other addresses.
bool answers_at_own_address(const MemberReport& report, const Asking& asking) {
  const auto address = client::parse_addresses(report.address);
  return !report.socket.empty() && address && !address->front().is_local() &&
         ask_member(address->front(), asking, UpTo::kState).runs;
}

Finding unchecked(const char* check, const Failure& error) {
  return doctor::finding_of(Cause::kServerUnaskedCheck, kEnsemble,
                            {{"check", check}, {"why", error.what}});
}

}  // namespace

std::string end_of_journal(const std::string& unit, int lines) {
  return system::log_as_text(ask_systemd(fmt::format(
      "journalctl -q -o cat -n {} {}", lines, shell_word("_SYSTEMD_UNIT=" + unit + ".service"))));
}

void examine_machine(const LocalServer& local, const Asking& asking, MemberReport& report) {
  const config::Config& settings = *local.settings;
  report.machine.config_error = local.config_error;
  std::error_code ignored;
  const std::filesystem::path file = std::filesystem::absolute(settings.file, ignored);
  examine_unit(file, report.machine);
  if (report.is_closed()) {
    examine_log(file, report.machine);
  } else if (report.is_timed_out()) {
    examine_process(socket_of(settings), report.machine);
  }
  std::string why = local.address_error();
  if (!why.empty() && !answers_at_own_address(report, asking)) {
    report.machine.address_error = std::move(why);
  }
}

std::vector<Finding> unfinished_rekey(const Target& target, const LocalServer& local,
                                      const MemberReport& report) {
  auto options = target.session_options();
  if (!options) return {};
  options->call_timeout_ms = std::min(options->call_timeout_ms, kSuperReadTimeoutMs);
  const auto session = Connections::open(*options);
  if (!session) return {unchecked("the last rekey", session.error())};
  const auto steps = (*session)->get(kRekeyStepsPath);
  if (!steps && steps.error().is(ErrorCode::kNoNode)) return {};
  if (!steps) return {unchecked("the last rekey", steps.error())};
  std::vector<uint32_t> members;
  for (const status::Member& member : report.members()) members.push_back(member.id());
  if (const auto behind = members_holding_up_rekey(steps->bytes(), members); !behind.empty()) {
    Finding finding = doctor::finding_of(Cause::kRekeyUnfinished, kEnsemble,
                                         {{"behind", fmt::format("{}", fmt::join(behind, ", "))}});
    finding.servers.assign(behind.begin(), behind.end());
    finding.from_ms = steps->stat.mtime_ms;
    return {finding};
  }
  const auto authority = authority_of(*local.settings);
  if (!authority || !authority->has_predecessors()) return {};
  const auto clients = (*session)->get(join::kClientsPath);
  if (!clients && !clients.error().is(ErrorCode::kNoNode)) {
    return {unchecked("the last rekey", clients.error())};
  }
  const auto list = join::ClientList::parse(clients ? clients->bytes() : "");
  const std::string ca = authority->name();
  if (list.sole_authority == ca) return {};
  const auto old = std::ranges::count_if(list.clients, [&](const auto& client) {
    return client.second.until_s != 0 && client.second.authority != ca;
  });
  Finding finding =
      doctor::finding_of(Cause::kRekeyUnfinishedTrusted, kEnsemble, {{"clients", old}});
  finding.from_ms = steps->stat.mtime_ms;
  return {finding};
}

std::vector<Finding> ending_clients(const Target& target,
                                    const std::vector<MemberReport>& reports) {
  std::map<std::string, status::Metrics::Presented> earliest;
  for (const MemberReport& report : reports) {
    for (const auto& one : report.metrics().presented()) {
      if (one.until_s() - join::kClientWarningS > wall_ms() / 1'000 ||
          one.client() == tls::kMemberToolName)
        continue;
      status::Metrics::Presented& known = earliest.try_emplace(one.client(), one).first->second;
      if (one.until_s() < known.until_s()) known = one;
    }
  }
  std::vector<Finding> findings;
  findings.reserve(earliest.size());
  for (const auto& [name, one] : earliest) {
    findings.push_back(doctor::finding_of(
        Cause::kCertificateEndsPresented, "client " + name,
        {{"until", time_text(one.until_s())}, {"name", name}, {"address", one.address()}}));
  }
  const auto is_own = [](const MemberReport& one) {
    return !one.socket.empty() && one.has_leader();
  };
  if (std::ranges::none_of(reports, is_own)) return findings;
  auto options = target.session_options();
  if (!options) return findings;
  // A server without a quorum has been told of already.
  options->call_timeout_ms = std::min(options->call_timeout_ms, kSuperReadTimeoutMs);
  const auto session = Connections::open(*options);
  if (!session) {
    findings.push_back(unchecked("the issued certificates", session.error()));
    return findings;
  }
  const auto node = (*session)->get(join::kClientsPath);
  if (!node && !node.error().is(ErrorCode::kNoNode)) {
    findings.push_back(unchecked("the issued certificates", node.error()));
  }
  for (const auto& [name, client] : join::ClientList::parse(node ? node->bytes() : "").clients) {
    if (!client.ends_soon(wall_ms() / 1'000) || earliest.contains(name)) continue;
    findings.push_back(doctor::finding_of(Cause::kCertificateEndsClient, "client " + name,
                                          {{"until", time_text(client.until_s)}, {"name", name}}));
  }
  return findings;
}

}  // namespace topod::ctl
