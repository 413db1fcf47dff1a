#include "tools/client/connection.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <span>
#include <utility>

#include <asio/connect.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/write.hpp>

#include "proto/frame.h"
#include "tools/client/core/tls_end.h"
#include "tools/client/local_link.h"

namespace topod::client {

namespace {

// What a server answers is as long as what it shows; only nonsense is refused.
constexpr int32_t kAnswerMaxBytes = 1 << 30;
constexpr size_t kReadBytes = size_t{64} * 1024;

SessionSettings with_servers(SessionSettings settings, size_t count) {
  settings.servers = count;
  return settings;
}

}  // namespace

int64_t monotonic_ms() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return int64_t{now.tv_sec} * 1'000 + now.tv_nsec / 1'000'000;
}

std::chrono::milliseconds time_until(int64_t moment_ms) {
  constexpr int64_t kMostMs = 1'000;
  return std::chrono::milliseconds(std::clamp<int64_t>(moment_ms - monotonic_ms(), 0, kMostMs));
}

// One attempt to reach one server. Its handlers do nothing once it is no longer the current one.
struct Connection::Link {
  explicit Link(asio::io_context& io) : resolver(io), socket(io), frames(kAnswerMaxBytes) {}

  // Where the socket reads into.
  std::span<char> room() {
    if (!tls) return frames.writable(kReadBytes);
    encrypted.resize(kReadBytes);
    return encrypted;
  }
  // That many bytes of it are there. False: nothing more can come.
  bool filled(size_t bytes);
  void put(std::string_view bytes) {
    if (tls) return tls->send(bytes);
    unsent += bytes;
  }
  // For the socket.
  std::string& output() { return tls ? tls->output() : unsent; }

  asio::ip::tcp::resolver resolver;
  asio::ip::tcp::socket socket;
  std::vector<asio::ip::tcp::endpoint> endpoints;
  FrameReader frames;
  std::unique_ptr<TlsEnd> tls;  // none: plain text
  std::vector<char> encrypted;  // only with TLS
  std::string unsent;           // only without
  std::string sending;
  bool is_open = false;
  bool has_answered = false;
};

bool Connection::Link::filled(size_t bytes) {
  if (!tls) {
    frames.filled(bytes);
    return true;
  }
  std::string plaintext;
  const bool goes_on = tls->receive({encrypted.data(), bytes}, plaintext);
  std::ranges::copy(plaintext, frames.writable(plaintext.size()).begin());
  frames.filled(plaintext.size());
  return goes_on;
}

Connection::Connection(asio::io_context& io, std::vector<Address> servers, SessionSettings settings,
                       std::shared_ptr<Tls> tls)
    : io_(io),
      servers_(std::move(servers)),
      tls_(std::move(tls)),
      session_(with_servers(std::move(settings), servers_.size())),
      timer_(io) {}

Connection::~Connection() = default;

CallId Connection::call(Request request, int64_t deadline_ms, Handler handler) {
  const CallId id = ++last_call_;
  handlers_.emplace(id, std::move(handler));
  step(Session::Call{id, std::move(request), deadline_ms});
  return id;
}

void Connection::step(Session::Event event) {
  const int64_t now_ms = monotonic_ms();
  Session::Output out = session_.step(std::move(event), now_ms);
  if (out.disconnect) {
    if (link_) {
      asio::error_code ignored;
      link_->socket.close(ignored);
      link_->resolver.cancel();
    }
    link_.reset();
  }
  if (out.connect) connect(servers_[*out.connect]);
  if (!out.bytes.empty() && link_) {
    link_->put(out.bytes);
    write(link_);
  }
  // Not from here: a handler may call again, and the session is not to be entered twice.
  for (Session::Notice& notice : out.notices) {
    asio::post(io_, [this, notice = std::move(notice)]() mutable { deliver(notice); });
  }
  wake_at(out.wake_ms);
}

// An alarm that comes too early does no harm; one for every step would cost more than the step.
void Connection::wake_at(int64_t moment_ms) {
  if (moment_ms >= alarm_ms_) return;
  alarm_ms_ = moment_ms;
  timer_.expires_after(time_until(moment_ms));
  timer_.async_wait([this](asio::error_code error) {
    if (error) return;
    alarm_ms_ = kNever;
    step(Session::Tick{});
  });
}

void Connection::deliver(Session::Notice& notice) {
  if (auto* answer = std::get_if<Session::Answer>(&notice)) {
    const auto found = handlers_.find(answer->id);
    if (found == handlers_.end()) return;
    const Handler handler = std::move(found->second);
    handlers_.erase(found);
    handler(std::move(answer->result));
  } else if (const auto* news = std::get_if<WatchNews>(&notice)) {
    tell_observers([news](const Observer& observer) { observer.on_news(*news); });
  } else {
    const SessionState state = std::get<SessionState>(notice);
    tell_observers([state](const Observer& observer) { observer.on_state(state); });
  }
}

