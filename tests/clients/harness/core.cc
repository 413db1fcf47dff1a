// The pure core, a replica that is its own quorum, behind a pipe: no socket, clock, disk or thread.
// core.py speaks to it.
//
//   core KEY=VALUE...        keys of zoo.cfg
//
// Each line of the input asks for something:
//
//   open                     a connection; its number is the result
//   send CONNECTION HEX      a frame without its length
//   drop CONNECTION          its client closes it
//   advance MS               time passes
//   restart                  as after a crash
//   state                    the result is one word for all that a refused request must leave alone
//   inside PATH              and here, the kind and the list of a znode
//
// The answer is lines, the last of them a dot: `result TEXT`, `frame CONNECTION HEX` that a client
// is sent, `closed CONNECTION`.
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <iterator>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/check.h"
#include "server/config/config.h"
#include "server/recovery/replica_config.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod {
namespace {

constexpr int64_t kTickMs = 100;

std::string to_hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string hex;
  for (const char byte : bytes) {
    hex += kDigits[static_cast<uint8_t>(byte) >> 4];
    hex += kDigits[static_cast<uint8_t>(byte) & 15];
  }
  return hex;
}

std::string from_hex(const std::string& hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  }
  return bytes;
}

replica::ReplicaConfig read_config(const std::string& keys) {
  const config::ConfigOptions options{.strict = true, .requires_client_port = false};
  const auto no_files = [](const std::string&) -> tl::expected<std::string, std::string> {
    return tl::unexpected(std::string("the core reads no files"));
  };
  const config::LoadResult loaded =
      config::parse_config("dataDir=/none\n" + keys, "", {}, options, no_files);
  if (!loaded) {
    for (const config::ConfigError& error : loaded.error()) std::cout << to_string(error) << '\n';
    std::exit(1);
  }
  const replica::ReplicaConfig base = replica::ReplicaDriver::default_config();
  storage::DirectoryIdentity identity;
  identity.ensemble = base.fresh_ensemble;
  identity.server = base.self;
  identity.instance = base.instance;
  return recovery::replica_config(loaded->config, identity);
}

class Core {
 public:
  explicit Core(const replica::ReplicaConfig& config) : driver_(config) {}

  void execute(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    uint64_t number = 0;
    std::string hex;
    words >> verb >> number >> hex;
    const ConnectionId client(number);
    if (verb == "open") {
      open_.insert(driver_.open());
      std::cout << "result " << open_.rbegin()->value() << '\n';
    } else if (verb == "send") {
      driver_.send(client, from_hex(hex));
    } else if (verb == "drop") {
      driver_.drop(client);
      open_.erase(client);
      // Not after each line: it reads the whole tree.
      CHECK(state().digest == recompute_digest(state()));
    } else if (verb == "advance") {
      advance(static_cast<int64_t>(number));
    } else if (verb == "restart") {
      driver_.restart();
      for (const ConnectionId connection : std::exchange(open_, {})) tell_closed(connection);
    } else if (verb == "state") {
      tell_state();
    } else if (verb == "inside") {
      tell_node(line.substr(verb.size() + 1));
    } else {
      CHECK_MSG(false, line.c_str());
    }
    driver_.flush();
    tell_clients();
  }

 private:
  [[nodiscard]] const state::State& state() { return driver_.replica().state(); }

  void advance(int64_t ms) {
    for (; ms > 0; ms -= kTickMs) {
      driver_.jump(kTickMs);
      driver_.flush();
    }
  }

  void tell_state() {
    state::Digest digest = state().digest;
    // What each server has forwarded last counts up, whatever becomes of it.
    for (const auto& [server, member] : state().members) {
      digest.subtract(digest_of_member(member));
    }
    std::cout << "result " << digest.high() << '.' << digest.low() << '.'
              << state().tree.next_node_id() << '.' << state().acls.counter() << '.'
              << state().sessions.ephemeral_count();
    for (const auto& [node, kind] : state().reapable) std::cout << '.' << node.value();
    std::cout << '\n';
  }

  void tell_node(const std::string& path) {
    const state::Tree& tree = state().tree;
    const state::NodeSlot slot = tree.find(path);
    CHECK_MSG(slot != state::kNoNode, path.c_str());
    const state::NodeFields fields = tree.fields(slot);
    std::cout << "result " << static_cast<int>(fields.kind) << '.' << fields.acl.value() << '\n';
  }

  static void tell_closed(ConnectionId client) { std::cout << "closed " << client.value() << '\n'; }

  void tell_clients() {
    for (auto at = open_.begin(); at != open_.end();) {
      while (const auto frame = driver_.next_frame(*at)) {
        std::cout << "frame " << at->value() << ' ' << to_hex(*frame) << '\n';
      }
      const bool is_closed = driver_.closed(*at) != replica::CloseReason::kNone;
      if (is_closed) tell_closed(*at);
      at = is_closed ? open_.erase(at) : std::next(at);
    }
    std::cout << '.' << std::endl;
  }

  replica::ReplicaDriver driver_;
  std::set<ConnectionId> open_;
};

}  // namespace
}  // namespace topod

int main(int count, char** arguments) {
  std::string config;
  for (int i = 1; i < count; ++i) config += std::string(arguments[i]) + '\n';
  topod::Core core(topod::read_config(config));
  std::string line;
  while (std::getline(std::cin, line)) core.execute(line);
}
