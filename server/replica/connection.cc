#include "server/replica/connection.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "proto/limits.h"
#include "server/replica/audit_event.h"

namespace topod::replica {

void Connection::name_client(std::string& name) const {
  name = address;
  for (const state::AuthId& one : ids) {
    if (one.scheme == state::kSchemeIp) continue;
    name.append(" ").append(one.scheme);
    if (!one.id.empty() && !one.is_name_secret)
      name.append(":").append(without_secret(one.scheme, one.id));
  }
  if (name.size() > kClientNameBytesMax)
    name.replace(kClientNameBytesMax - 3, std::string::npos, "...");
}

std::string Connection::login() const {
  std::string name;
  name_client(name);
  return name.erase(0, address.size() + 1);
}

int64_t growth_by(const state::Effects& effects) {
  int64_t znodes = 0;
  for (const state::TreeEvent& event : effects.events) {
    if (event.type == EventType::kNodeCreated) ++znodes;
    if (event.type == EventType::kNodeDeleted) --znodes;
  }
  return znodes;
}

ClientId client_of(std::string_view scheme, std::string_view id) {
  // A user stays the same client when the password changes.
  if (scheme == state::kSchemeDigest) id = id.substr(0, id.find(':'));
  return ClientId(
      XXH3_64bits_withSeed(id.data(), id.size(), XXH3_64bits(scheme.data(), scheme.size())));
}

// The prefix stays out of the log. Evaluation does not need it, and every version would store it in
// an ACL that names the scheme "auth", which would then grant access to other clients of the
// prefix.
void Connection::copy_ids_to(entry::ClientWrite& write) const {
  for (const state::AuthId& one : ids) {
    if (one.scheme == state::kSchemeConfined) continue;
    entry::AuthId* const copy = write.add_auth_ids();
    copy->set_scheme(one.scheme);
    copy->set_id(one.id);
  }
}

PendingRequest& Connection::enqueue(int32_t xid, OpCode op, size_t request_bytes, Moment now,
                                    Outstanding& total) {
  PendingRequest& request = pending.emplace_back();
  request.xid = xid;
  request.op = op;
  request.arrived_us = now.monotonic_us;
  // A write's log entry also holds the ids.
  request.bytes = request_bytes + id_bytes;
  pending_bytes += request.bytes;
  total.bytes += request.bytes;
  ++total.requests;
  return request;
}

void Connection::pop_pending(Outstanding& total) {
  if (pending.front().ticket == 0) --waiting;
  const size_t request_bytes = pending.front().bytes;
  pending_bytes -= request_bytes;
  total.bytes -= request_bytes;
  --total.requests;
  pending.pop_front();
}

bool Connection::add_ids(std::vector<state::AuthId> proved,
                         const std::vector<std::string>& required_schemes) {
  size_t bytes = id_bytes;
  for (const state::AuthId& one : proved) {
    bytes += one.scheme.size() + one.id.size();
    // These limits hold even if the identities are refused.
    is_restricted |= one.scheme == state::kSchemeRestricted;
    if (one.scheme == state::kSchemeConfined) confinement.emplace(one.id);
  }
  if (bytes > limits::kMaxAuthIdBytes) return false;
  for (state::AuthId& one : proved) {
    is_super |= one.scheme == state::kSchemeSuper;
    is_authenticated_enough |= std::find(required_schemes.begin(), required_schemes.end(),
                                         one.scheme) != required_schemes.end();
    if (std::find(ids.begin(), ids.end(), one) != ids.end()) continue;
    id_bytes += one.scheme.size() + one.id.size();
    ids.push_back(std::move(one));
  }
  if (!ids.empty()) {
    const state::AuthId& own = ids[client_index(ids.size())];
    client = client_of(own.scheme, own.id);
  }
  return true;
}

void Connection::join(Tenants& tenants) {
  if (!confinement || tenant != nullptr) return;
  tenant = &tenants.of(confinement->prefix());
  tenant->connection_opened(id);
}

}  // namespace topod::replica
