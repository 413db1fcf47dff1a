#include "tools/ctl/base/finding.h"

#include <algorithm>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

Colour colour_of(Finding::Severity severity) {
  switch (severity) {
    case Finding::Severity::kProblem: return Colour::kBad;
    case Finding::Severity::kWarning: return Colour::kWarning;
    case Finding::Severity::kNote: return Colour::kDim;
    case Finding::Severity::kGood: return Colour::kGood;
  }
  return Colour::kNone;
}

// "02:47:15 to 02:47:37", "since 02:47:15"; empty if it is not known.
std::string when_of(const Finding& finding) {
  if (finding.from_ms == 0) return "";
  std::string from = moment_text(finding.from_ms, wall_ms());
  if (!finding.is_over) return "since " + from;
  if (finding.to_ms - finding.from_ms < 1'000) return from;
  return from + " to " + moment_text(finding.to_ms, finding.from_ms);
}

std::string_view impact_of(const Finding& finding) {
  return finding.is_over || finding.severity >= Finding::Severity::kNote ? "" : finding.impact;
}

std::string what_and_when(const Finding& finding) {
  const std::string when = when_of(finding);
  return finding.what + (when.empty() ? "" : " (" + when + ")");
}

std::string where_what_and_when(const Finding& effect) {
  return effect.where + ": " + what_and_when(effect);
}

std::string place_text(const Finding& finding) {
  return finding.cluster.empty() ? finding.where : finding.cluster + ": " + finding.where;
}

void print_for_people(Output& out, const Finding& finding) {
  const std::string severity = name_of(finding.severity);
  const std::string when = when_of(finding);
  out.print_coloured_line(
      {Cell(severity, colour_of(finding.severity)), std::string(8 - severity.size(), ' ') +
                                                        (when.empty() ? "" : when + "  ") +
                                                        place_text(finding) + ": " + finding.what});
  const std::string impact(impact_of(finding));
  if (!impact.empty()) out.print_line("        Impact:  " + impact);
  if (!finding.advice.empty()) out.print_line("        Next:    " + finding.advice);
  for (const Finding& effect : finding.with) {
    out.print_line("        Related: " + where_what_and_when(effect));
  }
}

void print_as_text(Output& out, const Finding& finding) {
  std::string what = what_and_when(finding);
  for (const Finding& effect : finding.with) what += "; related: " + where_what_and_when(effect);
  out.print_data(std::string(name_of(finding.severity)) + "\t" +
                 escaped_field(place_text(finding)) + "\t" + escaped_field(what) + "\t" +
                 escaped_field(finding.advice) + "\n");
}

}  // namespace

const char* name_of(Finding::Severity severity) {
  switch (severity) {
    case Finding::Severity::kProblem: return "problem";
    case Finding::Severity::kWarning: return "warning";
    case Finding::Severity::kNote: return "note";
    case Finding::Severity::kGood: return "good";
  }
  return "unknown";
}

Json to_json(const Finding& finding) {
  Json json = {{"severity", name_of(finding.severity)},
               {"where", finding.where},
               {"what", finding.what},
               {"advice", finding.advice}};
  if (finding.id().empty()) return json;
  json["id"] = finding.id();
  json["impact"] = impact_of(finding);
  json["from"] = finding.from_ms == 0 ? Json() : Json(finding.from_ms);
  json["to"] = finding.is_over ? Json(finding.to_ms) : Json();
  json["servers"] = finding.servers;
  if (!finding.client.empty()) json["client"] = finding.client;
  if (!finding.cluster.empty()) json["ensemble"] = finding.cluster;
  json["numbers"] = finding.numbers;
  json["with"] = Json::array();
  for (const Finding& effect : finding.with) json["with"].push_back(to_json(effect));
  return json;
}

void print_findings(Output& out, const std::vector<Finding>& findings) {
  std::vector<Finding> sorted = findings;
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const Finding& a, const Finding& b) { return a.severity < b.severity; });
  Json json = Json::array();
  for (const Finding& finding : sorted) {
    json.push_back(to_json(finding));
    if (out.format() == Format::kText) print_as_text(out, finding);
    if (out.format() == Format::kTable) print_for_people(out, finding);
  }
  if (out.is_json()) out.print_json(json);
}

void print_report(Output& out, std::vector<Finding> findings, bool folds_notes) {
  using enum Finding::Severity;
  const auto count = [&](Finding::Severity severity) {
    return count_text(
        static_cast<size_t>(std::ranges::count(findings, severity, &Finding::severity)),
        name_of(severity));
  };
  const bool is_well = !any_trouble(findings);
  out.print_coloured_line(
      {Cell(is_well ? "No problems or warnings were found."
                    : "Found " + count(kProblem) + " and " + count(kWarning) + ".",
            is_well ? Colour::kGood : Colour::kBad)});
  std::ranges::stable_sort(findings, {}, [](const Finding& one) {
    return std::pair(one.severity == kNote, one.severity);
  });
  size_t folded = 0;
  for (auto one = findings.begin(); one != findings.end(); ++one) {
    const auto is_like = [&](const Finding& later) {
      return later.is_over && later.id() == one->id();
    };
    if (folds_notes && one->severity == kNote && one->is_over && one->advice.empty() &&
        std::any_of(one + 1, findings.end(), is_like)) {
      ++folded;
    } else {
      print_for_people(out, *one);
    }
  }
  if (folded == 0) return;
  out.print_line("To see " + count_text(folded, "more note") + " like these, add --since -15m.");
}

bool any_trouble(const std::vector<Finding>& findings) {
  return std::any_of(findings.begin(), findings.end(), [](const Finding& finding) {
    return finding.severity < Finding::Severity::kNote;
  });
}

}  // namespace topod::ctl
