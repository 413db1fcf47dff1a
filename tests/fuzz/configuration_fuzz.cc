// What a client's `reconfig` and the text of /zookeeper/config may say. Whatever is accepted reads
// back as itself, and somebody votes in it. Parts end with a NUL: the present members, who joins,
// who leaves, all members.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/check.h"
#include "server/state/configuration.h"
#include "tests/fuzz/target.h"

namespace topod::state::configuration_fuzz {

NullableBytes take_part(std::string_view& text) {
  const size_t end = text.find('\0');
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view part = text.substr(0, end);
  text.remove_prefix(end + 1);
  return part;
}

void check_text(const Configuration& configuration) {
  const std::string text = lines_of(configuration.members) + version_line(configuration.version);
  const auto again = parse_configuration(text);
  CHECK_MSG(again, text.c_str());
  CHECK(again->version == configuration.version);
  CHECK_MSG(lines_of(again->members) == lines_of(configuration.members), text.c_str());
}

void test_input(const uint8_t* bytes, size_t size) {
  using namespace topod::state;
  std::string_view text(reinterpret_cast<const char*>(bytes), size);
  const auto present = parse_configuration(take_part(text).value_or(text));
  if (!present) return;
  check_text(*present);
  topod::ReconfigRequest request;
  request.joining = take_part(text);
  request.leaving = take_part(text);
  request.members = take_part(text);
  const auto wanted = changed(*present, request);
  if (!wanted) {
    CHECK(!wanted.error().empty());
    return;
  }
  CHECK(!to_entry(*wanted).voters().empty());
  check_text(*wanted);
}

const fuzz::Target kTarget("configuration_fuzz", test_input);

}  // namespace topod::state::configuration_fuzz
