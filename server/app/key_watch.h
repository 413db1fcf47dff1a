// Keeps the TLS keys of ports up to date with their files. These are read on a thread of its own,
// for a disk may hang; everything else happens on the loop's thread.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <asio/io_context.hpp>

#include "server/app/certificate_ends.h"
#include "server/tls/port_keys.h"

namespace topod::server {

class KeyWatch {
 public:
  // `ends` hears when a port's files end, and whether its files can be used.
  KeyWatch(asio::io_context& loop, CertificateEnds& ends) : loop_(loop), ends_(ends) {}
  ~KeyWatch() { stop(); }
  KeyWatch(const KeyWatch&) = delete;
  KeyWatch& operator=(const KeyWatch&) = delete;

  // Before `start`. `renewed` is called when sessions that begin now have other keys, or trust
  // others.
  void add(std::string port, std::shared_ptr<tls::PortKeys> keys, std::function<void()> renewed);
  void start();
  // Looks at the files now, and not only every ten seconds.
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
  CertificateEnds& ends_;
  std::vector<Port> ports_;
  std::thread thread_;
  std::mutex mutex_;  // of what follows
  std::condition_variable wake_;
  bool is_asked_ = false;
  bool is_stopping_ = false;
};

}  // namespace topod::server
