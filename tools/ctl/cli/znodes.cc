#include "tools/ctl/cli/znodes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/request_length.h"
#include "tools/ctl/cli/walk.h"

namespace topod::ctl {

namespace {

// Requests of `get_all` that are prepared at once; the client limits what is under way.
constexpr size_t kPathsPerBatch = 4'096;

// Every server takes as much.
constexpr size_t kShortBytes = 1'000;

}  // namespace

NullableBytes bytes_of(const client::Data& data) {
  return data ? NullableBytes(std::string_view(*data)) : NullableBytes(std::nullopt);
}

int64_t children_created(const Stat& stat) {
  // Modulo 2^32: it may have wrapped.
  return (static_cast<uint32_t>(stat.cversion) + static_cast<uint32_t>(stat.num_children)) / 2;
}

bool has_same_shape(const Stat& a, const Stat& b) {
  return a.czxid == b.czxid && a.pzxid == b.pzxid && a.cversion == b.cversion &&
         a.aversion == b.aversion;
}

int64_t Znodes::now_ms() const { return is_past() ? past_ms_ : wall_ms(); }

client::Result<client::Reply> Znodes::read(client::Request request) {
  return is_past() ? past_(request) : client_->call(std::move(request));
}

Result<Node> Znodes::get(const std::string& path) {
  return read(client::get_request(path)).and_then(client::node);
}

Result<std::optional<Node>> Znodes::get_if_there(const std::string& path) {
  return client::if_there(read(client::get_request(path)).and_then(client::node));
}

Result<std::optional<Stat>> Znodes::exists(const std::string& path) {
  return client::if_there(read(client::exists_request(path)).and_then(client::stat_of));
}

Result<bool> Znodes::is_there(const std::string& path) {
  const auto stat = client::if_there(read(client::exists_request(path)).and_then(client::stat_of));
  if (stat) return stat->has_value();
  if (stat.error().is(ErrorCode::kNoAuth)) return true;
  return tl::unexpected(stat.error());
}

Result<Children> Znodes::children(const std::string& path) {
  Children children = TRY(read(client::children_request(path)).and_then(client::children));
  std::ranges::sort(children.names);
  return children;
}

Result<std::vector<std::string>> Znodes::children_if_there(const std::string& path) {
  auto found = children(path);
  if (found) return std::move(found->names);
  if (found.error().code == ExitCode::kNotFound) return std::vector<std::string>();
  return tl::unexpected(found.error());
}

Result<client::AclsOf> Znodes::acls(const std::string& path) {
  return read(client::acls_request(path)).and_then(client::acls);
}

Acls Znodes::own_acls() const {
  if (!has_identity_) return client::open_acls();
  return {{.scheme = "auth", .id = ""}};
}

Result<Stat> Znodes::set(const std::string& path, const client::Data& data, int32_t version) {
  return client::stat_of(TRY(call(client::set_request(path, bytes_of(data), version))));
}

Result<client::Reply> Znodes::call(const client::Request& request) {
  auto reply = client_->call(request);
  if (!reply) return tl::unexpected(failure_of_request(reply.error(), request));
  return reply;
}

Result<void> Znodes::must_be_taken(const client::Request& request) {
  const bool is_short = length_of(request) <= kShortBytes;
  if (is_short || is_taken(*client_, length_of(request)).value_or(true)) return {};
  return tl::unexpected(too_long(request));
}

Failure Znodes::failure_of_request(const client::Error& error, const client::Request& request) {
  if (error.failure == client::Failure::kConnectionLost) {
    if (const auto taken = must_be_taken(request); !taken) return taken.error();
  }
  return error;
}

Failure Znodes::too_long(const client::Request& request) {
  const size_t length = length_of(request);
  const auto longest = longest_taken(*client_, length);
  return {ExitCode::kUsage, request.path + ": the request is too large at " +
                                std::to_string(length) + " bytes; the servers accept " +
                                (longest ? std::to_string(*longest) + " at most" : "less") +
                                " (jute.maxbuffer)"};
}

Result<void> Znodes::remove(const std::string& path, int32_t version) {
  TRY(client_->remove(path, version));
  return {};
}

Result<void> Znodes::sync() {
  // A server without a quorum has nobody to catch up with.
  if (is_past() || client_->is_read_only()) return {};
  TRY(client_->sync());
  return {};
}

Result<std::vector<client::Result<client::Reply>>> Znodes::call_all(
    std::vector<client::Request> requests) {
  std::vector<client::Result<client::Reply>> replies;
  if (is_past()) {
    std::ranges::transform(requests, std::back_inserter(replies), std::cref(past_));
    return replies;
  }
  replies = client_->call_all(requests);
  // Of those that a connection took with it, the longest may be why it was lost.
  const client::Request* longest = nullptr;
  const client::Error* error = nullptr;
  for (size_t i = 0; i < replies.size(); ++i) {
    if (replies[i] || replies[i].error().failure == client::Failure::kRefused) continue;
    if (longest != nullptr && length_of(requests[i]) <= length_of(*longest)) continue;
    longest = &requests[i];
    error = &replies[i].error();
  }
  if (error != nullptr) return tl::unexpected(failure_of_request(*error, *longest));
  return replies;
}

Result<std::vector<client::MultiResult>> Znodes::multi(
    const std::vector<client::Request>& operations) {
  return client_->multi(operations);
}

bool Znodes::leaves_out(const std::string& path, const client::Error& error) {
  if (!error.is(ErrorCode::kNoAuth)) return false;
  // What topod keeps for super alone is nobody's data, and nobody misses it.
  if (parent_of(path) == "/zookeeper") return true;
  if (!leaves_out_) return false;
  left_out_.insert(path);
  return true;
}

Result<std::vector<Znode>> Znodes::get_all(const std::vector<std::string>& paths) {
  std::vector<Znode> all;
  for (size_t begin = 0; begin < paths.size(); begin += kPathsPerBatch) {
    const size_t end = std::min(paths.size(), begin + kPathsPerBatch);
    std::vector<client::Request> requests;
    for (size_t i = begin; i < end; ++i) requests.push_back(client::get_request(paths[i]));
    auto replies = TRY(call_all(std::move(requests)));
    for (size_t i = begin; i < end; ++i) {
      auto& reply = replies[i - begin];
      auto node = reply.and_then(client::node);
      if (!node && node.error().is(ErrorCode::kNoNode)) continue;
      if (!node && leaves_out(paths[i], node.error())) continue;
      if (!node) return tl::unexpected(node.error());
      all.push_back({.path = paths[i],
                     .data = std::move(node->data),
                     .stat = node->stat,
                     .acls = {},
                     .children = {}});
    }
  }
  return all;
}

Result<std::vector<Znode>> Znodes::walk(const std::string& root, const WalkOptions& options) {
  std::vector<std::vector<Znode>> levels;
  const auto collect = [&](Znode& znode, const WalkPosition& position) -> Result<void> {
    const auto depth = static_cast<size_t>(position.depth);
    if (depth == levels.size()) levels.emplace_back();
    znode.children = position.children.names();
    levels[depth].push_back(std::move(znode));
    return {};
  };
  TRY(walk_subtree(*this, root, options, {.enter = collect}));
  std::vector<Znode> all;
  for (auto& level : levels) std::ranges::move(level, std::back_inserter(all));
  return all;
}

}  // namespace topod::ctl
