#include "tools/ctl/members/losses.h"

#include <algorithm>
#include <array>
#include <span>

namespace topod::ctl {

namespace {

constexpr std::array<const char*, 5> kWords = {"none", "one", "two", "three", "four"};
constexpr size_t kLossesMax = kWords.size() - 1;

// Whether those that are `up` are a quorum without any `count` of `parts`.
bool survives(const zab::Quorum& quorum, std::span<const std::set<uint32_t>> parts, size_t count,
              const std::set<uint32_t>& up) {
  if (count == 0) return quorum.reached([&](ServerId id) { return up.contains(id.value()); });
  for (size_t i = 0; i + count <= parts.size(); ++i) {
    std::set<uint32_t> left = up;
    for (const uint32_t id : parts[i]) left.erase(id);
    if (!survives(quorum, parts.subspan(i + 1), count - 1, left)) return false;
  }
  return true;
}

}  // namespace

size_t losses_survived(const zab::Quorum& quorum, const FailingParts& parts,
                       const std::set<uint32_t>& up) {
  const size_t most = std::min(kLossesMax, parts.size());
  size_t losses = 0;
  while (losses < most && survives(quorum, parts, losses + 1, up)) ++losses;
  return losses;
}

std::string losses_text(const zab::Quorum& quorum, const FailingParts& parts,
                        const std::set<uint32_t>& up) {
  return kWords[losses_survived(quorum, parts, up)];
}

}  // namespace topod::ctl
