#include "tools/ctl/data/removal.h"

#include <optional>
#include <utility>
#include <vector>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/walk.h"

namespace topod::ctl {

namespace {

constexpr int kRemovalAttempts = 5;
constexpr size_t kRemovalsPerBatch = 1'000;

bool is_permanent(const std::string& path) {
  return path == "/" || path == "/zookeeper" || is_below(path, "/zookeeper");
}

// Deletes a subtree in batches while it is walked. A refusal does not stop the other deletions.
struct RemovalPass {
  Znodes& znodes;
  size_t& removed;
  std::vector<client::Request> batch = {};
  bool met_new_children = false;
  std::optional<client::Error> first_refusal = {};

  Result<void> run(const std::string& root) {
    TRY(visit_bottom_up(znodes, root, [this](const std::string& path) {
      batch.push_back(client::remove_request(path, kAnyVersion));
      return batch.size() < kRemovalsPerBatch ? Result<void>() : send();
    }));
    TRY(send());
    if (first_refusal) return tl::unexpected(*first_refusal);
    return {};
  }

  Result<void> send() {
    const auto replies = TRY(znodes.call_all(std::exchange(batch, {})));
    for (const auto& reply : replies) {
      if (reply) {
        ++removed;
      } else if (reply.error().is(ErrorCode::kNotEmpty)) {
        met_new_children = true;
      } else if (!reply.error().is(ErrorCode::kNoNode) && !first_refusal) {
        first_refusal = reply.error();
      }
    }
    return {};
  }
};

}  // namespace

Result<void> visit_bottom_up(Znodes& znodes, const std::string& root,
                             const std::function<Result<void>(const std::string&)>& visit) {
  if (is_permanent(root)) {
    return failure(ExitCode::kUsage, root + " belongs to the server and cannot be removed");
  }
  return walk_subtree(znodes, root, {},
                      {.leave = [&](const std::string& path, int) { return visit(path); }});
}

Result<size_t> remove_subtree(Znodes& znodes, const std::string& root) {
  // Nothing is removed from a subtree that cannot be read completely.
  TRY(visit_bottom_up(znodes, root, [](const std::string&) { return Result<void>(); }));
  size_t removed = 0;
  for (int attempt = 0; attempt < kRemovalAttempts; ++attempt) {
    RemovalPass pass{znodes, removed};
    const auto done = pass.run(root);
    if (!done && done.error().code != ExitCode::kNotFound) return tl::unexpected(done.error());
    if (!pass.met_new_children) return removed;
  }
  return failure(ExitCode::kConflict, root +
                                          ": another client creates znodes in this subtree as fast "
                                          "as they are removed. Stop it, then try again");
}

}  // namespace topod::ctl
