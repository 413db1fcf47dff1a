#include "server/recovery/startup.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "proto/base/mutants.h"
#include "server/recovery/log_place.h"
#include "server/recovery/lost_data.h"
#include "server/recovery/open_directory.h"
#include "server/recovery/rewind_in_place.h"
#include "server/recovery/salvage.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"
#include "storage/wal/log_reader.h"
#include "storage/wal/log_repair.h"
#include "storage/wal/log_segment.h"

namespace topod::recovery {

namespace {

using storage::LogDamage;
using storage::LogPosition;

// For operators; a member that recovers from its peers does without it.
constexpr const char* kAdviceForLog =
    "To continue without the corrupt part, start once with --discard-damaged; the corrupt files "
    "are kept";
constexpr const char* kAdviceForTree =
    "Restore a backup, or start once with --discard-damaged, which recovers the readable znodes "
    "and what the log still holds; the corrupt files are kept";

// `stored`: up to where the stored tree holds everything.
tl::unexpected<Error> damaged_log(const LogDamage& damage, Zxid stored = Zxid()) {
  return damaged(damage.describe(stored), kAdviceForLog);
}

tl::unexpected<Error> log_failure(const storage::LogOpenError& error) {
  if (const auto* damage = std::get_if<LogDamage>(&error)) return damaged_log(*damage);
  return tl::unexpected(std::get<Error>(error));
}

// The WAL that is kept for peers outside bursts of writes, unless logRetainBytes is set.
constexpr size_t kLogRestBytes = size_t{32} * 1024 * 1024;

storage::LogOptions log_options_of(const config::Config& config, const StartOptions& start) {
  storage::LogOptions options{.retain_bytes = config.log_retain_bytes};
  // A released topod, after a downgrade, cannot enlarge a segment for a long record.
  if (static_cast<size_t>(config.max_frame_bytes) > options.segment_bytes / 4) {
    options.segment_bytes = limits::kSegmentBytes;
  }
  if (start.segment_bytes > 0) options.segment_bytes = start.segment_bytes;
  if (!config.values.contains("logRetainBytes")) options.rest_bytes = kLogRestBytes;
  return options;
}

// One start: the directory, the tree, the log behind it.
class Opening {
 public:
  Opening(const config::Config& config, const StartOptions& options, system::Entropy& entropy,
          storage::DataDir dir)
      : config_(config),
        options_(options),
        entropy_(entropy),
        data_(std::move(dir)),
        log_options_(log_options_of(config, options)) {
    data_.feature_level = options.feature_level;
    data_.log_files = options.log_files;
    data_.log_dir = log_folder(config);
    data_.log_identity = {data_.identity.instance, data_.identity.server};
  }

  Result<> run();
  OpenedData take() { return std::move(data_); }
  storage::DataDir take_directory() { return std::move(data_.dir); }

 private:
  Result<> find_tree();
  Result<> use_tree(StoredTree tree);
  Result<> check_tree(const storage::CheckpointMeta& meta) const;
  Result<> check_log() const;
  Result<> rewind_after_loss();
  Result<> open_behind_tree();
  Result<> open_without_tree();
  Result<> open_behind_rest(Salvaged rest);
  Result<std::optional<LogDamage>> damage_without_tree();
  Result<> refuse_without_tree(const std::optional<LogDamage>& damage) const;
  Result<std::optional<Salvaged>> salvage() const;
  Result<> set_aside_tree();
  Result<> create_tree();
  Result<> open_store();
  Result<std::optional<LogPosition>> cut_log(const LogDamage& damage,
                                             const std::optional<storage::LogBase>& base);
  Result<> repair_log(const LogDamage& damage);
  Result<> move_checkpoint(std::optional<LogPosition> position);
  Result<std::optional<LogPosition>> where_a_repair_ended() const;
  Result<> keep_diverged_trees() const;
  void take_log(std::unique_ptr<storage::Log> log);
  [[nodiscard]] std::string digest_text() const {
    return system::hex(static_cast<int64_t>(data_.state->digest.low()));
  }
  [[nodiscard]] auto try_open_log() const {
    return storage::Log::open(*data_.log_files, data_.log_dir, data_.log_identity, log_options_,
                              data_.replay_from);
  }
  [[nodiscard]] storage::Store::Options store_options() const {
    return {.map_bytes = config_.map_bytes, .extend_bytes = config_.tree_extend_bytes};
  }

