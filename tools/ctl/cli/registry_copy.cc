#include "tools/ctl/cli/registry_copy.h"

#include <fmt/format.h>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

RegistryCopy RegistryCopy::parse(std::string_view text) {
  RegistryCopy copy;
  copy.cells = parse_registry(text);
  for (const std::string_view line : split(text, '\n')) {
    const auto words = split<std::string>(line, ' ');
    if (words.size() < 3) continue;
    uint32_t epoch = 0;
    if (words[0] == "copy" && words.size() > 3) {
      copy.global_id = words[1];
      copy.restore = parse_number(words[2]).value_or(0);
      copy.zxid = parse_number(words[3]).value_or(0);
    } else if (words[0] == "record") {
      if (const auto bytes = from_hex(words[2])) copy.records[words[1]] = *bytes;
    } else if (words[0] == "epoch" && parse_integer(words[2], epoch) && epoch < kEpochMax) {
      copy.epochs[words[1]] = epoch;
    }
  }
  return copy;
}

std::string RegistryCopy::text() const {
  std::string text = fmt::format("copy {} {} {}\n", global_id, restore, zxid);
  text += registry_text(cells);
  for (const auto& [cell, bytes] : records) text += "record " + cell + " " + to_hex(bytes) + "\n";
  for (const auto& [id, epoch] : epochs) text += fmt::format("epoch {} {}\n", id, epoch);
  return text;
}

void RegistryCopy::merge(const RegistryCopy& other) {
  for (const auto& [id, epoch] : other.epochs) epochs[id] = std::max(epochs[id], epoch);
  if (other.global_id != global_id || other.zxid <= zxid) return;
  zxid = other.zxid;
  cells = other.cells;
  records = other.records;
}

}  // namespace topod::ctl
