// One of the two ensembles of a mirror, through every session that it takes: when one has ended,
// the next is opened. Also where the mirrored tree lies there. One thread.
//
// Paths are relative to the place that the command line names, "" for itself: the same on both
// sides.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/interruption.h"
#include "tools/ctl/cli/znodes.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

// Ephemeral znodes are. But a key of etcd's with a lease may have others below it: then a directory
// takes its place.
[[nodiscard]] inline bool is_left_out(const Stat& stat) {
  return stat.ephemeral_owner != 0 && stat.num_children == 0;
}

class MirrorSide {
 public:
  // `word`: SERVERS, CONTEXT: or either with a path.
  [[nodiscard]] static Result<MirrorSide> parse(Context& context, const std::string& word);

  // Within the timeout of a request. Not connected: kUnreachable, at once if it is only between two
  // servers.
  [[nodiscard]] Result<Znodes*> connected();
  // How many sessions there have been.
  [[nodiscard]] int sessions() const { return sessions_; }
  // True once after each time that changes may not have been told.
  [[nodiscard]] bool was_interrupted();

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const Source& source() const { return source_; }
  [[nodiscard]] std::string path_of(const std::string& relative) const;
  // Nothing if it lies elsewhere, or belongs to the servers.
  [[nodiscard]] std::optional<std::string> relative_of(const std::string& path) const;

  // Whether znodes of clients lie below it.
  [[nodiscard]] bool has_any_below(const std::string& relative, const Stat& stat) const {
    return stat.num_children > (path_of(relative) == "/" ? 1 : 0);  // /zookeeper
  }

  // What can be known of one znode.
  struct Seen {
    client::Data data;
    Acls acls;
    Stat stat;
    std::string trouble;  // why it cannot be known; empty: it is
  };
  // One for each path; nothing of those that do not exist.
  [[nodiscard]] Result<std::vector<std::optional<Seen>>> read(
      const std::vector<std::string>& relatives);
  // The same of Stats alone.
  [[nodiscard]] Result<std::vector<std::optional<Stat>>> stats(
      const std::vector<std::string>& relatives);
  // Names and Stat; neither of what we may not read.
  [[nodiscard]] Result<std::vector<std::optional<Children>>> children(
      const std::vector<std::string>& relatives);

  // The same failure, with the name of this side.
  [[nodiscard]] Failure named(Failure failure) const;

 private:
  MirrorSide(Context& context, Source source, std::string name)
      : context_(&context), source_(std::move(source)), name_(std::move(name)) {}

  using Replies = std::vector<client::Result<client::Reply>>;
  [[nodiscard]] Result<Replies> ask(std::vector<client::Request> requests);

  Context* context_;
  Source source_;
  std::string name_;
  Znodes* znodes_ = nullptr;  // of the last session
  int sessions_ = 0;
  std::shared_ptr<Interruption> interruption_;
};

}  // namespace topod::ctl
