#include "tools/ctl/history/selection.h"

#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

Result<Selection> parse_selection(const std::string& text) {
  const auto refusal =
      failure(ExitCode::kUsage, text +
                                    " is neither a zxid nor a rising range, such as "
                                    "0x16a1163b428a1..0x16a1163b428a8, nor a list of those with "
                                    "@ENSEMBLE. `topoctl history PATH` prints the command");
  Selection selection;
  for (std::string item : split<std::string>(text, ',')) {
    // A range may be made of two zxids as `history` prints them: 0x1@zone1..0x5@zone1.
    if (const size_t last_at = item.rfind('@'); last_at != item.find('@')) {
      const size_t first_at = item.find(item.substr(last_at) + "..");
      if (first_at == std::string::npos) return refusal;
      item.erase(first_at, item.size() - last_at);
    }
    const size_t at = item.find('@');
    const std::string range = item.substr(0, at);
    const size_t dots = range.find("..");
    const auto first = parse_zxid(range.substr(0, dots));
    const auto last = dots == std::string::npos ? first : parse_zxid(range.substr(dots + 2));
    auto& ranges = selection[at == std::string::npos ? "" : item.substr(at + 1)];
    if (!first || !last || *last < *first || item.ends_with('@') || at != item.rfind('@'))
      return refusal;
    if (!ranges.empty() && *first <= ranges.back().last) return refusal;
    ranges.push_back({*first, *last});
  }
  if (selection.empty() || (selection.size() > 1 && selection.contains(""))) return refusal;
  return selection;
}

std::string selection_text(const Selection& selection) {
  std::string text;
  for (const auto& [ensemble, ranges] : selection) {
    for (const auto& [first, last] : ranges) {
      text += (text.empty() ? "" : ",") + hex_number(first.value());
      if (last != first) text += ".." + hex_number(last.value());
      if (!ensemble.empty()) text += "@" + ensemble;
    }
  }
  return text;
}

}  // namespace topod::ctl
