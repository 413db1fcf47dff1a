#include "tools/ctl/ui/history_questions.h"

#include <fmt/format.h>
#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <utility>
#include <vector>

#include "tools/ctl/base/text.h"
#include "tools/ctl/history/event_merger.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/ui/questions.h"

namespace topod::ctl::ui {

namespace {

constexpr size_t kGroupsMax = 200;
constexpr size_t kChangesPerGroupMax = 100;
constexpr size_t kDiffLinesMax = 200;
constexpr size_t kDiffLineBytesMax = 2'000;
constexpr size_t kStepsWithDiffMax = 500;
constexpr int64_t kSinceSecondsMax = int64_t{100} * 365 * 86'400;

void add_diff(Json& json, std::vector<std::string> lines) {
  json["linesLeftOut"] = lines.size() - std::min(lines.size(), kDiffLinesMax);
  lines.resize(std::min(lines.size(), kDiffLinesMax));
  for (std::string& line : lines) {
    if (line.size() > kDiffLineBytesMax) line.replace(kDiffLineBytesMax, std::string::npos, "…");
  }
  json["lines"] = std::move(lines);
}

// Keeps the newest events, which the page calls groups.
class Timeline final : public ChangeSink {
 public:
  Timeline(Ensembles& ensembles, ChangeFilter filter)
      : ensembles_(ensembles),
        filter_(std::move(filter)),
        merger_(ensembles.roots(),
                [this](const auto& changes, const auto& events) { keep(changes, events); }) {}

  Result<Json> read(const ReadChanges& read_changes, int64_t since_ms) {
    const std::vector<std::string> names = ensembles_under(ensembles_, filter_);
    is_merged_ = names.size() > 1;
    for (const std::string& name : names) {
      const int64_t offset_ms = is_merged_ ? ensembles_.clock_offset_ms(name) : 0;
      merger_.begin(name, offset_ms);
      const auto done = read_changes(name, filter_, {.time_ms = since_ms + offset_ms}, *this);
      if (name == names.back()) TRY(done);
      if (!done) gaps_.push_back("the changes of " + name + " are missing: " + done.error().what);
    }
    merger_.finish();
    return Json{{"groups", groups_}, {"count", count_}, {"begins", begins_}, {"gaps", gaps_}};
  }

  void begins_late(int64_t time_ms, Zxid /*zxid*/) override { begins_ = time_ms; }
  void gap(const Error& why, Zxid /*after*/) override {
    gaps_.push_back(why.what);
    merger_.interrupt();
  }
  void changed(const PastChange& change) override {
    if (filter_.matches(change)) merger_.add(change);
  }

 private:
  void keep(const std::vector<PlacedChange>& changes, const std::vector<HistoryEvent>& events) {
    count_ += events.size();
    for (size_t i = events.size() - std::min(events.size(), kGroupsMax); i < events.size(); ++i) {
      groups_.push_front(json_of(changes, events[i]));
    }
    groups_.resize(std::min(groups_.size(), kGroupsMax));
  }

  [[nodiscard]] Json json_of(const std::vector<PlacedChange>& all,
                             const HistoryEvent& event) const {
    Json changes = Json::array();
    for (const size_t i : event.changes) {
      if (changes.size() == kChangesPerGroupMax) break;
      changes.push_back({{"at", all[i].at_ms},
                         {"zxid", hex_number(all[i].zxid.value())},
                         {"ensemble", all[i].ensemble},
                         {"operation", all[i].operation()},
                         {"path", all[i].znode().path}});
      add_diff(changes.back(), all[i].lines());
    }
    const PlacedChange& first = all[event.changes.front()];
    const auto own = event.selection.find(ensembles_.selected());
    const auto& ranges = (own == event.selection.end() ? event.selection.begin() : own)->second;
    const Selection selection = is_merged_ ? event.selection : Selection{{"", ranges}};
    ChangeFilter filter = filter_;
    filter.by = event.by;
    return {{"title", event.title},
            {"zxids", selection_text(selection)},
            {"first", hex_number(ranges.front().first.value())},
            {"last", hex_number(ranges.back().last.value())},
            {"at", all[event.changes.back()].at_ms},
            {"operation", first.operation()},
            {"author", first.author()},
            {"identities", first.identities},
            {"via", first.via},
            {"count", event.changes.size()},
            {"command", undo_command_text(ensembles_.target(), selection, filter, "")},
            {"changes", std::move(changes)}};
  }

