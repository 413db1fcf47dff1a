// The tokens by which clients of the HTTP ports show that they may ask, from a file with one a
// line. Any thread.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"

namespace topod::http {

class Tokens {
 public:
  [[nodiscard]] static Result<std::unique_ptr<Tokens>> load(std::string path);

  // Reads the file again. After an error the old tokens stay valid.
  [[nodiscard]] Result<> read();
  // Of an Authorization header: `Bearer TOKEN`, or `Basic` with any user and the token as password.
  // Takes the same time for every wrong token.
  [[nodiscard]] bool accept(std::string_view authorization) const;

 private:
  using Hash = std::array<uint8_t, 32>;  // SHA-256

  explicit Tokens(std::string path) : path_(std::move(path)) {}
  [[nodiscard]] static Hash hash_of(std::string_view token);

  std::string path_;
  mutable std::mutex mutex_;  // guards `hashes_`
  std::vector<Hash> hashes_;
};

}  // namespace topod::http
