// Reloads the TLS keys of the ports when their files change. The files are read on a separate
// thread, because a disk may hang. Everything else runs on the event loop.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <asio/io_context.hpp>

#include "server/app/certificate_expiry.h"
#include "server/tls/port_keys.h"

namespace topod::server {

class KeyReloader {
 public:
  // `ends` is told when a port's certificates expire, and whether its files are usable.
  KeyReloader(asio::io_context& loop, CertificateExpiry& ends) : loop_(loop), ends_(ends) {}
  ~KeyReloader() { stop(); }
  KeyReloader(const KeyReloader&) = delete;
  KeyReloader& operator=(const KeyReloader&) = delete;

  // Call before `start`. `renewed` is called when new TLS sessions use other keys or another trust
  // store.
  void add(std::string port, std::shared_ptr<tls::PortKeys> keys, std::function<void()> renewed);
  void start();
  // Checks the files now, in addition to the check every ten seconds.
  void look();
  void stop();

 private:
  struct Port {
    std::string name;
    std::shared_ptr<tls::PortKeys> keys;  // read by the thread alone, once it runs
    std::function<void()> renewed;
  };
  struct Look {
    bool is_renewed = false;
    std::string error;
    tls::Expiry expiry;
  };

  void run();
  void looked(Port& port, const Look& look);

  asio::io_context& loop_;
  CertificateExpiry& ends_;
  std::vector<Port> ports_;
  std::thread thread_;
  std::mutex mutex_;  // of what follows
  std::condition_variable wake_;
  bool is_asked_ = false;
  bool is_stopping_ = false;
};

}  // namespace topod::server
