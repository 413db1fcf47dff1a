#include "tools/ctl/mirror/side.h"

#include <filesystem>
#include <utility>

#include "server/state/attribute_paths.h"
#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

namespace {
// A server that has lost its data refuses a session that has seen a later zxid, and never says that
// the session has expired. A session is therefore given up after this time without a connection.
constexpr int64_t kAbandonSessionMs = 10'000;
}  // namespace

Result<MirrorSide> MirrorSide::parse(const Target& target, const std::string& word) {
  if (word.starts_with("file:") || word.starts_with('.')) {
    return failure(ExitCode::kUsage,
                   "'" + word +
                       "' names no servers: expected HOST[:PORT],... or a context with a colon "
                       "(production:), optionally followed by a path");
  }
  const bool has_path = word.find('/') != std::string::npos;
  Source source = parse_source(has_path ? word : word + "/");
  std::error_code hidden;
  if (source.kind == Source::Kind::kFile || is_url(word) ||
      std::filesystem::is_socket(word, hidden)) {
    source = TRY(parse_servers(target, word));
  }
  if (const std::string trouble = path_trouble(source.path); !trouble.empty()) {
    return failure(ExitCode::kUsage, word + ": " + trouble);
  }
  std::string name = source.kind == Source::Kind::kNamed && !has_path ? source.servers : word;
  return MirrorSide(target, std::move(source), std::move(name));
}

Result<Znodes*> MirrorSide::connected() {
  if (znodes_ == nullptr) return failure(ExitCode::kUnreachable, name_ + " cannot be reached");
  if (znodes_->client().state() == client::SessionState::kConnected) return znodes_;
  return failure(ExitCode::kUnreachable,
                 name_ + " cannot be reached: " + znodes_->client().why_lost());
}

Result<Znodes*> MirrorSide::connect() {
  if (znodes_ != nullptr) {
    auto current = connected();
    const int64_t now_ms = client::monotonic_ms();
    lost_ms_ = current ? std::nullopt : std::optional(lost_ms_.value_or(now_ms));
    const bool is_recent = now_ms - lost_ms_.value_or(now_ms) < kAbandonSessionMs;
    if (is_recent && !is_final(znodes_->client().state())) return current;
    lost_ms_.reset();
    target_->connections().drop(*znodes_);
    znodes_ = nullptr;
  }
  auto opened = ctl::connect(*target_, source_);
  if (!opened && sessions_ == 0 && source_.kind == Source::Kind::kServers) {
    Failure& why = opened.error();
    if (why.code == ExitCode::kUnreachable && name_.find_first_of(":,./") == std::string::npos) {
      return failure(ExitCode::kUsage, name_ + " names no servers that answer (" + why.what +
                                           "). For a context, write " + name_ + ":");
    }
    if (target_->tls().value_or(nullptr))
      why.what += ". If only one side uses TLS, give each side a context";
  }
  znodes_ = TRY(named(opened));
  is_keeper_ = znodes_->client().is_keeper();
  tells_types_ = is_keeper_ ? std::optional(false) : std::nullopt;
  interruption_ = Interruption::observe(znodes_->client());
  ++sessions_;
  return znodes_;
}

bool MirrorSide::was_interrupted() {
  if (!interruption_ || !interruption_->over()) return false;
  interruption_->forget();
  return true;
}

Result<Zxid> MirrorSide::sync() {
  Znodes* const znodes = TRY(connected());
  TRY(named(znodes->sync()));
  return znodes->client().last_zxid();
}

bool MirrorSide::belongs_to_servers(std::string_view path) const {
  return is_within(path, state::kZookeeperPath) || (is_keeper_ && is_within(path, kKeeperPath));
}

std::string MirrorSide::path_of(const std::string& relative) const {
  return path_below(source_.path, relative);
}

std::optional<std::string> MirrorSide::relative_of(const std::string& path) const {
  if (belongs_to_servers(path)) return std::nullopt;
  if (path == source_.path) return "";
  if (source_.path == "/") return path;
  if (!is_below(path, source_.path)) return std::nullopt;
  return path.substr(source_.path.size());
}

Failure MirrorSide::named(Failure failure) const {
  failure.what.insert(0, name_ + ": ");
  return failure;
}

Result<MirrorSide::Replies> MirrorSide::ask(std::vector<client::Request> requests) {
  const auto znodes = TRY(connected());
  return named(znodes->call_all(std::move(requests)));
}

Result<std::vector<std::optional<MirrorSide::Content>>> MirrorSide::read(
    const std::vector<std::string>& relatives) {
  std::vector<client::Request> requests;
  for (const std::string& relative : relatives) {
    requests.push_back(client::get_request(path_of(relative)));
    requests.push_back(client::acls_request(path_of(relative)));
  }
  const auto replies = TRY(ask(std::move(requests)));
  std::vector<std::optional<Content>> all;
  for (size_t i = 0; i < replies.size(); i += 2) {
    Result<std::optional<Node>> node = client::if_there(replies[i].and_then(client::node));
    Result<std::optional<client::AclsOf>> acls =
        client::if_there(replies[i + 1].and_then(client::acls));
    Content seen;
    if (!node || !acls) {
      seen.trouble = node ? acls.error().what : node.error().what;
    } else if (!*node || !*acls) {
      all.emplace_back();
      continue;
    } else {
      seen = {std::move((*node)->data), std::move((*acls)->acls), (*node)->stat, ""};
      seen.stat.aversion = (*acls)->stat.aversion;
    }
    all.emplace_back(std::move(seen));
  }
  return all;
}

Result<void> MirrorSide::read_types(const std::vector<std::string>& relatives,
                                    std::vector<std::optional<Content>>& contents) {
  if (tells_types_ == false) return {};
  std::vector<client::Request> requests;
  std::vector<Content*> asked;
  for (size_t i = 0; i < relatives.size(); ++i) {
    auto& content = contents[i];
    if (!content || !content->trouble.empty() || content->stat.ephemeral_owner != 0) continue;
    requests.push_back(client::get_request(state::type_path(path_of(relatives[i]))));
    asked.push_back(&*content);
  }
  if (asked.empty()) return {};
  const auto replies = TRY(ask(std::move(requests)));
  tells_types_ = tells_types_.value_or(false);
  for (size_t i = 0; i < asked.size(); ++i) {
    const auto type = replies[i].and_then(client::node);
    if (!type) continue;
    tells_types_ = true;
    asked[i]->can_expire = type->bytes() != state::type_name(state::NodeKind::kPersistent);
  }
  return {};
}

Result<std::vector<std::optional<Stat>>> MirrorSide::stats(
    const std::vector<std::string>& relatives) {
  std::vector<client::Request> requests;
  requests.reserve(relatives.size());
  for (const std::string& relative : relatives) {
    requests.push_back(client::exists_request(path_of(relative)));
  }
  const auto replies = TRY(ask(std::move(requests)));
  std::vector<std::optional<Stat>> all;
  for (const auto& reply : replies) {
    const auto stat = client::if_there(reply.and_then(client::stat_of));
    if (!stat && !stat.error().is(ErrorCode::kNoAuth)) {
      return tl::unexpected(named({ExitCode::kUnreachable, Failure(stat.error()).what}));
    }
    all.push_back(stat ? *stat : std::nullopt);
  }
  return all;
}

}  // namespace topod::ctl
