// Commands that look through a subtree: find, du.
#include <algorithm>
#include <array>
#include <deque>
#include <optional>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/json_stream.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/walk.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

// ---- find --------------------------------------------------------------------------------------

struct FindOptions {
  std::string path = "/";
  std::string name;
  std::string type;
  std::string contains;
  std::string session;
  bool ephemeral = false;
  bool empty = false;
  int64_t larger_bytes = -1;
  double changed_within_s = -1;
};

void declare_find(CLI::App& app, FindOptions& options) {
  add_path_or_key(app, options.path);
  app.add_option("--name", options.name, "match the last path component; * and ? are wildcards")
      ->type_name("PATTERN");
  app.add_option("--type", options.type, "match records of this type, such as Tablet or Shard")
      ->type_name("RECORD");
  auto* contains = app.add_option("--contains", options.contains,
                                  "match znodes whose decoded data contains this text")
                       ->type_name("TEXT");
  app.add_flag("--ephemeral", options.ephemeral, "match ephemeral znodes");
  app.add_option("--session", options.session, "match ephemeral znodes of this session")
      ->type_name("ID");
  auto* empty =
      app.add_flag("--empty", options.empty, "match znodes without data and without children")
          ->excludes(contains);
  app.add_option("--larger", options.larger_bytes, "match znodes with more data than this")
      ->type_name("BYTES")
      ->check(not_negative())
      ->excludes(empty);
  app.add_option("--changed-within", options.changed_within_s,
                 "match znodes whose data changed within this many seconds")
      ->type_name("S")
      ->transform(duration_in_seconds());
}

class Filter {
 public:
  static Result<Filter> of(const FindOptions& options) {
    Filter filter(options);
    if (!options.type.empty()) {
      filter.type_ = record_type_named(options.type);
      if (!filter.type_) {
        return failure(ExitCode::kUsage, "there is no record type " + options.type +
                                             "; valid types are " + record_types_text());
      }
    }
    if (!options.session.empty()) {
      filter.session_ = parse_number(options.session);
      if (!filter.session_) {
        return failure(ExitCode::kUsage,
                       options.session + " is not a session id such as 0x100000002");
      }
    }
    return filter;
  }

  [[nodiscard]] bool needs_data() const { return !options_->contains.empty(); }

  [[nodiscard]] bool matches(const Znode& znode, int64_t now_ms) const {
    const FindOptions& wanted = *options_;
    const Stat& stat = znode.stat;
    if (!wanted.name.empty() && !matches_pattern(wanted.name, name_in(znode.path))) return false;
    if (type_ && record_type_of(znode.path) != type_) return false;
    if (wanted.ephemeral && stat.ephemeral_owner == 0) return false;
    if (session_ && stat.ephemeral_owner != *session_) return false;
    if (wanted.empty && (stat.data_length > 0 || stat.num_children > 0)) return false;
    if (stat.data_length <= wanted.larger_bytes) return false;
    if (wanted.changed_within_s >= 0 &&
        static_cast<double>(now_ms - stat.mtime_ms) > wanted.changed_within_s * 1000) {
      return false;
    }
    return !needs_data() ||
           value_text(znode.path, znode.data).find(wanted.contains) != std::string::npos;
  }

 private:
  explicit Filter(const FindOptions& options) : options_(&options) {}
  const FindOptions* options_;
  std::optional<RecordType> type_;
  std::optional<int64_t> session_;
};

Result<int> run_find(const Target& target, const FindOptions& options) {
  const auto filter = TRY(Filter::of(options));
  const auto znodes = TRY(target.znodes());
  Output& out = target.console();
  JsonArrayStream json(0);
  bool is_found = false;
  const auto print = [&](const Znode& znode, const WalkPosition&) -> Result<void> {
    if (!filter.matches(znode, znodes->now_ms())) return {};
    is_found = true;
    if (out.is_json()) {
      Json found = {{"path", znode.path}, {"stat", stat_json(znode.stat)}};
      add_ensemble(found, target.cell_ensemble());
      out.print_json_text(json.element(found));
    } else {
      out.print_data(escaped_field(znode.path) + "\n");
    }
    return {};
  };
  TRY(walk_subtree(*znodes, options.path, {.with_data = filter.needs_data()}, {.enter = print}));
  if (out.is_json()) out.print_json_text(json.end() + "\n");
  if (is_found) return kDone;
  const bool is_above_roots = is_below(kDefaultRoot, options.path) && !target.reads_past();
  const std::string cells = is_above_roots ? other_cells(target) : "";
  out.note("nothing in " + options.path + " matches" +
           (cells.empty() ? "" : "; these cells were not searched: " + cells));
  return kDone;
}

// ---- du ----------------------------------------------------------------------------------------

struct DuOptions {
  std::string path = "/";
  int depth = 1;
  size_t top = 0;
};

void declare_du(CLI::App& app, DuOptions& options) {
  add_path_or_key(app, options.path);
  app.add_option("-d,--depth", options.depth, "number of levels to list separately (default: 1)")
      ->type_name("N")
      ->check(CLI::Range(0, 1'000'000).description(""));
  app.add_option("--top", options.top, "show only the N largest subtrees")
      ->type_name("N")
      ->check(not_negative());
}

