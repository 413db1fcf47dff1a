// The path prefixes by which load is grouped. Pure.
#pragma once

#include <string_view>

namespace topod {

// The first `depth` components: "/vitess/zone1/tablets" of "/vitess/zone1/tablets/zone1-1/Tablet".
// Of a shorter path all of it; of the root "/".
[[nodiscard]] constexpr std::string_view first_components(std::string_view path, int depth) {
  size_t end = 0;
  for (int i = 0; i < depth && end < path.size(); ++i) {
    const size_t slash = path.find('/', end + 1);
    end = slash == std::string_view::npos ? path.size() : slash;
  }
  return end <= 1 ? std::string_view("/") : path.substr(0, end);
}

}  // namespace topod
