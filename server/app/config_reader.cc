#include "server/app/config_reader.h"

#include <utility>

#include <asio/post.hpp>

namespace topod::server {

ConfigReader::~ConfigReader() {
  if (thread_.joinable()) thread_.join();
}

void ConfigReader::ask() {
  is_asked_again_ = is_reading_;
  if (!is_reading_) begin();
}

void ConfigReader::begin() {
  if (thread_.joinable()) thread_.join();
  is_reading_ = true;
  thread_ = std::thread([this] {
    asio::post(loop_, [this, result = read_()] {
      is_reading_ = false;
      take_(result);
      if (std::exchange(is_asked_again_, false)) begin();
    });
  });
}

}  // namespace topod::server
