#include "tools/ctl/ui/history_questions.h"

#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <utility>
#include <vector>

#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/history/recent_changes.h"
#include "tools/ctl/history/undo.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/ui/questions.h"

namespace topod::ctl::ui {

namespace {

constexpr size_t kGroupsMax = 200;
constexpr size_t kChangesPerGroupMax = 100;
constexpr size_t kDiffLinesMax = 200;
constexpr size_t kDiffLineBytesMax = 2'000;
constexpr size_t kShownStepsMax = 500;
// An author's changes of one kind form a group until a pause of this length.
constexpr int64_t kGroupPauseMs = 5'000;
constexpr int64_t kSinceSecondsMax = int64_t{100} * 365 * 86'400;

void add_diff(Json& json, std::vector<std::string> lines) {
  json["linesLeftOut"] = lines.size() - std::min(lines.size(), kDiffLinesMax);
  lines.resize(std::min(lines.size(), kDiffLinesMax));
  for (std::string& line : lines) {
    if (line.size() > kDiffLineBytesMax) line.replace(kDiffLineBytesMax, std::string::npos, "…");
  }
  json["lines"] = std::move(lines);
}

// Keeps the newest groups. Each is exactly what an undo of its range and author selects.
class Timeline final : public ChangeSink {
 public:
  explicit Timeline(ChangeFilter filter) : filter_(std::move(filter)) {}

  void begins_late(int64_t time_ms, Zxid /*zxid*/) override { begins_ = time_ms; }
  void gap(const Error& why, Zxid /*after*/) override {
    gaps_.push_back(why.what);
    open_.clear();
  }
  void changed(const PastChange& change) override {
    if (!filter_.matches(change)) return;
    std::shared_ptr<Group>& group = open_[change.author()];
    if (!group || !group->is_continued_by(change)) {
      group = groups_.emplace_back(std::make_shared<Group>());
      ++count_;
    }
    if (group->shown.size() < kChangesPerGroupMax) group->shown.push_back(change);
    group->last = change.zxid;
    group->last_ms = change.time_ms;
    ++group->count;
    if (groups_.size() == 2 * kGroupsMax) keep_newest();
  }

  [[nodiscard]] Json json(const Context& context) {
    keep_newest();
    Json groups = Json::array();
    for (const auto& group : groups_) groups.push_back(json_of(*group, context));
    return {{"groups", std::move(groups)}, {"count", count_}, {"begins", begins_}, {"gaps", gaps_}};
  }

 private:
  struct Group {
    std::vector<PastChange> shown;
    Zxid last;
    int64_t last_ms = 0;
    size_t count = 0;

    // A second change of one znode starts a new group, so that each value can be brought back.
    [[nodiscard]] bool is_continued_by(const PastChange& change) const {
      const auto is_same_znode = [&](const PastChange& other) {
        return other.znode().path == change.znode().path;
      };
      return change.zxid == last ||
             (change.time_ms - last_ms <= kGroupPauseMs &&
              std::strcmp(change.operation(), shown.front().operation()) == 0 &&
              std::strcmp(change.via, shown.front().via) == 0 &&
              std::ranges::none_of(shown, is_same_znode));
    }
  };

  void keep_newest() {
    std::ranges::sort(groups_, std::greater(), [](const auto& group) { return group->last; });
    groups_.resize(std::min(groups_.size(), kGroupsMax));
    std::erase_if(open_, [](const auto& one) { return one.second.use_count() == 1; });
  }

  [[nodiscard]] Json json_of(const Group& group, const Context& context) const {
    const PastChange& first = group.shown.front();
    UndoRequest undo{filter_, first.zxid, group.last};
    if (undo.first != undo.last) undo.filter.by = first.identities;
    if (undo.first != undo.last && first.identities.empty()) undo.filter.by = {first.via};
    Json changes = Json::array();
    for (const PastChange& change : group.shown) {
      changes.push_back({{"at", change.time_ms},
                         {"zxid", hex_number(change.zxid.value())},
                         {"operation", change.operation()},
                         {"path", change.znode().path}});
      add_diff(changes.back(), change.lines());
    }
    return {{"first", hex_number(first.zxid.value())},
            {"last", hex_number(group.last.value())},
            {"at", group.last_ms},
            {"operation", first.operation()},
            {"author", first.author()},
            {"identities", first.identities},
            {"via", first.via},
            {"count", group.count},
            {"command", undo_command_text(context, undo, "")},
            {"changes", std::move(changes)}};
  }

