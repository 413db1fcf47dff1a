#include "server/app/join_service.h"

#include <ctime>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/error.h"
#include "proto/base/local_socket.h"
#include "server/app/loopback_session.h"
#include "server/config/text_file.h"
#include "server/join/invitations.h"
#include "server/join/token.h"
#include "server/state/configuration.h"
#include "server/state/path.h"
#include "server/state/published_members.h"
#include "server/system/logging.h"
#include "server/tls/key_files.h"

namespace topod::server {

namespace {

using join::JoinResponse;

// For so long after `topoctl rekey` has printed its line, that line is good.
constexpr int64_t kRekeyLineS = 3'600;
// Beyond so many that wait for their answer, nobody is heard.
constexpr size_t kVisitsMax = 64;

}  // namespace

void JoinService::join_requested(std::shared_ptr<net::PeerLink> link, std::string_view request,
                                 const config::Secret& secret) {
  if (secret.empty() || waiting_ >= kVisitsMax) return link->answer_join_request({});
  ++waiting_;
  if (!worker_) worker_.emplace("join");
  const std::string& address = link->address();
  Call call{std::string(request), link->session()->channel_binding(),
            address.substr(0, address.rfind(':')), secret};
  worker_->post([this, link = std::move(link), call = std::move(call)]() mutable {
    asio::post(loop_, [this, link = std::move(link), bytes = answer(call)] {
      --waiting_;
      link->answer_join_request(bytes);
    });
  });
}

std::string JoinService::answer(const Call& call) const {
  const auto request = join::decode_join_request(call.request);
  if (!request) return {};
  // A thief has the old secret: so the token for the new one is made of the new one.
  JoinResponse response = request->is_rekey ? rekey() : JoinResponse{.secret = call.secret};
  const config::Secret key = join::token_of(request->token_id, response.secret).key;
  if (response.secret.empty() || !join::is_proved(call.request, key, call.session)) return {};
  if (request->is_rekey) {
    system::log_info("join", "sent the new secrets to a member", {{"to", call.address}});
    return encode(response, key, call.session);
  }
  response = accept_join(*request, call);
  if (!response.new_cell.empty()) {
    system::log_info("join", "sent the CA to the first server of a new cell",
                     {{"to", call.address}});
  } else if (response.verdict == JoinResponse::Verdict::kAccepted) {
    system::log_info("join", "accepted a join request",
                     {{"from", call.address}, {"server", response.server}});
  } else {
    system::log_warn("join", "refused a join request",
                     {{"from", call.address}, {"why", response.why}});
  }
  return encode(response, key, call.session);
}

// Without a secret: nobody is to have any.
JoinResponse JoinService::rekey() const {
  const std::string path = join::rekey_file(config_.peer_secret_file);
  const int64_t written_s = config::mark_of(path).changed_ns / 1'000'000'000;
  const std::string text = config::read_small_file(path).value_or("");
  const size_t line_end = text.find('\n');
  if (line_end == std::string::npos || std::time(nullptr) > written_s + kRekeyLineS) return {};
  return {.secret = config::Secret(text.substr(0, line_end)),
          .authority = config::Secret(text.substr(line_end + 1))};
}

// Whatever can fail comes before the invitation is used.
JoinResponse JoinService::accept_join(const join::JoinRequest& request, const Call& call) const {
  const config::TlsOptions& tls = config_.client_tls;
  if (!tls.keys.path.empty() && !request.has_key_store) {
    return {JoinResponse::Verdict::kAskOtherwise,
            "this ensemble uses your own CA: give this machine's certificate with --key-store"};
  }
  std::string trouble;
  const auto content = [&](const std::string& path) {
    auto bytes = path.empty() ? std::string() : config::read_small_file(path);
    if (!bytes) trouble = "the member cannot read " + path + ": " + bytes.error();
    return std::move(bytes).value_or("");
  };
  std::string authority = content(tls.authority_file);
  if (!tls::separate_key_file(tls.authority_file, authority).empty()) {
    const auto whole = tls::read_authority(tls.authority_file);
    if (!whole) trouble = "the member cannot read its CA: " + whole.error();
    if (whole) authority = whole->pem();
  }
  std::string settings = content(config_.file);
  std::string trust_store = content(tls.trusted.path);
  if (!trouble.empty()) return {JoinResponse::Verdict::kFailed, trouble};

  JoinResponse response = use_invitation(request, call.address);
  if (response.verdict != JoinResponse::Verdict::kAccepted) return response;
  response.authority = config::Secret(std::move(authority));
  response.client_port = config_.client_port;
  response.secure_client_port = config_.secure_client_port;
  if (request.creates_cell) return response;
  response.secret = call.secret;
  response.settings = config::Secret(std::move(settings));
  response.trust_store = std::move(trust_store);
  return response;
}

JoinResponse JoinService::use_invitation(const join::JoinRequest& request,
                                         const std::string& address) const {
  LoopbackSession session(config_.data_dir + "/" + kOperatorSocketName);
  const auto use = [&]() -> LoopbackSession::Answer<JoinResponse> {
    // A new cell only connects to the members, but a new member copies their lines.
    const auto listed = TRY(session.get(request.creates_cell ? state::kClientAddressesPath
                                                             : state::kStoredMembersPath));
    const auto members = state::parse_configuration(listed.data).value_or(state::Configuration{});
    std::vector<uint32_t> numbers;
    numbers.reserve(members.members.size());
    for (const auto& member : members.members) numbers.push_back(member.id.value());
    auto node = session.get(join::kInvitationsPath);
    if (!node && node.error() != ErrorCode::kNoNode) return tl::unexpected(node.error());
    auto invitations = join::Invitations::parse(node ? node->data : "", std::time(nullptr) * 1'000);
    JoinResponse response = invitations.use(request, address, numbers);
    if (response.verdict != JoinResponse::Verdict::kAccepted) return response;
    TRY(session.set(join::kInvitationsPath, invitations.text(), node->version));
    response.members = state::lines_of(members.members);
    return response;
  };
  auto used = use();
  // Another member has let somebody in meanwhile.
  while (!used && used.error() == ErrorCode::kBadVersion) used = use();
  if (used) return *used;
  if (used.error() == ErrorCode::kConnectionLoss)
    return {JoinResponse::Verdict::kNoQuorum, "no quorum"};
  return {JoinResponse::Verdict::kFailed,
          "the member cannot record that the token was used: run topoctl doctor on a member"};
}

}  // namespace topod::server
