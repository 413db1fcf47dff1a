// The input is ZooKeeper's configuration file, a null byte, and its JVM options. They are refused,
// or become a file that holds exactly the translated settings, so no value can add a line.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "server/config/properties.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/setup/settings.h"
#include "tools/ctl/takeover/translation.h"

namespace topod::ctl::takeover::takeover_settings_fuzz {

void test_input(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t end = std::min(input.find('\0'), input.size());
  const auto properties = config::parse_properties(input.substr(0, end));
  if (!properties) return;
  Settings file;
  for (const config::Property& one : *properties) file[one.key] = one.value;
  Notes notes;
  const auto translated =
      translate(settings_in_force(file, jvm_properties(input.substr(end))), {}, {8080}, notes);
  if (!translated) return;
  for (const auto& [key, value] : *translated) {
    const auto written = config::parse_properties(setting(key, value));
    CHECK(written && written->size() == 1 && written->front().key == key);
  }
}

const fuzz::Target kTarget("takeover_settings_fuzz", test_input);

}  // namespace topod::ctl::takeover::takeover_settings_fuzz