struct Usage {
  std::string path;  // without the path that du was given, which all lines share
  uint64_t bytes = 0;
  uint32_t znodes = 0;
  uint32_t ephemerals = 0;
};

bool is_larger(const Usage& a, const Usage& b) {
  return a.bytes != b.bytes ? a.bytes > b.bytes : a.path < b.path;
}

// Returns the lines to print, largest first. No other lines are kept during the walk.
Result<std::deque<Usage>> usage_of(Znodes& znodes, const DuOptions& options) {
  std::deque<Usage> lines;  // a heap with the smallest in front
  std::vector<Usage> open;  // the current znode and its ancestors
  const auto enter = [&](const Znode& znode, const WalkPosition&) -> Result<void> {
    open.push_back({"", static_cast<uint64_t>(znode.stat.data_length), 1,
                    znode.stat.ephemeral_owner != 0 ? 1U : 0U});
    return {};
  };
  const auto leave = [&](const std::string& path, int depth) -> Result<void> {
    Usage usage = std::move(open.back());
    open.pop_back();
    if (!open.empty()) {
      open.back().bytes += usage.bytes;
      open.back().znodes += usage.znodes;
      open.back().ephemerals += usage.ephemerals;
    }
    if (depth > options.depth) return {};
    usage.path = path.substr(options.path.size());
    lines.push_back(std::move(usage));
    std::push_heap(lines.begin(), lines.end(), is_larger);
    if (options.top > 0 && lines.size() > options.top) {
      std::pop_heap(lines.begin(), lines.end(), is_larger);
      lines.pop_back();
    }
    return {};
  };
  TRY(walk_subtree(znodes, options.path, {}, {enter, leave}));
  std::sort_heap(lines.begin(), lines.end(), is_larger);
  return lines;
}

using UsageColumns = std::array<std::string, 4>;

UsageColumns columns_of(const Usage& usage) {
  return {size_text(usage.bytes), std::to_string(usage.bytes), std::to_string(usage.znodes),
          std::to_string(usage.ephemerals)};
}

// Has the layout of a Table, which would need several hundred bytes for each line.
void print_usage_table(Output& out, const std::string& root, const std::deque<Usage>& lines) {
  const UsageColumns headings = {"SIZE", "BYTES", "ZNODES", "EPHEMERAL"};
  std::array<size_t, 4> widths{};
  const auto widen = [&](const UsageColumns& columns) {
    for (size_t i = 0; i < widths.size(); ++i) widths[i] = std::max(widths[i], columns[i].size());
  };
  const auto print = [&](const UsageColumns& columns, const std::string& path, Colour colour) {
    std::vector<Cell> cells;
    for (size_t i = 0; i < widths.size(); ++i) {
      cells.insert(cells.end(), {std::string(widths[i] - columns[i].size(), ' '),
                                 Cell(columns[i], colour), "  "});
    }
    cells.emplace_back(escaped_field(path), colour);
    out.print_coloured_line(cells);
  };
  widen(headings);
  for (const Usage& usage : lines) widen(columns_of(usage));
  print(headings, "PATH", Colour::kTitle);
  for (const Usage& usage : lines) print(columns_of(usage), root + usage.path, Colour::kNone);
}

Result<int> run_du(const Target& target, const DuOptions& options) {
  const auto znodes = TRY(target.znodes());
  const auto lines = TRY(usage_of(*znodes, options));
  Output& out = target.console();
  switch (out.format()) {
    case Format::kTable: print_usage_table(out, options.path, lines); break;
    case Format::kText:
      for (const Usage& usage : lines) {
        for (const std::string& column : columns_of(usage)) out.print_data(column + "\t");
        out.print_data(escaped_field(options.path + usage.path) + "\n");
      }
      break;
    case Format::kJson:
      JsonArrayStream json(0);
      for (const Usage& usage : lines) {
        out.print_json_text(json.element({{"path", options.path + usage.path},
                                          {"bytes", usage.bytes},
                                          {"znodes", usage.znodes},
                                          {"ephemerals", usage.ephemerals}}));
      }
      out.print_json_text(json.end() + "\n");
      break;
  }
  return kDone;
}

}  // namespace

std::vector<Command> search_commands() {
  return {
      {"find", group::kReading, "list the znodes that match all given conditions", "",
       "topoctl find /vitess --type Tablet --contains '\"keyspace\": \"commerce\"'\n"
       "topoctl find / --ephemeral\n"
       "topoctl find / --larger 100000\n"
       "topoctl find /vitess --name '*-0000000100' --changed-within 60",
       at_any_time(Reads::kSubtree, reading(declare_find, run_find, Leniency::kGaps)), kOnOnePath},
      {"du", group::kReading, "show the size of subtrees",
       "Counts znode data only. Names, ACLs and server overhead are not included.",
       "topoctl du /\n"
       "topoctl du --depth 10 --top 20 /vitess",
       at_any_time(Reads::kSubtree, reading(declare_du, run_du, Leniency::kGaps)), kOnOnePath},
  };
}

}  // namespace topod::ctl
