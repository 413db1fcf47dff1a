#include "tools/ctl/cli/znodes.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/cli/request_length.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

// Requests of a walk that are prepared at once; the client limits what is under way.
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

Result<Node> Znodes::get(const std::string& path) { return client_->get(path); }

Result<std::optional<Node>> Znodes::get_if_there(const std::string& path) {
  return client::if_there(client_->get(path));
}

Result<std::optional<Stat>> Znodes::exists(const std::string& path) {
  return client_->exists(path);
}

Result<bool> Znodes::is_there(const std::string& path) {
  const auto stat = client_->exists(path);
  if (stat) return stat->has_value();
  if (stat.error().is(ErrorCode::kNoAuth)) return true;
  return tl::unexpected(stat.error());
}

Result<Children> Znodes::children(const std::string& path) { return client_->children(path); }

Result<std::vector<std::string>> Znodes::children_if_there(const std::string& path) {
  auto children = client_->children(path);
  if (children) return std::move(children->names);
  if (children.error().is(ErrorCode::kNoNode)) return std::vector<std::string>();
  return tl::unexpected(children.error());
}

Result<client::AclsOf> Znodes::acls(const std::string& path) { return client_->acls(path); }

Acls Znodes::own_acls() const {
  return has_identity_ ? Acls{{.scheme = "auth", .id = ""}} : client::open_acls();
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
  return {ExitCode::kUsage, request.path + ": this is too long, a request of " +
                                std::to_string(length) + " bytes; the servers take " +
                                (longest ? std::to_string(*longest) + " at most" : "less") +
                                " (jute.maxbuffer)"};
}

Result<void> Znodes::remove(const std::string& path, int32_t version) {
  TRY(client_->remove(path, version));
  return {};
}

Result<void> Znodes::sync() {
  // A server without a quorum has nobody to catch up with.
  if (client_->is_read_only()) return {};
  TRY(client_->sync());
  return {};
}

Result<std::vector<client::Result<client::Reply>>> Znodes::call_all(
    std::vector<client::Request> requests) {
  auto replies = client_->call_all(requests);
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

namespace {

// What one level of a walk asks of each znode: children, and data and ACL if wanted. The stat is
// the children's, or the data's.
class Level {
 public:
  Level(Znodes& znodes, const Znodes::WalkOptions& options, bool is_root)
      : znodes_(znodes), options_(options), is_root_(is_root) {}

  Result<std::vector<Znode>> read(const std::vector<std::string>& paths) {
    std::vector<Znode> found;
    for (size_t begin = 0; begin < paths.size(); begin += kPathsPerBatch) {
      const size_t end = std::min(paths.size(), begin + kPathsPerBatch);
      std::vector<client::Request> requests;
      for (size_t i = begin; i < end; ++i) add_requests(paths[i], requests);
      auto replies = TRY(znodes_.call_all(std::move(requests)));
      size_t next = 0;
      for (size_t i = begin; i < end; ++i) {
        if (auto znode = TRY(take(paths[i], replies, next))) found.push_back(std::move(*znode));
      }
    }
    return found;
  }

 private:
  [[nodiscard]] size_t requests_each() const {
    return 1U + (options_.with_data ? 1U : 0U) + (options_.with_acls ? 1U : 0U);
  }

  void add_requests(const std::string& path, std::vector<client::Request>& requests) const {
    requests.push_back(client::children_request(path));
    if (options_.with_data) requests.push_back(client::get_request(path));
    if (options_.with_acls) requests.push_back(client::acls_request(path));
  }

  static void compare(Znode& znode, const Stat& stat) {
    znode.steady = znode.steady && stat == znode.stat;
    znode.steady_shape = znode.steady_shape && has_same_shape(stat, znode.stat);
  }

  Result<std::optional<Znode>> take(const std::string& path,
                                    std::vector<client::Result<client::Reply>>& replies,
                                    size_t& next) const {
    const size_t begin = std::exchange(next, next + requests_each());
    for (size_t i = begin; i < next; ++i) {
      if (replies[i]) continue;
      if (replies[i].error().is(ErrorCode::kNoNode)) return std::optional<Znode>();
      if (!is_root_ && znodes_.leaves_out(path, replies[i].error())) return std::optional<Znode>();
      return tl::unexpected(replies[i].error());
    }
    Znode znode;
    znode.path = path;
    size_t at = begin;
    auto children = TRY(client::children(*replies[at++]));
    std::sort(children.names.begin(), children.names.end());
    znode.children = std::move(children.names);
    znode.stat = children.stat;
    if (options_.with_data) {
      auto node = TRY(client::node(*replies[at++]));
      znode.data = std::move(node.data);
      compare(znode, node.stat);
      znode.stat = node.stat;
    }
    if (options_.with_acls) {
      auto acls = TRY(client::acls(*replies[at++]));
      znode.acls = std::move(acls.acls);
      compare(znode, acls.stat);
    }
    return znode;
  }

  Znodes& znodes_;
  const Znodes::WalkOptions& options_;
  bool is_root_;
};

}  // namespace

Result<std::vector<Znode>> Znodes::walk(const std::string& root, const WalkOptions& options) {
  std::vector<Znode> all;
  std::vector<std::string> level = {root};
  for (int depth = 0; !level.empty() && depth <= options.depth; ++depth) {
    auto found = TRY(Level(*this, options, depth == 0).read(level));
    level.clear();
    for (Znode& znode : found) {
      // What topod remembers for the watches of etcd's clients is nobody's data.
      if (znode.path == "/zookeeper") std::erase(znode.children, "deleted");
      for (const std::string& name : znode.children) {
        level.push_back(join_path(znode.path, name));
      }
      all.push_back(std::move(znode));
    }
  }
  if (all.empty()) return failure(ExitCode::kNotFound, root + ": there is no such znode");
  return all;
}

}  // namespace topod::ctl