Connection::ObserverId Connection::observe(Observer observer) {
  observers_.emplace(++last_observer_, std::move(observer));
  return last_observer_;
}

// They come and go while they are told.
void Connection::tell_observers(const std::function<void(const Observer&)>& tell) {
  const ObserverId last = last_observer_;
  for (auto next = observers_.begin(); next != observers_.end() && next->first <= last;) {
    const ObserverId id = next->first;
    const Observer observer = next->second;
    tell(observer);
    next = observers_.upper_bound(id);
  }
}

void Connection::connect(const Address& server) {
  auto link = std::make_shared<Link>(io_);
  link_ = link;
  if (server.is_local()) {
    const asio::error_code error = open_local_link(link->socket, server.host);
    return asio::post(io_, [this, link, error] { connected(link, error, {}); });
  }
  // Resolved at every attempt: addresses change where servers are replaced.
  link->resolver.async_resolve(
      server.host, server.port,
      [this, link, host = server.host](asio::error_code error,
                                       const asio::ip::tcp::resolver::results_type& endpoints) {
        if (link != link_) return;
        if (error == asio::error::host_not_found) down_.insert(session_.server());
        if (error) return broken(link, "resolve: " + error.message() + "; is the name right?");
        for (const auto& entry : endpoints) link->endpoints.push_back(entry.endpoint());
        // One name may stand for all servers, and the first of them take connections and serve
        // nobody.
        const size_t first = attempts_++ / servers_.size() % link->endpoints.size();
        std::rotate(link->endpoints.begin(),
                    link->endpoints.begin() + static_cast<ptrdiff_t>(first), link->endpoints.end());
        resolved(link, host);
      });
}

void Connection::resolved(const std::shared_ptr<Link>& link, const std::string& host) {
  asio::async_connect(link->socket, link->endpoints,
                      [this, link, host](asio::error_code error, const asio::ip::tcp::endpoint&) {
                        connected(link, error, host);
                      });
}

// `host`: empty for a socket of this machine.
void Connection::connected(const std::shared_ptr<Link>& link, asio::error_code error,
                           const std::string& host) {
  if (link != link_) return;
  if (error == asio::error::connection_refused || (host.empty() && error.value() == ENOENT)) {
    down_.insert(session_.server());
  }
  if (error) return broken(link, "connect: " + error.message() + "; is it running?");
  was_open_ = true;
  asio::error_code ignored;
  link->socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  // Not for what the program starts: it would hold the connection open.
  fcntl(link->socket.native_handle(), F_SETFD, FD_CLOEXEC);
  link->is_open = true;
  if (tls_ && !host.empty()) {
    tls_->refresh();
    link->tls = tls_->begin(host);
  }
  read(link);
  step(Session::Opened{});
}

void Connection::read(const std::shared_ptr<Link>& link) {
  const std::span<char> room = link->room();
  link->socket.async_read_some(asio::buffer(room.data(), room.size()),
                               [this, link](asio::error_code error, size_t bytes) {
                                 if (link != link_) return;
                                 const bool goes_on = bytes == 0 || link->filled(bytes);
                                 write(link);
                                 if (bytes > 0) received(link);
                                 if (link != link_) return;
                                 if (error || !goes_on) return ended(link, error);
                                 read(link);
                               });
}

void Connection::ended(const std::shared_ptr<Link>& link, asio::error_code error) {
  if (link->tls) {
    const TlsEnd::Ending ending = link->tls->ending();
    broken(link, ending.why, ending.is_refused);
  } else if (!link->has_answered) {
    broken(link, why_unanswered(link->frames.pending()));
  } else {
    broken(link, error.message());
  }
}

void Connection::received(const std::shared_ptr<Link>& link) {
  while (link == link_) {
    const FrameReader::Next next = link->frames.next();
    if (next.verdict == FrameReader::Verdict::kNeedMore) return;
    if (next.verdict == FrameReader::Verdict::kBadLength) {
      return broken(link, "invalid frame length");
    }
    link->has_answered = true;
    step(Session::Received{next.frame});
  }
}

void Connection::write(const std::shared_ptr<Link>& link) {
  if (!link->is_open || !link->sending.empty() || link->output().empty()) return;
  link->sending.swap(link->output());
  asio::async_write(link->socket, asio::buffer(link->sending),
                    [this, link](asio::error_code error, size_t) {
                      if (link != link_) return;
                      // What the other side has said before it closed is still to be read.
                      if (error) return;
                      link->sending.clear();
                      write(link);
                    });
}

void Connection::broken(const std::shared_ptr<Link>& link, const std::string& why,
                        bool is_refused) {
  asio::error_code ignored;
  link->socket.close(ignored);
  link_.reset();
  step(Session::Closed{why, is_refused});
}

}  // namespace topod::client
