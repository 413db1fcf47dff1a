#include "tests/unit/replica/replica_driver.h"

#include "proto/base/check.h"
#include "tests/unit/proto/encode.h"

namespace topod::replica {

ReplicaConfig ReplicaDriver::default_config() {
  ReplicaConfig config;
  config.self = ServerId(1);
  config.instance = {1};
  config.fresh_ensemble = EnsembleId(7);
  config.tick_ms = 1'000;
  config.min_session_timeout_ms = 2'000;
  config.max_session_timeout_ms = 20'000;
  return config;
}

ReplicaDriver::ReplicaDriver(const ReplicaConfig& config) : EnsembleDriver({.voters = 1}) {
  at(1).config = config;
  start(1);
  flush();
}

void ReplicaDriver::restart() {
  crash(1);
  start(1);
  flush();
}

void ReplicaDriver::flush() {
  while (unflushed() > 0) flush_some(unflushed());
}

void ReplicaDriver::advance(int64_t ms) {
  constexpr int64_t kStepMs = 100;
  for (int64_t done = 0; done < ms; done += kStepMs) jump(kStepMs);
}

void ReplicaDriver::jump(int64_t ms) {
  now_us_ += ms * 1000;
  tick(1);
}

ConnectionId ReplicaDriver::open(const std::string& address) {
  Client& client = EnsembleDriver::open(1, address);
  client.takes_answers = false;
  return client.connection;
}

void ReplicaDriver::drop(ConnectionId id) {
  EnsembleDriver::drop(client(id));
  end_turn(1);
}

ConnectionId ReplicaDriver::connect(int32_t timeout_ms) {
  const ConnectionId id = open();
  send_connect(id, 0, {}, 0, timeout_ms);
  flush();
  const auto response = next_connect_response(id);
  CHECK(response && response->session != 0);
  return id;
}

void ReplicaDriver::send_connect(ConnectionId id, int64_t session, const std::string& password,
                                 int64_t last_zxid, int32_t timeout_ms) {
  ConnectRequest request;
  request.session = session;
  const std::string no_password(kPasswordBytes, '\0');
  request.password = session == 0 ? std::string_view(no_password) : password;
  request.last_zxid_seen = last_zxid;
  request.timeout_ms = timeout_ms;
  request.has_read_only = true;
  send(id, encode(request));
}

void ReplicaDriver::set_data(ConnectionId id, int32_t xid, const std::string& path,
                             const std::string& data) {
  request(id, xid, OpCode::kSetData, encode(SetDataRequest{path, data, kAnyVersion}));
}

void ReplicaDriver::get_data(ConnectionId id, int32_t xid, const std::string& path, bool watch) {
  request(id, xid, OpCode::kGetData, encode(PathWatchRequest{path, watch}));
}

void ReplicaDriver::exists(ConnectionId id, int32_t xid, const std::string& path, bool watch) {
  request(id, xid, OpCode::kExists, encode(PathWatchRequest{path, watch}));
}

void ReplicaDriver::authenticate(ConnectionId id, int32_t xid, const std::string& scheme,
                                 const std::string& auth) {
  request(id, xid, OpCode::kAuth, encode(AuthRequest{0, scheme, auth}));
}

bool ReplicaDriver::drain(ConnectionId id) {
  Client& reader = client(id);
  const bool had_unsent = std::exchange(reader.unsent, 0) > 0;
  if (!std::exchange(reader.holds_answers, false) && !had_unsent) return false;
  replica().client_drained(id, now());
  end_turn(1);
  return true;
}

std::optional<Reply> ReplicaDriver::next_reply(ConnectionId id) {
  const auto frame = next_frame(id);
  return frame ? std::optional(parse_reply(*frame)) : std::nullopt;
}

std::optional<ConnectResponse> ReplicaDriver::next_connect_response(ConnectionId id) {
  const auto frame = next_frame(id);
  if (!frame) return std::nullopt;
  JuteReader reader(*frame);
  ConnectResponse response;
  response.read(reader);
  CHECK(reader.ok());
  password_ = response.password;
  response.password = password_;
  return response;
}

std::vector<int32_t> ReplicaDriver::xids(ConnectionId id) {
  std::vector<int32_t> result;
  while (const auto reply = next_reply(id)) result.push_back(reply->xid);
  return result;
}

SessionId ReplicaDriver::session(ConnectionId id) {
  const Connection* connection = replica().clients().find(id);
  CHECK(connection != nullptr);
  return connection->session;
}

std::string ReplicaDriver::password(ConnectionId id) const {
  return std::string(kPasswordBytes, static_cast<char>(id.value()));
}

}  // namespace topod::replica
