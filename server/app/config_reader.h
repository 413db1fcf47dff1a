// Reads the configuration again while the server runs: on a thread of its own, for a disk may hang.
// Loop thread only, but for `read`.
#pragma once

#include <functional>
#include <thread>
#include <utility>

#include <asio/io_context.hpp>

#include "server/config/config.h"

namespace topod::server {

class ConfigReader {
 public:
  using Read = std::function<config::LoadResult()>;
  using Take = std::function<void(const config::LoadResult& result)>;

  ConfigReader(asio::io_context& loop, Read read, Take take)
      : loop_(loop), read_(std::move(read)), take_(std::move(take)) {}
  ~ConfigReader();
  ConfigReader(const ConfigReader&) = delete;
  ConfigReader& operator=(const ConfigReader&) = delete;

  // `take` is called in a later turn. Who asks meanwhile is answered by another reading after it.
  void ask();

 private:
  void begin();

  asio::io_context& loop_;
  Read read_;
  Take take_;
  std::thread thread_;
  bool is_reading_ = false;
  bool is_asked_again_ = false;
};

}  // namespace topod::server
