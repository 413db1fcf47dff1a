#include "tools/ctl/mirror/guards.h"

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr size_t kIdentityRounds = 4;

bool have_overlapping_paths(const MirrorSide& from, const MirrorSide& to,
                            const std::vector<std::string>& roots) {
  for (const std::string& one : roots) {
    for (const std::string& other : roots) {
      const std::string source = from.path_of(one);
      const std::string target = to.path_of(other);
      if (is_within(source, target) || is_within(target, source)) return true;
    }
  }
  return false;
}

// The protocol has no id of an ensemble, and a restored copy has the same Stats. Both sides are one
// ensemble if transactions in the target, which change nothing, use up the source's zxids. The
// first round sends none, and usually decides.
Result<bool> is_one_ensemble(MirrorSide& from, MirrorSide& to, const std::string& root) {
  const auto check = client::multi_request({client::check_request(to.path_of(root), kAnyVersion)});
  for (size_t round = 0; round < kIdentityRounds; ++round) {
    const Zxid before = TRY(from.sync());
    const Zxid first = TRY(to.sync());
    Znodes* const target = TRY(to.connected());
    TRY(to.named(target->call_all(std::vector(round, check))));
    const Zxid last = TRY(to.sync());
    const Zxid after = TRY(from.sync());
    if (first < before || after < last || (round > 0 && first == last)) return false;
  }
  return true;
}

Result<void> must_be_client_data(const MirrorSide& side, const std::vector<std::string>& roots) {
  for (const std::string& root : roots) {
    if (!side.belongs_to_servers(side.path_of(root))) continue;
    return failure(ExitCode::kUsage, side.name() + ": " + side.path_of(root) +
                                         " belongs to the servers, and cannot be mirrored");
  }
  return {};
}

// Swapped arguments, or a source that was set up anew, would empty TO.
Result<void> must_not_empty(MirrorSide& from, MirrorSide& to,
                            const std::vector<std::string>& roots) {
  const auto sources = TRY(from.stats(roots));
  const auto targets = TRY(to.stats(roots));
  bool has_source = false;
  bool has_target = false;
  for (size_t i = 0; i < roots.size(); ++i) {
    const auto& source = sources[i];
    const auto& target = targets[i];
    has_source = has_source || (source && from.has_any_below(roots[i], *source));
    has_target = has_target || (target && to.has_any_below(roots[i], *target));
  }
  if (!has_source && has_target) {
    return failure(ExitCode::kConflict, from.name() + " is empty at that path, but " + to.name() +
                                            " is not: nothing was removed. Check the source. " +
                                            "To empty TO on purpose, use topoctl rm");
  }
  return {};
}

}  // namespace

Result<void> check_mirror_sides(MirrorSide& from, MirrorSide& to,
                                const std::vector<std::string>& roots, bool overwrite) {
  const Znodes* const source = TRY(from.connect());
  const Znodes* const target = TRY(to.connect());
  bool is_same = source == target;
  if (!is_same && have_overlapping_paths(from, to, roots))
    is_same = TRY(is_one_ensemble(from, to, roots.front()));
  if (is_same) {
    return failure(ExitCode::kUsage, from.name() + " and " + to.name() +
                                         " are the same servers: use topoctl copy instead");
  }
  TRY(must_be_client_data(from, roots));
  TRY(must_be_client_data(to, roots));
  if (overwrite) TRY(must_not_empty(from, to, roots));
  return {};
}

}  // namespace topod::ctl
