// topoctl history: who changed a znode, when, and how.
#include <fmt/format.h>

#include <set>

#include "server/state/path.h"
#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/base/json_stream.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/history/event_merger.h"
#include "tools/ctl/history/filter_options.h"
#include "tools/ctl/history/recent_changes.h"
#include "tools/ctl/history/undo.h"
#include "tools/ctl/transfer/compare.h"

namespace topod::ctl {

namespace {

struct HistoryOptions {
  ChangeFilter filter;
  std::string since;
  std::string until;
  std::string data_dir;
};

void declare_history(CLI::App& app, HistoryOptions& options) {
  add_filter_options(app, options.filter, options.data_dir)->required();
  app.add_option("--since", options.since, "show only changes after this time, age (1h) or zxid")
      ->type_name("WHEN");
  app.add_option("--until", options.until, "show only changes up to this time, age or zxid")
      ->type_name("WHEN");
}

struct HistoryRange {
  HistoryPoint since{Zxid(-1)};
  HistoryPoint until = {};
};

// Removes the ensemble from a bound such as 0x16d000000005b@zone1, and returns it.
std::string take_ensemble(const Ensembles& ensembles, std::string& bound) {
  const size_t at = bound.starts_with("0x") ? bound.find('@') : std::string::npos;
  if (at == std::string::npos || !ensembles.contains(bound.substr(at + 1))) return kGlobalEnsemble;
  std::string name = bound.substr(at + 1);
  bound.erase(at);
  return name;
}

// A bound of the merged history. In the other ensembles, a zxid stands for the time of its write.
class MergedBound {
 public:
  MergedBound(Ensembles& ensembles, std::string home, HistoryPoint point)
      : ensembles_(ensembles), home_(std::move(home)), point_(point) {}

  Result<HistoryPoint> in(const std::string& ensemble) {
    if (ensemble == home_) return point_;
    if (point_.time_ms == HistoryPoint().time_ms && (point_.is_time() || point_.zxid < Zxid()))
      return point_;
    if (time_ms_ == 0) time_ms_ = point_.is_time() ? point_.time_ms : TRY(time_of_write());
    return HistoryPoint{.time_ms = time_ms_ - ensembles_.clock_offset_ms(home_) +
                                   ensembles_.clock_offset_ms(ensemble)};
  }

 private:
  Result<int64_t> time_of_write() {
    const Target target = ensembles_.target_of(home_);
    const HistorySource source = TRY(open_history(target, "", {point_}));
    const Past past = TRY(replay_to(source, point_, {"/", 0}));
    return past.time_ms;
  }

  Ensembles& ensembles_;
  const std::string home_;
  const HistoryPoint point_;
  int64_t time_ms_ = 0;
};

Result<HistoryRange> range_of(const Target& target, const HistoryOptions& options,
                              bool are_zxids_comparable) {
  HistoryRange range;
  auto& [since, until] = range;
  if (!options.since.empty())
    since = TRY(point_of_option(target, options.data_dir, "--since", options.since));
  if (options.until.empty()) return range;
  const auto last = point_of_option(target, options.data_dir, "--until", options.until);
  // After an age, a time of day means its last occurrence, as long as that lies in the range.
  const bool takes_next =
      since.is_time() && !(since.now_ms && last && last->time_ms >= since.time_ms);
  const auto next = parse_end(options.until, takes_next ? since.time_ms : 0, wall_ms());
  until = takes_next && next ? HistoryPoint{.time_ms = *next} : TRY(last);
  if (since.is_time() ? until.time_ms < since.time_ms
                      : are_zxids_comparable && until.zxid < since.zxid) {
    return failure(ExitCode::kUsage, "--until is earlier than --since: swap them");
  }
  return range;
}

std::string bound_text(HistoryPoint point) {
  return point.is_time() ? time_text_ms(point.time_ms) : "zxid " + hex_number(point.zxid.value());
}

// Counts the changes that a single option has kept out of the list, to explain an empty answer.
class Exclusions {
 public:
  void add(const ChangeFilter& filter, const PastChange& change, bool is_later) {
    if (is_later) {
      later_ += filter.matches(change) ? 1 : 0;
    } else if (ChangeFilter{filter.path, filter.recursive, filter.all}.matches(change)) {
      ++of_others_;
      if (authors_.size() < kAuthorsMax)
        authors_.insert(change.identities.empty() ? change.via : change.author());
    } else if (is_below(change.znode().path, filter.path)) {
      ++below_;
    }
  }

