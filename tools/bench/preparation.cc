#include "tools/bench/preparation.h"

#include <algorithm>
#include <vector>

#include "proto/base/error.h"
#include "tools/bench/interruption.h"
#include "tools/bench/workload.h"
#include "tools/client/client.h"

namespace topod::bench {

namespace {

constexpr int32_t kPreparationTimeoutMs = 15'000;
constexpr std::string_view kMark = "topobench made this znode and deletes it with all below it";

class Preparation {
 public:
  using Outcome = tl::expected<void, std::string>;

  Outcome connect(const Options& options) {
    auto client =
        client::Client::connect({.servers = options.servers.substr(0, options.servers.find(',')),
                                 .call_timeout_ms = kPreparationTimeoutMs,
                                 .tls = options.address_for(0).tls,
                                 .fails_if_all_down = true});
    if (!client) return tl::unexpected(client.error().text());
    client_ = std::move(*client);
    return {};
  }

  Outcome create_root(const std::string& root) {
    return call_each(
        1, [&](size_t) { return client::without_stat(client::create_request(root, kMark, {})); });
  }

  Outcome create_numbered(std::string_view prefix, size_t count, std::string_view data) {
    return call_each(count, [&](size_t i) {
      return client::without_stat(client::create_request(numbered_path(prefix, i), data, {}));
    });
  }

  Outcome delete_tree(const std::string& root) {
    const auto node = client_->get(root);
    if (!node && node.error().is(ErrorCode::kNoNode)) return {};
    if (!node) return tl::unexpected(node.error().text());
    if (node->bytes() != kMark) {
      return tl::unexpected(
          root +
          " exists and was not made by topobench, which would delete it: choose another --root");
    }
    return delete_level({root});
  }

 private:
  // Deletes the descendants of these znodes, and then the znodes.
  Outcome delete_level(const std::vector<std::string>& paths) {
    if (paths.empty()) return {};
    std::vector<std::string> below;
    const auto collect = [&](size_t i, const client::Reply& reply) {
      const auto children = client::children(reply).value_or(client::Children());
      for (const std::string& name : children.names) below.push_back(paths[i] + "/" + name);
    };
    const auto list = [&](size_t i) { return client::children_request(paths[i]); };
    const auto remove = [&](size_t i) { return client::remove_request(paths[i], kAnyVersion); };
    TRY(call_each(paths.size(), list, /*may_be_gone=*/true, collect));
    TRY(delete_level(below));
    return call_each(paths.size(), remove, /*may_be_gone=*/true);
  }

  Outcome call_each(size_t count, const std::function<client::Request(size_t)>& make,
                    bool may_be_gone = false,
                    const std::function<void(size_t, const client::Reply&)>& take = {}) {
    for (size_t done = 0; done < count;) {
      if (is_interrupted() && !was_interrupted_) return tl::unexpected(std::string("interrupted"));
      std::vector<client::Request> requests(std::min(count - done, client::Client::kPipelined));
      for (size_t i = 0; i < requests.size(); ++i) requests[i] = make(done + i);
      for (const auto& reply : client_->call_all(requests)) {
        if (reply && take) take(done, *reply);
        if (!reply && !(may_be_gone && reply.error().is(ErrorCode::kNoNode))) {
          return tl::unexpected(reply.error().text());
        }
        ++done;
      }
    }
    return {};
  }

  std::unique_ptr<client::Client> client_;
  const bool was_interrupted_ = is_interrupted();
};

}  // namespace

tl::expected<void, std::string> prepare_znodes(const Options& options) {
  Preparation preparation;
  TRY(preparation.connect(options));
  TRY(preparation.delete_tree(options.root));
  TRY(preparation.create_root(options.root));
  const std::string prefix = znode_prefix(options);
  const std::string value = make_value(options.value_bytes, options.seed);
  switch (options.command) {
    case Command::kReads:
    case Command::kWrites:
    case Command::kMixed:
    case Command::kMulti:
    case Command::kChildren: return preparation.create_numbered(prefix, options.znodes, value);
    case Command::kWatches: return preparation.create_numbered(prefix, 1, value);
    case Command::kLocks: {
      const uint64_t slots = uint64_t{options.connections} * options.window;
      return preparation.create_numbered(prefix, std::min(options.znodes, slots), "");
    }
    case Command::kLoad: {
      const uint64_t parents = (options.znodes + kZnodesPerParent - 1) / kZnodesPerParent;
      return preparation.create_numbered(parent_prefix(options), parents, "");
    }
    default: return {};
  }
}

tl::expected<void, std::string> delete_znodes(const Options& options) {
  Preparation preparation;
  TRY(preparation.connect(options));
  return preparation.delete_tree(options.root);
}

}  // namespace topod::bench
