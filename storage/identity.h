// Whose a data directory is: its file `identity`, and the copy beside the log. Written atomically,
// once for each change of its content:
//
//   topod data directory
//   format_version 1
//   ensemble_id 0123456789abcdef
//   server_id 1
//   instance 000102030405060708090a0b0c0d0e0f
//   hash 0123456789abcdef
//
// The lines "replaces_lost 1", "takeover_attempt HEX" and "takeover_epoch N" come before the hash
// where they apply. The first two lines and the last one, XXH3-64 of all before it, are the same in
// every version. Plain values; one thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "storage/file.h"

namespace topod::storage {

inline constexpr std::string_view kIdentityName = "identity";

struct DirectoryIdentity {
  // A random id, for the ensemble that this directory may found. The id of the ensemble that it
  // belongs to is in its log.
  EnsembleId ensemble;
  ServerId server;
  // Random; distinguishes this directory from one that replaced it.
  std::array<uint8_t, 16> instance{};
  // The server had data before and lost it: with this directory it may join the ensemble that has
  // them, but not found one, which would be empty. It stays so; once the log names the founders of
  // the ensemble that was joined, it no longer matters.
  bool replaces_lost = false;
  TakeoverOrigin takeover = {};
  bool operator==(const DirectoryIdentity&) const = default;
};

[[nodiscard]] std::string encode(const DirectoryIdentity& identity);
// `path` is named in errors.
[[nodiscard]] Result<DirectoryIdentity> decode_identity(std::string_view text,
                                                        const std::string& path);

// nullopt: there is no such file. kDamaged: it is not as it was written, or cannot be read.
[[nodiscard]] Result<std::optional<DirectoryIdentity>> read_identity(FileSystem& files,
                                                                     const std::string& folder);
// Durable when it returns.
Result<> write_identity(FileSystem& files, const std::string& folder,
                        const DirectoryIdentity& identity);

}  // namespace topod::storage
