// Visits a subtree depth first, in memory that does not grow with the number of znodes. A walk
// holds the listings of the directories that it is in, and reads a bounded amount ahead so that a
// round trip serves many znodes.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// The sorted names of a znode's children. They stay in the server's reply, because a string for
// each name would take several times the space.
class Listing {
 public:
  // Parses the reply to getChildren and stores the znode's Stat in `stat`.
  [[nodiscard]] static Result<Listing> parse(std::string reply, Stat& stat);

  [[nodiscard]] size_t size() const { return offsets_.size(); }
  [[nodiscard]] std::string_view operator[](size_t index) const { return name_at(offsets_[index]); }
  [[nodiscard]] size_t bytes() const { return reply_.size() + size() * sizeof(uint32_t); }
  [[nodiscard]] std::vector<std::string> names() const;
  void erase(std::string_view name);

 private:
  [[nodiscard]] std::string_view name_at(uint32_t offset) const;

  std::string reply_;
  std::vector<uint32_t> offsets_;
};

struct WalkPosition {
  int depth = 0;            // 0 for the root of the walk
  bool is_last = false;     // no sibling follows
  const Listing& children;  // empty if the walk does not descend into the znode
};

// Either function may be empty. A failure ends the walk.
struct Visitor {
  // Called before the znode's children, which follow in the order of their names.
  // `Znode::children` is not filled.
  std::function<Result<void>(Znode&, const WalkPosition&)> enter = {};
  // Called after the znode's children.
  std::function<Result<void>(const std::string& path, int depth)> leave = {};
};

// Znodes that are deleted meanwhile are skipped. A missing root is ExitCode::kNotFound.
[[nodiscard]] Result<void> walk_subtree(Znodes& znodes, const std::string& root,
                                        const Znodes::WalkOptions& options, const Visitor& visitor);

}  // namespace topod::ctl
