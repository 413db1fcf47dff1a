// The first bytes of a connection that may be a four-letter word, asked of a server in any state:
// the answer follows from the word, the whitelist and the state, and asks for a change only where
// the word means one.
#include <fuzzer/FuzzedDataProvider.h>

#include <algorithm>

#include "proto/base/check.h"
#include "server/admin/four_letter.h"
#include "tests/fuzz/target.h"

namespace topod::admin::four_letter_fuzz {

constexpr size_t kListMax = 5;
constexpr size_t kTextMax = 40;

// Shows whatever the input says.
class AnySource : public AdminSource {
 public:
  explicit AnySource(FuzzedDataProvider& data) : data_(data) {}

  [[nodiscard]] Stats stats() const override {
    Stats stats;
    stats.is_serving = data_.ConsumeBool();
    stats.is_read_only = data_.ConsumeBool();
    stats.role = data_.PickValueInArray(kRoles);
    stats.clients.latency = {count(), number(), number(), number()};
    stats.clients.received = count();
    stats.newest = Zxid(number());
    stats.znodes = count();
    stats.last_change = text();
    stats.refused_peers.last = text();
    stats.awaits_answers = data_.ConsumeBool();
    for (size_t i = list_size(); i > 0; --i) {
      loop::PeerStats& peer = stats.peers.emplace_back();
      peer.server = ServerId(data_.ConsumeIntegral<uint32_t>());
      peer.last_error = text();
    }
    if (data_.ConsumeBool()) {
      LeaderStats& leading = stats.leading.emplace();
      leading.proposal_bytes = {number(), number(), number()};
      leading.learners.resize(list_size());
    }
    stats.flushes.duration_us.add(number());
    return stats;
  }
  [[nodiscard]] MachineStats machine_stats() const override { return {}; }
  [[nodiscard]] std::vector<NamespaceQuota> quotas() const override {
    std::vector<NamespaceQuota> quotas(list_size());
    for (NamespaceQuota& quota : quotas) quota = {text(), number(), number(), number(), number()};
    return quotas;
  }
  void reset_connection_stats() const override {}
  void reset_server_stats() const override {}
  [[nodiscard]] LongText etcd_locks() const override { co_yield "\n"; }
  [[nodiscard]] LongText etcd_leases() const override { co_yield "\n"; }
  [[nodiscard]] LongText etcd_watches() const override { co_yield "\n"; }
  [[nodiscard]] int64_t trace_mask() const override { return number(); }
  [[nodiscard]] std::optional<ConnectionInfo> next_connection(state::Cursor&) const override {
    if (list_size() == 0) return std::nullopt;
    ConnectionInfo connection;
    connection.peer = text();
    connection.interest_bits = data_.ConsumeIntegral<int32_t>();
    connection.session = SessionId(number());
    connection.stats.last_op = static_cast<OpCode>(data_.ConsumeIntegral<int32_t>());
    connection.stats.last_xid = data_.ConsumeIntegral<int32_t>();
    connection.stats.last_zxid = number();
    connection.deadline_ms = number();
    connection.has_watches = data_.ConsumeBool();
    return connection;
  }
  [[nodiscard]] Settings settings() const override { return {config_, 0, 0, text(), text(), 0, 0}; }
  [[nodiscard]] DirectorySizes directory_sizes() const override { return {count(), count()}; }
  [[nodiscard]] Environment environment() const override { return {}; }
  [[nodiscard]] SessionTables session_tables() const override {
    return {data_.ConsumeBool(), data_.ConsumeBool()};
  }
  [[nodiscard]] std::optional<SessionInfo> next_session(state::Cursor&) const override {
    if (list_size() == 0) return std::nullopt;
    return SessionInfo{SessionId(number()), number(), number(), data_.ConsumeBool()};
  }
  [[nodiscard]] std::optional<SessionInfo> next_local_session(
      state::Cursor& cursor) const override {
    return next_session(cursor);
  }
  [[nodiscard]] std::vector<std::string> ephemerals(SessionId,
                                                    state::Cursor& cursor) const override {
    cursor.is_at_end = !data_.ConsumeBool();
    return {text()};
  }
  [[nodiscard]] std::vector<std::string> watched_paths(ConnectionId,
                                                       state::Cursor& cursor) const override {
    return ephemerals({}, cursor);
  }
  [[nodiscard]] state::Watches::Summary watch_summary() const override {
    return {count(), count(), count()};
  }
  [[nodiscard]] std::map<std::string, std::set<SessionId>> watches_by_path(
      state::Cursor& cursor) const override {
    cursor.is_at_end = !data_.ConsumeBool();
    std::map<std::string, std::set<SessionId>> all;
    for (size_t i = list_size(); i > 0; --i) all[text()].insert(SessionId(number()));
    return all;
  }
  [[nodiscard]] std::vector<DigestEntry> digest_log() const override {
    std::vector<DigestEntry> entries(list_size());
    for (DigestEntry& entry : entries) entry = {Zxid(number()), count()};
    return entries;
  }
  [[nodiscard]] std::string past(int64_t /*since_ms*/) const override { return "{}\n"; }

 private:
  [[nodiscard]] int64_t number() const { return data_.ConsumeIntegral<int64_t>(); }
  [[nodiscard]] uint64_t count() const { return data_.ConsumeIntegral<uint64_t>(); }
  [[nodiscard]] std::string text() const { return data_.ConsumeRandomLengthString(kTextMax); }
  [[nodiscard]] size_t list_size() const {
    return data_.ConsumeIntegralInRange<size_t>(0, kListMax);
  }

  FuzzedDataProvider& data_;
  config::Config config_;
};

void run(FuzzedDataProvider& data) {
  const std::string bytes = data.ConsumeBytesAsString(kWordBytes);
  const std::optional<Word> word = parse_word(bytes);
  if (!word) return;
  CHECK(name_of(*word) == bytes);

  std::vector<std::string> names(data.ConsumeIntegralInRange<size_t>(0, kListMax));
  for (std::string& name : names) name = data.ConsumeRandomLengthString(kWordBytes);
  const Whitelist whitelist(names);
  const bool is_listed = std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return name == "*" || name == bytes;
  });
  CHECK(whitelist.allows(*word) == is_listed);

  const std::string argument =
      data.ConsumeRandomLengthString(*word == Word::kPast ? kTextMax : argument_bytes(*word));
  const AnySource source(data);
  Answer told = answer(*word, argument, whitelist, source);
  while (told.rest && told.rest(told.text)) {
  }
  const bool may_be_empty = *word == Word::kStmk || *word == Word::kHash;
  CHECK(!told.text.empty() || may_be_empty);
  if (!is_listed) {
    CHECK(told.text == bytes + " is not executed because it is not in the whitelist.\n");
    CHECK(told.request == Request::kNothing);
  }
  const bool may_change = *word == Word::kCrst || *word == Word::kSrst || *word == Word::kStmk;
  CHECK(told.request == Request::kNothing || may_change);
}

void test_input(const uint8_t* bytes, size_t size) {
  FuzzedDataProvider data(bytes, size);
  run(data);
}

const fuzz::Target kTarget("four_letter_fuzz", test_input);

}  // namespace topod::admin::four_letter_fuzz
