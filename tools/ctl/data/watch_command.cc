// The command that looks on: watch.
#include <algorithm>
#include <chrono>
#include <optional>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/child_process.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/interruption.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

// ---- watch -------------------------------------------------------------------------------------

struct WatchOptions {
  std::string path;
  bool recursive = false;
  int64_t count = 0;
  double timeout_s = 0;
};

void declare_watch(CLI::App& app, WatchOptions& options) {
  add_path(app, options.path)->required();
  app.add_flag("-r,--recursive", options.recursive, "also watch all descendants");
  app.add_option("-n,--count", options.count, "exit after this many changes (default: no limit)")
      ->type_name("N")
      ->check(not_negative());
  app.add_option("--timeout", options.timeout_s, "exit after this many seconds (default: no limit)")
      ->type_name("S")
      ->transform(duration_in_seconds(0, 1e9));
}

const char* verb_of(EventType type) {
  switch (type) {
    case EventType::kNodeCreated: return "created";
    case EventType::kNodeDeleted: return "deleted";
    case EventType::kNodeDataChanged: return "changed";
    case EventType::kNodeChildrenChanged: return "children";
    default: break;
  }
  return "lost";
}

Colour colour_of(EventType type) {
  switch (type) {
    case EventType::kNodeCreated: return Colour::kGood;
    case EventType::kNodeDeleted: return Colour::kBad;
    default: return Colour::kWarning;
  }
}

// One change, with what the znode holds now: several changes may be shown with the last value.
Result<void> show_change(const Target& target, Znodes& znodes, const client::WatchNews& news) {
  const bool has_value =
      news.type == EventType::kNodeCreated || news.type == EventType::kNodeDataChanged;
  std::optional<Node> node;
  if (has_value) node = TRY(znodes.get_if_there(news.path));
  const int64_t at_ms = wall_ms();
  Output& out = target.console();
  if (out.is_json()) {
    Json json;
    json["time"] = time_text_ms(at_ms);
    json["event"] = verb_of(news.type);
    json["path"] = news.path;
    if (news.zxid.value() > 0) json["zxid"] = hex_number(news.zxid.value());
    add_ensemble(json, target.cell_ensemble());
    if (node) {
      add_value(json, news.path, node->data, true);
      json["version"] = node->stat.version;
    }
    out.print_json_line(json);
  } else if (out.format() == Format::kText) {
    out.print_data(time_text_ms(at_ms) + "\t" + verb_of(news.type) + "\t" +
                   escaped_field(news.path) + "\t" +
                   (node ? value_line(news.path, node->data, 1'000) : "") + "\n");
  } else {
    const std::string version = node ? "  version " + std::to_string(node->stat.version) : "";
    out.print_coloured_line({time_text_ms(at_ms) + "  ",
                             Cell(verb_of(news.type), colour_of(news.type)),
                             "  " + news.path + version});
    if (node) out.print_data(escaped_lines(value_text(news.path, node->data)));
  }
  out.flush();
  return {};
}

void show_interruption(const Target& target, const std::string& path, Zxid since) {
  Output& out = target.console();
  const std::string at = time_text_ms(wall_ms());
  if (out.is_json()) {
    Json json;
    json["time"] = at;
    json["event"] = "interrupted";
    json["path"] = path;
    json["since"] = hex_number(since.value());
    add_ensemble(json, target.cell_ensemble());
    out.print_json_line(json);
  } else if (out.format() == Format::kText) {
    out.print_data(at + "\tinterrupted\t" + escaped_field(path) + "\t\n");
  } else {
    out.print_coloured_line({at + "  ", Cell("interrupted", Colour::kBad),
                             "  " + path +
                                 "  the connection was lost for a while: znodes changed since " +
                                 hex_number(since.value()) + zxid_suffix(target.cell_ensemble()) +
                                 " follow, but deletions were missed"});
  }
  out.flush();
}

// What has changed since then, as far as it still shows. The number of changes.
Result<int64_t> show_missed(const Target& target, Znodes& znodes, const WatchOptions& options,
                            Zxid since) {
  const auto all = znodes.walk(options.path, {.depth = options.recursive ? 1'000'000 : 0});
  if (!all && all.error().code == ExitCode::kNotFound) return 0;
  if (!all) return tl::unexpected(all.error());
  int64_t shown = 0;
  for (const Znode& znode : *all) {
    const Zxid changed(znode.stat.mzxid);
    const bool is_new = Zxid(znode.stat.czxid) > since;
    if (changed <= since) continue;
    const EventType type = is_new ? EventType::kNodeCreated : EventType::kNodeDataChanged;
    TRY(show_change(target, znodes, {type, znode.path, changed}));
    ++shown;
  }
  return shown;
}

Result<int> run_watch(const Target& target, const WatchOptions& options) {
  const auto znodes = TRY(target.znodes());
  client::Client& client = znodes->client();
  const HeldSignals signals;
  const auto interruption = Interruption::observe(client);
  TRY(client.add_watch(options.path, options.recursive));
  if (target.console().format() == Format::kTable) {
    target.console().print_coloured_line({Cell("watching " + options.path, Colour::kDim)});
    target.console().flush();
  }
  const int64_t end_ms = options.timeout_s > 0 ? client::monotonic_ms() +
                                                     static_cast<int64_t>(options.timeout_s * 1000)
                                               : INT64_MAX;
  int64_t shown = 0;
  while (options.count == 0 || shown < options.count) {
    const int64_t left_ms = end_ms - client::monotonic_ms();
    if (left_ms <= 0 && options.count == 0) return kDone;
    if (left_ms <= 0) {
      return failure(ExitCode::kFailed, options.path + ": " + std::to_string(shown) + " of " +
                                            std::to_string(options.count) +
                                            " changes arrived before the timeout");
    }
    if (const auto interrupted = signals.exit_code()) return *interrupted;
    constexpr int64_t kLookMs = 100;
    const auto news = client.next_news(std::chrono::milliseconds(std::min(left_ms, kLookMs)));
    if (!news && is_final(client.state())) {
      return failure(ExitCode::kUnreachable,
                     "the session has expired or was closed, so changes may have been missed");
    }
    if (const auto since = interruption->over()) {
      interruption->forget();
      show_interruption(target, options.path, *since);
      shown += TRY(show_missed(target, *znodes, options, *since));
    }
    if (!news) continue;
    TRY(show_change(target, *znodes, *news));
    ++shown;
  }
  return kDone;
}

}  // namespace

std::vector<Command> watch_commands() {
  return {
      {"watch", group::kReading, "print the changes of a znode as they happen",
       "Runs until Ctrl-C. Each change is shown with the value that the znode has when topoctl\n"
       "reads it, so rapid changes may all show the last value. If the server fails, topoctl\n"
       "connects to another one, prints \"interrupted\", and shows the znodes that changed in the\n"
       "meantime and still exist. With -n, the exit code is 1 if fewer changes arrived within\n"
       "--timeout.",
       "topoctl watch /vitess/zone1/SrvVSchema\n"
       "topoctl watch -r /vitess/global -o json\n"
       "topoctl watch -n 1 /vitess/global/keyspaces/commerce/shards/0/Shard && echo changed",
       with_options(declare_watch, run_watch), kOnOnePath},
  };
}

}  // namespace topod::ctl
