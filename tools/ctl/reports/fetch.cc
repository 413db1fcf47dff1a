#include "tools/ctl/reports/fetch.h"

#include <chrono>

#include "proto/status.h"
#include "tools/client/blocking_connection.h"
#include "tools/client/core/tls_end.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::ctl {

namespace {

using client::ConnectionError;

double precise_wall_ms() {
  return std::chrono::duration<double, std::milli>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

tl::expected<std::string, ConnectionError> send_command(const client::Address& server,
                                                        std::string_view command,
                                                        const Asking& asking) {
  const std::chrono::milliseconds timeout(asking.timeout_ms);
  client::BlockingConnection connection(timeout);
  connection.set_deadline(std::chrono::steady_clock::now() + timeout);
  TRY(connection.connect(server, asking.tls));
  connection.send(command);
  std::string answer;
  auto is_open = connection.receive(answer);
  while (is_open.value_or(false)) is_open = connection.receive(answer);
  if (is_open) return answer;
  // ZooKeeper does not read the last byte of a status request, so its kernel resets the connection.
  // Its short answer then either has arrived or is lost.
  if (command != status::kRequest || is_open.error().step != "receive") {
    return tl::unexpected(is_open.error());
  }
  if (answer.ends_with('\n')) return answer;
  return send_command(server, "srvr", asking);
}

// The server has read its clock between `sent_ms` and now.
void compare_clocks(double sent_ms, MemberReport& report) {
  if (!report.metrics().has_wall_clock()) return;
  const double half_ms = (precise_wall_ms() - sent_ms) / 2;
  report.clock_ahead_ms = static_cast<double>(report.metrics().wall_clock()) - sent_ms - half_ms;
  report.clock_error_ms = half_ms + 1;
}

void ask_for_text(const client::Address& server, const Asking& asking, UpTo last,
                  MemberReport& report) {
  const auto ask = [&](const char* command) {
    const auto answer = send_command(server, command, asking);
    if (!answer && report.query_error.empty()) {
      report.query_error = command + (": " + server.text()) + ": " + answer.error().text();
    }
    return answer.value_or("");
  };
  const double sent_ms = precise_wall_ms();
  if (last >= UpTo::kMetrics) read_mntr(ask("mntr"), report.status);
  compare_clocks(sent_ms, report);
  if (last >= UpTo::kConfig) read_conf(ask("conf"), report.status);
}

const char* why_not_serving(const status::MemberStatus& status) {
  if (status.awaits_data()) {
    return "it is empty and has beginsEmpty=false, so it waits for a member with data";
  }
  if (status.is_wal_full()) return "it is running, but its disk is full";
  if (status.has_rejected_snapshot_bytes()) {
    return "it is running, but its disk has no room for the leader's snapshot";
  }
  if (status.has_stalled_wal_ms()) return "it is running, but writes to its WAL have stalled";
  return "it is running but has no leader";
}

}  // namespace

MemberReport ask_member(const client::Address& server, const Asking& asking, UpTo last) {
  if (const auto known = asking.unanswered.find(server.text()); known != asking.unanswered.end()) {
    return known->second;
  }
  MemberReport report;
  report.address = server.text();
  if (server.is_local()) report.socket = report.address;
  const double sent_ms = precise_wall_ms();
  const auto began = std::chrono::steady_clock::now();
  auto answer = send_command(server, status::kRequest, asking);
  report.answer_ms =
      std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - began).count();
  if (answer && answer->empty()) {
    const bool is_plain = asking.tls == nullptr && !server.is_local();
    answer = tl::unexpected(
        ConnectionError{is_plain ? ConnectionError::kNeedsTls : ConnectionError::kUnanswered,
                        client::why_unanswered({})});
  }
  if (!answer) {
    report.error = answer.error();
    report.unreachable = answer.error().text();
    return report;
  }
  report.runs = true;
  if (answer->starts_with(status::kMark)) {
    report.status = status::decode(*answer).value_or(status::MemberStatus());
    compare_clocks(sent_ms, report);
    *answer = "its status is incomplete";
  } else {
    read_srvr(*answer, report.status);
    ask_for_text(server, asking, last, report);
  }
  if (report.config().has_server_id()) report.id = report.config().server_id();
  if (report.is_waiting()) report.unreachable = why_not_serving(report.status);
  if (report.mode() == status::UNKNOWN_MODE) {
    const std::string_view line = trimmed(std::string_view(*answer).substr(0, answer->find('\n')));
    report.unreachable = line.empty() ? client::why_unanswered({}) : std::string(line);
  }
  return report;
}

MemberReport ask_again(const MemberReport& member, const Asking& asking, UpTo last) {
  const auto address = client::parse_addresses(member.endpoint());
  return address ? ask_member(address->front(), asking, last) : member;
}

Result<std::string> ask_listing(const MemberReport& member, std::string_view command,
                                const Asking& asking) {
  const auto address = client::parse_addresses(member.endpoint());
  if (!member.runs || !address) return failure(ExitCode::kUnreachable, member.unreachable);
  auto text = send_command(address->front(), command, asking);
  if (!text) return failure(ExitCode::kUnreachable, member.endpoint() + ": " + text.error().text());
  if (const status::Access access = access_in(*text); access != status::GRANTED) {
    return failure(access == status::NOT_WHITELISTED ? ExitCode::kFailed : ExitCode::kForbidden,
                   why_refused(command.substr(0, command.find(' ')), access));
  }
  if (text->empty() || is_not_serving(*text)) {
    return failure(ExitCode::kUnreachable,
                   member.answers() ? "the server has just stopped serving" : member.unreachable);
  }
  return std::move(*text);
}

Result<std::vector<Connection>> ask_connections(const MemberReport& member, const Asking& asking) {
  const char* command = member.has(status::LOGINS) ? "cons logins\n" : "cons";
  return ask_listing(member, command, asking).map(connections_in);
}

}  // namespace topod::ctl