  Ensembles& ensembles_;
  const ChangeFilter filter_;
  EventMerger merger_;
  bool is_merged_ = false;
  std::deque<Json> groups_;  // the newest comes first
  size_t count_ = 0;
  Json begins_;
  std::vector<std::string> gaps_;
};

std::vector<std::string> step_diff(const UndoPlan& plan, const ImportStep& step) {
  const auto node = [&](const Exported& tree, ImportStep::Kind absent) -> const ExportedNode* {
    const auto found = tree.nodes.find(relative_to_root("/", step.path));
    return step.kind == absent || found == tree.nodes.end() ? nullptr : &found->second;
  };
  return diff_lines(step.path, node(plan.there, ImportStep::Kind::kCreate),
                    node(plan.wanted, ImportStep::Kind::kRemove),
                    step.kind == ImportStep::Kind::kSetAcl);
}

Json dialog_json(const DeploymentPlan& plan, const std::string& refusal) {
  Json steps = Json::array();
  for (const DeploymentPlan::Part& part : plan.parts) {
    const std::vector<Rollback::Write> writes = part.writes();
    for (size_t i = 0; i < writes.size(); ++i) {
      const bool has_diff = i < std::min(part.plan.steps.size(), kStepsWithDiffMax);
      steps.push_back(
          {{"ensemble", part.ensemble}, {"step", writes[i].step}, {"path", writes[i].path}});
      add_diff(steps.back(),
               has_diff ? step_diff(part, part.plan.steps[i]) : std::vector<std::string>());
    }
  }
  Json json = {{"count", steps.size()},
               {"summary", plan.total().summary()},
               {"refusal", refusal.empty() ? Json() : Json(refusal)},
               {"warning", fmt::format("{}", fmt::join(plan.warnings(), "; "))},
               {"conflicts", left_alone_json(plan.conflicts)},
               {"token", plan.fingerprint()}};
  json["steps"] = std::move(steps);
  add_verdict(json, plan.verdict);
  return json;
}

Result<ChangeFilter> filter_of(const std::string& path, bool is_recursive) {
  const std::string trouble = path_trouble(path);
  if (!trouble.empty()) return failure(ExitCode::kUsage, trouble);
  return ChangeFilter{path, is_recursive};
}

}  // namespace

HistoryQuestions::HistoryQuestions(const Target& target, const ToposphereMonitor& monitor,
                                   bool can_write)
    : monitor_(monitor),
      can_write_(can_write),
      target_(target.refreshed().with_console(
          Console(target.console(), [this](const std::string& text) {
            const std::scoped_lock guard(progress_mutex_);
            progress_ = text;
          }))) {}

std::optional<http::Answer> HistoryQuestions::answer(const http::Request& request) {
  if (request.is_post) {
    if (!can_write_ || request.path != "/api/undo") return std::nullopt;
    return answer_of(undo(request.body).map(json_text));
  }
  if (request.path == "/api/history") return answer_of(timeline(request.query).map(json_text));
  // The overview asks by itself, and does without the history if this user may not read it.
  if (request.path == "/api/recent") {
    return answer_of(json_text(timeline(request.query).value_or(Json::object())));
  }
  if (request.path == "/api/history-path") {
    const std::string typed = value_in_query(request.query, "name").value_or("");
    return answer_of(json_text({{"path", typed.empty() ? "/" : path_of_operand(typed)}}));
  }
  if (request.path != "/api/history-progress") return std::nullopt;
  const std::scoped_lock guard(progress_mutex_);
  return answer_of(json_text({{"text", progress_}}));
}

bool HistoryQuestions::stop() {
  is_stopped_ = true;
  return readers_ > 0;
}

Result<std::unique_lock<std::mutex>> HistoryQuestions::await_turn() {
  constexpr int kWaitingMax = 2;
  const bool has_room = waiting_++ < kWaitingMax;
  std::unique_lock turn =
      has_room ? std::unique_lock(mutex_) : std::unique_lock(mutex_, std::try_to_lock);
  --waiting_;
  if (turn) return turn;
  return failure(ExitCode::kUnreachable,
                 "topoctl is still reading the history for other pages: try again shortly");
}

Result<Target> HistoryQuestions::target_of(const std::string& cell) {
  const auto tree = monitor_.tree(cell);
  if (tree == nullptr) return failure(ExitCode::kNotFound, "there is no ensemble " + cell);
  const auto session = tree->session();
  if (session == nullptr) return failure(ExitCode::kUnreachable, "no server is responding");
  return target_.of_cell(cell == kGlobalEnsemble ? "" : cell, session->addresses());
}

ReadChanges HistoryQuestions::reader(Ensembles& ensembles) {
  return [this, &ensembles](const std::string& name, const ChangeFilter& filter, HistoryPoint since,
                            ChangeSink& sink) -> Result<Zxid> {
    const Target target = ensembles.target_of(name);
    if (const auto tree = monitor_.tree(target.cell()); tree && !tree->session()) {
      return failure(ExitCode::kUnreachable, "no server is responding");
    }
    const std::string addresses = TRY(target.addresses());
    // A cell that has moved to other servers has another history.
    KeptChanges& kept = kept_[name];
    if (kept.addresses != addresses) kept = {addresses, std::make_unique<RecentChanges>()};
    ++readers_;
    auto end = is_stopped_ ? Result<Zxid>() : kept.changes->read(target, filter, since, sink);
    --readers_;
    malloc_trim(0);  // or each of the site's threads would keep the memory of a tree
    if (is_stopped_) return failure(ExitCode::kFailed, "topoctl ui is stopping");
    return end;
  };
}

Result<Json> HistoryQuestions::timeline(const std::string& query) {
  const auto value = [&](const char* name) { return value_in_query(query, name).value_or(""); };
  const ChangeFilter filter = TRY(filter_of(value("path"), value("recursive") == "1"));
  const int64_t seconds = parse_number(value("since")).value_or(-1);
  if (seconds < 0 || seconds > kSinceSecondsMax) {
    return failure(ExitCode::kUsage, "since must be an age in seconds, or 0 for the whole history");
  }
  const auto turn = TRY(await_turn());
  const Target target = TRY(target_of(value("ensemble")));
  Ensembles ensembles(target);
  return Timeline(ensembles, filter)
      .read(reader(ensembles), seconds == 0 ? 0 : wall_ms() - seconds * 1'000);
}

Result<Json> HistoryQuestions::undo(const std::string& body) {
  const Json asked = Json::parse(body, nullptr, false);
  if (!asked.is_object()) return failure(ExitCode::kUsage, "expected a JSON object");
  const auto is_set = [&](const char* key) { return asked.contains(key) && asked[key] == true; };
  const auto text = [&](const char* pointer) { return text_at_pointer(asked, pointer); };
  const Selection selection = TRY(parse_selection(
      asked.contains("zxids") ? text("/zxids") : text("/first") + ".." + text("/last")));
  ChangeFilter filter = TRY(filter_of(text("/path"), is_set("recursive")));
  // One zxid has one author, whose name may not have survived as JSON.
  if (text("/first") != text("/last")) filter.author = text("/author");
  const auto turn = TRY(await_turn());
  const Target target = TRY(target_of(text("/ensemble")));
  Ensembles ensembles(target);
  DeploymentUndo undo(ensembles, reader(ensembles), {filter, is_set("skipChanged")});
  TRY(undo.read(selection));
  DeploymentPlan plan = TRY(undo.plan());
  std::string refusal = refusal_text(plan.verdict);
  if (refusal.empty()) refusal = plan.conflict_text();
  if (refusal.empty()) refusal = plan.lock;
  const std::string token = text("/token");
  if (token.empty()) return dialog_json(plan, refusal);
  if (!refusal.empty()) return failure(ExitCode::kConflict, "nothing was changed: " + refusal);
  if (token != plan.fingerprint()) {
    return failure(ExitCode::kConflict,
                   "nothing was changed: another client wrote one of the znodes after the plan was "
                   "shown");
  }
  TRY(undo.execute(plan, "Undo the same changes again"));
  return Json{{"done", true}, {"summary", plan.total().summary()}};
}

}  // namespace topod::ctl::ui