  [[nodiscard]] std::string text(const ChangeFilter& filter) const {
    std::string text;
    if (of_others_ > 0) {
      text += fmt::format("; --by excluded {}, such as those by {}",
                          count_text(of_others_, "change"), fmt::join(authors_, " and by "));
    }
    if (later_ > 0) text += "; --until excluded " + count_text(later_, "later change");
    if (below_ > 0 && filter.recursive) {
      text += "; --all would add " + count_text(below_, "change") + " of ephemerals and locks";
    }
    if (!filter.recursive) text += "; -r would include its descendants";
    if (is_below(filter.path, state::kZookeeperPath)) {
      text += "; below /zookeeper, only members, cells and quotas are listed";
    }
    return text;
  }

 private:
  static constexpr size_t kAuthorsMax = 3;
  size_t later_ = 0;
  size_t of_others_ = 0;
  size_t below_ = 0;
  std::set<std::string> authors_;
};

// Prints the changes of one ensemble as they are replayed, or those of several as events.
class HistoryPrinter final : public ChangeSink {
 public:
  HistoryPrinter(const Target& target, const HistoryOptions& options)
      : target_(target), out_(target.console()), options_(options) {}

  // The name of the ensemble is empty if it is the only one.
  Result<void> read(const Target& target, const std::string& ensemble, HistoryRange range) {
    ensemble_ = ensemble;
    home_ = ensemble.empty() && options_.data_dir.empty() ? target.cell_ensemble() : ensemble;
    until_ = range.until;
    is_past_until_ = is_after_gap_ = false;
    TRY(read_changes(target, options_.data_dir, options_.filter, range.since, *this));
    return {};
  }

  Result<void> read_merged(Ensembles& ensembles, MergedBound since, MergedBound until) {
    EventMerger merger(ensembles.roots(), [this](const auto& changes, const auto& events) {
      print_events(changes, events);
    });
    merger_ = &merger;
    std::map<std::string, Failure> missing;
    for (const std::string& name : ensembles_under(ensembles, options_.filter)) {
      const auto read_one = [&]() -> Result<void> {
        const HistoryRange own{TRY(since.in(name)), TRY(until.in(name))};
        merger.begin(name, ensembles.clock_offset_ms(name));
        const Target target = ensembles.target_of(name);
        return read(target, name, own);
      };
      if (const auto done = read_one(); !done) missing.emplace(name, done.error());
    }
    merger.finish();
    merger_ = nullptr;
    if (const auto global = missing.find(kGlobalEnsemble); global != missing.end()) {
      if (undoable_ == 0) return tl::unexpected(global->second);
      code_ = global->second.code;
    }
    for (const auto& [name, why] : missing)
      report_gap("the changes of " + name + " are missing: " + why.what);
    return {};
  }

