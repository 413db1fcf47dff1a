// Whatever a server tells or a file holds as a record: it is read and judged, and can be passed on.
#include <cstdint>
#include <string_view>

#include "proto/base/check.h"
#include "tests/fuzz/target.h"
#include "tools/ctl/doctor/diagnosis.h"

namespace topod::record_fuzz {

void test_input(const uint8_t* data, size_t size) {
  using namespace topod::ctl::doctor;
  const auto records = read_records({reinterpret_cast<const char*>(data), size});
  for (const Record& record : records) {
    for (const Minute& minute : record.minutes) {
      CHECK(minute.from_ms <= minute.to_ms && minute.seconds() > 0);
      CHECK(read_records(minute.json.dump()).size() <= 1);
    }
    for (const Event& event : record.events) CHECK(!event.json.dump().empty());
  }
  const int64_t end_ms = end_of(records);
  for (const auto& finding : as_of_now(diagnose(records, {}, {0, end_ms}, false))) {
    CHECK(!to_json(finding).dump().empty());
  }
}

const fuzz::Target kTarget("record_fuzz", test_input);

}  // namespace topod::record_fuzz
