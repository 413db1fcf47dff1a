#include "tools/ctl/reports/gateway.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>

#include "server/state/etcd/names.h"
#include "tools/client/blocking_connection.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/fetch.h"

namespace topod::ctl {

namespace {

// The limit for the head of a response and for each message. A piece of a backup has about 100 KiB.
constexpr size_t kGatewayLineBytesMax = size_t{2} * 1024 * 1024;

// This applies without --request-timeout. A server may write a checkpoint before it sends anything.
constexpr int64_t kDownloadIdleMs = 60'000;

// Splits an HTTP response that ends with its connection into the head and the decoded body.
struct GatewayResponse {
  std::string input;
  std::string head;
  std::string body;
  size_t chunk_left = 0;

  // Consumes as much of `input` as possible.
  void decode() {
    if (head.empty()) {
      const size_t end = input.find("\r\n\r\n");
      if (end == std::string::npos) return;
      head = input.substr(0, end + 4);
      input.erase(0, head.size());
      if (strcasestr(head.c_str(), "\nTransfer-Encoding: chunked") == nullptr)
        chunk_left = SIZE_MAX;
    }
    while (true) {
      const size_t count = std::min(chunk_left, input.size());
      body.append(input, 0, count);
      input.erase(0, count);
      chunk_left -= count;
      const size_t end = input.find('\n');
      if (end == std::string::npos) return;
      // The empty line after each chunk counts as a size of zero.
      chunk_left = std::strtoull(input.substr(0, end).c_str(), nullptr, 16);
      input.erase(0, end + 1);
    }
  }
};

// A download consists almost wholly of blobs, which would make the JSON parser its slowest part.
Json parse_gateway_message(std::string_view line) {
  constexpr std::string_view kBlob = R"("blob":")";
  const size_t key = line.find(kBlob);
  const size_t begin = key + kBlob.size();
  const size_t end = key == std::string_view::npos ? key : line.find('"', begin);
  if (end == std::string_view::npos) return Json::parse(line, nullptr, false);
  Json message =
      Json::parse(std::string(line.substr(0, begin)).append(line.substr(end)), nullptr, false);
  if (message.contains("/result/blob"_json_pointer)) {
    message["result"]["blob"] = line.substr(begin, end - begin);
  }
  return message;
}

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
    const auto called =
        call_gateway({address, znodes.tls(), timeout_ms}, route, request, [&](const Json& message) {
          answer = message;
          return Result<void>();
        });
    if (answer.contains("header")) return answer;
    if (!called) why = called.error();
  }
  return tl::unexpected(why);
}

// A transfer may take minutes, so shorter requests first show that the server is reachable. They
// also reveal an older topod without a quorum, which would send its stale data. A server that does
// not answer mntr gets the benefit of the doubt.
Result<ClusterIdentity> probe_server(const Target& target, const GatewayServer& server,
                                     const char* advice_without_quorum) {
  const Asking asking{target.timeout_ms(), server.tls};
  MemberReport report = ask_member(server.address, asking, UpTo::kMetrics);
  if (report.error)
    return failure(ExitCode::kUnreachable, report.address + ": " + report.unreachable);
  if (report.lacks_quorum()) {
    return failure(ExitCode::kUnreachable,
                   report.address + " has no quorum (" + advice_without_quorum + ")");
  }
  if (!report.status.has_metrics()) return {};
  // Only an operator finds the identity of a deployment's ensemble among the metrics.
  if (report.status.has_version() && report.ensemble_id() == 0) {
    report = ask_member(server.address, asking);
    if (!report.status.has_config()) return {};
  }
  const ClusterIdentity expected = target.expected_identity();
  const ClusterIdentity found = report.cluster();
  if (expected.empty() || found.id == expected.id) return found;
  return failure(ExitCode::kConflict, server.address.text() + " is a server of " +
                                          name_beside(found, expected) + ", not of " +
                                          name_beside(expected, found));
}

}  // namespace

Result<void> download_from_any(const Target& target, const std::string& servers,
                               const char* advice_without_quorum, const DownloadFrom& download) {
  const auto addresses = client::parse_addresses(servers);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  const auto tls = TRY(target.tls());
  const int64_t idle_ms =
      target.options().is_timeout_explicit ? target.timeout_ms() : kDownloadIdleMs;
  Failure all{ExitCode::kUnreachable, ""};
  for (const client::Address& address : *addresses) {
    const GatewayServer server{address, tls.get(), idle_ms};
    bool is_final = false;
    auto done =
        probe_server(target, server, advice_without_quorum).and_then([&](const auto& found) {
          return download(server, found, is_final);
        });
    target.console().show_progress("");
    if (done || is_final) return done;
    if (done.error().code != ExitCode::kUnreachable) all.code = done.error().code;
    all.what += (all.what.empty() ? "" : "; ") + done.error().what;
  }
  return tl::unexpected(all);
}

Result<void> call_gateway(const GatewayServer& server, std::string_view route, const Json& request,
                          const std::function<Result<void>(const Json&)>& take) {
  const std::string body = request.dump();
  const std::string post = fmt::format(
      "POST /v3/{} HTTP/1.1\r\nHost: topod\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{}",
      route, body.size(), body);
  const std::string where = server.address.text() + ": ";
  const auto unreachable = [&](const client::ConnectionError& error) {
    return Failure(ExitCode::kUnreachable, where + error.text());
  };
  client::BlockingConnection connection(std::chrono::milliseconds{server.idle_timeout_ms});
  TRY(connection.connect(server.address, server.tls).map_error(unreachable));
  connection.send(post);
  GatewayResponse response;
  for (bool is_open = true; is_open;) {
    is_open = TRY(connection.receive(response.input).map_error(unreachable));
    response.decode();
    if (!is_open) response.body += '\n';
    for (size_t end = 0; (end = response.body.find('\n')) != std::string::npos;) {
      const Json message = parse_gateway_message({response.body.data(), end});
      response.body.erase(0, end + 1);
      const std::string why =
          text_at_pointer(message, "/error/message") + text_at_pointer(message, "/message");
      if (!why.empty()) return failure(code_of_http_error(response.head), where + why);
      if (message.is_object()) TRY(take(message));
    }
    if (response.input.size() + response.body.size() > kGatewayLineBytesMax) {
      return failure(ExitCode::kFailed, where + "the response has a line of over " +
                                            size_text(kGatewayLineBytesMax) +
                                            ". Is this a topod server?");
    }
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

std::string cluster_id_at(const GatewayServer& server) {
  std::string id;
  const auto take = [&](const Json& status) {
    id = text_at_pointer(status, "/header/cluster_id");
    return Result<void>();
  };
  return call_gateway(server, "maintenance/status", Json::object(), take) ? id : "";
}

Result<void> make_persistent(const Znodes& znodes, const std::string& path, int64_t timeout_ms) {
  const Json put = {
      {"key", to_base64(state::key_at(path))}, {"ignore_value", true}, {"ignore_lease", true}};
  TRY(call_any_gateway(znodes, timeout_ms, "kv/put", put));
  return {};
}

}  // namespace topod::ctl
