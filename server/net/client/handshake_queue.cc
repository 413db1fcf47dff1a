#include "server/net/client/handshake_queue.h"

#include <chrono>
#include <utility>

#include <asio/post.hpp>

#include "server/net/client/handshake.h"
#include "server/system/clock.h"

namespace topod::net {

void ClientHandshakeQueue::add(const std::string& address,
                               std::weak_ptr<ClientHandshake> handshake) {
  const auto [waiting, is_new] = waiting_.try_emplace(address);
  if (is_new) turns_.push_back(address);
  waiting->second.push_back(std::move(handshake));
  run_soon();
}

void ClientHandshakeQueue::release(const ClientHandshake& handshake) {
  std::erase_if(running_, [&](const Running& one) { return one.handshake == &handshake; });
  run_soon();
}

void ClientHandshakeQueue::run_soon() {
  if (turns_.empty() || std::exchange(is_due_, true)) return;
  timer_.cancel();
  asio::post(timer_.get_executor(), [this] {
    is_due_ = false;
    run();
  });
}

// Starts one handshake per call, so that those in progress are served in between.
void ClientHandshakeQueue::run() {
  const int64_t now_ms = system::coarse_ms();
  const bool is_full = running_.size() >= tls_.handshakes_max;
  const int64_t left_ms = is_full ? running_.front().began_ms + tls_.stall_max_ms - now_ms : 0;
  if (left_ms > 0) {
    timer_.expires_after(std::chrono::milliseconds(left_ms));
    timer_.async_wait([this](const asio::error_code& error) {
      if (!error) run_soon();
    });
    return;
  }
  const std::shared_ptr<ClientHandshake> next = take_next();
  if (next == nullptr) return;
  if (is_full) running_.front().handshake->evict();
  running_.push_back({next.get(), now_ms});
  next->take_turn();
  run_soon();
}

std::shared_ptr<ClientHandshake> ClientHandshakeQueue::take_next() {
  while (!turns_.empty()) {
    const auto waiting = waiting_.find(turns_.front());
    turns_.pop_front();
    std::shared_ptr<ClientHandshake> next = waiting->second.front().lock();
    waiting->second.pop_front();
    if (waiting->second.empty()) {
      waiting_.erase(waiting);
    } else {
      turns_.push_back(waiting->first);
    }
    if (next != nullptr && !next->has_ended()) return next;
  }
  return nullptr;
}

}  // namespace topod::net
