#include "tools/ctl/transfer/gateway.h"

#include <fmt/format.h>

#include <chrono>

#include "server/state/etcd/names.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

ExitCode code_of_http_error(const std::string& response) {
  if (response.starts_with("HTTP/1.1 403") || response.starts_with("HTTP/1.1 401")) {
    return ExitCode::kForbidden;
  }
  return response.starts_with("HTTP/1.1 503") ? ExitCode::kUnreachable : ExitCode::kFailed;
}

// Tries the servers in turn, so the request must be safe to repeat.
Result<Json> call_any_gateway(const Znodes& znodes, int64_t timeout_ms, std::string_view route,
                              const Json& request) {
  const auto addresses = client::parse_addresses(znodes.addresses());
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  Failure why{ExitCode::kFailed, "the servers do not serve etcd's API"};
  for (const client::Address& address : *addresses) {
    Json answer;
    const auto called = call_gateway({address, znodes.tls(), timeout_ms}, route, request,
                                     [&](const Json& message) { answer = message; });
    if (answer.contains("header")) return answer;
    if (!called) why = called.error();
  }
  return tl::unexpected(why);
}

}  // namespace

Result<void> call_gateway(const GatewayServer& server, std::string_view route, const Json& request,
                          const std::function<void(const Json&)>& take) {
  const std::string body = request.dump();
  const std::string post = fmt::format(
      "POST /v3/{} HTTP/1.1\r\nHost: topod\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{}",
      route, body.size(), body);
  const auto response = client::four_letter_word(
      server.address, post, std::chrono::milliseconds(server.timeout_ms), server.tls);
  if (!response) return failure(ExitCode::kUnreachable, response.error());
  // The server sends each message as a line in a chunk of its own, so the lines that do not begin
  // with a brace are HTTP's.
  for (const std::string& line : split(*response, '\n')) {
    if (!line.starts_with('{')) continue;
    const Json message = Json::parse(line, nullptr, false);
    const std::string why =
        text_at_pointer(message, "/error/message") + text_at_pointer(message, "/message");
    if (!why.empty()) {
      return failure(code_of_http_error(*response), server.address.text() + ": " + why);
    }
    take(message);
  }
  return {};
}

std::string text_at_pointer(const Json& json, const char* pointer) {
  const Json::json_pointer place(pointer);
  return json.contains(place) && json[place].is_string() ? json[place].get<std::string>() : "";
}

std::string cluster_id_of(const Znodes& znodes, int64_t timeout_ms) {
  const auto status = call_any_gateway(znodes, timeout_ms, "maintenance/status", Json::object());
  return status ? text_at_pointer(*status, "/header/cluster_id") : "";
}

Result<void> make_persistent(const Znodes& znodes, const std::string& path, int64_t timeout_ms) {
  const Json put = {
      {"key", to_base64(state::key_at(path))}, {"ignore_value", true}, {"ignore_lease", true}};
  TRY(call_any_gateway(znodes, timeout_ms, "kv/put", put));
  return {};
}

}  // namespace topod::ctl