  const ChangeFilter filter_;
  std::vector<std::shared_ptr<Group>> groups_;
  std::map<std::string, std::shared_ptr<Group>> open_;  // the last one of each author
  size_t count_ = 0;
  Json begins_;
  std::vector<std::string> gaps_;
};

Json steps_json(const UndoPlan& plan) {
  Json steps = Json::array();
  for (const ImportStep& step : plan.plan.steps) {
    if (steps.size() == kShownStepsMax) break;
    const auto node = [&](const Exported& tree, ImportStep::Kind absent) -> const ExportedNode* {
      const auto found = tree.nodes.find(relative_to_root("/", step.path));
      return step.kind == absent || found == tree.nodes.end() ? nullptr : &found->second;
    };
    steps.push_back({{"step", name_of(step.kind)}, {"path", step.path}});
    add_diff(steps.back(), diff_lines(step.path, node(plan.there, ImportStep::Kind::kCreate),
                                      node(plan.wanted, ImportStep::Kind::kRemove),
                                      step.kind == ImportStep::Kind::kSetAcl));
  }
  for (const std::string& path : plan.kinds.containers) {
    steps.push_back({{"step", "persist"}, {"path", path}, {"lines", Json::array()}});
  }
  return steps;
}

Result<ChangeFilter> filter_of(const std::string& path, bool is_recursive) {
  const std::string trouble = path_trouble(path);
  if (!trouble.empty()) return failure(ExitCode::kUsage, trouble);
  return ChangeFilter{path, is_recursive};
}

}  // namespace

struct HistoryQuestions::Ensemble {
  Ensemble(Context own, std::string servers)
      : context(std::move(own)), addresses(std::move(servers)) {
    context.send_progress_to([this](const std::string& text) {
      const std::scoped_lock guard(progress_mutex);
      progress = text;
    });
  }

  // Questions wait for each other. The page's other requests need threads too, so few may wait.
  Result<std::unique_lock<std::mutex>> await_turn() {
    constexpr int kWaitingMax = 1;
    const bool has_room = waiting++ < kWaitingMax;
    std::unique_lock turn =
        has_room ? std::unique_lock(mutex) : std::unique_lock(mutex, std::try_to_lock);
    --waiting;
    if (turn) return turn;
    return failure(ExitCode::kUnreachable,
                   "topoctl is still reading the history for other pages: try again shortly");
  }

