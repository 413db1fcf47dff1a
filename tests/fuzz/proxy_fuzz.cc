// The parsers of `topoctl proxy`: the frames of a client and of a member, and the cache file.
//
// Input: records of one byte that says what happens, a length of one byte, and that many bytes.
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "proto/jute.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/proxy/core/session.h"
#include "tools/ctl/proxy/route.h"

namespace topod::ctl::proxy::proxy_fuzz {

void take_whole_frames(std::string& output) {
  JuteReader in(output);
  while (in.remaining() > 0) CHECK(!in.read_buffer().value_or("").empty());
  output.clear();
}

void test_input(const uint8_t* data, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  Session session;
  bool is_connected = false;
  while (input.size() >= 2 && !session.close_reason()) {
    const std::string_view bytes = input.substr(2, static_cast<uint8_t>(input[1]));
    switch (input[0] & 3) {
      case 0: session.from_client(bytes); break;
      case 1: session.from_server(bytes); break;
      case 2:
        if (!session.has_connect_request()) break;
        is_connected ? session.disconnected() : session.connected();
        is_connected = !is_connected;
        break;
      default:
        session.report_failures();
        CHECK(routes_text(parse_routes(bytes)).size() <= 16 * bytes.size());
    }
    take_whole_frames(session.output().to_client);
    take_whole_frames(session.output().to_server);
    input.remove_prefix(2 + bytes.size());
  }
}

const fuzz::Target kTarget("proxy_fuzz", test_input);

}  // namespace topod::ctl::proxy::proxy_fuzz
