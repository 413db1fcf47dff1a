// The source or the target of a mirror. The class is not thread-safe.
//
// A *relative* path starts at the znode that the command line names, which is "" itself. It is
// therefore the same on both sides.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/interruption.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/cli/znodes.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

// Ephemeral znodes are not mirrored. An etcd key with a lease may have keys below it, however, and
// a directory then takes its place.
[[nodiscard]] inline bool is_left_out(const Stat& stat) {
  return stat.ephemeral_owner != 0 && stat.num_children == 0;
}

class MirrorSide {
 public:
  // `word` is any form of --servers or CONTEXT:, optionally with a path.
  [[nodiscard]] static Result<MirrorSide> parse(const Target& target, const std::string& word);

  // Opens a session, unless the last one is connected or has lost its connection only recently.
  [[nodiscard]] Result<Znodes*> connect();
  // Returns the last session, or fails with kUnreachable while it has no connection.
  [[nodiscard]] Result<Znodes*> connected();
  // Returns the number of sessions that this side has opened.
  [[nodiscard]] int sessions() const { return sessions_; }
  // Returns true once after each reconnection, during which events may have been lost.
  [[nodiscard]] bool was_interrupted();
  // Makes later reads see all acknowledged writes, and returns the server's zxid.
  [[nodiscard]] Result<Zxid> sync();

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const Source& source() const { return source_; }
  [[nodiscard]] bool is_keeper() const { return is_keeper_; }
  [[nodiscard]] std::string path_of(const std::string& relative) const;
  // Returns nothing for a path that is outside the tree, or that belongs to the servers.
  [[nodiscard]] std::optional<std::string> relative_of(const std::string& path) const;
  [[nodiscard]] bool belongs_to_servers(std::string_view path) const;

  // Whether a znode has children other than the servers' own directory.
  [[nodiscard]] bool has_any_below(const std::string& relative, const Stat& stat) const {
    return stat.num_children > (path_of(relative) == "/" ? 1 : 0);
  }

  struct Content {
    client::Data data;
    Acls acls;
    Stat stat;
    std::string trouble;  // why the znode cannot be read; empty if it can
    // Whether the znode is a container or a TTL node. It is set only by `read_types`.
    std::optional<bool> can_expire = {};
  };
  // Returns one element for each path, which is empty if the znode does not exist.
  [[nodiscard]] Result<std::vector<std::optional<Content>>> read(
      const std::vector<std::string>& relatives);
  // Adds the types to the result of `read`, if the server is a topod that tells them.
  [[nodiscard]] Result<void> read_types(const std::vector<std::string>& relatives,
                                        std::vector<std::optional<Content>>& contents);
  // Returns one element for each path, which is empty if the znode is missing or unreadable.
  [[nodiscard]] Result<std::vector<std::optional<Stat>>> stats(
      const std::vector<std::string>& relatives);

  // Adds the name of this side to a failure.
  [[nodiscard]] Failure named(Failure failure) const;
  template <class T>
  [[nodiscard]] Result<T> named(Result<T> result) const {
    if (!result) return tl::unexpected(named(std::move(result.error())));
    return result;
  }

 private:
  MirrorSide(const Target& target, Source source, std::string name)
      : target_(&target), source_(std::move(source)), name_(std::move(name)) {}

  using Replies = std::vector<client::Result<client::Reply>>;
  [[nodiscard]] Result<Replies> ask(std::vector<client::Request> requests);

  const Target* target_;
  Source source_;
  std::string name_;
  Znodes* znodes_ = nullptr;  // the last session
  int sessions_ = 0;
  std::optional<int64_t> lost_ms_;  // since then, the session has had no connection
  bool is_keeper_ = false;
  std::optional<bool> tells_types_;  // in this session
  std::shared_ptr<Interruption> interruption_;
};

}  // namespace topod::ctl
