#include "server/loop/tree_adapter.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/check.h"
#include "server/recovery/state_rows.h"
#include "server/recovery/stored_tree.h"
#include "server/system/bus_errors.h"
#include "server/system/logging.h"
#include "storage/compaction.h"
#include "storage/descriptors.h"

namespace topod::loop {

namespace {

// Between attempts to replace a damaged tree for which there was no space. Each may hold up the
// loop, so they are rare where the damage does not keep checkpoints from being written.
constexpr int64_t kReplaceAgainMs = 10'000;
constexpr int64_t kReplaceAgainWritableMs = 3'600'000;
// Between attempts to write a checkpoint for which there was no space.
constexpr int64_t kWriteAgainMs = 1'000;

// Of a new file with this tree, generously: pages may be half empty. The file in use may be far
// longer until it is compacted.
uint64_t stored_bytes(const state::Tree& tree) {
  constexpr uint64_t kRowOverheadBytes = 256;
  return 2 * (tree.data_bytes() + tree.size() * kRowOverheadBytes);
}

template <class Id>
void sort_unique(std::vector<Id>& ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
}

Result<> remove_replaced_tree(const std::string& data_dir, uint64_t generation) {
  return storage::remove_folder(storage::posix_file_system(),
                                storage::tree_path(data_dir, generation));
}

// A job gives up waiting for a descriptor only when the server stops. The process then exits at
// once, because the last checkpoint must not go into the database that was to be replaced.
void fail_replacement(const TreeAdapter::Events& events, const Error& error) {
  if (!storage::lacks_descriptor(error.code)) return events.fatal(error.what);
  system::log_warn("store",
                   "the server stops without a last checkpoint; the next start replays the log",
                   {{"why", error.what}});
  std::_Exit(0);
}

void log_compaction(const Result<size_t>& freed) {
  if (!freed) {
    system::log_warn("store", "cannot compact the on-disk database; it is used as it is",
                     {{"why", freed.error().what}});
  } else if (*freed > 0) {
    system::log_info("store", "compacted the on-disk database", {{"droppedPageBytes", *freed}});
  }
}

}  // namespace

TreeAdapter::TreeAdapter(asio::io_context& io, storage::Store store, uint64_t generation,
                         const config::Config& config, const storage::DirectoryIdentity& identity,
                         Events events, storage::FileSystem& files, bool has_threads)
    : io_(io),
      config_(config),
      identity_(identity),
      events_(std::move(events)),
      files_(files),
      has_threads_(has_threads),
      generation_(generation) {
  if (storage::is_mostly_free(store) && storage::has_space_to_compact(store)) {
    log_compaction(storage::compact(store));
  }
  start(std::move(store));
}

void TreeAdapter::run_job(Job job) {
  if (!has_threads_) return job()();
  jobs_.push_back(std::move(job));
  start_next_job();
}

void TreeAdapter::start_next_job() {
  if (running_job_.valid() || jobs_.empty()) return;
  if (!worker_) worker_.emplace("store-replacer");
  running_job_ = worker_->submit([job = std::move(jobs_.front())]() mutable {
    const storage::ScopedDescriptorWait wait;
    return std::exchange(job, nullptr)();  // what it holds is freed here, too
  });
  jobs_.pop_front();
}

void TreeAdapter::finish_jobs(bool waits) {
  while (running_job_.valid() &&
         (waits || running_job_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)) {
    running_job_.get()();
    start_next_job();
  }
}

void TreeAdapter::start(storage::Store store) {
  storage::StoreThreadOptions options;
  options.scrub_period = std::chrono::milliseconds(config_.scrub_period_ms);
  options.has_thread = has_threads_;
  // Ignores callbacks of an earlier thread.
  const auto post = [this, thread = ++threads_](auto act) {
    asio::post(io_, [this, thread, act = std::move(act)] {
      if (thread == threads_) act();
    });
  };
  storage::StoreCallbacks callbacks;
  callbacks.on_checkpoint = [this, post](const storage::CheckpointMeta&, int64_t commit_ns) {
    post([this, commit_ns] { done(commit_ns); });
  };
  callbacks.on_fatal = [this, post](const Error& error) {
    post([this, what = error.what] { events_.fatal(what); });
  };
  callbacks.on_no_space = [this, post](bool no_space) {
    post([this, no_space] { lacks_space_ = no_space; });
  };
  callbacks.on_compaction = [this, post](const Result<size_t>& freed) {
    post([this, freed] {
      // An automatic attempt that lacks inodes or quota is repeated every few seconds.
      const bool failed_before = std::exchange(has_compaction_failed_, !freed);
      if (freed || !failed_before || !awaiting_compaction_.empty()) log_compaction(freed);
      for (const auto& answer : std::exchange(awaiting_compaction_, {}))
        answer(freed.map([](size_t) {}));
    });
  };
  page_bytes_ = store.space().page_bytes;
  thread_ = std::make_shared<storage::StoreThread>(std::move(store), options, std::move(callbacks));
  if (!awaiting_compaction_.empty()) thread_->request_compaction();
}

void TreeAdapter::start_over() {
  ++threads_;
  lacks_space_ = false;
  refused_bytes_ = replay_callbacks_ = 0;
  under_way_since_ms_ = 0;
  busy_ = false;
  under_way_ = previous_ = {};
}

void TreeAdapter::switch_generation(uint64_t generation, ReplacedTree replaced) {
  start_over();
  gathering_ = {};
  gathering_since_ms_ = 0;
  ++replacements_;
  const auto dispose = [data_dir = config_.data_dir, replaced,
                        old = std::exchange(generation_, generation)] {
    return replaced == ReplacedTree::kPutAside ? recovery::put_aside_diverged_tree(data_dir, old)
                                               : remove_replaced_tree(data_dir, old);
  };
  run_job([this, dispose, tree = path(), options = store_options()] {
    auto store = std::make_shared<Result<storage::Store>>(storage::Store::open(tree, options));
    return [this, dispose, store] {
      --replacements_;
      if (!*store) return fail_replacement(events_, store->error());
      take_over(std::move(**store), dispose);
    };
  });
}

void TreeAdapter::replace_damaged(const replica::Replica& replica, const std::string& why,
                                  int64_t now_ms) {
  ++replacements_;
  run_job([this, &replica, why, now_ms, data_dir = config_.data_dir, generation = generation_] {
    return [this, &replica, why, now_ms, generation, free = files_.free_bytes(data_dir)] {
      --replacements_;
      if (generation != generation_) return;
      const uint64_t needed_bytes = stored_bytes(replica.state().tree);
      if (free && *free < needed_bytes) return put_off_replacement(why, needed_bytes, now_ms);
      write_anew(replica, why, now_ms);
    };
  });
}

// The collected changes are kept: the old tree needs them if this fails, and they do no harm to
// the new one.
void TreeAdapter::write_anew(const replica::Replica& replica, const std::string& why,
                             int64_t now_ms) {
  const state::State& state = replica.state();
  system::log(system::Event::kDamage, system::LogLevel::kError, "store",
              "the on-disk database is corrupt and is being rewritten from memory. No data is "
              "lost; clients wait while it is copied. Check the disk",
              {{"why", why}, {"znodes", state.tree.size()}});
  ++replacements_;
  const auto then = [this, why, now_ms, generation = generation_, position = position_,
                     needed_bytes =
                         stored_bytes(state.tree)](Result<recovery::ReplacedStore>& done) {
    --replacements_;
    if (generation != generation_) return;
    if (!done && done.error().kind == Error::kNoSpace) {
      return put_off_replacement(why, needed_bytes, now_ms);
    }
    if (!done) return fail_replacement(events_, done.error());
    no_space_ms_.reset();
    take_over(std::move(done->store), [] { return Result<>(); });
    previous_ = position;
    system::log_warn("store", "the on-disk database is repaired", {{"kept", done->kept}});
  };
  run_job([then, data_dir = config_.data_dir, generation = generation_, options = store_options(),
           rows = std::make_shared<storage::Checkpoint>(recovery::whole_checkpoint(state)),
           meta = recovery::checkpoint_meta(state, replica.zab().durable_promises(), identity_,
                                            position_)] {
    auto done = std::make_shared<Result<recovery::ReplacedStore>>(
        recovery::replace_damaged_tree(data_dir, generation, options, *rows, meta));
    return [then, done] { then(*done); };
  });
}

void TreeAdapter::put_off_replacement(const std::string& why, uint64_t needed_bytes,
                                      int64_t now_ms) {
  no_space_ms_ = now_ms;
  system::log(system::Event::kDamage, system::LogLevel::kError, "store",
              "the on-disk database is corrupt, and there is no space to rewrite it. Free disk "
              "space before the next restart",
              {{"why", why}, {"neededBytes", needed_bytes}});
  if (!thread_->can_commit()) lacks_space_ = true;
}

bool TreeAdapter::may_replace(int64_t now_ms) const {
  if (!no_space_ms_) return true;
  return now_ms - *no_space_ms_ >=
         (thread_->can_commit() ? kReplaceAgainWritableMs : kReplaceAgainMs);
}

void TreeAdapter::take_over(storage::Store store, std::function<Result<>()> dispose) {
  std::shared_ptr<storage::StoreThread> old = std::move(thread_);
  start_over();
  start(std::move(store));
  run_job([old = std::move(old), dispose = std::move(dispose)]() mutable {
    old->stop();
    old.reset();
    if (const auto done = dispose(); !done) {
      system::log_warn("store", "cannot remove the replaced database; the next start tries again",
                       {{"why", done.error().what}});
    }
    return [] {};
  });
}

void TreeAdapter::collect(const state::State& state, const state::Changes& changes) {
  const state::Tree& tree = state.tree;
  changed_nodes_ = changes.nodes;
  state::metered_sort(state.work, changed_nodes_);
  changed_nodes_.erase(std::unique(changed_nodes_.begin(), changed_nodes_.end()),
                       changed_nodes_.end());
  gathering_.reserve_nodes(changed_nodes_.size());
  for (const NodeId id : changed_nodes_) {
    state.work.add(1);
    const state::NodeSlot slot = tree.by_id(id);
    if (slot == state::kNoNode) {
      gathering_.remove_node(id);
    } else {
      gathering_.put_node(recovery::row_of(tree, slot));
    }
  }
  for (const AclId id : changes.acls) {
    const state::Acl* acl = state.acls.find(id);
    if (acl == nullptr) {
      gathering_.remove_acl(id);
    } else {
      const std::string bytes = state::serialize_acl(*acl);
      gathering_.put_acl({id, bytes});
    }
  }
  for (const SessionId id : changes.sessions) {
    state.work.add(1);
    const state::Session* session = state.sessions.find(id);
    if (session == nullptr) {
      gathering_.remove_session(id);
    } else {
      gathering_.put_session(recovery::row_of(*session));
    }
  }
  std::vector<ServerId> members = changes.members;
  sort_unique(members);
  for (const ServerId id : members) gathering_.put_member(recovery::row_of(state.members.at(id)));
}

void TreeAdapter::checkpoint_if_due(const replica::Replica& replica, int64_t now_ms) {
  finish_jobs(false);
  if (const auto damage = thread_->damage(); damage && !is_replacing() && may_replace(now_ms)) {
    replace_damaged(replica, damage->what, now_ms);
  }
  if (is_replacing()) return;
  if (busy_) {
    if (auto refused = thread_->take_back()) take_back(std::move(*refused));
  }
  if (gathering_since_ms_ == 0 && !gathering_.empty()) gathering_since_ms_ = now_ms;
  if (busy_) return;
  if (!gathering_.empty() && (is_due(now_ms) || !asking_compaction_.empty())) {
    last_begin_ms_ = now_ms;
    begin(replica);
  }
  if (asking_compaction_.empty()) return;
  std::ranges::move(asking_compaction_, std::back_inserter(awaiting_compaction_));
  asking_compaction_.clear();
  thread_->request_compaction();
}

// The position stays the same: a restart skips the entries that the checkpoint covers. After an
// error, the loop finds the checkpoint still under way and deals with it as with any other.
void TreeAdapter::checkpoint_replayed(const state::State& state, const zab::Promises& promises,
                                      storage::LogPosition position) {
  if (busy_ || (gathering_.bytes() < limits::kCheckpointMaxBytes && !is_over_memory_limit()))
    return;
  under_way_bytes_ = gathering_.bytes();
  thread_->submit(std::exchange(gathering_, storage::Checkpoint{}),
                  recovery::checkpoint_meta(state, promises, identity_, position));
  busy_ = !thread_->drain();
  if (!busy_) ++replay_callbacks_;
}

// LMDB copies each page that a checkpoint changes into memory, at worst one page for each entry.
bool TreeAdapter::is_over_memory_limit() const {
  return 2 * gathering_.bytes() + gathering_.entries() * page_bytes_ > memory_limit_;
}

Zxid TreeAdapter::request_checkpoint(Zxid applied) {
  is_requested_ = !gathering_.empty();
  if (is_requested_ || is_replacing()) return applied;
  if (!busy_) return {};
  // A checkpoint of the replay has no `under_way_zxid_`.
  return under_way_zxid_ == Zxid() ? applied : under_way_zxid_;
}

bool TreeAdapter::is_due(int64_t now_ms) const {
  const int64_t since_ms = now_ms - last_begin_ms_;
  if (refused_bytes_ > 0) return since_ms >= kWriteAgainMs;
  return is_requested_ || since_ms >= config_.checkpoint_interval_ms ||
         gathering_.entries() >= limits::kCheckpointMaxEntries ||
         gathering_.bytes() >= limits::kCheckpointMaxBytes || !has_room_for(0, 0);
}

// It is tried again together with what has changed since: what was deleted needs no space.
void TreeAdapter::take_back(storage::Checkpoint refused) {
  refused.add(std::exchange(gathering_, storage::Checkpoint{}));
  gathering_ = std::move(refused);
  refused_bytes_ = gathering_.bytes();
  gathering_since_ms_ = std::exchange(under_way_since_ms_, 0);
  busy_ = false;
}

SpaceBudget TreeAdapter::budget(size_t requests, size_t bytes) const {
  return space_budget(thread_->store().space(), {.entries = gathering_.entries(),
                                                 .bytes = gathering_.bytes(),
                                                 .outstanding_requests = requests,
                                                 .outstanding_bytes = bytes,
                                                 .is_committing = busy_,
                                                 .commit_lacks_space = lacks_space_,
                                                 .was_refused = refused_bytes_ > 0,
                                                 .mapped_write_waits = system::mapped_write_waits(),
                                                 .refuses_writes = refuses_writes_});
}

// Runs for every request, so the usual case takes no lock.
bool TreeAdapter::has_room_for(size_t requests, size_t bytes) const {
  // A checkpoint that waits for disk space frees no memory, so a client must not wait for it.
  if (is_over_memory_limit() && !lacks_space() && refused_bytes_ == 0) return false;
  if (thread_->store().has_plenty() && !lacks_space() && refused_bytes_ == 0) return true;
  return budget(requests, bytes).has_room;
}

DueCompaction TreeAdapter::due_compaction() const {
  const storage::Store& store = thread_->store();
  if (!storage::is_mostly_free(store) || !storage::is_worth_compacting(store)) return {};
  if (store.space().is_pinned || thread_->is_compacting()) return {};
  return {store.space().reclaimable_bytes, storage::bytes_to_compact(store)};
}

bool TreeAdapter::lacks_space() const { return lacks_space_ || system::mapped_write_waits(); }

void TreeAdapter::begin(const replica::Replica& replica) {
  busy_ = true;
  is_requested_ = false;
  refused_bytes_ = 0;
  under_way_ = position_;
  under_way_bytes_ = gathering_.bytes();
  under_way_since_ms_ = std::exchange(gathering_since_ms_, 0);
  under_way_zxid_ = replica.state().applied;
  thread_->submit(std::exchange(gathering_, storage::Checkpoint{}),
                  recovery::checkpoint_meta(replica.state(), replica.zab().durable_promises(),
                                            identity_, position_));
}

void TreeAdapter::done(int64_t commit_ns) {
  if (replay_callbacks_ > 0) {
    --replay_callbacks_;
    return;
  }
  durations_us_.add(commit_ns / 1000);
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  last_ = StoredCheckpoint{under_way_zxid_,
                           std::chrono::duration_cast<std::chrono::milliseconds>(wall).count()};
  under_way_since_ms_ = 0;
  busy_ = false;
  // The log is kept back to the checkpoint before, so that one bad checkpoint can be survived.
  if (previous_.segment > 0) events_.log_trimmable(previous_);
  previous_ = under_way_;
}

int64_t TreeAdapter::checkpoint_age_ms(int64_t now_ms) const {
  const int64_t since_ms = under_way_since_ms_ != 0 ? under_way_since_ms_ : gathering_since_ms_;
  return since_ms == 0 ? 0 : now_ms - since_ms;
}

void TreeAdapter::stop(const replica::Replica& replica) {
  finish_jobs(true);
  thread_->drain();
  if (auto refused = thread_->take_back()) take_back(std::move(*refused));
  if (!thread_->busy() && !gathering_.empty()) begin(replica);
  thread_->stop();
  if (const auto damage = thread_->damage()) {
    replace_damaged(replica, damage->what, 0);
    finish_jobs(true);
    thread_->stop();
  }
  if (thread_->busy()) {
    system::log_warn("store",
                     "the last checkpoint could not be written; the next start replays the log");
  }
}

}  // namespace topod::loop
