#include "server/app/key_reloader.h"

#include <chrono>
#include <ctime>
#include <utility>

#include <asio/post.hpp>

#include "server/system/logging.h"

namespace topod::server {

namespace {
constexpr auto kLookPeriod = std::chrono::seconds(10);
}  // namespace

void KeyReloader::add(std::string port, std::shared_ptr<tls::PortKeys> keys,
                      std::function<void()> renewed) {
  ends_.note(port, keys->expiry(), std::time(nullptr));
  ports_.push_back({std::move(port), std::move(keys), std::move(renewed)});
}

void KeyReloader::start() {
  if (!ports_.empty()) thread_ = std::thread([this] { run(); });
}

void KeyReloader::look() {
  const std::lock_guard lock(mutex_);
  is_asked_ = true;
  wake_.notify_one();
}

void KeyReloader::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void KeyReloader::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait_for(lock, kLookPeriod, [this] { return is_stopping_ || is_asked_; });
    if (is_stopping_) return;
    is_asked_ = false;
    lock.unlock();
    for (Port& port : ports_) {
      const Result<bool> renewed = port.keys->refresh();
      Look look{.is_renewed = renewed && *renewed,
                .error = renewed ? "" : renewed.error().text(),
                .expiry = port.keys->expiry()};
      asio::post(loop_, [this, &port, look = std::move(look)] { looked(port, look); });
    }
    lock.lock();
  }
}

// A look that finds the files unchanged changes nothing, not even that they cannot be used.
void KeyReloader::looked(Port& port, const Look& look) {
  if (!look.error.empty()) {
    system::log_error("tls", "cannot load the new TLS keys; the old ones stay in use",
                      {{"port", port.name}, {"why", look.error}});
    ends_.set_outdated(port.name, true);
  } else if (look.is_renewed) {
    system::log(system::Event::kKeysRenewed, system::LogLevel::kInfo, "tls", "loaded new TLS keys",
                {{"port", port.name}});
    ends_.set_outdated(port.name, false);
    port.renewed();
  }
  ends_.note(port.name, look.expiry, std::time(nullptr));
}

}  // namespace topod::server