  void begins_late(int64_t time_ms, Zxid zxid) override {
    target_.console().warn(label() + "the history begins at " + point_text(time_ms, zxid) +
                           zxid_suffix(home_));
  }
  void changed(const PastChange& change) override {
    // The listed changes must be all that match in their range, or its undo would take others
    // along.
    const bool is_later = until_.is_before(change.zxid, change.time_ms);
    const bool matches = options_.filter.matches(change);
    is_past_until_ = is_past_until_ || (is_later && matches);
    if (matches && is_past_until_ && !is_later && !std::exchange(has_warned_of_step_, true)) {
      out_.flush();
      target_.console().warn(
          "a server's clock was stepped, so later changes have earlier times, such as " +
          point_text(change.time_ms, change.zxid) + zxid_suffix(home_) +
          ". To list them, give --until a zxid");
    }
    if (is_past_until_ || !matches)
      return excluded_.add(options_.filter, change, is_later || matches);
    // No undo can span a gap.
    if (std::exchange(is_after_gap_, false) && all_.erase(ensemble_) > 0) {
      undoable_ = 0;
      is_whole_ = false;
    }
    ++undoable_;
    all_.try_emplace(ensemble_, 1, ZxidRange{change.zxid, {}}).first->second[0].last = change.zxid;
    if (merger_ != nullptr) return merger_->add(change);
    last_.selection[""] = {{change.zxid, change.zxid}};
    print(change, home_.empty() ? change.cell : home_, nullptr);
  }
  void gap(const Error& why, Zxid /*after*/) override {
    is_after_gap_ = true;
    if (why.kind != Error::kFailed || why.code != 0) code_ = ExitCode::kFailed;
    if (merger_ != nullptr) merger_->interrupt();
    report_gap(label() + why.what);
  }

  int finish(HistoryRange range) {
    if (out_.is_json()) out_.print_json_text(array_.end() + "\n");
    if (undoable_ == 0) {
      out_.note(
          fmt::format("no changes were found for {} between {} and {}{}", options_.filter.path,
                      options_.since.empty() ? "the start of the history" : bound_text(range.since),
                      options_.until.empty() ? "now" : bound_text(range.until),
                      excluded_.text(options_.filter)));
    } else if (selection_text(all_) == selection_text(last_.selection) ||
               (!is_whole_ && !ensemble_.empty())) {
      out_.note(fmt::format("to undo {}: {}", is_whole_ ? "this" : "the last", command_of(last_)));
    } else {
      out_.note(fmt::format("to undo {} {} changes: {}", is_whole_ ? "all" : "the last", undoable_,
                            command_of({{}, "", all_, {}})));
      out_.note("to undo only the last: " + command_of(last_));
    }
    return static_cast<int>(code_);
  }

 private:
  [[nodiscard]] std::string label() const { return ensemble_.empty() ? "" : ensemble_ + ": "; }

  void report_gap(const std::string& reason) {
    if (out_.is_json()) {
      out_.print_json_text(array_.element({{"operation", "gap"}, {"reason", reason}}));
    }
    out_.flush();
    target_.console().warn(reason);
  }

  [[nodiscard]] std::string command_of(const HistoryEvent& event) const {
    ChangeFilter filter = options_.filter;
    filter.by.insert(filter.by.end(), event.by.begin(), event.by.end());
    return undo_command_text(target_, event.selection, filter, options_.data_dir);
  }

  // A table keeps the changes of an event together. Scripts get all changes in the order of time.
  void print_events(const std::vector<PlacedChange>& changes,
                    const std::vector<HistoryEvent>& events) {
    target_.console().show_progress("");
    const bool is_table = out_.format() == Format::kTable;
    std::vector<const HistoryEvent*> event_of(changes.size());
    for (const HistoryEvent& event : events) {
      for (const size_t i : event.changes) event_of[i] = &event;
      if (!is_table) continue;
      const std::string title = event.title.empty() ? count_text(event.changes.size(), "change") +
                                                          " in " + event.selection.begin()->first
                                                    : event.title;
      out_.print_coloured_line({Cell("== " + title, Colour::kWarning)});
      for (const size_t i : event.changes) print(changes[i], changes[i].ensemble, &event);
      out_.print_coloured_line({Cell("== undo with " + command_of(event), Colour::kDim)});
      out_.print_line("");
    }
    for (size_t i = 0; i < changes.size() && !is_table; ++i)
      print(changes[i], changes[i].ensemble, event_of[i]);
    if (!events.empty()) last_ = events.back();
  }

