// topoctl history: who changed a znode, when, and how.
#include <fmt/format.h>

#include "tools/ctl/archive/local_history.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/json_stream.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/history/changes.h"
#include "tools/ctl/transfer/compare.h"

namespace topod::ctl {

namespace {

struct HistoryOptions {
  TrackedPaths paths;
  std::string since;
  std::string data_dir;
};

void declare_history(CLI::App& app, HistoryOptions& options) {
  add_path(app, options.paths.path)->required();
  app.add_flag("-r,--recursive", options.paths.recursive, "include all descendants");
  app.add_option("--since", options.since, "show only changes after this time, age (1h) or zxid")
      ->type_name("WHEN");
  app.add_flag("--all", options.paths.all, "include ephemeral descendants and locks");
  app.add_option("--data-dir", options.data_dir,
                 "read the history in this data directory (default: the local server's)")
      ->type_name(kDirectoryType);
}

// Holds changes back until a digest has confirmed them.
class HistoryPrinter final : public ReplayObserver {
 public:
  HistoryPrinter(Context& context, const TrackedPaths& paths, HistoryPoint since)
      : context_(context), out_(context.out()), tracker_(paths), since_(since) {}

  void began(const Past& base) override {
    const Zxid zxid = base.tree.state.applied;
    if (!std::exchange(has_begun_, true) && since_.is_before(zxid, base.time_ms)) {
      context_.warn("the history begins at " + point_text(base.time_ms, zxid));
    }
    tracker_.begin(base.tree.state);
  }
  void evaluated(const state::State& state, const entry::Entry& entry) override {
    is_in_range_ = is_in_range_ || since_.is_before(state.applied, entry.time_ms());
    tracker_.evaluated(state, entry, is_in_range_ ? &held_ : nullptr);
  }
  void confirmed() override {
    for (const ZnodeEvent& event : held_) print(event);
    printed_ += held_.size();
    held_.clear();
  }
  void interrupted(const Error& why) override {
    held_.clear();
    is_damaged_ = is_damaged_ || why.kind != Error::kFailed || why.code != 0;
    if (out_.is_json()) {
      out_.print_json_text(array_.element({{"operation", "gap"}, {"reason", why.what}}));
    }
    out_.flush();
    context_.warn(why.what);
  }

  int finish() {
    if (out_.is_json()) out_.print_json_text(array_.end() + "\n");
    if (printed_ == 0) out_.note("no changes were found");
    return is_damaged_ ? static_cast<int>(ExitCode::kFailed) : kDone;
  }

 private:
  void print(const ZnodeEvent& event) {
    const std::string time = time_text_ms(event.time_ms);
    const std::string zxid = hex_number(event.zxid.value());
    const std::string author = fmt::format("{}", fmt::join(event.identities, " "));
    switch (out_.format()) {
      case Format::kJson:
        out_.print_json_text(array_.element({{"time", time},
                                             {"zxid", zxid},
                                             {"operation", event.operation},
                                             {"path", event.path},
                                             {"identities", event.identities},
                                             {"via", event.via},
                                             {"lines", event.lines}}));
        break;
      case Format::kText:
        out_.print_data(fmt::format("{}\t{}\t{}\t{}\t{}\t{}\n", time, zxid, event.operation,
                                    escaped_field(event.path), escaped_field(author), event.via));
        break;
      case Format::kTable:
        out_.print_coloured_line(
            {time + " " + zxid + " ", Cell(event.operation + (" " + event.path), Colour::kTitle),
             (author.empty() ? "" : "  by " + author) + " (" + event.via + ")"});
        for (const std::string& line : event.lines) {
          out_.print_coloured_line({"    ", Cell(line, colour_of_diff(line))});
        }
        break;
    }
  }

  Context& context_;
  Output& out_;
  ChangeTracker tracker_;
  HistoryPoint since_;
  std::vector<ZnodeEvent> held_;
  JsonArrayStream array_{0};
  size_t printed_ = 0;
  bool has_begun_ = false;
  bool is_in_range_ = false;
  bool is_damaged_ = false;
};

Result<int> run_history(Context& context, const HistoryOptions& options) {
  HistoryPoint since{Zxid(-1)};
  if (!options.since.empty()) since = TRY(point_of_option("--since", options.since));
  const HistorySource source = TRY(open_history(context, options.data_dir));
  HistoryPrinter printer(context, options.paths, since);
  TRY(replay_since(source, since, printer));
  return printer.finish();
}

}  // namespace

Command history_command() {
  return {"history",
          group::kData,
          "show who changed a znode, when, and how",
          "Run it on a member, as a user who can read the data directory. It lists the writes of\n"
          "ZooKeeper and etcd clients, oldest first, for at least historyDays (default: 3). A gap\n"
          "in the history is reported on standard error, and corruption also gives exit code 1.",
          "topoctl history /vitess/global/keyspaces/commerce/shards/0/Shard\n"
          "topoctl history -r --since 1h /vitess/global/keyspaces\n"
          "topoctl history -r -o json /vitess | jq '.[] | select(.operation == \"delete\")'",
          reading(declare_history, run_history)};
}

}  // namespace topod::ctl
