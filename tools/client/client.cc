#include "tools/client/client.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <random>
#include <set>
#include <thread>
#include <type_traits>
#include <utility>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>

namespace topod::client {

namespace {

// Events that wait for next_news; a program that does not ask loses the oldest.
constexpr size_t kNewsMax = 1'000'000;
// With `fails_if_all_down`, a server that has just been started has this long to open its port.
constexpr auto kStartGrace = std::chrono::milliseconds(500);

Result<void> without_body(Result<Reply> reply) {
  if (!reply) return tl::unexpected(std::move(reply.error()));
  return {};
}

Error bad_argument(std::string detail) {
  Error error{.failure = Failure::kBadArgument};
  error.detail = std::move(detail);
  return error;
}

// The calls of one `call_all`. Each reply starts the next call on the client's thread, so the
// caller is woken only once.
struct Pipeline {
  std::span<const Request> requests;
  int64_t timeout_ms = 0;
  std::vector<Result<Reply>> replies;
  size_t started = 0;
  size_t answered = 0;
  std::promise<std::vector<Result<Reply>>> result;
};

void fill_pipeline(const std::shared_ptr<Pipeline>& pipeline, Connection& connection) {
  const size_t count = pipeline->requests.size();
  if (pipeline->answered == count) return pipeline->result.set_value(std::move(pipeline->replies));
  while (pipeline->started < std::min(count, pipeline->answered + Client::kPipelined)) {
    const size_t index = pipeline->started++;
    connection.call(pipeline->requests[index], monotonic_ms() + pipeline->timeout_ms,
                    [pipeline, index, &connection](Result<Reply> reply) {
                      pipeline->replies[index] = std::move(reply);
                      ++pipeline->answered;
                      fill_pipeline(pipeline, connection);
                    });
  }
}

}  // namespace

uint64_t random_seed() {
  std::random_device device;
  return (uint64_t{device()} << 32) | device();
}

// What the client's thread and its callers share.
struct Client::Shared {
  Shared(std::vector<Address> servers, SessionSettings settings, std::shared_ptr<Tls> tls)
      : work(io.get_executor()),
        connection(io, std::move(servers), std::move(settings), std::move(tls)) {}

  asio::io_context io;
  asio::executor_work_guard<asio::io_context::executor_type> work;
  Connection connection;  // only on the thread
  Options options;
  std::atomic<bool> is_keeper = false;

  mutable std::mutex mutex;
  std::condition_variable changed;
  SessionState state = SessionState::kConnecting;
  std::deque<WatchNews> news;
  std::set<std::string> queues;  // in which something of this client stands
  std::thread thread;

