// topoctl history: who changed a znode, when, and how.
#include <fmt/format.h>

#include "server/state/path.h"
#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/json_stream.h"
#include "tools/ctl/cli/text.h"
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

class HistoryPrinter final : public ChangeSink {
 public:
  HistoryPrinter(Context& context, const HistoryOptions& options, HistoryPoint until)
      : context_(context), out_(context.out()), options_(options), until_(until) {}

  void begins_late(int64_t time_ms, Zxid zxid) override {
    context_.warn("the history begins at " + point_text(time_ms, zxid));
  }
  void changed(const PastChange& change) override {
    if (!options_.filter.matches(change)) return;
    // The listed changes must be all that match in their range, or its undo would take others
    // along.
    const bool is_later = until_.is_before(change.zxid, change.time_ms);
    is_past_until_ = is_past_until_ || is_later;
    if (is_past_until_ && !is_later && !std::exchange(has_warned_of_step_, true)) {
      out_.flush();
      context_.warn("a server's clock was stepped, so later changes have earlier times, such as " +
                    point_text(change.time_ms, change.zxid) +
                    ". To list them, give --until a zxid");
    }
    if (is_past_until_) return;
    context_.show_progress("");
    print(change);
    // No undo can span a gap.
    if (std::exchange(is_after_gap_, false) && undoable_ > 0) {
      undoable_ = 0;
      which_ = "the last";
    }
    if (undoable_++ == 0) first_ = change.zxid;
    last_ = change.zxid;
  }
  void gap(const Error& why, Zxid /*after*/) override {
    is_after_gap_ = true;
    is_damaged_ = is_damaged_ || why.kind != Error::kFailed || why.code != 0;
    if (out_.is_json()) {
      out_.print_json_text(array_.element({{"operation", "gap"}, {"reason", why.what}}));
    }
    out_.flush();
    context_.warn(why.what);
  }

  int finish() {
    if (out_.is_json()) out_.print_json_text(array_.end() + "\n");
    const auto command = [&](Zxid first) {
      return undo_command_text(context_, {options_.filter, first, last_}, options_.data_dir);
    };
    if (undoable_ == 0) {
      const std::string& path = options_.filter.path;
      out_.note("no changes were found for " + path +
                (is_below(path, state::kZookeeperPath)
                     ? "; below /zookeeper, only members, cells and quotas are listed"
                     : ""));
    } else if (first_ == last_) {
      out_.note("to undo " + std::string(which_ == "all" ? "this" : "the last") + ": " +
                command(first_));
    } else {
      out_.note(fmt::format("to undo {} {} changes: {}", which_, undoable_, command(first_)));
      out_.note("to undo only the last: " + command(last_));
    }
    return is_damaged_ ? static_cast<int>(ExitCode::kFailed) : kDone;
  }

 private:
  void print(const PastChange& change) {
    const std::string time = time_text_ms(change.time_ms);
    const std::string zxid = hex_number(change.zxid.value());
    const std::string author = change.author();
    const std::string& path = change.znode().path;
    switch (out_.format()) {
      case Format::kJson:
        out_.print_json_text(array_.element({{"time", time},
                                             {"zxid", zxid},
                                             {"operation", change.operation()},
                                             {"path", path},
                                             {"identities", change.identities},
                                             {"via", change.via},
                                             {"lines", change.lines()}}));
        break;
      case Format::kText:
        out_.print_data(fmt::format("{}\t{}\t{}\t{}\t{}\t{}\n", time, zxid, change.operation(),
                                    escaped_field(path), escaped_field(author), change.via));
        break;
      case Format::kTable:
        out_.print_coloured_line(
            {time + " " + zxid + " ", Cell(change.operation() + (" " + path), Colour::kTitle),
             (author.empty() ? "" : "  by " + author) + " (" + change.via + ")"});
        for (const std::string& line : change.lines()) {
          out_.print_coloured_line({"    ", Cell(line, colour_of_diff(line))});
        }
        break;
    }
  }

  Context& context_;
  Output& out_;
  const HistoryOptions& options_;
  const HistoryPoint until_;
  JsonArrayStream array_{0};
  bool is_past_until_ = false;
  bool has_warned_of_step_ = false;
  bool is_after_gap_ = false;
  size_t undoable_ = 0;  // the changes from `first_` to `last_`
  std::string_view which_ = "all";
  Zxid first_;
  Zxid last_;
  bool is_damaged_ = false;
};

Result<int> run_history(Context& context, const HistoryOptions& options) {
  HistoryPoint since{Zxid(-1)};
  if (!options.since.empty()) since = TRY(point_of_option("--since", options.since));
  HistoryPoint until;
  if (!options.until.empty()) until = TRY(point_of_option("--until", options.until));
  if (since.is_time() ? until.time_ms < since.time_ms : until.zxid < since.zxid) {
    return failure(ExitCode::kUsage, "--until is earlier than --since: swap them");
  }
  HistoryPrinter printer(context, options, until);
  TRY(read_changes(context, options.data_dir, options.filter, since, printer));
  return printer.finish();
}

}  // namespace

Command history_command() {
  return {"history",
          group::kData,
          "show who changed a znode, when, and how",
          "Lists the writes of ZooKeeper and etcd clients, oldest first, for at least historyDays\n"
          "(default: 3), and prints the command that undoes them. It needs an admin certificate,\n"
          "or read access to a member's data directory. A gap in the history is reported on\n"
          "standard error, and corruption also gives exit code 1.",
          "topoctl history /vitess/global/keyspaces/commerce/shards/0/Shard\n"
          "topoctl history -r --since 1h /vitess/global/keyspaces\n"
          "topoctl --cell zone1 history -r --by vitess --since 2h --until 1h /vitess/zone1\n"
          "topoctl history -r -o json /vitess | jq '.[] | select(.operation == \"delete\")'",
          reading(declare_history, run_history),
          kOnOnePath};
}

}  // namespace topod::ctl
