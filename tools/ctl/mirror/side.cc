#include "tools/ctl/mirror/side.h"

#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

namespace {

constexpr std::string_view kServersOwn = "/zookeeper";

}  // namespace

Result<MirrorSide> MirrorSide::parse(Context& context, const std::string& word) {
  const bool has_path = word.find('/') != std::string::npos;
  Source source = parse_source(has_path ? word : word + "/");
  if (source.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage,
                   word +
                       " names no servers: expected HOST:PORT,... or a toposphere with a colon "
                       "(production:), optionally followed by a path");
  }
  if (const std::string trouble = path_trouble(source.path); !trouble.empty()) {
    return failure(ExitCode::kUsage, word + ": " + trouble);
  }
  return MirrorSide(context, std::move(source), word);
}

Result<Znodes*> MirrorSide::connected() {
  if (znodes_ != nullptr) {
    const client::SessionState state = znodes_->client().state();
    if (state == client::SessionState::kConnected) return znodes_;
    if (!is_final(state)) {
      const std::string why = znodes_->client().why_lost();
      return failure(ExitCode::kUnreachable, name_ + " cannot be reached: " + why);
    }
    context_->connections().drop(*znodes_);
    znodes_ = nullptr;
  }
  const auto opened = connect(*context_, source_);
  if (!opened) return tl::unexpected(named(opened.error()));
  znodes_ = *opened;
  interruption_ = Interruption::observe(znodes_->client());
  ++sessions_;
  return znodes_;
}

bool MirrorSide::was_interrupted() {
  if (!interruption_ || !interruption_->over()) return false;
  interruption_->forget();
  return true;
}

std::string MirrorSide::path_of(const std::string& relative) const {
  return path_below(source_.path, relative);
}

std::optional<std::string> MirrorSide::relative_of(const std::string& path) const {
  if (path == kServersOwn || is_below(path, kServersOwn)) return std::nullopt;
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
  auto replies = znodes->call_all(std::move(requests));
  if (!replies) return tl::unexpected(named(replies.error()));
  return std::move(*replies);
}

Result<std::vector<std::optional<MirrorSide::Seen>>> MirrorSide::read(
    const std::vector<std::string>& relatives) {
  std::vector<client::Request> requests;
  for (const std::string& relative : relatives) {
    requests.push_back(client::get_request(path_of(relative)));
    requests.push_back(client::acls_request(path_of(relative)));
  }
  const auto replies = TRY(ask(std::move(requests)));
  std::vector<std::optional<Seen>> all;
  for (size_t i = 0; i < replies.size(); i += 2) {
    Result<std::optional<Node>> node = client::if_there(replies[i].and_then(client::node));
    Result<std::optional<client::AclsOf>> acls =
        client::if_there(replies[i + 1].and_then(client::acls));
    Seen seen;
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
    all.push_back(stat ? *stat : std::nullopt);
  }
  return all;
}

Result<std::vector<std::optional<Children>>> MirrorSide::children(
    const std::vector<std::string>& relatives) {
  std::vector<client::Request> requests;
  requests.reserve(relatives.size());
  for (const std::string& relative : relatives) {
    requests.push_back(client::children_request(path_of(relative)));
  }
  const auto replies = TRY(ask(std::move(requests)));
  std::vector<std::optional<Children>> all;
  for (const auto& reply : replies) {
    auto found = client::if_there(reply.and_then(client::children));
    all.push_back(found ? std::move(*found) : Children());
  }
  return all;
}

}  // namespace topod::ctl
