// A block of the list of deletions, into which a super identity may write anything; and the same
// bytes as a key that is deleted, which must be found in the list as it was.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "proto/entry.pb.h"
#include "server/state/etcd/deletions.h"
#include "server/state/etcd/requests.h"
#include "tests/fuzz/target.h"

namespace topod::state::etcd_deletions_fuzz {

// So that a line of the list has room for it.
constexpr size_t kFuzzedKeyBytesMax = 4'000;

void write(State& state, EtcdWrite op, const std::string& body) {
  entry::Entry entry;
  entry.mutable_etcd_write()->set_op(static_cast<int32_t>(op));
  entry.mutable_etcd_write()->set_body(body);
  Effects effects;
  evaluate(state, Zxid(state.applied.value() + 1), entry, effects);
}

void fuzz(std::string_view input) {
  State state = State::initial();
  state.feature_level = kWholeEtcdLevel;
  write(state, EtcdWrite::kListDeletions, "");
  etcd::DeleteRangeRequest request;  // a put of no value has the same bytes
  request.set_key("k" + std::string(input.substr(0, kFuzzedKeyBytesMax)));
  write(state, EtcdWrite::kPut, request.SerializeAsString());
  write(state, EtcdWrite::kDeleteRange, request.SerializeAsString());
  const KeyRange all(std::string_view("\0", 1), std::string_view("\0", 1));
  const Deletions listed = find_deletions(state, all, Zxid(1), state.changed);
  CHECK(listed.found.size() == 1 && listed.found[0].key == request.key());

  state.tree.set_data(state.tree.find("/zookeeper/deleted/0"), input);
  for (const Deletion& one : find_deletions(state, all, Zxid(1), state.changed).found) {
    CHECK(!one.key.empty() && one.zxid <= state.changed);
  }
}

void test_input(const uint8_t* bytes, size_t size) {
  fuzz({reinterpret_cast<const char*>(bytes), size});
}

const fuzz::Target kTarget("etcd_deletions_fuzz", test_input);

}  // namespace topod::state::etcd_deletions_fuzz
