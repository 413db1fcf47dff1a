#include "server/replica/zk/logins.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "proto/frame.h"
#include "proto/jute.h"
#include "proto/records.h"
#include "server/replica/zk/long_requests.h"

namespace topod::replica {

std::optional<std::string_view> Logins::token_of(std::string_view body) {
  JuteReader reader(body);
  const NullableBytes token = reader.read_buffer();
  if (!reader.ok()) return std::nullopt;
  return token.value_or(std::string_view{});
}

void Logins::ask(const Connection& connection, PendingRequest& request) {
  if (std::exchange(request.is_login_step, true)) return;
  const std::string_view body = std::string_view(request.frame).substr(kRequestHeaderBytes);
  steps_.push_back({connection.id, std::string(*token_of(body))});
}

void Logins::answer(Connection& connection, const PendingRequest& request, LoginAnswer answer) {
  const bool is_refused = !answer.refusal.empty() ||
                          !connection.add_ids(std::move(answer.ids), config_.required_schemes);
  const std::vector<std::string>& required = config_.required_schemes;
  const bool is_required =
      std::find(required.begin(), required.end(), state::kSchemeSasl) != required.end();
  // A second failure is not tolerated: kazoo takes the null token for a challenge, and would answer
  // it again and again, for ever.
  const bool is_tolerated =
      config_.keeps_failed_sasl_clients && !is_required && !connection.has_failed_to_log_in;
  connection.has_failed_to_log_in |= is_refused;
  const bool ends = is_refused && !is_tolerated;
  ErrorCode error = ErrorCode::kOk;
  if (ends) error = is_required ? ErrorCode::kSessionClosedRequireAuth : ErrorCode::kAuthFailed;
  replies_.mark(connection);
  const size_t place = begin_frame(connection.out.own);
  JuteWriter out(connection.out.own);
  ReplyHeader{request.xid, 0, error}.write(out);
  // An error has a body, too: without it Java's clients connect again and again, for ever.
  std::optional<std::string_view> token;
  if (!is_refused && answer.token) token = *answer.token;
  out.write_buffer(token);
  replies_.finish(connection, place, request.xid, request.op, request.arrived_us);
  replies_.count_request(connection, request.op, request.arrived_us, error);
  if (is_refused) ++replies_.stats().auth_failures;
  if (ends) replies_.close(connection, CloseReason::kAuthenticationFailed);
}

void Logins::collect(std::vector<LoginStep>& steps) {
  std::move(steps_.begin(), steps_.end(), std::back_inserter(steps));
  steps_.clear();
}

}  // namespace topod::replica
