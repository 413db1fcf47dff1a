// Why members believe each other: a secret, certificates, or because the operator says so. Pure but
// for the given function that reads files.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <tl/expected.hpp>

#include "server/config/config.h"

namespace topod::config {

// The bytes of a secret, which count as they are: members of other versions compare the same ones.
// The error says what is wrong with the file.
[[nodiscard]] tl::expected<Secret, std::string> read_peer_secret(const std::string& path,
                                                                 bool may_be_empty,
                                                                 const ReadFile& read_file);

// True if peers are authenticated, or authentication is explicitly off.
[[nodiscard]] bool has_peer_auth_policy(const Config& config);

// Tells the operator about a key.
using TellOfKey =
    std::function<void(system::LogLevel level, std::string_view key, std::string text)>;

// Reads the secrets that the configuration names, and tells what does not fit together.
void settle_peer_trust(Config& config, const ReadFile& read_file, const TellOfKey& tell);

}  // namespace topod::config