  const config::Config& config_;
  const StartOptions& options_;
  system::Entropy& entropy_;
  OpenedData data_;
  storage::LogOptions log_options_;
  bool tree_exists_ = false;
  std::string tree_damage_;  // empty: it is whole, if it exists
};

Result<> Opening::run() {
  const bool discards = options_.discard_damaged;
  TRY(take_log_folder(data_.dir, *data_.log_files, data_.log_dir, discards));
  TRY(find_tree());
  if (discards && !data_.dir.was_created()) {
    const bool has_log = TRY(holds_log(*data_.log_files, data_.log_dir));
    if (!has_log) TRY(schedule_rewind(data_.dir));
  }
  const bool whole = tree_exists_ && tree_damage_.empty();
  TRY(whole ? open_behind_tree() : open_without_tree());
  TRY(storage::finish_repair(*data_.log));
  if (!data_.promises.founding.ParseFromString(data_.log->contents().founding())) {
    return damaged(data_.log_dir + ": the FOUNDING record cannot be decoded");
  }
  const auto& voters = data_.promises.founding.voters();
  data_.is_alone =
      !has_other_voters(config_) && !data_.identity.replaces_lost &&
      std::all_of(voters.begin(), voters.end(), [&](const entry::Founding::Voter& voter) {
        return voter.server() == config_.server_id.value();
      });
  TRY(check_log());
  TRY(rewind_after_loss());
  TRY(data_.dir.mend_identity());
  TRY(storage::name_owner(*data_.log_files, data_.log_dir, data_.identity));
  return data_.dir.note_log_path(data_.log_dir);
}

Result<> Opening::check_tree(const storage::CheckpointMeta& meta) const {
  if (meta.server == data_.identity.server) return {};
  return failure(data_.dir.tree_path(data_.generation) + " holds the data of server " +
                 std::to_string(meta.server.value()) + ", this is server " +
                 std::to_string(data_.identity.server.value()));
}

// Whether log and tree belong together, as far as the log can tell.
Result<> Opening::check_log() const {
  const storage::LogScan& scan = data_.log->recovered();
  const auto& installed = scan.contents.snapshot();
  if (installed && installed->generation > data_.generation) {
    return damaged("the transaction log continues from " +
                   data_.dir.tree_path(installed->generation) + ", which is missing");
  }
  if (scan.batches == 0 && data_.state->applied > Zxid() && has_other_voters(config_)) {
    return damaged("the transaction log is missing from " + data_.log_dir +
                   ", and with it this server's votes and acknowledgements");
  }
  return {};
}

Result<> Opening::rewind_after_loss() {
  const bool is_rewound = TRY(rewind_if_scheduled(config_, store_options(), data_));
  if (!is_rewound) return {};
  data_.log.reset();
  auto log = try_open_log();
  if (!log) return log_failure(log.error());
  take_log(std::move(*log));
  return {};
}

// ---- which tree --------------------------------------------------------------------------------

Result<> Opening::find_tree() {
  const auto current = TRY(current_generation(data_.dir, *data_.log_files, data_.log_dir));
  tree_exists_ = current.has_value();
  if (!tree_exists_) return {};
  data_.generation = *current;
  auto tree = load_stored_tree(data_.dir.tree_path(data_.generation), options_.feature_level);
  if (!tree) {
    if (tree.error().kind != Error::kDamaged) return tl::unexpected(tree.error());
    tree_damage_ = tree.error().what;
    return {};
  }
  return use_tree(std::move(*tree));
}

Result<> Opening::use_tree(StoredTree tree) {
  data_.state = std::move(tree.state);
  const storage::CheckpointMeta& meta = tree.meta;
  TRY(check_tree(meta));
  data_.promises.accepted_epoch = meta.accepted_epoch;
  data_.promises.current_epoch = meta.current_epoch;
  if (meta.log_segment > 0) data_.replay_from = {meta.log_segment, meta.log_offset_bytes};
  return {};
}

// ---- with a whole tree: the log must go on where it ends -------------------------------------

Result<> Opening::open_behind_tree() {
  auto log = try_open_log();
  if (!log) {
    const auto* damage = std::get_if<LogDamage>(&log.error());
    if (damage == nullptr) return log_failure(log.error());
    const auto repaired = TRY(where_a_repair_ended());
    if (!repaired && !options_.discard_damaged) return damaged_log(*damage, data_.state->applied);
    TRY(open_store());
    TRY(repaired ? move_checkpoint(repaired) : repair_log(*damage));
    log = try_open_log();
    if (!log) return log_failure(log.error());
  }
  TRY(open_store());
  take_log(std::move(*log));
  TRY(keep_diverged_trees());
  return data_.dir.keep_only_generation(data_.generation);
}

// A crash may have come between the installation of a snapshot and this.
Result<> Opening::keep_diverged_trees() const {
  const std::optional<storage::InstalledSnapshot>& installed = data_.log->contents().snapshot();
  if (!installed || !installed->replaces_diverged) return {};
  const auto generations = TRY(data_.dir.generations());
  for (const uint64_t generation : generations) {
    if (generation >= data_.generation) break;
    TRY(put_aside_diverged_tree(data_.dir.path(), generation));
  }
  return {};
}

Result<> Opening::open_store() {
  if (data_.store) return {};
  data_.store = TRY(storage::Store::open(data_.dir.tree_path(data_.generation), store_options()));
  return {};
}

// Cuts the log before the damage. If the tree is ahead of what remains, it goes on from the tree.
Result<> Opening::repair_log(const LogDamage& damage) {
  std::optional<storage::LogBase> base;
  if (data_.replay_from) {
    base = storage::LogBase{.zxid = data_.state->applied,
                            .generation = data_.generation,
                            .digest = digest_text(),
                            .position = *data_.replay_from};
  }
  const auto from = TRY(cut_log(damage, base));
  return from == data_.replay_from ? Result<>() : move_checkpoint(from);
}

// After a crash between the repair of the log and `move_checkpoint`, the log itself says that it
// goes on from exactly this tree.
Result<std::optional<LogPosition>> Opening::where_a_repair_ended() const {
  const auto scan =
      TRY(storage::scan_log(*data_.log_files, data_.log_dir, data_.log_identity, std::nullopt));
  const std::optional<storage::InstalledSnapshot>& base = scan.contents.snapshot();
  if (scan.damage || !base || base->zxid != data_.state->applied ||
      base->generation != data_.generation || base->digest != digest_text()) {
    return std::nullopt;
  }
  return base->place.batch;
}

Result<> Opening::move_checkpoint(std::optional<LogPosition> position) {
  data_.replay_from = position;
  const auto meta = checkpoint_meta(*data_.state, data_.promises, data_.identity,
                                    position.value_or(LogPosition{}));
  return data_.store->commit({}, meta);
}

// ---- without one: the log must begin with the first entry ever ---------------------------------

Result<> Opening::open_without_tree() {
  const auto damage = TRY(damage_without_tree());
  if (damage && tree_exists_ && !has_other_voters(config_)) {
    auto rest = TRY(salvage());
    if (rest) return open_behind_rest(std::move(*rest));
  }
  TRY(refuse_without_tree(damage));
  // The log first: while the damaged tree is there, a start without --discard-damaged is refused.
  if (damage) TRY(cut_log(*damage, std::nullopt));
  if (tree_exists_) TRY(set_aside_tree());
  TRY(data_.dir.keep_only_generation(std::nullopt));
  auto log = try_open_log();
  if (!log) return log_failure(log.error());
  take_log(std::move(*log));
  return create_tree();
}

// Nothing: the pages are so damaged that no row can be found.
Result<std::optional<Salvaged>> Opening::salvage() const {
  auto rest = salvage_stored_tree(data_.dir.tree_path(data_.generation));
  if (rest) return std::optional(std::move(*rest));
  if (rest.error().kind != Error::kDamaged) return tl::unexpected(rest.error());
  return std::optional<Salvaged>();
}

// The log goes on from what is left of the tree, as it would from all of it.
Result<> Opening::open_behind_rest(Salvaged rest) {
  if (!options_.discard_damaged) {
    return damaged(tree_damage_ + ". " + rest.describe(), kAdviceForTree);
  }
  TRY(use_tree(std::move(rest.tree)));
  TRY(schedule_rewind(data_.dir));
  const LogPosition position = data_.replay_from.value_or(LogPosition{});
  auto replaced = TRY(replace_damaged_tree(
      data_.dir.path(), data_.generation, store_options(), whole_checkpoint(*data_.state),
      checkpoint_meta(*data_.state, data_.promises, data_.identity, position)));
  data_.store = std::move(replaced.store);
  system::log(system::Event::kDamage, system::LogLevel::kWarn, "start",
              "--discard-damaged: continuing with the readable part of the corrupt database",
              {{"why", tree_damage_}, {"kept", replaced.kept}});
  rest.log_losses();
  return open_behind_tree();
}

// Checks the log when all of it is needed: without the tree before it, a log whose beginning is
// gone is useless.
Result<std::optional<LogDamage>> Opening::damage_without_tree() {
  storage::FileSystem& files = *data_.log_files;
  const auto exists = TRY(files.exists(data_.log_dir));
  if (!exists) return std::nullopt;
  auto scan = TRY(storage::scan_log(files, data_.log_dir, data_.log_identity, std::nullopt));
  if (scan.batches == 0) return std::move(scan.damage);
  storage::LogReader reader(files, data_.log_dir, data_.log_identity, scan, scan.begin);
  const auto first = TRY(reader.next());
  const storage::LogContents& contents = scan.contents;
  const bool reaches_back = first != nullptr ? first->number == 0 : contents.last_zxid() == Zxid();
  if (reaches_back) return std::move(scan.damage);
  LogDamage headless = scan.damage.value_or(LogDamage{});
  headless.begin = headless.position = scan.begin;
  headless.reason = "it does not reach back to an empty tree";
  headless.last_good_zxid = Zxid();
  headless.batches_behind += scan.batches;
  if (first != nullptr) headless.first_zxid_behind = first->zxid;
  headless.last_zxid_behind = std::max(headless.last_zxid_behind, contents.last_zxid());
  headless.accepted_epoch_behind =
      std::max(headless.accepted_epoch_behind, contents.accepted_epoch());
  headless.current_epoch_behind = std::max(headless.current_epoch_behind, contents.current_epoch());
  return headless;
}

Result<> Opening::refuse_without_tree(const std::optional<LogDamage>& damage) const {
  if (options_.discard_damaged || (!tree_exists_ && !damage)) return {};
  std::string what = tree_exists_
                         ? tree_damage_ + "."
                         : "the on-disk database is missing from " + data_.dir.path() + ".";
  if (damage) {
    if (tree_exists_) what += " None of its znodes can be read, all would be lost.";
    what += " Without it the whole log is needed, but " + damage->describe();
  } else {
    what +=
        " The transaction log reaches back to an empty tree, so the database can be rebuilt from "
        "it.";
  }
  return damaged(what, kAdviceForTree);
}

Result<> Opening::set_aside_tree() {
  const auto aside = TRY(data_.dir.set_aside("tree." + std::to_string(data_.generation)));
  system::log(system::Event::kDamage, system::LogLevel::kWarn, "start",
              "--discard-damaged: continuing without the corrupt database",
              {{"why", tree_damage_}, {"kept", aside}});
  return {};
}

Result<> Opening::create_tree() {
  data_.state = state::State::initial();
  data_.store =
      TRY(create_stored_tree(data_.dir.tree_path(data_.generation), store_options(), *data_.state,
                             checkpoint_meta(*data_.state, data_.promises, data_.identity, {})));
  data_.created = true;
  return {};
}

// ---- with or without ---------------------------------------------------------------------------

Result<std::optional<LogPosition>> Opening::cut_log(const LogDamage& damage,
                                                    const std::optional<storage::LogBase>& base) {
  storage::FileSystem& files = *data_.log_files;
  TRY(schedule_rewind(data_.dir));
  const std::string parent = config_.log_dir.empty() ? data_.dir.path() : config_.log_dir;
  const auto aside = TRY(storage::make_damaged_folder(files, parent));
  const std::string founding =
      options_.feature_level >= state::kConfigurationLevel
          ? founding_alone(data_.identity, EnsembleId(entropy_.number())).SerializeAsString()
          : std::string();
  const auto from = storage::set_aside_damaged(files, data_.log_dir, aside, data_.log_identity,
                                               log_options_, damage, base, founding);
  if (!from) return log_failure(from.error());
  system::log(system::Event::kDamage, system::LogLevel::kWarn, "start",
              "--discard-damaged: continuing without the corrupt part of the transaction log",
              {{"why", damage.describe()}, {"kept", aside}});
  return *from;
}

void Opening::take_log(std::unique_ptr<storage::Log> log) {
  data_.log = std::move(log);
  const storage::LogContents& contents = data_.log->contents();
  zab::Promises& promises = data_.promises;
  promises.accepted_epoch = std::max(promises.accepted_epoch, contents.accepted_epoch());
  promises.current_epoch = std::max(promises.current_epoch, contents.current_epoch());
  if (MUTANT(AcceptedEpochForgotten)) promises.accepted_epoch = promises.current_epoch;
  if (MUTANT(CurrentEpochForgotten)) promises.current_epoch = Epoch{};
}

}  // namespace

Result<OpenedData> open_data(const config::Config& config, const StartOptions& options,
                             system::Entropy& entropy) {
  const int64_t began_ms = system::monotonic_ms();
  auto dir = TRY(open_directory(config, options, entropy));
  bool is_replaceable = has_other_voters(config) || waits_for_others(dir);
  storage::FileSystem& log_files = *options.log_files;
  TRY(check_log_place(config, log_files, dir, options.discard_damaged));
  const auto lost_log = TRY(has_lost_log(config, log_files, dir, options.discard_damaged));
  const bool members_may_change = options.feature_level >= state::kConfigurationLevel;
  if (members_may_change && options.discard_damaged) {
    is_replaceable = others_have_data(config, log_files, dir);
  }
  StartOptions judged = options;
  if (is_replaceable) {
    // The other members have better data than what could be rescued here.
    judged.discard_damaged = false;
    TRY(lost_log ? begin_anew(config, log_files, dir, entropy, "its log is missing")
                 : renounce_empty_identity(config, log_files, dir, entropy));
  } else if (!options.discard_damaged) {
    TRY(refuse_emptied(config, log_files, dir));
  } else if (!dir.is_identified()) {
    // Before a log is begun that only this identity can read.
    TRY(dir.mend_identity());
  }
  auto opening = std::make_unique<Opening>(config, judged, entropy, std::move(dir));
  auto opened = opening->run();
  if (!opened && opened.error().kind == Error::kDamaged) {
    dir = opening->take_directory();
    if (members_may_change) is_replaceable = others_have_data(config, log_files, dir);
    if (is_replaceable) {
      opening.reset();
      TRY(begin_anew(config, *options.log_files, dir, entropy, opened.error().what));
      opening = std::make_unique<Opening>(config, judged, entropy, std::move(dir));
      opened = opening->run();
    }
  }
  if (!opened) return tl::unexpected(opened.error());
  OpenedData data = opening->take();
  data.load_ms = system::monotonic_ms() - began_ms;
  return data;
}

Result<OpenedData> open_data_once_there_is_space(const config::Config& config,
                                                 const StartOptions& options,
                                                 system::Entropy& entropy) {
  const bool is_new =
      storage::DataDir::is_new(storage::posix_file_system(), config.data_dir).value_or(true);
  for (bool is_first = true;; is_first = false) {
    auto data = open_data(config, options, entropy);
    if (data || is_new || data.error().kind != Error::kNoSpace) return data;
    if (is_first) {
      system::log(system::Event::kDiskFull, system::LogLevel::kError, "start",
                  "the disk is full, so the start waits. Free disk space",
                  {{"why", data.error().what}});
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace topod::recovery
