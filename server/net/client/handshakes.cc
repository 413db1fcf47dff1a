#include "server/net/client/handshakes.h"

#include <sys/resource.h>

#include <algorithm>
#include <thread>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/address.h"
#include "server/system/clock.h"

namespace topod::net {

namespace {
constexpr unsigned kThreadsMax = 4;
// The loop and the log come first.
constexpr int kNice = 5;
}  // namespace

ClientHandshakes::ClientHandshakes(asio::io_context& loop, const ClientTls& tls,
                                   loop::ClientPortStats& stats, Ended ended)
    : loop_(loop), tls_(tls), stats_(stats), ended_(std::move(ended)) {
  const unsigned count = std::clamp(std::thread::hardware_concurrency() / 2, 1U, kThreadsMax);
  for (unsigned i = 0; i < count; ++i) {
    threads_.push_back(std::make_unique<Thread>(tls_));
    threads_.back()->worker.post([&io = threads_.back()->io] {
      setpriority(PRIO_PROCESS, 0, kNice);  // of this thread alone
      io.run();
    });
  }
}

void ClientHandshakes::stop() {
  for (const auto& thread : threads_) thread->io.stop();
  for (const auto& thread : threads_) thread->worker.stop();
  threads_.clear();
}

void ClientHandshakes::begin(asio::ip::tcp::socket socket, NewClient client) {
  if (threads_.empty()) return;
  ++stats_.shaking_hands;
  Thread& thread = *threads_[next_++ % threads_.size()];
  const int64_t delay_ms = failed_.delay_ms(client.address, system::coarse_ms());
  auto handshake = std::make_shared<ClientHandshake>(
      move_to(thread.io, std::move(socket)), std::move(client), tls_, thread.queue, loop_,
      [this](HandshakeResult result) {
        asio::post(loop_, [this, moved = std::move(result)]() mutable { ended(std::move(moved)); });
      });
  asio::post(thread.io, [handshake, delay_ms] { handshake->start(delay_ms); });
}

void ClientHandshakes::ended(HandshakeResult result) {
  --stats_.shaking_hands;
  if (result.session != nullptr) {
    ++stats_.handshakes;
  } else if (result.cpu_us) {
    failed_.failed(result.address, *result.cpu_us, system::coarse_ms());
  }
  if (result.failure) note_failure(result);
  ended_(std::move(result));
}

void ClientHandshakes::note_failure(const HandshakeResult& result) {
  const loop::HandshakeFailure failure = *result.failure;
  const auto place = static_cast<size_t>(failure);
  ++stats_.failed_handshakes[place];
  const int64_t now_ms = system::coarse_ms();
  // Of several clients behind one address each is named.
  const auto times =
      refusals_.times_to_log(result.address, result.why + " " + result.subject, now_ms);
  if (!times) return;
  log_.log(now_ms, system::LogLevel::kWarn, "refused a client's TLS handshake",
           {{"reason", loop::kHandshakeFailures[place]},
            {"why", result.why},
            {"peer", to_string(HostPort{result.address, result.port})},
            {"subject", result.subject},
            {"issuer", result.issuer},
            {"times", *times}});
}

}  // namespace topod::net
