// Checks every ten seconds whether this server could start again: it reads the configuration, the
// secrets and the keys as `topod --check` does, with the permissions of the server itself. The
// housekeeper reads the files; everything else runs on the event loop.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include <asio/io_context.hpp>

#include "server/app/config_reader.h"
#include "server/loop/housekeeper.h"

namespace topod::server {

class RestartCheck {
 public:
  // `file`: the configuration file that `read` reads; empty if there is none.
  RestartCheck(asio::io_context& loop, const std::string& file, ConfigReader::Read read);

  // The housekeeper must be stopped before this object is destroyed.
  void tick(int64_t now_ms, loop::Housekeeper& housekeeper);
  // Checks at the next tick, as on SIGHUP.
  void check_soon() { due_ms_ = 0; }

  // Why a start would fail, in one line without secrets; empty if it would not.
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  void take(const std::string& error);

  asio::io_context& loop_;
  ConfigReader::Read read_;  // empty: the file cannot be read twice
  int64_t due_ms_ = -1;      // -1: before the first tick
  bool is_checking_ = false;
  std::string error_;
};

}  // namespace topod::server
