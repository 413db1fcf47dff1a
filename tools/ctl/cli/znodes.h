// The znodes of one ensemble as commands want them: blocking calls over one session that is made
// at the first of them, failures as exit codes and sentences, many requests in flight at once.
// One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/client/client.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/config_file.h"

namespace topod::ctl {

using client::Acl;
using client::Acls;
using client::Children;
using client::CreateOptions;
using client::Node;

// As requests take them. Valid as long as the data.
[[nodiscard]] NullableBytes bytes_of(const client::Data& data);

// One znode with everything that getData and getACL tell.
struct Znode {
  std::string path;
  client::Data data;
  Stat stat;
  Acls acls;                          // only if asked for
  std::vector<std::string> children;  // names
  // The requests that it was put together from found the same Stat; or at least the same znode
  // with the same children and the same ACL, whatever was written to it.
  bool steady = true;
  bool steady_shape = true;
  // The sequence counter, if it was read apart from the Stat.
  std::optional<int64_t> counter = {};
  bool is_counter_exact = true;  // otherwise it is an upper bound
};

// How many children it has ever had, as ZooKeeper and topod show it: cversion counts creations and
// removals.
[[nodiscard]] int64_t children_created(const Stat& stat);

// Between these two, names of children and ACL were the same.
[[nodiscard]] bool has_same_shape(const Stat& a, const Stat& b);

class Znodes {
 public:
  Znodes(std::string addresses, std::shared_ptr<client::Tls> tls, bool has_identity,
         std::unique_ptr<client::Client> client)
      : addresses_(std::move(addresses)),
        tls_(std::move(tls)),
        has_identity_(has_identity),
        client_(std::move(client)) {}
  // A past tree, whose reads `answer` serves. It has no `client` and takes no writes.
  using Answer = std::function<client::Result<client::Reply>(const client::Request&)>;
  Znodes(Answer answer, int64_t time_ms)
      : has_identity_(false), past_(std::move(answer)), past_ms_(time_ms) {}
  [[nodiscard]] bool is_past() const { return past_ != nullptr; }
  // The time from which ages in this tree are counted.
  [[nodiscard]] int64_t now_ms() const;

  [[nodiscard]] const std::string& addresses() const { return addresses_; }
  // Null: they are spoken with in plain text.
  [[nodiscard]] const client::Tls* tls() const { return tls_.get(); }
  // The session has credentials.
  [[nodiscard]] bool has_identity() const { return has_identity_; }
  // For whoever has these credentials; without any, for everybody.
  [[nodiscard]] Acls own_acls() const;
  [[nodiscard]] client::Client& client() { return *client_; }

  [[nodiscard]] Result<Node> get(const std::string& path);
  [[nodiscard]] Result<std::optional<Node>> get_if_there(const std::string& path);
  [[nodiscard]] Result<std::optional<Stat>> exists(const std::string& path);
  // The same of what we may not read.
  [[nodiscard]] Result<bool> is_there(const std::string& path);
  [[nodiscard]] Result<Children> children(const std::string& path);
  // Nothing if the znode is not there.
  [[nodiscard]] Result<std::vector<std::string>> children_if_there(const std::string& path);
  [[nodiscard]] Result<client::AclsOf> acls(const std::string& path);
  [[nodiscard]] Result<Stat> set(const std::string& path, const client::Data& data,
                                 int32_t version);
  [[nodiscard]] Result<void> remove(const std::string& path, int32_t version);
  // Any request.
  [[nodiscard]] Result<client::Reply> call(const client::Request& request);
  // Fails if the servers take no request that is as long as this one.
  [[nodiscard]] Result<void> must_be_taken(const client::Request& request);
  // Whatever is read next has seen every write that was acknowledged before.
  [[nodiscard]] Result<void> sync();

  // From now on `get_all` and `walk` leave out what the access control lists do not let us read,
  // but for the root of a walk, and remember it.
  void leave_out_unreadable() { leaves_out_ = true; }
  [[nodiscard]] const std::set<std::string>& left_out() const { return left_out_; }
  // Whether this is such a failure; then it is remembered.
  [[nodiscard]] bool leaves_out(const std::string& path, const client::Error& error);

  // Each request's own outcome, in their order; they are under way together. The failure of the
  // whole is that of the connection.
  [[nodiscard]] Result<std::vector<client::Result<client::Reply>>> call_all(
      std::vector<client::Request> requests);
  [[nodiscard]] Result<std::vector<client::MultiResult>> multi(
      const std::vector<client::Request>& operations);

  // Data and stat of many znodes; those that are gone are left out.
  [[nodiscard]] Result<std::vector<Znode>> get_all(const std::vector<std::string>& paths);

  struct WalkOptions {
    bool with_data = false;
    bool with_acls = false;
    int depth = 1'000'000;  // 0: only the root
    // Decides from a directory's path and Stat whether its children are read. Empty: they are.
    std::function<bool(const Znode&)> descends = {};
  };
  // The whole subtree in memory, level by level, with children in the order of their names. Use
  // `walk_subtree` for subtrees that may be large.
  [[nodiscard]] Result<std::vector<Znode>> walk(const std::string& root,
                                                const WalkOptions& options);

 private:
  [[nodiscard]] client::Result<client::Reply> read(client::Request request);
  // Why this one failed: it may have been too long.
  [[nodiscard]] Failure failure_of_request(const client::Error& error,
                                           const client::Request& request);
  [[nodiscard]] Failure too_long(const client::Request& request);

  std::string addresses_;
  std::shared_ptr<client::Tls> tls_;
  bool has_identity_;
  std::unique_ptr<client::Client> client_;
  Answer past_;
  int64_t past_ms_ = 0;
  bool leaves_out_ = false;
  std::set<std::string> left_out_;
};

}  // namespace topod::ctl
