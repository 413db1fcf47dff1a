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
#include "tools/ctl/mirror/cut_over.h"
#include "tools/ctl/mirror/guards.h"
#include "tools/ctl/mirror/mirror.h"
#include "tools/ctl/mirror/side.h"
#include "tools/ctl/nodes/inheritance.h"

namespace topod::ctl {

namespace {

constexpr auto kIdleWait = std::chrono::milliseconds(50);
constexpr auto kCutOverWait = std::chrono::milliseconds(2);
// Shorter troubles of a connection are not worth a line.
constexpr int64_t kTroubleMs = 3'000;
constexpr double kSecond = 1'000;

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
  const char* place = "HOST[:PORT],... or CONTEXT:, optionally followed by a path (default: /)";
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
  all.reserve(options.paths.size());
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

// What is missing above the roots. It is protected as what it stands in.
Result<void> make_what_is_above(Console& console, MirrorSide& to,
                                const std::vector<std::string>& roots) {
  const auto znodes = TRY(to.connected());
  for (const std::string& root : roots) {
    const std::string path(parent_of(to.path_of(root)));
    const auto there = znodes->is_there(path);
    if (!there) return tl::unexpected(to.named(there.error()));
    if (*there) continue;
    const auto acls = inherited_acls(console, *znodes, path);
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
  MirrorRun(const Target& target, MirrorSide& from, MirrorSide& to, Mirror& mirror,
            const MirrorCommandOptions& options)
      : target_(target), from_(from), to_(to), mirror_(mirror), options_(options) {}

  // Compares what TO has already. Nothing is written if it differs, unless that is wanted.
  Result<void> check();
  Result<int> follow();

 private:
  [[nodiscard]] std::optional<int> take_signal();
  void want_cut_over();
  void trouble(const std::string& what);
  void no_trouble();
  void report();
  void report_comparison();
  // Returns true once both sides are equal.
  [[nodiscard]] Result<bool> advance_cut_over();
  void report_equal(Zxid zxid);
  void report_failed_attempt(const std::string& why);

  const Target& target_;
  MirrorSide& from_;
  MirrorSide& to_;
  Mirror& mirror_;
  const MirrorCommandOptions& options_;
  const HeldSignals signals_;

  std::optional<CutOver> cut_over_;
  bool wants_comparison_ = false;  // a comparison waits for the first copy
  bool is_comparing_ = false;
  int64_t reported_ms_ = client::monotonic_ms();
  int64_t reported_written_ = 0;
  int64_t trouble_since_ms_ = 0;
  std::string trouble_;
  bool is_trouble_told_ = false;
};

Result<void> MirrorRun::check() {
  while (true) {
    if (const auto signal = take_signal()) {
      return failure(static_cast<ExitCode>(*signal), "interrupted before anything was written");
    }
    if (!TRY(mirror_.step())) break;
  }
  if (mirror_.ledger().differences() == 0 || options_.overwrite) return {};
  mirror_.ledger().end_of_period();
  const char* advice = mirror_.ledger().stats().kept == 0
                           ? "Remove the causes above, and start again"
                           : "`topoctl diff` shows the details. Use --overwrite to replace what "
                             "differs, also when you restart a mirror";
  return failure(ExitCode::kConflict,
                 fmt::format("{} has {} from the source; nothing was done. {}", to_.name(),
                             count_text(mirror_.ledger().differences(), "difference"), advice));
}

Result<int> MirrorRun::follow() {
  mirror_.follow();
  if (options_.cut_over) {
    want_cut_over();
  } else {
    target_.console().note(fmt::format(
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
      if (!*worked) mirror_.wait(cut_over_ ? kCutOverWait : kIdleWait);
    } else {
      trouble(worked.error().what);
      std::this_thread::sleep_for(kIdleWait);
    }
    if (is_comparing_ && !mirror_.is_comparing()) report_comparison();
    if (TRY(advance_cut_over())) return kDone;
    const auto since_ms = static_cast<double>(client::monotonic_ms() - reported_ms_);
    if (since_ms >= options_.every_s * kSecond) report();
  }
}

// SIGUSR1 asks for a comparison, SIGUSR2 for the cut-over; others end us.
std::optional<int> MirrorRun::take_signal() {
  const auto wish = signals_.wish();
  wants_comparison_ = wants_comparison_ || wish == SIGUSR1;
  if (wants_comparison_ && mirror_.behind_ms()) {
    wants_comparison_ = false;
    is_comparing_ = true;
    mirror_.compare();
  }
  if (wish == SIGUSR2 && !cut_over_) want_cut_over();
  return signals_.exit_code();
}

void MirrorRun::trouble(const std::string& what) {
  const int64_t now_ms = client::monotonic_ms();
  if (std::exchange(trouble_, what).empty()) trouble_since_ms_ = now_ms;
  if (is_trouble_told_ || now_ms < trouble_since_ms_ + kTroubleMs) return;
  is_trouble_told_ = true;
  target_.console().warn(what + "; retrying");
}

void MirrorRun::no_trouble() {
  if (is_trouble_told_) target_.console().warn("both sides are reachable again");
  is_trouble_told_ = false;
  trouble_.clear();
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
  Output& out = target_.console();
  if (out.is_json()) {
    Json json;
    json["time"] = time;
    json["pid"] = getpid();
    json["behindMs"] = behind_ms ? Json(*behind_ms) : Json();
    json["changesPerSecond"] = static_cast<int64_t>(rate);
    json["waiting"] = mirror_.waiting();
    json["znodes"] = mirror_.ledger().znodes().size();
    json["left"] = mirror_.ledger().differences();
    json["replaced"] = stats.replaced;
    out.print_json_line(json);
  } else {
    const std::string behind =
        behind_ms ? fmt::format("{:.2f} s behind", static_cast<double>(*behind_ms) / kSecond)
                  : "not complete yet";
    const size_t differences = mirror_.ledger().differences();
    const std::string left = (differences == 0 ? "" : fmt::format(", {} differ", differences)) +
                             (trouble_.empty() ? "" : ", disconnected");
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
  json["left"] = mirror_.ledger().differences();
  Output& out = target_.console();
  if (out.is_json()) {
    out.print_json_line(json);
  } else {
    out.print_line(fmt::format("compared {} znodes: {} differed, {} still do",
                               mirror_.ledger().znodes().size(), differing,
                               mirror_.ledger().differences()));
  }
  out.flush();
}

// ---- cut-over ----------------------------------------------------------------------------------

void MirrorRun::want_cut_over() {
  mirror_.ledger().stats().reaped = 0;
  cut_over_.emplace(mirror_, from_, to_, static_cast<int64_t>(options_.timeout_s * kSecond));
}

Result<bool> MirrorRun::advance_cut_over() {
  if (!cut_over_) return false;
  const auto outcome = cut_over_->advance(trouble_);
  if (!outcome) {
    if (options_.cut_over)
      return failure(outcome.error().code, "not cut over: " + outcome.error().what);
    cut_over_.reset();
    report_failed_attempt(outcome.error().what);
    return false;
  }
  const std::optional<Zxid>& zxid = *outcome;
  if (!zxid) return false;
  const MirrorLedger& ledger = mirror_.ledger();
  if (ledger.differences() > 0) {
    return failure(ExitCode::kFindings,
                   "not cut over: " + count_text(ledger.differences(), "difference") +
                       ", for example " + ledger.first_difference());
  }
  if (const int64_t reaped = mirror_.ledger().stats().reaped; reaped > 0) {
    target_.console().warn(
        count_text(static_cast<size_t>(reaped), "empty parent znode") + " disappeared from " +
        from_.name() +
        " during the cut-over. That is normal for containers; otherwise a client still "
        "deletes there");
  }
  report_equal(*zxid);
  return true;
}

void MirrorRun::report_failed_attempt(const std::string& why) {
  target_.console().warn(fmt::format(
      "not cut over: {}. The mirror keeps running; try again with `kill -USR2 {}`", why, getpid()));
  if (target_.console().is_json())
    target_.console().print_json_line({{"equal", false}, {"reason", why}});
  target_.console().flush();
}

void MirrorRun::report_equal(Zxid zxid) {
  const size_t znodes = mirror_.ledger().znodes().size();
  const Omissions omissions = mirror_.omissions();
  Output& out = target_.console();
  if (out.is_json()) {
    return out.print_json_line({{"equal", true},
                                {"znodes", znodes},
                                {"zxid", hex_number(zxid.value())},
                                {"notCarriedOver", omissions.json()}});
  }
  out.print_line(fmt::format("{} equals {}: {} znodes, as of its zxid {}", options_.to,
                             options_.from, znodes, hex_number(zxid.value())));
  out.flush();
  target_.console().warn(omissions.text());
}

Result<int> run_mirror(const Target& target, const MirrorCommandOptions& options) {
  auto from = TRY(MirrorSide::parse(target, options.from));
  auto to = TRY(MirrorSide::parse(target, options.to));
  TRY(check_cell(target, from.source(), to.source()));
  const std::vector<std::string> roots = roots_of(options);
  TRY(check_mirror_sides(from, to, roots, options.overwrite));
  MirrorOptions settings{.roots = roots, .overwrite = options.overwrite, .polls = options.poll};
  if (options.look_every_s > 0) {
    settings.scan_every_ms = static_cast<int64_t>(options.look_every_s * kSecond);
  }
  Mirror mirror(target, from, to, std::move(settings));
  MirrorRun run(target, from, to, mirror, options);
  TRY(run.check());
  TRY(make_what_is_above(target.console(), to, roots));
  auto ended = run.follow();
  if (const auto& held = mirror.ledger().held_acls(); !held.empty()) {
    target.console().warn(fmt::format(
        "{}: a temporary ACL, which allows writes, remains on {}, for example {}. To replace it, "
        "start the mirror again with --overwrite",
        to.name(), count_text(held.size(), "znode"), to.path_of(held.begin()->first)));
  }
  return ended;
}

}  // namespace

std::vector<Command> mirror_commands() {
  return {
      {"mirror", group::kCopies,
       "copy a tree to other servers and keep it in sync, for a migration",
       "Migrates from one ensemble to another while both run. Each side can be topod, ZooKeeper\n"
       "or ClickHouse Keeper, in any form that --servers accepts. To roll back, swap FROM and TO.\n"
       "The mirror survives server failures on either side. It carries over data, ACLs and\n"
       "sequence counters. Ephemerals are skipped, and containers and TTL nodes become\n"
       "persistent.\n\n"
       "If TO already has different data below these paths, nothing is done without --overwrite.\n"
       "A change that another client makes in TO causes a warning; it is kept by default, and\n"
       "reverted with --overwrite.\n\n"
       "The mirror prints its PID at startup. SIGUSR1 compares both sides completely. SIGUSR2\n"
       "cuts over: stop the writers of FROM first. The exit code is 0 if both sides are equal,\n"
       "and 7 if a difference cannot be repaired. If clients still write after --timeout, or a\n"
       "side is unreachable, the mirror keeps running, and SIGUSR2 can be repeated. With\n"
       "--cut-over, it then exits with 7 or 3.",
       "topoctl mirror old1:2181,old2:2181 production: /vitess\n"
       "kill -USR2 PID    # once the writers have stopped\n"
       "topoctl mirror --overwrite --cut-over production: old1:2181,old2:2181 /vitess",
       with_options(declare_mirror, run_mirror)},
  };
}

}  // namespace topod::ctl
