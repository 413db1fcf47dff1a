#include "tools/ctl/doctor/causes.h"

#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "proto/base/check.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::doctor {

namespace {

std::string value_text(std::string_view name, const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  if (name.ends_with("Bytes")) return size_text(value.get<uint64_t>());
  if (!name.ends_with("Ms")) return value.dump();
  const auto ms = value.get<double>();
  if (ms < 10) return fmt::format("{:.1f} ms", ms);
  if (ms < 1'000) return fmt::format("{:.0f} ms", ms);
  if (ms < 120'000) return fmt::format("{:.1f} s", ms / 1'000);
  return age_text(static_cast<int64_t>(ms));
}

// {name} is replaced by that value, and {$name} by the same as the argument of a command.
std::string filled(std::string_view pattern, const Json& numbers) {
  std::string text;
  for (size_t open = 0; (open = pattern.find('{')) != std::string_view::npos;) {
    const size_t close = pattern.find('}');
    std::string name(pattern.substr(open + 1, close - open - 1));
    const bool is_argument = name.starts_with('$');
    if (is_argument) name.erase(0, 1);
    CHECK(numbers.contains(name));
    const std::string value = value_text(name, numbers[name]);
    text.append(pattern.substr(0, open)).append(is_argument ? shell_operand(value) : value);
    pattern.remove_prefix(close + 1);
  }
  return text.append(pattern);
}

}  // namespace

const CauseRow& row_of(Cause cause) {
  CHECK(cause < Cause::kCount);
  const auto index = static_cast<size_t>(cause);
  const auto faults = fault_causes();
  return index < faults.size() ? faults[index] : risk_causes()[index - faults.size()];
}

Cause id_owner_of(Cause cause) {
  const CauseId& id = row_of(cause).id;
  return id.name.empty() ? id.owner : cause;
}

Finding finding_of(Cause cause, std::string where, Json numbers) {
  const CauseRow& row = row_of(cause);
  const bool is_in_pod = std::getenv("KUBERNETES_SERVICE_HOST") != nullptr;
  Finding finding{row.severity, std::move(where), filled(row.sentence, numbers),
                  filled(is_in_pod ? row.advice.in_pod : row.advice.on_machine, numbers)};
  finding.cause = cause;
  finding.kind = id_owner_of(cause);
  finding.id_text = row_of(finding.kind).id.name;
  finding.impact = row_of(finding.kind).id.impact;
  finding.numbers = std::move(numbers);
  return finding;
}

}  // namespace topod::ctl::doctor
