// The tokens by which clients of the HTTP ports show that they may ask, from a file with one a
// line. One thread at a time.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"
#include "server/config/text_file.h"

namespace topod::http {

class Tokens {
 public:
  [[nodiscard]] static Result<std::unique_ptr<Tokens>> load(std::string path);

  // Reads the file again if it is another one than before. True: other tokens may count now. After
  // an error the old ones do.
  [[nodiscard]] Result<bool> refresh();
  // Of an Authorization header: `Bearer TOKEN`, or `Basic` with any user and the token as password.
  // Takes the same time for every wrong token.
  [[nodiscard]] bool accept(std::string_view authorization) const;
  [[nodiscard]] size_t size() const { return hashes_.size(); }

 private:
  using Hash = std::array<uint8_t, 32>;  // SHA-256

  explicit Tokens(std::string path) : path_(std::move(path)) {}
  [[nodiscard]] static Hash hash_of(std::string_view token);
  [[nodiscard]] Result<> read();

  std::string path_;
  config::FileMark mark_;
  std::vector<Hash> hashes_;
};

}  // namespace topod::http
