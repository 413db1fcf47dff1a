#include "tools/ctl/archive/past.h"

#include <algorithm>
#include <map>
#include <utility>

#include "server/state/read/read.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/archive/free_memory.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/gateway.h"

namespace topod::ctl {

namespace {

Result<Past> read_backup(const std::string& file) {
  // A pipe cannot be read twice, and `open_backup` explains any other failure.
  if (!is_pipe(file)) {
    const auto meta = storage::read_base_checkpoint(storage::posix_file_system(), file);
    if (meta) TRY(MemoryGuard("Use a machine with more memory")(tree_bytes(*meta)));
  }
  auto backup = TRY(open_backup(file));
  const TimePoint time = parse_time(backup.manifest.time).value_or(TimePoint());
  return Past{std::move(backup.tree), time.seconds * 1'000};
}

Result<Past> read_history(const Target& target, const std::string& data_dir, HistoryPoint point,
                          const PastScope& scope) {
  const HistorySource source = TRY(open_history(target, data_dir, {point}));
  // The history reaches the end of the download, which may have taken long.
  if (point.now_ms) point.now_ms = wall_ms();
  auto past = replay_to(source, point, scope);
  if (past) return std::move(*past);
  Failure why = past.error();
  if (source.downloaded) why.what = source.data_dir + ": " + why.what;
  return tl::unexpected(why);
}

std::string as_of(const Past& past) {
  const ClusterIdentity ensemble = ClusterIdentity::of(past.tree.state);
  return "as of " + point_text(past.time_ms, past.tree.state.applied) +
         (ensemble.empty() ? "" : ", in " + ensemble.full_name());
}

// The past trees of one command, each loaded when it is first read. The first is that of the
// ensemble which the command line selects. A zxid refers to that one, and gives the time for all.
class PastEnsembles {
 public:
  PastEnsembles(const Target& target, PastOptions options, PastScope scope, Reads reads)
      : target_(target.in_past(
            [this](const auto& cell, const auto& addresses) { return of(cell, addresses); })),
        options_(std::move(options)),
        scope_(std::move(scope)),
        reads_(reads) {}

  // Its sessions are the past trees.
  [[nodiscard]] const Target& target() const { return target_; }

  Result<Znodes*> of(const std::string& cell, const std::string& addresses) {
    if (trees_.empty()) TRY(load_selected());
    if (!by_cell_.contains(cell)) {
      Znodes* const znodes =
          TRY(options_.is_offline() ? find_in_files(cell) : download(cell, addresses));
      by_cell_[cell] = znodes;
    }
    if (reads_ == Reads::kTopology && !cell.empty()) TRY(check_not_moved(cell));
    return by_cell_[cell];
  }

 private:
  struct Tree {
    std::shared_ptr<const Past> past;
    std::shared_ptr<Znodes> znodes;
    std::string ensemble;  // its id, once that is needed
  };

  Znodes* add(Past past, const std::string& whose) {
    target_.console().warn(whose + as_of(past));
    if (point_.is_time() && options_.from.empty()) past.time_ms = point_.time_ms;
    const auto shared = std::make_shared<Past>(std::move(past));
    return trees_.emplace_back(Tree{shared, znodes_of(shared), {}}).znodes.get();
  }

  Result<void> load_selected() {
    selected_ = target_.cell();
    for (const std::string& file : options_.from) {
      Past past = TRY(read_backup(file));
      add(std::move(past), options_.from.size() > 1 ? file + ": " : "");
    }
    if (options_.from.empty()) {
      point_ = TRY(point_of_option(target_, options_.data_dir, "--at", options_.at));
      if (selects_deleted_cell()) selected_.clear();
      const Target present = target_.of_cell(selected_);
      Past past = TRY(read_history(present, options_.data_dir, point_, scope_));
      add(std::move(past), "");
      if (!point_.is_time()) point_ = {.time_ms = trees_.front().past->time_ms};
    }
    if (reads_ == Reads::kTopology && options_.is_offline()) return {};
    if (options_.is_offline() && !selected_.empty()) TRY(check_holds_cell());
    by_cell_[selected_] = trees_.front().znodes.get();
    return {};
  }

  // Whether --cell names a deleted cell. Only the global ensemble's history has its addresses.
  bool selects_deleted_cell() {
    if (selected_.empty() || reads_ != Reads::kTopology || options_.is_offline() ||
        !point_.is_time()) {
      return false;
    }
    const auto listed = target_.of_cell(selected_).addresses();
    return !listed && listed.error().code == ExitCode::kNotFound;
  }

  // A backup or a data directory has one ensemble, so --cell cannot select another.
  Result<void> check_holds_cell() {
    const ClusterIdentity held = ClusterIdentity::of(trees_.front().past->tree.state);
    const auto node = trees_.front().znodes->get(std::string(kRegistryPath));
    const std::string serving =
        held.is_cell() ? selected_ : parse_registry(node ? node->bytes() : "")[selected_].cluster;
    // Only the global ensemble records which cells share an ensemble. The usual root is a sign.
    const bool has_its_root =
        held.is_cell() && trees_.front().znodes->is_there("/vitess/" + selected_).value_or(false);
    if (serving.empty() || serving == held.name || has_its_root) return {};
    return failure(ExitCode::kConflict,
                   (options_.from.empty() ? options_.data_dir : options_.from.front()) +
                       " holds the data of " + held.full_name() + ", but --cell names " +
                       selected_ + ". Give that cell's backup or directory, or remove --cell");
  }

  // A cell is read at its present addresses, whose ensemble may not have served the cell then.
  Result<void> check_not_moved(const std::string& cell) {
    const RegisteredCell then = past_registry()[cell];
    const ClusterIdentity held = read_identity(*by_cell_[cell]).value_or(ClusterIdentity());
    if (then.cluster.empty() || held.empty() || then.cluster == held.name) return {};
    return failure(ExitCode::kConflict, "cell " + cell + " has moved to " + held.full_name() +
                                            " since that time. Read its znodes with --servers " +
                                            then.servers +
                                            ", or give a backup of its old ensemble with --from");
  }

  Registry past_registry() {
    const auto node = target_.global().and_then(
        [](Znodes* global) { return global->get(std::string(kRegistryPath)); });
    return parse_registry(node ? node->bytes() : "");
  }

  // In a deployment, the registry says which ensemble serves a cell. Elsewhere its root does.
  Result<Znodes*> find_in_files(const std::string& cell) {
    const std::string root =
        cell.empty() ? TRY(target_.root()) : TRY(target_.cell_address(cell)).root.value_or("/");
    const std::string ensemble = cell.empty() ? "" : past_registry()[cell].cluster;
    for (const Tree& tree : trees_) {
      const state::State& state = tree.past->tree.state;
      const bool is_it = ensemble.empty() ? state.tree.find(without_slash(root)) != state::kNoNode
                                          : ClusterIdentity::of(state).name == ensemble;
      if (is_it) return tree.znodes.get();
    }
    const ClusterIdentity first = ClusterIdentity::of(trees_.front().past->tree.state);
    if (cell.empty() && first.is_cell()) {
      return failure(ExitCode::kNotFound, first.full_name() +
                                              " has no global topology: add the backup of the "
                                              "global ensemble with another --from");
    }
    if (cell.empty()) return trees_.front().znodes.get();
    return failure(ExitCode::kNotFound,
                   options_.from.empty()
                       ? "this data directory does not hold the cell: remove --data-dir"
                       : "no given backup holds the cell: add its backup with another --from");
  }

  // Empty if the servers do not report their id.
  static std::string ensemble_id(const Target& present) {
    const auto znodes = present.znodes();
    return znodes ? cluster_id_of(**znodes, present.timeout_ms()) : "";
  }

  // A cell that has been deleted since is asked at its past addresses.
  Result<Znodes*> download(const std::string& cell, std::string addresses) {
    const Target now = target_.of_cell(cell);
    const auto listed = now.addresses();
    if (!listed && addresses.empty()) {
      if (cell.empty() || !by_cell_.contains("")) return tl::unexpected(listed.error());
      addresses = TRY(target_.cell_address(cell)).servers;
    }
    const Target present =
        now.of_cell(cell, listed ? *listed : direct_servers(past_registry(), cell, addresses));
    TRY(present.znodes());
    if (trees_.front().ensemble.empty()) {
      const Target selected = now.of_cell(selected_);
      trees_.front().ensemble = ensemble_id(selected);
    }
    const std::string id = ensemble_id(present);
    const auto same = std::ranges::find(trees_, id, &Tree::ensemble);
    if (!id.empty() && same != trees_.end()) return same->znodes.get();
    Past past = TRY(read_history(present, "", point_, scope_));
    Znodes* const znodes = add(std::move(past), cell.empty() ? "global: " : "cell " + cell + ": ");
    trees_.back().ensemble = id;
    return znodes;
  }

  const Target target_;
  const PastOptions options_;
  const PastScope scope_;
  const Reads reads_;
  std::string selected_;  // the cell whose history is read first; "" is the global ensemble
  HistoryPoint point_;
  std::vector<Tree> trees_;
  std::map<std::string, Znodes*> by_cell_;  // "" is the global ensemble
};

}  // namespace

void add_past_options(CLI::App& app, PastOptions& options) {
  // A script with an unset variable must not get the present instead of the past.
  const auto not_empty = [](const std::string& text) -> std::string {
    return text.empty() ? "the value is empty" : "";
  };
  auto* at =
      app.add_option("--at", options.at, "use the tree as of this time, age (5m), zxid or revision")
          ->type_name("WHEN")
          ->check(not_empty);
  app.add_option("--from", options.from, "use the tree in this backup")
      ->type_name(kFileType)
      ->check(not_empty)
      ->expected(1)
      ->allow_extra_args(false)
      ->excludes(at);
  if (app.get_option_no_throw("--data-dir") != nullptr) return;
  app.add_option("--data-dir", options.data_dir,
                 "read the history in this data directory (default: ask the servers)")
      ->type_name(kDirectoryType)
      ->needs(at);
}

Result<Past> load_past(const Target& given, const PastOptions& options, const PastScope& scope) {
  HistoryPoint point;
  const Target target = TRY(route_history(given, options.is_offline())).target;
  if (options.from.empty())
    point = TRY(point_of_option(target, options.data_dir, "--at", options.at));
  Past past = TRY(options.from.empty() ? read_history(target, options.data_dir, point, scope)
                                       : read_backup(options.from.front()));
  target.console().warn(as_of(past));
  return past;
}

std::shared_ptr<Znodes> znodes_of(std::shared_ptr<const Past> past) {
  const int64_t time_ms = past->time_ms;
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
  return std::make_shared<Znodes>(answer, time_ms);
}

std::function<Run(CLI::App&)> at_any_time(Reads reads, std::function<Run(CLI::App&)> configure) {
  return [reads, configure = std::move(configure)](CLI::App& app) -> Run {
    const auto options = std::make_shared<PastOptions>();
    const Run run = configure(app);
    add_past_options(app, *options);
    if (reads == Reads::kTopology) {
      app.get_option("--from")
          ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
          ->description("use the tree in this backup; repeat it for cells on other ensembles");
    }
    return [reads, options, run, &app](const Target& target) -> Result<int> {
      if (!options->is_set()) return run(target);
      const Target reader =
          target.with_connections(target.connections().without_sessions(Leniency::kStaleData));
      const Target present = TRY(route_history(reader, options->is_offline())).target;
      PastScope scope;
      if (reads != Reads::kTopology && app.count("path") > 0) {
        scope.path = app.get_option("path")->results().front();
      }
      if (reads == Reads::kZnode) scope.depth = 0;
      if (reads == Reads::kChildren) scope.depth = 1;
      PastEnsembles trees(present, *options, scope, reads);
      return run(trees.target());
    };
  };
}

}  // namespace topod::ctl
