#include "proto/base/check.h"

#include <array>
#include <cstdio>
#include <cstdlib>

#include "proto/base/log_format.h"

namespace topod {

void check_failed(const char* condition, const char* file, int line, const char* explanation) {
  // The logger and the heap are not used, because they may be what is broken.
  std::array<char, 2048> message{};
  std::snprintf(message.data(), message.size(), "broken invariant: %s at %s:%d %s", condition, file,
                line, explanation);
  print_error("topod", message.data());
  std::abort();
}

}  // namespace topod
