#include "server/replica/tenants.h"

#include <utility>

namespace topod::replica {

namespace {

// These estimates include the hash tables, a short name, and the buffers of TLS.
constexpr size_t kTenantZnodeBytes = 150;
constexpr size_t kTenantSessionBytes = 320;
constexpr size_t kTenantConnectionBytes = 40'000;

// A tenant may hold so many times what is free.
constexpr size_t kDataFactor = 4;
constexpr size_t kReserveFactor = 5;

// Every tenant counts as if it held a fifth of the limit besides. Otherwise many small tenants, or
// one that the estimate misses, could reach the limit.
bool is_within_share(size_t held_bytes, const MemoryLimit& limit, size_t factor) {
  return limit.bytes == 0 || held_bytes + limit.bytes / 5 < factor * limit.free_bytes;
}

// A tenant that holds so little keeps its locks, sessions and watches when others fill the memory.
bool is_little(size_t held_bytes, const MemoryLimit& limit) {
  return held_bytes < limit.bytes / 100;
}

}  // namespace

void Tenant::connection_closed(ConnectionId id) {
  set_watch_bytes(id, 0);
  watch_bytes_of_.erase(id);
}

void Tenant::set_watch_bytes(ConnectionId id, size_t bytes) {
  const auto counted = watch_bytes_of_.find(id);
  if (counted == watch_bytes_of_.end()) return;
  watch_bytes_ = watch_bytes_ + bytes - std::exchange(counted->second, bytes);
}

size_t Tenant::session_bytes() const {
  return watch_bytes_of_.size() * kTenantConnectionBytes +
         disconnected_sessions_ * kTenantSessionBytes;
}

size_t Tenant::held_bytes() const {
  const state::NodeSlot top = state_.tree.find(confinement_.prefix());
  const auto data = top == state::kNoNode ? state::Tree::Subtree{} : state_.tree.subtree(top);
  const size_t leases = state_.sessions.count_marked(confinement_.lease_mark());
  return data.znodes * kTenantZnodeBytes + data.data_bytes + leases * kTenantSessionBytes +
         session_bytes() + watch_bytes_;
}

bool Tenant::admits(zab::MemoryNeed need) const {
  if (need > zab::MemoryNeed::kReserve) return true;
  const MemoryLimit& limit = config_.memory.for_all;
  const size_t held = held_bytes();
  if (need == zab::MemoryNeed::kRoom) return is_within_share(held, limit, kDataFactor);
  return is_within_share(held, limit, kReserveFactor) || is_little(held, limit);
}

bool Tenant::admits_connection() const {
  return is_little(session_bytes(), config_.memory.for_all) || admits(zab::MemoryNeed::kReserve);
}

bool Tenant::admits_watch() const {
  const MemoryLimit& limit = config_.memory.for_watches;
  return is_little(watch_bytes_, limit) ||
         (is_within_share(watch_bytes_, limit, kDataFactor) && admits(zab::MemoryNeed::kReserve));
}

std::optional<ExceededShare> Tenant::exceeded_share() const {
  if (!admits(zab::MemoryNeed::kRoom) && !is_little(held_bytes(), config_.memory.for_all)) {
    return ExceededShare{confinement_.prefix(), false, held_bytes()};
  }
  if (admits_watch()) return std::nullopt;
  return ExceededShare{confinement_.prefix(), true, watch_bytes_};
}

std::vector<ExceededShare> Tenants::exceeding() const {
  std::vector<ExceededShare> found;
  for (const auto& [prefix, tenant] : tenants_) {
    if (auto exceeded = tenant.exceeded_share()) found.push_back(std::move(*exceeded));
  }
  return found;
}

void Tenants::set_listed(const std::set<std::string>& prefixes) {
  listed_.clear();
  for (const std::string& prefix : prefixes) listed_[Confinement(prefix).lease_mark()] = prefix;
}

std::string Tenants::name_of(ClientId client) const {
  const auto found = names_.find(client);
  return found == names_.end() ? "" : found->second;
}

std::string Tenants::prefix_of(SessionId lease) const {
  const auto listed = listed_.find(state::mark_of(lease));
  return listed == listed_.end() ? "" : listed->second;
}

}  // namespace topod::replica
