#include "tools/ctl/reports/presented.h"

#include <sstream>
#include <string>
#include <utility>

namespace topod::ctl {

bool lists_presented(const MemberReport& report) { return report.mntr.contains("tls_presented"); }

std::vector<tls::Presented> presented_at(const MemberReport& report) {
  std::vector<tls::Presented> all;
  while (true) {
    std::istringstream words(report.text("tls_presented_" + std::to_string(all.size() + 1)));
    tls::Presented one;
    if (!(words >> one.until_s >> one.has_old_ca >> one.connections >> one.address)) return all;
    std::getline(words >> std::ws, one.client);
    all.push_back(std::move(one));
  }
}

}  // namespace topod::ctl
