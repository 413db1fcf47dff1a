#include "server/fairness/fair_order.h"

#include <algorithm>
#include <utility>

namespace topod::fairness {

namespace {

// A member that was idle enters just before the present, so it wins against those that are due now.
template <class Member, class Waiting>
void enter(Member& member, Waiting& waiting, uint64_t now) {
  if (member.waiting) return;
  member.start = std::max(member.start, now - 1);
  member.waiting = waiting.emplace(member.start, &member);
}

template <class Member, class Waiting>
void move_to(Member& member, Waiting& waiting, uint64_t start) {
  member.start = start;
  if (!member.waiting) return;
  auto node = waiting.extract(*member.waiting);
  node.key() = start;
  member.waiting = waiting.insert(std::move(node));
}

}  // namespace

void FairOrder::add(const Requester& requester) {
  Flow* flow = &flows_[requester.connection];
  // A login has changed the connection's client.
  if (flow->client != nullptr && flow->requester.client != requester.client && !flow->waiting) {
    remove(requester.connection);
    flow = &flows_[requester.connection];
  }
  if (flow->client == nullptr) {
    flow->requester = requester;
    flow->client = &clients_[requester.client];
    ++flow->client->flows;
  }
  enter(*flow, flow->client->flows_waiting, flow->client->now);
  enter(*flow->client, clients_waiting_, now_);
}

Requester FairOrder::begin_turn(Flow& flow) {
  now_ = std::max(now_, flow.client->start);
  flow.client->now = std::max(flow.client->now, flow.start);
  stop_waiting(flow);
  return flow.requester;
}

// The charge counts from the present, so a member that `take_if` has passed over saves nothing up.
void FairOrder::charge(ConnectionId id, uint64_t client_units, uint64_t connection_units) {
  const auto found = flows_.find(id);
  if (found == flows_.end()) return;
  Flow& flow = found->second;
  Client& client = *flow.client;
  const uint64_t debt = std::clamp<uint64_t>(connection_units, 1, kConnectionDebtMax);
  move_to(flow, client.flows_waiting, client.now + debt);
  move_to(client, clients_waiting_,
          std::max(client.start, now_) + std::max<uint64_t>(client_units, 1));
}

void FairOrder::stop_waiting(Flow& flow) {
  if (!flow.waiting) return;
  Client& client = *flow.client;
  client.flows_waiting.erase(*std::exchange(flow.waiting, std::nullopt));
  if (client.flows_waiting.empty() && client.waiting) {
    clients_waiting_.erase(*std::exchange(client.waiting, std::nullopt));
  }
}

void FairOrder::withdraw(ConnectionId id) {
  if (const auto found = flows_.find(id); found != flows_.end()) stop_waiting(found->second);
}

void FairOrder::remove(ConnectionId id) {
  const auto found = flows_.find(id);
  if (found == flows_.end()) return;
  Flow& flow = found->second;
  stop_waiting(flow);
  if (--flow.client->flows == 0) clients_.erase(flow.requester.client);
  flows_.erase(found);
}

}  // namespace topod::fairness
