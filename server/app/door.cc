#include "server/app/door.h"

#include <ctime>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/error.h"
#include "proto/base/local_socket.h"
#include "server/app/own_session.h"
#include "server/config/text_file.h"
#include "server/join/invitations.h"
#include "server/join/token.h"
#include "server/state/configuration.h"
#include "server/state/path.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {

using join::Welcome;

// For so long after `topoctl rekey` has printed its line, that line is good.
constexpr int64_t kRekeyLineS = 3'600;
// Beyond so many that wait for their answer, nobody is heard.
constexpr size_t kVisitsMax = 64;

}  // namespace

void Door::knocked(std::shared_ptr<net::PeerLink> link, std::string_view knock,
                   const config::Secret& secret) {
  if (secret.empty() || waiting_ >= kVisitsMax) return link->answer_knock({});
  ++waiting_;
  if (!thread_) thread_ = std::make_unique<asio::thread_pool>(1);
  const std::string& address = link->address();
  Visit visit{std::string(knock), link->session()->channel_binding(),
              address.substr(0, address.rfind(':')), secret};
  asio::post(*thread_, [this, link = std::move(link), visit = std::move(visit)]() mutable {
    asio::post(loop_, [this, link = std::move(link), bytes = answer(visit)] {
      --waiting_;
      link->answer_knock(bytes);
    });
  });
}

std::string Door::answer(const Visit& visit) const {
  const auto knock = join::decode_knock(visit.knock);
  if (!knock) return {};
  // A thief has the old secret: so the token for the new one is made of the new one.
  Welcome welcome = knock->is_rekey ? rekey() : Welcome{.secret = visit.secret};
  const config::Secret key = join::token_of(knock->token_id, welcome.secret).key;
  if (welcome.secret.empty() || !join::is_proved(visit.knock, key, visit.session)) return {};
  if (knock->is_rekey) {
    system::log_info("join", "handed over the new secrets", {{"to", visit.address}});
    return encode(welcome, key, visit.session);
  }
  welcome = let_in(*knock, visit);
  if (welcome.verdict == Welcome::Verdict::kLetIn) {
    system::log_info("join", "let in a newcomer",
                     {{"from", visit.address}, {"server", welcome.server}});
  } else {
    system::log_warn("join", "refused a newcomer", {{"from", visit.address}, {"why", welcome.why}});
  }
  return encode(welcome, key, visit.session);
}

// Without a secret: nobody is to have any.
Welcome Door::rekey() const {
  const std::string path = join::rekey_file(config_.peer_secret_file);
  const int64_t written_s = config::mark_of(path).changed_ns / 1'000'000'000;
  const std::string text = config::read_small_file(path).value_or("");
  const size_t line_end = text.find('\n');
  if (line_end == std::string::npos || std::time(nullptr) > written_s + kRekeyLineS) return {};
  return {.secret = config::Secret(text.substr(0, line_end)),
          .authority = config::Secret(text.substr(line_end + 1))};
}

// Whatever can fail comes before the invitation is used.
Welcome Door::let_in(const join::Knock& knock, const Visit& visit) const {
  const config::TlsOptions& tls = config_.client_tls;
  if (!tls.keys.path.empty() && !knock.has_key_store) {
    return {Welcome::Verdict::kAskOtherwise,
            "your own CA signs here: name this machine's certificate with --key-store"};
  }
  std::string trouble;
  const auto content = [&](const std::string& path) {
    auto bytes = path.empty() ? std::string() : config::read_small_file(path);
    if (!bytes) trouble = "it cannot read " + path + ": " + bytes.error();
    return std::move(bytes).value_or("");
  };
  std::string authority = content(tls.authority_file);
  std::string settings = content(config_.file);
  std::string trust_store = content(tls.trusted.path);
  if (!trouble.empty()) return {Welcome::Verdict::kFailed, trouble};

  Welcome welcome = use_invitation(knock, visit.address);
  if (welcome.verdict != Welcome::Verdict::kLetIn) return welcome;
  welcome.secret = visit.secret;
  welcome.authority = config::Secret(std::move(authority));
  welcome.settings = config::Secret(std::move(settings));
  welcome.trust_store = std::move(trust_store);
  welcome.client_port = config_.client_port;
  welcome.secure_client_port = config_.secure_client_port;
  return welcome;
}

Welcome Door::use_invitation(const join::Knock& knock, const std::string& address) const {
  OwnSession session(config_.data_dir + "/" + kOperatorSocketName);
  const auto use = [&]() -> OwnSession::Answer<Welcome> {
    const auto listed = TRY(session.get(state::kConfigPath));
    const auto members = state::parse_configuration(listed.data).value_or(state::Configuration{});
    std::vector<uint32_t> numbers;
    for (const auto& member : members.members) numbers.push_back(member.id.value());
    auto node = session.get(join::kInvitationsPath);
    if (!node && node.error() != ErrorCode::kNoNode) return tl::unexpected(node.error());
    auto invitations = join::Invitations::parse(node ? node->data : "", std::time(nullptr) * 1'000);
    Welcome welcome = invitations.use(knock, address, numbers);
    if (welcome.verdict != Welcome::Verdict::kLetIn) return welcome;
    TRY(session.set(join::kInvitationsPath, invitations.text(), node->version));
    welcome.members = state::lines_of(members.members);
    return welcome;
  };
  auto used = use();
  // Another member has let somebody in meanwhile.
  while (!used && used.error() == ErrorCode::kBadVersion) used = use();
  if (used) return *used;
  if (used.error() == ErrorCode::kConnectionLoss) return {Welcome::Verdict::kNoQuorum, "no quorum"};
  return {Welcome::Verdict::kFailed,
          "it cannot note that the token is used: topoctl doctor, on a member, tells why"};
}

}  // namespace topod::server