  void print(const PastChange& change, const std::string& ensemble, const HistoryEvent* event) {
    target_.console().show_progress("");
    const std::string time = time_text_ms(change.time_ms);
    const std::string zxid = hex_number(change.zxid.value()) + zxid_suffix(ensemble);
    const std::string author = change.author();
    const std::string& path = change.znode().path;
    if (out_.is_json()) {
      Json json = {{"time", time},
                   {"zxid", zxid},
                   {"operation", change.operation()},
                   {"path", path},
                   {"identities", change.identities},
                   {"via", change.via},
                   {"lines", change.lines()}};
      if (event != nullptr) {
        json.update(
            {{"ensemble", ensemble}, {"event", event->title}, {"undo", command_of(*event)}});
      }
      return out_.print_json_text(array_.element(json));
    }
    if (out_.format() == Format::kText) {
      return out_.print_data(fmt::format("{}\t{}\t{}\t{}\t{}\t{}\n", time, zxid, change.operation(),
                                         escaped_field(path), escaped_field(author), change.via));
    }
    out_.print_coloured_line({time + " " + zxid + " ",
                              Cell(change.operation() + (" " + path), Colour::kTitle),
                              (author.empty() ? "" : "  by " + author) + " (" + change.via + ")"});
    for (const std::string& line : change.lines()) {
      out_.print_coloured_line({"    ", Cell(line, colour_of_diff(line))});
    }
  }

  const Target& target_;
  Output& out_;
  const HistoryOptions& options_;
  EventMerger* merger_ = nullptr;
  JsonArrayStream array_{0};
  // The state of the ensemble that is being read.
  std::string ensemble_;
  std::string home_;  // The zxids carry this name, even if the ensemble is the only one.
  HistoryPoint until_;
  bool is_past_until_ = false;
  bool is_after_gap_ = false;

  bool has_warned_of_step_ = false;
  ExitCode code_ = ExitCode::kOk;
  Exclusions excluded_;
  Selection all_;
  size_t undoable_ = 0;   // the changes in `all_`
  bool is_whole_ = true;  // no gap has cut `all_` short
  HistoryEvent last_;
};

Result<int> run_history(const Target& given, const HistoryOptions& options) {
  const auto [target, is_routed] = TRY(route_history(given, !options.data_dir.empty()));
  HistoryPrinter printer(target, options);
  if (is_routed && options.filter.recursive && target.cell().empty() && !target.names_global() &&
      !is_within(options.filter.path, target.root().value_or(kDefaultRoot))) {
    Ensembles ensembles(target);
    if (ensembles_under(ensembles, options.filter).size() > 1) {
      HistoryOptions bare = options;
      const std::string of_since = take_ensemble(ensembles, bare.since);
      const std::string of_until = take_ensemble(ensembles, bare.until);
      const HistoryRange range = TRY(range_of(target, bare, of_since == of_until));
      TRY(printer.read_merged(ensembles, {ensembles, of_since, range.since},
                              {ensembles, of_until, range.until}));
      return printer.finish(range);
    }
  }
  const HistoryRange range = TRY(range_of(target, options, true));
  TRY(printer.read(target, "", range));
  return printer.finish(range);
}

}  // namespace

Command history_command() {
  return {
      "history",
      group::kRecovery,
      "show who changed a znode, when, and how",
      "Lists the writes of ZooKeeper and etcd clients, oldest first, and prints the command that\n"
      "undoes them. In a deployment, -r /vitess merges all ensembles, and shows each Vitess\n"
      "command as one event. It needs an admin certificate, or read access to a member's data\n"
      "directory. A gap is reported on standard error, and corruption also gives exit code 1.",
      "topoctl history /vitess/global/keyspaces/commerce/shards/0/Shard\n"
      "topoctl history -r --since 1h /vitess\n"
      "topoctl history -r --by vitess --since 2h --until 1h /vitess/zone1\n"
      "topoctl history -r -o json /vitess | jq '.[] | select(.operation == \"delete\")'",
      reading(declare_history, run_history),
      kOnOnePath};
}

}  // namespace topod::ctl
