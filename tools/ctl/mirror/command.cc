// The command that keeps one ensemble equal to another one until clients have moved: mirror.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/child_process.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/mirror/mirror.h"
#include "tools/ctl/mirror/side.h"
#include "tools/ctl/nodes/inheritance.h"

namespace topod::ctl {

namespace {

constexpr auto kIdleWait = std::chrono::milliseconds(50);
// Shorter troubles of a connection are not worth a line.
constexpr int64_t kTroubleMs = 3'000;
constexpr double kSecond = 1'000;
// Writers that only pause have not stopped.
constexpr int64_t kQuietMs = 1'000;

struct MirrorCommandOptions {
  std::string from;
  std::string to;
  std::vector<std::string> paths;
  bool overwrite = false;
  bool cut_over = false;
  bool poll = false;
  double timeout_s = 60;
  double every_s = 10;
  double look_every_s = 0;
};

void declare_mirror(CLI::App& app, MirrorCommandOptions& options) {
  const char* place = "HOST:PORT,... or CONTEXT:, optionally followed by a path (default: /)";
  app.add_option("from", options.from, place)->type_name("FROM")->required();
  app.add_option("to", options.to, place)->type_name("TO")->required();
  takes_paths(
      app.add_option("path", options.paths, "mirror only these subtrees (default: everything)"));
  app.add_flag("--overwrite", options.overwrite,
               "replace or remove znodes in TO that differ, with a warning");
  app.add_flag("--cut-over", options.cut_over,
               "exit once both sides are equal and writes to FROM have stopped");
  const auto seconds = duration_in_seconds(0.05, 1e9);
  app.add_option("--timeout", options.timeout_s,
                 "seconds that a cut-over waits for writes to stop (default: 60)")
      ->type_name("S")
      ->transform(seconds);
  app.add_option("--every", options.every_s, "seconds between progress reports (default: 10)")
      ->type_name("S")
      ->transform(seconds);
  app.add_option("--look-every", options.look_every_s,
                 "seconds between full scans of FROM (default: 60, or 5 without watches)")
      ->type_name("S")
      ->transform(seconds);
  app.add_flag("--poll", options.poll, "do not set watches; rely on scans only");
}

// ---- where -------------------------------------------------------------------------------------

// Relative to both places, without those that lie below another one.
std::vector<std::string> roots_of(const MirrorCommandOptions& options) {
  std::vector<std::string> all;
  for (const std::string& path : options.paths) all.push_back(path == "/" ? "" : path);
  if (all.empty()) all.emplace_back();
  std::ranges::sort(all);
  std::vector<std::string> roots;
  for (const std::string& one : all) {
    const bool is_covered = std::ranges::any_of(
        roots, [&](const std::string& root) { return one == root || one.starts_with(root + "/"); });
    if (!is_covered) roots.push_back(one);
  }
  return roots;
}

Result<void> must_be_two(MirrorSide& from, MirrorSide& to) {
  const auto source = TRY(from.connected());
  const auto target = TRY(to.connected());
  if (source != target) return {};
  return failure(ExitCode::kUsage, from.name() + " and " + to.name() +
                                       " are the same servers: use topoctl copy instead");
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

// What is missing above the roots. It is protected as what it stands in.
Result<void> make_what_is_above(Context& context, MirrorSide& to,
                                const std::vector<std::string>& roots) {
  const auto znodes = TRY(to.connected());
  for (const std::string& root : roots) {
    const std::string path(parent_of(to.path_of(root)));
    const auto there = znodes->is_there(path);
    if (!there) return tl::unexpected(to.named(there.error()));
    if (*there) continue;
    const auto acls = inherited_acls(context, *znodes, path);
    if (!acls) return tl::unexpected(to.named(acls.error()));
    if (auto made = znodes->client().make_path(path, *acls); !made) {
      return tl::unexpected(to.named(made.error()));
    }
  }
  return {};
}

// ---- run ---------------------------------------------------------------------------------------

// Drives a mirror until it is cut over or ended, and tells how it goes.
class MirrorRun {
 public:
  MirrorRun(Context& context, MirrorSide& from, MirrorSide& to, Mirror& mirror,
            const MirrorCommandOptions& options)
      : context_(context), from_(from), to_(to), mirror_(mirror), options_(options) {}

  // Compares what TO has already. Nothing is written if it differs, unless that is wanted.
  Result<void> check();
  Result<int> follow();

 private:
  enum class CutOver { kNotWanted, kWanted, kComparing, kLooking };

  [[nodiscard]] std::optional<int> take_signal();
  void want_cut_over();
  void trouble(const std::string& what);
  void no_trouble();
  void report();
  void report_comparison();
  [[nodiscard]] Result<std::optional<int>> cut_over();
  [[nodiscard]] int end_equal();
  [[nodiscard]] Failure not_equal();

  Context& context_;
  MirrorSide& from_;
  MirrorSide& to_;
  Mirror& mirror_;
  const MirrorCommandOptions& options_;
  const HeldSignals signals_;

  CutOver cut_over_ = CutOver::kNotWanted;
  int64_t cut_over_until_ms_ = 0;
  int64_t quiet_since_ms_ = 0;
  int64_t seen_before_ = 0;
  bool is_comparing_ = false;  // because somebody has asked
  int64_t reported_ms_ = client::monotonic_ms();
  int64_t reported_written_ = 0;
  int64_t trouble_since_ms_ = 0;  // 0: there is none
  bool is_trouble_told_ = false;
};

Result<void> MirrorRun::check() {
  mirror_.begin();
  while (true) {
    if (const auto signal = take_signal()) {
      return failure(static_cast<ExitCode>(*signal), "interrupted before anything was written");
    }
    if (!TRY(mirror_.step())) break;
  }
  if (mirror_.ledger().left() == 0 || options_.overwrite) return {};
  mirror_.ledger().end_of_period();
  return failure(ExitCode::kConflict,
                 std::to_string(mirror_.ledger().left()) + " znodes of " + to_.name() +
                     " differ from the source; nothing was done. `topoctl diff` shows them. Use "
                     "--overwrite to replace them, also when you restart a mirror");
}

Result<int> MirrorRun::follow() {
  mirror_.follow();
  if (options_.cut_over) {
    want_cut_over();
  } else {
    context_.out().note(fmt::format(
        "`kill -USR1 {0}` compares both sides; `kill -USR2 {0}`, once the writers have stopped, "
        "cuts over",
        getpid()));
  }
  while (true) {
    if (const auto signal = take_signal()) {
      report();
      return *signal;
    }
    const auto worked = mirror_.step();
    if (!worked && worked.error().code != ExitCode::kUnreachable) {
      return tl::unexpected(worked.error());
    }
    if (worked) {
      no_trouble();
      if (!*worked) mirror_.wait(kIdleWait);
    } else {
      trouble(worked.error().what);
      std::this_thread::sleep_for(kIdleWait);
    }
    if (is_comparing_ && !mirror_.is_comparing()) report_comparison();
    if (const auto ended = TRY(cut_over())) return *ended;
    const auto since_ms = static_cast<double>(client::monotonic_ms() - reported_ms_);
    if (since_ms >= options_.every_s * kSecond) report();
  }
}

// SIGUSR1 asks for a comparison, SIGUSR2 for the cut-over; others end us.
std::optional<int> MirrorRun::take_signal() {
  const auto wish = signals_.wish();
  if (wish == SIGUSR1) {
    // Before the copy is complete there is nothing to compare.
    is_comparing_ = mirror_.behind_ms().has_value();
    if (is_comparing_) mirror_.compare();
  }
  if (wish == SIGUSR2 && cut_over_ == CutOver::kNotWanted) want_cut_over();
  return signals_.exit_code();
}

void MirrorRun::trouble(const std::string& what) {
  const int64_t now_ms = client::monotonic_ms();
  if (trouble_since_ms_ == 0) trouble_since_ms_ = now_ms;
  if (is_trouble_told_ || now_ms < trouble_since_ms_ + kTroubleMs) return;
  is_trouble_told_ = true;
  context_.warn(what + "; retrying");
}

void MirrorRun::no_trouble() {
  if (is_trouble_told_) context_.warn("both sides are reachable again");
  is_trouble_told_ = false;
  trouble_since_ms_ = 0;
}

// ---- what it tells -----------------------------------------------------------------------------

void MirrorRun::report() {
  const int64_t now_ms = client::monotonic_ms();
  const MirrorLedger::Stats& stats = mirror_.ledger().stats();
  const double seconds = std::max(1.0, static_cast<double>(now_ms - reported_ms_)) / kSecond;
  const double rate = static_cast<double>(stats.written - reported_written_) / seconds;
  reported_ms_ = now_ms;
  reported_written_ = stats.written;
  const auto behind_ms = mirror_.behind_ms();
  const std::string time = time_text(wall_ms() / 1'000);
  Output& out = context_.out();
  if (out.is_json()) {
    Json json;
    json["time"] = time;
    json["pid"] = getpid();
    json["behindMs"] = behind_ms ? Json(*behind_ms) : Json();
    json["changesPerSecond"] = static_cast<int64_t>(rate);
    json["waiting"] = mirror_.waiting();
    json["znodes"] = mirror_.ledger().znodes().size();
    json["left"] = mirror_.ledger().left();
    json["replaced"] = stats.replaced;
    out.print_json_line(json);
  } else {
    const std::string behind =
        behind_ms ? fmt::format("{:.2f} s behind", static_cast<double>(*behind_ms) / kSecond)
                  : "not complete yet";
    const std::string left =
        mirror_.ledger().left() == 0 ? "" : fmt::format(", {} differ", mirror_.ledger().left());
    out.print_coloured_line(
        {fmt::format("{}  {}, {:.0f} changes/s, {} waiting, {} znodes", time, behind, rate,
                     mirror_.waiting(), mirror_.ledger().znodes().size()),
         Cell(left, Colour::kBad)});
  }
  out.flush();
  mirror_.ledger().end_of_period();
}

void MirrorRun::report_comparison() {
  is_comparing_ = false;
  const int64_t differing = mirror_.ledger().stats().differing;
  Json json;
  json["time"] = time_text(wall_ms() / 1'000);
  json["compared"] = mirror_.ledger().znodes().size();
  json["differing"] = differing;
  json["left"] = mirror_.ledger().left();
  Output& out = context_.out();
  if (out.is_json()) {
    out.print_json_line(json);
  } else {
    out.print_line(fmt::format("compared {} znodes: {} differed, {} still do",
                               mirror_.ledger().znodes().size(), differing,
                               mirror_.ledger().left()));
  }
  out.flush();
}

// ---- cut-over ----------------------------------------------------------------------------------

void MirrorRun::want_cut_over() {
  cut_over_ = CutOver::kWanted;
  cut_over_until_ms_ = client::monotonic_ms() + static_cast<int64_t>(options_.timeout_s * kSecond);
}

// Everything is compared; then FROM is looked through once more. If nothing has changed there since
// the comparison began, both are equal.
Result<std::optional<int>> MirrorRun::cut_over() {
  if (cut_over_ == CutOver::kNotWanted) return std::optional<int>();
  if (mirror_.is_done() && trouble_since_ms_ == 0 && mirror_.behind_ms()) {
    if (cut_over_ == CutOver::kWanted) {
      seen_before_ = mirror_.ledger().stats().seen;
      mirror_.compare();
      quiet_since_ms_ = client::monotonic_ms();
      cut_over_ = CutOver::kComparing;
    } else if (cut_over_ == CutOver::kComparing) {
      if (client::monotonic_ms() < quiet_since_ms_ + kQuietMs) return std::optional<int>();
      const auto from = from_.connected();
      if (from && (*from)->sync()) {
        mirror_.look();
        cut_over_ = CutOver::kLooking;
      }
    } else if (mirror_.ledger().stats().seen != seen_before_) {
      cut_over_ = CutOver::kWanted;
    } else {
      if (mirror_.ledger().left() > 0) return tl::unexpected(not_equal());
      return std::optional<int>(end_equal());
    }
  }
  // A comparison of a large tree takes its time.
  const bool is_promising = cut_over_ != CutOver::kWanted && trouble_since_ms_ == 0 &&
                            mirror_.ledger().stats().seen == seen_before_;
  if (is_promising || client::monotonic_ms() < cut_over_until_ms_) return std::optional<int>();
  return tl::unexpected(not_equal());
}

int MirrorRun::end_equal() {
  std::string zxid;
  if (const auto from = from_.connected()) {
    zxid = hex_number((*from)->client().last_zxid().value());
  }
  Json json;
  json["equal"] = true;
  json["znodes"] = mirror_.ledger().znodes().size();
  json["zxid"] = zxid;
  Output& out = context_.out();
  if (out.is_json()) {
    out.print_json_line(json);
  } else {
    out.print_line(fmt::format("{} equals {}: {} znodes, as of its zxid {}", to_.name(),
                               from_.name(), mirror_.ledger().znodes().size(), zxid));
  }
  return kDone;
}

Failure MirrorRun::not_equal() {
  const std::string begin = "not cut over: ";
  if (mirror_.ledger().left() > 0) {
    return {ExitCode::kFindings, begin + std::to_string(mirror_.ledger().left()) +
                                     " znodes differ, for example " +
                                     mirror_.ledger().stats().first_left};
  }
  if (trouble_since_ms_ != 0) {
    return {ExitCode::kUnreachable,
            begin + from_.name() + " or " + to_.name() + " could not be reached in time"};
  }
  if (mirror_.ledger().stats().seen != seen_before_) {
    return {ExitCode::kFindings, begin + from_.name() +
                                     " is still being written to, most recently " +
                                     mirror_.ledger().stats().last_seen};
  }
  return {ExitCode::kFindings, begin + to_.name() + " did not catch up in time"};
}

Result<int> run_mirror(Context& context, const MirrorCommandOptions& options) {
  auto from = TRY(MirrorSide::parse(context, options.from));
  auto to = TRY(MirrorSide::parse(context, options.to));
  TRY(check_cell(context, from.source(), to.source()));
  TRY(must_be_two(from, to));
  const std::vector<std::string> roots = roots_of(options);
  if (options.overwrite) TRY(must_not_empty(from, to, roots));
  MirrorOptions settings{.roots = roots, .overwrite = options.overwrite, .polls = options.poll};
  if (options.look_every_s > 0) {
    settings.look_every_ms = static_cast<int64_t>(options.look_every_s * kSecond);
  }
  Mirror mirror(context, from, to, std::move(settings));
  MirrorRun run(context, from, to, mirror, options);
  TRY(run.check());
  TRY(make_what_is_above(context, to, roots));
  return run.follow();
}

}  // namespace

std::vector<Command> mirror_commands() {
  return {
      {"mirror", group::kCopies,
       "copy a tree to other servers and keep it in sync, for a migration",
       "Migrates from one ensemble to another while both run. To roll back, swap FROM and TO. "
       "Each\n"
       "side can be topod or ZooKeeper. The mirror survives server failures on either side, and\n"
       "runs until it is stopped or cut over. As with `copy`, ephemeral znodes are skipped,\n"
       "containers and TTL nodes become persistent, and sequence counters are carried over.\n\n"
       "If TO already has different data below these paths, nothing is done without --overwrite. "
       "A\n"
       "change that another client makes in TO causes a warning; it is kept by default, and\n"
       "reverted with --overwrite.\n\n"
       "The mirror prints its PID at startup. SIGUSR1 compares both sides completely. SIGUSR2 "
       "cuts\n"
       "over: stop the writers of FROM first. The exit code is 0 only if both sides were equal "
       "and\n"
       "FROM received no writes in the meantime, and 7 if that did not happen within --timeout.",
       "topoctl mirror old1:2181,old2:2181 production: /vitess\n"
       "kill -USR2 PID    # once the writers have stopped\n"
       "topoctl mirror --overwrite --cut-over production: old1:2181,old2:2181 /vitess",
       with_options(declare_mirror, run_mirror)},
  };
}

}  // namespace topod::ctl
