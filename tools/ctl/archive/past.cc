#include "tools/ctl/archive/past.h"

#include <utility>

#include "server/state/read.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/moments.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

Result<Past> read_past(Context& context, const PastOptions& options) {
  if (!options.from.empty()) {
    auto backup = TRY(open_backup(options.from));
    const TimePoint time = parse_time(backup.manifest.time).value_or(TimePoint());
    return Past{std::move(backup.tree), time.seconds * 1'000};
  }
  const HistoryPoint point = TRY(point_of_option("--at", options.at));
  const HistorySource source = TRY(open_history(context, options.data_dir));
  // A conversion of the whole result would leak an empty tree in tl::expected 1.0.
  Past past = TRY(replay_to(source, point));
  return past;
}

}  // namespace

void add_past_options(CLI::App& app, PastOptions& options) {
  // A script with an unset variable must not get the present instead of the past.
  const auto not_empty = [](const std::string& text) -> std::string {
    return text.empty() ? "the value is empty" : "";
  };
  auto* at = app.add_option("--at", options.at, "use the tree as of this time, age (5m) or zxid")
                 ->type_name("WHEN")
                 ->check(not_empty);
  app.add_option("--from", options.from, "use the tree in this backup")
      ->type_name(kFileType)
      ->check(not_empty)
      ->excludes(at);
  if (app.get_option_no_throw("--data-dir") != nullptr) return;
  app.add_option("--data-dir", options.data_dir,
                 "read the history in this data directory (default: the local server's)")
      ->type_name(kDirectoryType)
      ->needs(at);
}

Result<Past> load_past(Context& context, const PastOptions& options) {
  Past past = TRY(read_past(context, options));
  context.warn("as of " + point_text(past.time_ms, past.tree.state.applied));
  return past;
}

std::shared_ptr<Znodes> znodes_of(std::shared_ptr<const Past> past) {
  const auto answer = [past = std::move(past), watches = std::make_shared<state::Watches>()](
                          const client::Request& request) -> client::Result<client::Reply> {
    state::Reader reader;
    reader.skip_acl = true;
    client::Reply reply{past->tree.state.applied, {}};
    std::string events;
    const ErrorCode code = state::read(past->tree.state, *watches, reader, request.op, request.body,
                                       reply.body, events);
    if (code == ErrorCode::kOk) return reply;
    return tl::unexpected(client::Error{.code = code, .op = request.op, .path = request.path});
  };
  return std::make_shared<Znodes>(answer);
}

Result<std::shared_ptr<Znodes>> znodes_at(Context& context, const PastOptions& options) {
  if (options.is_set()) {
    Past past = TRY(load_past(context, options));
    return znodes_of(std::make_shared<Past>(std::move(past)));
  }
  Znodes* const present = TRY(context.znodes());
  return std::shared_ptr<Znodes>(present, [](Znodes*) {});  // the context owns it
}

}  // namespace topod::ctl