  std::atomic<int> waiting = 0;
  std::mutex mutex;  // of the context and the changes
  Context context;
  const std::string addresses;
  RecentChanges changes;
  std::mutex progress_mutex;
  std::string progress;
};

HistoryQuestions::HistoryQuestions(Context context, const ToposphereMonitor& monitor,
                                   bool can_write)
    : monitor_(monitor), can_write_(can_write), context_(std::move(context)) {}

HistoryQuestions::~HistoryQuestions() = default;

std::optional<http::Answer> HistoryQuestions::answer(const http::Request& request) {
  if (request.is_post) {
    if (!can_write_ || request.path != "/api/undo") return std::nullopt;
    return answer_of(undo(request.body).map(json_text));
  }
  if (request.path == "/api/history") return answer_of(timeline(request.query).map(json_text));
  if (request.path == "/api/history-path") {
    const std::string typed = value_in_query(request.query, "name").value_or("");
    return answer_of(json_text({{"path", typed.empty() ? "/" : path_of_operand(typed)}}));
  }
  if (request.path != "/api/history-progress") return std::nullopt;
  const auto progress = [](const std::shared_ptr<Ensemble>& one) {
    const std::scoped_lock guard(one->progress_mutex);
    return json_text({{"text", one->progress}});
  };
  return answer_of(ensemble(value_in_query(request.query, "ensemble").value_or("")).map(progress));
}

bool HistoryQuestions::stop() {
  is_stopped_ = true;
  return readers_ > 0;
}

Result<Zxid> HistoryQuestions::read(Ensemble& one, const ChangeFilter& filter, HistoryPoint since,
                                    ChangeSink& sink) {
  ++readers_;
  auto end = is_stopped_ ? Result<Zxid>() : one.changes.read(one.context, filter, since, sink);
  --readers_;
  malloc_trim(0);  // or each of the site's threads would keep the memory of a tree
  if (is_stopped_) return failure(ExitCode::kUnreachable, "topoctl ui is stopping");
  return end;
}

// A cell that has moved to other servers has another history.
Result<std::shared_ptr<HistoryQuestions::Ensemble>> HistoryQuestions::ensemble(
    const std::string& name) {
  const auto tree = monitor_.tree(name);
  if (tree == nullptr) return failure(ExitCode::kNotFound, "there is no ensemble " + name);
  const auto session = tree->session();
  if (session == nullptr) return failure(ExitCode::kUnreachable, "no server is responding");
  const std::scoped_lock guard(mutex_);
  std::shared_ptr<Ensemble>& known = ensembles_[name];
  if (known && known->addresses == session->addresses()) return known;
  const bool is_global = name == "global";
  // The registry says which certificate and identity a cell has.
  Context global = context_.for_cell("", "");
  if (!is_global) static_cast<void>(global.deployment());
  known = std::make_shared<Ensemble>(global.for_cell(is_global ? "" : name, session->addresses()),
                                     session->addresses());
  return known;
}

Result<Json> HistoryQuestions::timeline(const std::string& query) {
  const auto value = [&](const char* name) { return value_in_query(query, name).value_or(""); };
  const ChangeFilter filter = TRY(filter_of(value("path"), value("recursive") == "1"));
  const int64_t seconds = parse_number(value("since")).value_or(-1);
  if (seconds < 0 || seconds > kSinceSecondsMax) {
    return failure(ExitCode::kUsage, "since must be an age in seconds, or 0 for the whole history");
  }
  const HistoryPoint since{.time_ms = seconds == 0 ? 0 : wall_ms() - seconds * 1'000};
  const auto one = TRY(ensemble(value("ensemble")));
  const auto turn = TRY(one->await_turn());
  Timeline timeline(filter);
  TRY(read(*one, filter, since, timeline));
  return timeline.json(one->context);
}

Result<Json> HistoryQuestions::undo(const std::string& body) {
  const Json asked = Json::parse(body, nullptr, false);
  if (!asked.is_object()) return failure(ExitCode::kUsage, "expected a JSON object");
  const auto is_set = [&](const char* key) { return asked.contains(key) && asked[key] == true; };
  const auto first = parse_zxid(text_at_pointer(asked, "/first"));
  const auto last = parse_zxid(text_at_pointer(asked, "/last"));
  if (!first || !last || *last < *first) {
    return failure(ExitCode::kUsage, "first and last must be a rising range of zxids");
  }
  UndoRequest request{TRY(filter_of(text_at_pointer(asked, "/path"), is_set("recursive"))), *first,
                      *last, is_set("skipChanged")};
  // One zxid has one author, whose name may not have survived as JSON.
  if (*first != *last) request.filter.author = text_at_pointer(asked, "/author");
  const std::string name = text_at_pointer(asked, "/ensemble");
  const auto one = TRY(ensemble(name));
  const auto turn = TRY(one->await_turn());
  UndoTargets targets(request);
  const Zxid end = TRY(read(*one, request.filter, request.since(), targets));
  const auto tree = monitor_.tree(name);
  const auto session = tree == nullptr ? nullptr : tree->session();
  if (session == nullptr) return failure(ExitCode::kUnreachable, "no server is responding");
  const UndoPlan plan = TRY(targets.plan(*session, end));
  std::string refusal = plan.conflict_text();
  if (refusal.empty()) refusal = TRY(held_lock(*session, plan.changed_paths, {}));
  const std::string token = text_at_pointer(asked, "/token");
  if (token.empty()) {
    Json json = {{"steps", steps_json(plan)},
                 {"count", plan.plan.steps.size() + plan.kinds.containers.size()},
                 {"summary", plan.summary()},
                 {"refusal", refusal.empty() ? Json() : Json(refusal)},
                 {"warning", plan.warning},
                 {"token", plan.fingerprint()}};
    plan.add_left_alone(json);
    return json;
  }
  if (!refusal.empty()) return failure(ExitCode::kConflict, "nothing was changed: " + refusal);
  if (token != plan.fingerprint()) {
    return failure(ExitCode::kConflict,
                   "nothing was changed: another client wrote one of the znodes after the plan was "
                   "shown");
  }
  TRY(execute_rollback(one->context, *session, plan, "Undo the same changes again"));
  return Json{{"done", true}, {"summary", plan.summary()}};
}

}  // namespace topod::ctl::ui
