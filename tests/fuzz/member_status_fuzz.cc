// Whatever a server answers to srvr, mntr or conf, topoctl reads it into a status without a crash.
#include "proto/base/check.h"
#include "proto/status.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/reports/discovery.h"
#include "tools/ctl/reports/text_status.h"

namespace topod::member_status_fuzz {

void test_input(const uint8_t* data, size_t size) {
  const std::string_view answer(reinterpret_cast<const char*>(data), size);
  ctl::MemberReport report;
  report.status = status::decode(answer).value_or(status::MemberStatus());
  ctl::read_srvr(answer, report.status);
  ctl::read_mntr(answer, report.status);
  ctl::read_conf(answer, report.status);
  CHECK(status::decode(status::encode(report.status)).has_value());
  for (const status::Member& member : report.members()) {
    const ctl::MemberPlace place = ctl::place_of(member, report, size % 2 == 0);
    CHECK(!place.address.empty() || place.is_guess);
  }
}

const fuzz::Target kTarget("member_status_fuzz", test_input);

}  // namespace topod::member_status_fuzz
