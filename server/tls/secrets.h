// Making secrets, and proving that one knows one. Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace topod::tls {

inline constexpr size_t kHmacBytes = 32;

[[nodiscard]] std::string random_bytes(size_t count);
[[nodiscard]] std::string hmac_sha256(std::string_view key, std::string_view text);
// In a time that does not tell where they differ.
[[nodiscard]] bool are_equal(std::string_view one, std::string_view other);

}  // namespace topod::tls
