// Messages from an authenticated peer, through the link's flow control into a replica.
//
// Three members are founded, write, lose their leader and take it back. At some message of that
// history, its receiver becomes the subject: it gets altered messages from then on, and must act on
// each or close the link. The others no longer hear it, because Zab does not promise agreement
// among members that lie.
//
// Input: the 8-bit number of that message, and then frames with an 8-bit length. Each frame is
// merged into the next real message, which it replaces if it is of another kind.
#include <algorithm>
#include <string_view>

#include <google/protobuf/stubs/logging.h>

#include "server/loop/peer_channels.h"
#include "tests/fuzz/target.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica::peer_message_fuzz {

constexpr LinkId kLink(1);
constexpr int kIdleTicksMax = 3;

struct IdleNetwork final : loop::PeerNet, system::Clock {
  void send(LinkId, std::string_view) override {}
  void close(LinkId, std::string_view) override {}
  [[nodiscard]] size_t queued_bytes(LinkId) const override { return 0; }
  [[nodiscard]] Moment now() const override { return {}; }
};

// A member stops on purpose at a committed entry that it cannot evaluate.
bool stops_a_member(const peer::Proposed& proposed) {
  entry::Entry entry;
  return !entry.ParseFromString(proposed.entry()) ||
         entry.raise_feature_level().level() > state::kFeatureLevel;
}

class Forger {
 public:
  explicit Forger(std::string_view input) : input_(input) {
    channels_.set_net(network_);
    channels_.connected(kLink);
    honest_messages_ = take_byte();
  }

  // The driver's filter.
  bool pass(int from, int to, peer::Message& message) {
    if (subject_ == 0 && honest_messages_-- == 0) subject_ = to;
    if (to == subject_) alter(message);
    return from != subject_;
  }

  // Called at each tick. A run ends soon after its last frame, because ticks take most of its time.
  bool is_finished() { return subject_ != 0 && input_.empty() && ++idle_ticks_ > kIdleTicksMax; }

 private:
  size_t take_byte() {
    const std::string_view byte = take(1);
    return byte.empty() ? 0 : static_cast<uint8_t>(byte.front());
  }

  std::string_view take(size_t size) {
    const std::string_view taken = input_.substr(0, size);
    input_.remove_prefix(taken.size());
    return taken;
  }

  void alter(peer::Message& message) {
    peer::Message forged;
    const auto received = channels_.receive(kLink, take(take_byte()), forged);
    // The driver gives SnapshotEnd a meaning of its own. snapshot_rows_fuzz covers snapshots.
    if (received == loop::PeerChannels::Received::kMessage && !forged.has_snapshot_end() &&
        std::ranges::none_of(forged.propose().entries(), stops_a_member)) {
      message.MergeFrom(forged);
    }
  }

  std::string_view input_;
  IdleNetwork network_;
  loop::PeerChannels channels_{network_};
  size_t honest_messages_ = 0;
  int subject_ = 0;
  int idle_ticks_ = 0;
};

void test_input(const uint8_t* data, size_t size) {
  const google::protobuf::LogSilencer silencer;
  Forger forger({reinterpret_cast<const char*>(data), size});
  EnsembleDriver ensemble;
  ensemble.expect_nonsense();
  ensemble.set_filter(
      [&](int from, int to, auto& message) { return forger.pass(from, to, message); });
  ensemble.start_all();
  if (!ensemble.await([&] { return ensemble.leader() != 0 || forger.is_finished(); }, 500)) return;
  const int leader = ensemble.leader();
  if (leader == 0) return;
  const auto finishes_within = [&](int64_t ms) {
    return ensemble.await([&] { return forger.is_finished(); }, ms);
  };
  EnsembleDriver::Client& client = ensemble.connect(leader % 3 + 1);
  if (finishes_within(10) || !client.connected || client.closed) return;
  ensemble.create(client, 1, "/a");
  ensemble.sync(client, 2);
  if (finishes_within(50)) return;
  ensemble.isolate(leader);
  if (finishes_within(100)) return;
  ensemble.rejoin(leader);
  finishes_within(100);
}

const fuzz::Target kTarget("peer_message_fuzz", test_input);

}  // namespace topod::replica::peer_message_fuzz
