// The client connections of an EnsembleDriver: what they send, and what they are answered.
#include "proto/base/check.h"
#include "proto/records.h"
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {

namespace {

ConnectRequest connect_request(int32_t timeout_ms, bool read_only = false) {
  ConnectRequest request;
  request.timeout_ms = timeout_ms;
  request.password = std::string_view("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", kPasswordBytes);
  request.has_read_only = true;
  request.read_only = read_only;
  return request;
}

}  // namespace

EnsembleDriver::Client& EnsembleDriver::open(int member, const std::string& address) {
  Client& client = clients_.emplace_back();
  client.member = member;
  client.connection = ConnectionId(clients_.size());
  state::Secret secret{};
  secret.fill(static_cast<uint8_t>(clients_.size()));
  replica(member).open_connection(client.connection, address, 40'000, secret, now(member));
  return client;
}

EnsembleDriver::Client& EnsembleDriver::connect(int member, int32_t timeout_ms) {
  Client& client = open(member);
  send(client, encode(connect_request(timeout_ms)));
  return client;
}

EnsembleDriver::Client& EnsembleDriver::connect_read_only(int member, Zxid last_seen) {
  Client& client = open(member);
  ConnectRequest request = connect_request(10'000, true);
  request.last_zxid_seen = last_seen.value();
  send(client, encode(request));
  return client;
}

EnsembleDriver::Client& EnsembleDriver::reconnect(int member, const Client& before,
                                                  int32_t timeout_ms, bool read_only) {
  ConnectRequest request = connect_request(timeout_ms, read_only);
  request.session = before.session.value();
  request.password = before.password;
  const std::string frame = encode(request);
  Client& client = open(member);
  send(client, frame);
  return client;
}

void EnsembleDriver::send(Client& client, const std::string& frame) {
  replica(client.member).frame(client.connection, frame, now(client.member));
  end_turn(client.member);
}

void EnsembleDriver::request(Client& client, int32_t xid, OpCode op, const std::string& body) {
  send(client, encode(RequestHeader{xid, static_cast<int32_t>(op)}) + body);
}

void EnsembleDriver::create(Client& client, int32_t xid, const std::string& path, CreateMode mode,
                            const std::string& data) {
  CreateRequest create;
  create.path = path;
  create.data = std::string_view(data);
  create.acl = {{kPermAll, "world", "anyone"}};
  create.flags = static_cast<int32_t>(mode);
  std::string body;
  JuteWriter out(body);
  create.write(out, false);
  request(client, xid, OpCode::kCreate, body);
}

void EnsembleDriver::write(int member, const std::string& path) {
  Client& client = connect(member);
  run();
  create(client, 1, path);
  run();
  CHECK_MSG(client.answers.size() == 1, path.c_str());
}

void EnsembleDriver::sync(Client& client, int32_t xid) {
  PathRequest sync;
  sync.path = "/";
  request(client, xid, OpCode::kSync, encode(sync));
}

EnsembleDriver::Client& EnsembleDriver::reconfigure(int member, const std::vector<int>& joining,
                                                    const std::vector<int>& leaving) {
  Client& client = connect(member);
  run();
  reconfigure(client, joining, leaving);
  return client;
}

void EnsembleDriver::reconfigure(Client& client, const std::vector<int>& joining,
                                 const std::vector<int>& leaving) {
  std::string joins;
  for (const int id : joining) joins += server_line(id) + ",";
  std::string leaves;
  for (const int id : leaving) leaves += std::to_string(id) + ",";
  ReconfigRequest change;
  change.joining = joins;
  change.leaving = leaves;
  request(client, 1, OpCode::kReconfig, encode(change));
}

void EnsembleDriver::drop(Client& client) {
  client.closed = true;
  replica(client.member).connection_closed(client.connection);
}

bool EnsembleDriver::has(int member, const std::string& path) {
  return replica(member).state().tree.find(path) != state::kNoNode;
}

// ---- clients of etcd's API ---------------------------------------------------------------------

EnsembleDriver::EtcdClient& EnsembleDriver::open_etcd(int member, const std::string& address) {
  EtcdClient& client = etcd_clients_.emplace_back();
  client.member = member;
  // The others have those from 1 on.
  client.connection = ConnectionId(1'000'000 + etcd_clients_.size());
  replica(member)
      .etcd(now(member))
      .opened(client.connection, address, 40'000, "http://10.0.0.9:2181");
  return client;
}

EtcdStream EnsembleDriver::call(EtcdClient& client, EtcdMethod method, const std::string& message) {
  client.last_stream += 2;
  const EtcdStream stream{client.connection, client.last_stream};
  send(client, stream, method, message);
  return stream;
}

void EnsembleDriver::send(const EtcdClient& client, const EtcdStream& stream, EtcdMethod method,
                          const std::string& message) {
  const Moment moment = now(client.member);
  replica(client.member).etcd(moment).message(stream, method, message, moment);
  end_turn(client.member);
}

std::vector<ConnectionId> EnsembleDriver::deliver_to_clients(int id, Output& output) {
  std::vector<ConnectionId> gone;
  for (const ClientOutput& out : output.clients) {
    Client& client = this->client(out.connection);
    client.received += out.bytes->text();
    if (client.is_slow) {
      client.unsent += out.bytes->size();
      replica(id).client_unsent(out.connection, client.unsent);
    }
    out.bytes->clear();
    client.holds_answers |= out.holds_answers;
    if (client.takes_answers) parse(client);
    if (out.close == CloseReason::kNone) continue;
    client.closed = true;
    client.reason = out.close;
    gone.push_back(out.connection);
  }
  expired.insert(expired.end(), output.expired.begin(), output.expired.end());
  return gone;
}

void EnsembleDriver::parse(Client& client) {
  while (const auto frame = take_frame(client.received)) {
    if (client.connected) {
      client.answers.push_back(parse_reply(*frame));
      continue;
    }
    JuteReader in(*frame);
    ConnectResponse response;
    response.read(in);
    client.connected = response.session != 0;
    client.refused = response.session == 0;
    client.session = SessionId(response.session);
    client.password = std::string(response.password);
  }
}

}  // namespace topod::replica
