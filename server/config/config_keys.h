// The keys that a configuration may have, named without the prefix "zookeeper.", and how each is
// treated. Tables and pure functions; safe from any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/config/config.h"

namespace topod::config {

enum KeyScope : uint8_t {
  kShared,      // All members should have the same value, and `topoctl doctor` compares it.
  kPerMachine,  // The value is a path, an address, or sized for one machine.
  kPrivate,     // The value is a secret or names a superuser, so the server does not report it.
};

// A change of the setting takes effect only after a restart.
inline constexpr auto kRestart = nullptr;

// A key that is supported.
struct AppliedKey {
  std::string_view name;  // a final * matches anything
  // Puts the value into the configuration or says what was expected instead.
  std::optional<std::string> (*apply)(std::string_view value, Config& config);
  KeyScope scope = kShared;
  // Copies the setting into the running configuration at a reload. A part of the server that keeps
  // a limit derived from it must get that limit from Server::apply_limits.
  void (*live)(Config& running, const Config& read) = kRestart;
  // Says how the value is taken if a person may have meant something else; null: never.
  std::optional<std::string> (*doubt)(std::string_view value) = nullptr;
};

// A key of ZooKeeper that has no effect here.
struct IgnoredKey {
  std::string_view name;  // a final * matches anything
  // The value that asks for nothing we lack, in lower case; * = every value.
  std::string_view harmless;
  std::string_view reason;  // told to the operator
  // Other values are refused: ignoring them would leave something unprotected.
  bool is_protection = false;
};

// Returns the table of supported keys, without the TLS keys of each port (tls_keys.h).
[[nodiscard]] std::span<const AppliedKey> applied_keys();
[[nodiscard]] const AppliedKey* find_applied_key(std::string_view name);
[[nodiscard]] const IgnoredKey* find_ignored_key(std::string_view name);
// Keys that are handled elsewhere, such as dynamicConfigFile and the membership lines.
inline constexpr std::string_view kDynamicConfigFileKey = "dynamicConfigFile";

// A similar known key, for unknown ones; or nothing.
[[nodiscard]] std::optional<std::string> similar_key(std::string_view name);

// Whether values of this key must not be shown.
[[nodiscard]] bool is_secret_key(std::string_view name);
// A value as it may stand in a message: quoted and not too long.
[[nodiscard]] std::string shown(std::string_view key, std::string_view value);

// Whether this value asks for nothing that we lack.
[[nodiscard]] bool is_harmless(const IgnoredKey& key, std::string_view value);

}  // namespace topod::config