  void on_state(SessionState now);
  void on_news(const WatchNews& event);
};

void Client::Shared::on_state(SessionState now) {
  is_keeper = connection.session().is_keeper();
  {
    const std::scoped_lock lock(mutex);
    state = now;
  }
  changed.notify_all();
  if (options.on_state) options.on_state(now);
}

void Client::Shared::on_news(const WatchNews& event) {
  if (options.on_news) return options.on_news(event);
  {
    const std::scoped_lock lock(mutex);
    if (news.size() == kNewsMax) news.pop_front();
    news.push_back(event);
  }
  changed.notify_all();
}

Client::Client(std::vector<Address> servers, Options options) {
  SessionSettings settings;
  settings.timeout_ms = options.session_timeout_ms;
  settings.allows_read_only = options.allows_read_only;
  settings.identities = options.identities;
  settings.patience_ms = options.call_timeout_ms / (static_cast<int64_t>(servers.size()) + 1);
  if (options.log_in) {
    settings.log_in = [servers, log_in = options.log_in](size_t server) {
      return log_in(servers[server].host);
    };
  }
  settings.seed = random_seed();
  shared_ = std::make_unique<Shared>(std::move(servers), std::move(settings), options.tls);
  shared_->options = std::move(options);
  Shared& shared = *shared_;
  shared.connection.observe({[&shared](const WatchNews& news) { shared.on_news(news); },
                             [&shared](SessionState changed) { shared.on_state(changed); }});
  // Signals are the program's; a thread inherits what is blocked where it is started.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  shared.thread = std::thread([&shared] { shared.io.run(); });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  post([](Connection& connection) { connection.start(); });
}

Result<std::unique_ptr<Client>> Client::connect(Options options) {
  auto servers = parse_addresses(options.servers);
  if (!servers) return tl::unexpected(bad_argument(servers.error()));
  const std::string named = options.servers;
  std::unique_ptr<Client> client(new Client(std::move(*servers), std::move(options)));
  const SessionState state = client->await_first_session();
  if (state == SessionState::kConnected) return client;
  const std::string why = client->why_lost();
  if (state == SessionState::kAuthenticationFailed) {
    Error error{.failure = Failure::kAuthenticationFailed};
    error.detail = named + ": " + why;
    return tl::unexpected(std::move(error));
  }
  Error error{.failure = Failure::kNotSent};
  error.detail = named + ": " + (why.empty() ? "timed out" : why);
  return tl::unexpected(std::move(error));
}

Client::~Client() {
  close();
  shared_->work.reset();
  shared_->io.stop();
  shared_->thread.join();
}

void Client::post(std::function<void(Connection&)> task) const {
  asio::post(shared_->io,
             [&connection = shared_->connection, task = std::move(task)] { task(connection); });
}

// ---- calls -------------------------------------------------------------------------------------

int64_t Client::deadline_ms() const { return monotonic_ms() + shared_->options.call_timeout_ms; }

void Client::start_call(Request request, int64_t deadline_ms, Connection::Handler handler) {
  post([request = std::move(request), deadline_ms,
        handler = std::move(handler)](Connection& connection) mutable {
    connection.call(std::move(request), deadline_ms, std::move(handler));
  });
}

Result<Reply> Client::call(Request request) { return call(std::move(request), deadline_ms()); }

// The answer comes in any case, by the deadline.
std::future<Result<Reply>> Client::begin_call(Request request, int64_t deadline_ms) {
  auto promise = std::make_shared<std::promise<Result<Reply>>>();  // std::function wants copies
  auto answer = promise->get_future();
  start_call(std::move(request), deadline_ms,
             [promise](Result<Reply> reply) { promise->set_value(std::move(reply)); });
  return answer;
}

Result<Reply> Client::call(Request request, int64_t deadline_ms) {
  if (request.op != OpCode::kCreate2 || !is_keeper()) {
    return begin_call(std::move(request), deadline_ms).get();
  }
  auto reply = begin_call(without_stat(std::move(request)), deadline_ms).get();
  if (!reply) return reply;
  // The Stat is zero if the new znode is already gone, or cannot be read.
  Request read = exists_request(JuteReader(reply->body).read_string().value_or(""));
  const auto stat = begin_call(std::move(read), deadline_ms).get().and_then(stat_of);
  JuteWriter out(reply->body);
  stat.value_or(Stat()).write(out);
  return reply;
}

std::future<std::vector<Result<Reply>>> Client::begin_all(std::span<const Request> requests) {
  const auto pipeline = std::make_shared<Pipeline>();
  pipeline->requests = requests;
  pipeline->timeout_ms = shared_->options.call_timeout_ms;
  pipeline->replies.resize(requests.size());
  auto result = pipeline->result.get_future();
  post([pipeline](Connection& connection) { fill_pipeline(pipeline, connection); });
  return result;
}

std::vector<Result<Reply>> Client::call_all(std::span<const Request> requests) {
  if (requests.empty()) return {};
  return begin_all(requests).get();
}

Result<Created> Client::create(std::string_view path, NullableBytes data,
                               const CreateOptions& options) {
  return call(create_request(path, data, options)).and_then(created);
}

Result<Node> Client::get(std::string_view path, bool watch) {
  return call(get_request(path, watch)).and_then(node);
}

Result<std::optional<Stat>> Client::exists(std::string_view path, bool watch) {
  return if_there(call(exists_request(path, watch)).and_then(stat_of));
}

Result<Stat> Client::set(std::string_view path, NullableBytes data, int32_t version) {
  return call(set_request(path, data, version)).and_then(stat_of);
}

Result<void> Client::remove(std::string_view path, int32_t version) {
  return without_body(call(remove_request(path, version)));
}

Result<Children> Client::children(std::string_view path, bool watch) {
  Result<Children> list = call(children_request(path, watch)).and_then(client::children);
  if (list) std::sort(list->names.begin(), list->names.end());
  return list;
}

Result<AclsOf> Client::acls(std::string_view path) {
  return call(acls_request(path)).and_then(client::acls);
}

Result<Stat> Client::set_acls(std::string_view path, const Acls& acls, int32_t version) {
  return call(set_acls_request(path, acls, version)).and_then(stat_of);
}

Result<std::vector<MultiResult>> Client::multi(const std::vector<Request>& operations,
                                               std::vector<MultiResult>* details) {
  auto results = call(multi_request(operations)).and_then(multi_results);
  if (!results) return results;
  if (details != nullptr) *details = *results;
  for (size_t i = 0; i < results->size() && i < operations.size(); ++i) {
    const ErrorCode code = (*results)[i].error;
    if (code == ErrorCode::kOk) continue;
    return tl::unexpected(Error{.code = code, .op = operations[i].op, .path = operations[i].path});
  }
  return results;
}

Result<void> Client::make_path(std::string_view path, const Acls& acls) {
  auto made = create(path, std::nullopt, {.acls = acls});
  if (made || made.error().is(ErrorCode::kNodeExists)) return {};
  const size_t slash = path.rfind('/');
  if (!made.error().is(ErrorCode::kNoNode) || slash == 0 || slash == std::string_view::npos) {
    return tl::unexpected(std::move(made.error()));
  }
  if (auto parent = make_path(path.substr(0, slash), acls); !parent) return parent;
  made = create(path, std::nullopt, {.acls = acls});
  if (made || made.error().is(ErrorCode::kNodeExists)) return {};
  return tl::unexpected(std::move(made.error()));
}

Result<void> Client::sync(std::string_view path) { return without_body(call(sync_request(path))); }

Result<std::vector<std::string>> Client::ephemerals(std::string_view prefix) {
  return call(ephemerals_request(prefix)).and_then(client::ephemerals);
}

Result<std::vector<Identity>> Client::who_am_i() {
  if (is_keeper()) {
    return tl::unexpected(Error{.code = ErrorCode::kUnimplemented, .op = OpCode::kWhoAmI});
  }
  return call(who_am_i_request()).and_then(client::who_am_i);
}

Result<void> Client::authenticate(std::string_view scheme, std::string_view auth) {
  return without_body(call(authenticate_request(scheme, auth)));
}

Result<void> Client::add_watch(std::string_view path, bool recursive) {
  return without_body(call(add_watch_request(path, recursive)));
}

Result<void> Client::remove_watches(std::string_view path, WatcherType type) {
  return without_body(call(remove_watches_request(path, type)));
}

// ---- events and session ------------------------------------------------------------------------

std::optional<WatchNews> Client::next_news(std::chrono::milliseconds wait) {
  std::unique_lock lock(shared_->mutex);
  shared_->changed.wait_for(lock, wait,
                            [this] { return !shared_->news.empty() || is_final(shared_->state); });
  if (shared_->news.empty()) return std::nullopt;
  WatchNews news = std::move(shared_->news.front());
  shared_->news.pop_front();
  return news;
}

SessionState Client::state() const {
  const std::scoped_lock lock(shared_->mutex);
  return shared_->state;
}

SessionState Client::wait_for_state(SessionState wanted, std::chrono::milliseconds wait) {
  std::unique_lock lock(shared_->mutex);
  shared_->changed.wait_for(lock, wait,
                            [&] { return shared_->state == wanted || is_final(shared_->state); });
  return shared_->state;
}

template <class Question>
auto Client::ask(Question question) const {
  using Answer = std::invoke_result_t<Question, const Connection&>;
  auto promise = std::make_shared<std::promise<Answer>>();
  auto answer = promise->get_future();
  post([promise, question](Connection& connection) { promise->set_value(question(connection)); });
  return answer.get();
}

SessionState Client::await_first_session() {
  const Options& options = shared_->options;
  const auto all_down = [](const Connection& connection) { return connection.are_all_down(); };
  for (std::chrono::milliseconds left(options.call_timeout_ms);; left -= kStartGrace) {
    const bool is_last = !options.fails_if_all_down || left <= kStartGrace;
    const SessionState now = wait_for_state(SessionState::kConnected, is_last ? left : kStartGrace);
    if (is_last || now != SessionState::kConnecting || ask(all_down)) return now;
  }
}

std::string Client::why_lost() const {
  return ask([](const Connection& connection) { return connection.session().why_lost(); });
}

SessionId Client::session() const {
  return ask([](const Connection& connection) { return connection.session().id(); });
}

int32_t Client::session_timeout_ms() const {
  return ask([](const Connection& connection) { return connection.session().timeout_ms(); });
}

Zxid Client::last_zxid() const {
  return ask([](const Connection& connection) { return connection.session().last_zxid(); });
}

Address Client::server() const {
  return ask([](const Connection& connection) { return connection.server(); });
}

bool Client::is_read_only() const {
  return ask([](const Connection& connection) { return connection.session().is_read_only(); });
}

bool Client::is_keeper() const { return shared_->is_keeper; }

bool Client::take_queue(const std::string& queue) {
  const std::scoped_lock lock(shared_->mutex);
  return shared_->queues.insert(queue).second;
}

void Client::give_queue(const std::string& queue) {
  const std::scoped_lock lock(shared_->mutex);
  shared_->queues.erase(queue);
}

void Client::close(std::chrono::milliseconds wait) {
  post([by = monotonic_ms() + wait.count()](Connection& connection) { connection.close(by); });
  // The session ends itself at the deadline; a little longer for the thread to say so.
  wait_for_state(SessionState::kClosed, wait + std::chrono::seconds(1));
}

}  // namespace topod::client
