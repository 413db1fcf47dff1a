#include "tools/ctl/reports/connections.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

std::map<std::string, std::string> fields_in(std::string_view line, char separator) {
  std::map<std::string, std::string> fields;
  for (const std::string& field : split<std::string>(line, separator)) {
    const size_t equals = field.find('=');
    if (equals != std::string::npos) fields[field.substr(0, equals)] = field.substr(equals + 1);
  }
  return fields;
}

// " /10.0.0.1:53164[1](queued=0,recved=5,sent=5,sid=0x1,lop=GETD,est=1797900480000,...)"
std::vector<Connection> connections_in(std::string_view cons) {
  std::vector<Connection> all;
  for (const std::string& line : split<std::string>(cons, '\n')) {
    const size_t slash = line.find('/');
    const size_t open = line.find("](");
    const size_t bracket = line.rfind('[', open);
    if (open == std::string::npos || bracket == std::string::npos || slash >= bracket) continue;
    constexpr std::string_view kLogin = ",login=";
    const std::string inside = line.substr(open + 2, line.rfind(')') - open - 2);
    const size_t login = inside.find(kLogin);
    auto fields = fields_in(inside.substr(0, login), ',');
    const auto count = [&](const char* key) {
      // Sums of such numbers do not overflow, whatever a server says.
      constexpr int64_t kMax = 1'000'000'000'000;
      return std::clamp<int64_t>(parse_number(fields[key]).value_or(0), 0, kMax);
    };
    Connection one{.peer = line.substr(slash + 1, bracket - slash - 1),
                   .address = {},
                   .session = fields["sid"],
                   .last_op = fields["lop"],
                   .received = count("recved"),
                   .sent = count("sent"),
                   .queued = count("queued"),
                   .established_ms = std::max<int64_t>(parse_number(fields["est"]).value_or(0), 0)};
    one.timeout_ms = count("to");
    if (login != std::string::npos) one.login = inside.substr(login + kLogin.size());
    one.address = one.peer.substr(0, one.peer.rfind(':'));
    std::erase_if(one.address, [](char c) { return c == '[' || c == ']'; });
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace topod::ctl
