#include "tools/ctl/ui/site.h"

#include <algorithm>
#include <array>
#include <utility>

#include <asio/ip/address_v4.hpp>

#include "server/system/entropy.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/ui/page_files.h"

namespace topod::ctl::ui {

namespace {

using asio::ip::tcp;
using http::Answer;
using http::Request;

// Pages that are followed at a time, each with a thread. The oldest one has to go.
constexpr size_t kFollowersMax = 8;
constexpr size_t kOtherThreads = 4;
// After 5 s without a message the page says that it is not live.
constexpr auto kBeat = std::chrono::milliseconds(2'000);
// As text a record takes more room than its bytes, which are 1 MiB at most.
constexpr size_t kBodyBytesMax = size_t{4} * 1024 * 1024;

constexpr const char* kPolicy =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'\r\n"
    "Referrer-Policy: no-referrer\r\n";

std::string random_secret() {
  std::array<uint8_t, 32> bytes{};
  system::SystemEntropy().fill(bytes);
  return to_hex({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

}  // namespace

Site::Site(SiteOptions options, Board& board, Questions questions)
    : options_(std::move(options)), board_(board), questions_(std::move(questions)) {}

Site::~Site() { board_.close(); }

Result<std::unique_ptr<Site>> Site::open(const SiteOptions& options, Board& board,
                                         Questions questions) {
  std::unique_ptr<Site> site(new Site(options, board, std::move(questions)));
  tcp::acceptor acceptor(site->server_.io());
  const tcp::endpoint place(asio::ip::address_v4::loopback(), options.port);
  asio::error_code error;
  acceptor.open(place.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(place, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error) {
    return failure(ExitCode::kFailed, "127.0.0.1:" + std::to_string(options.port) +
                                          " is not available for listening: " + error.message());
  }
  site->gate_ = std::make_unique<Gate>(acceptor.local_endpoint(error).port(), random_secret(),
                                       random_secret());
  site->server_.serve(std::move(acceptor),
                      {.handler =
                           [self = site.get()](const http::Request& request) {
                             http::Answer answer = self->answer(request);
                             answer.headers += kPolicy;
                             return answer;
                           },
                       .threads = kFollowersMax + kOtherThreads,
                       .body_bytes_max = options.takes_posts ? kBodyBytesMax : 0});
  return site;
}

http::Answer Site::answer(const http::Request& request) {
  if (auto refused = gate_->answer(request)) return *refused;
  has_visitor_ = true;
  std::optional<http::Answer> found;
  if (request.path == "/api/events" && !request.is_post) {
    found = events();
  } else if (request.path.starts_with("/api/")) {
    found = questions_(request);
  } else if (!request.is_post) {
    found = file(request.path == "/" ? "index.html" : request.path.substr(1));
  }
  return found ? *found : http::Answer{.status = 404, .body = "not found\n"};
}

std::optional<http::Answer> Site::file(const std::string& path) const {
  for (const PageFile& one : page_files()) {
    if (one.name != path) continue;
    http::Answer answer{.type = std::string(one.type), .body = std::string(one.text)};
    if (options_.assets.empty()) return answer;
    auto text = read_file(options_.assets + "/" + path);
    if (!text) return http::Answer{.status = 404, .body = text.error().what + "\n"};
    answer.body = std::move(*text);
    return answer;
  }
  return std::nullopt;
}

http::Answer Site::events() {
  const auto follower = std::make_shared<Board::Follower>();
  {
    const std::scoped_lock guard(mutex_);
    std::erase_if(followers_, [](const auto& one) { return one.expired(); });
    if (followers_.size() == kFollowersMax) {
      if (const auto oldest = followers_.front().lock()) board_.send_away(*oldest);
      followers_.erase(followers_.begin());
    }
    followers_.push_back(follower);
  }
  return {.type = "text/event-stream",
          .more = [this, follower] { return board_.next(*follower, kBeat); }};
}

}  // namespace topod::ctl::ui
