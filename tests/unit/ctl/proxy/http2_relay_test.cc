#include "tools/ctl/proxy/core/http2_relay.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace topod::ctl::proxy {

namespace {

std::string relayed_frame(char type, char flags, size_t length) {
  return std::string{'\0', '\0', static_cast<char>(length), type, flags, 0, 0, 0, 1} +
         std::string(length, 'x');
}

TEST(ProxyHttp2Relay, GoawayComesAtTheNextPlaceWhereAFrameMayStand) {
  // SETTINGS; HEADERS with its CONTINUATION; DATA; and an empty DATA.
  const std::vector<std::string> units = {relayed_frame(4, 0, 6),
                                          relayed_frame(1, 0, 5) + relayed_frame(9, 4, 3),
                                          relayed_frame(0, 0, 20), relayed_frame(0, 1, 0)};
  const std::string goaway("\0\0\x08\x07\0\0\0\0\0\x7f\xff\xff\xff\0\0\0\0", 17);
  std::string stream;
  std::vector<size_t> gaps;
  for (const std::string& unit : units) gaps.push_back(stream.append(unit).size());
  for (size_t asked = 0; asked <= stream.size(); ++asked) {
    for (const size_t piece : {size_t{1}, size_t{7}, stream.size()}) {
      Http2Relay relay;
      std::string output(relay.pass(std::string_view(stream).substr(0, asked)));
      relay.go_away();
      output += relay.pass({});
      for (size_t next = asked; next < stream.size(); next += piece) {
        output += relay.pass(std::string_view(stream).substr(next, piece));
      }
      const size_t gap = *std::ranges::lower_bound(gaps, asked);
      ASSERT_EQ(output, std::string(stream).insert(gap, goaway)) << asked << " by " << piece;
    }
  }
}

}  // namespace

}  // namespace topod::ctl::proxy
