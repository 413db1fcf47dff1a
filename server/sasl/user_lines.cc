#include "server/sasl/user_lines.h"

#include <algorithm>

#include "proto/base/text.h"

namespace topod::sasl {

tl::expected<void, std::string> take_user_lines(std::string_view text, const TakeUserLine& take) {
  for (int number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (trimmed(line).empty() || trimmed(line).starts_with('#')) continue;
    if (const char* wrong = take(line)) {
      return tl::unexpected("line " + std::to_string(number) + ": " + wrong);
    }
  }
  return {};
}

}  // namespace topod::sasl
