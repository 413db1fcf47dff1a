// Commands on locks and elections: locks, locks break, lock, elect.
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <mutex>

#include "tools/client/lock.h"
#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/child_process.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/locks/queues.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

// ---- locks -------------------------------------------------------------------------------------

struct LocksOptions {
  std::vector<std::string> paths;
};

void declare_locks(CLI::App& app, LocksOptions& options) {
  app.require_subcommand(0);
  takes_paths(app.add_option("path", options.paths,
                             "search only below these paths; / searches everything"));
}

struct Found {
  std::vector<OwnedQueues> ensembles;
  std::string where;  // it was looked
};

Result<void> look_below(const Target& target, Znodes& znodes, const std::string& cell,
                        const std::string& root, Found& found) {
  auto queues = TRY(read_queues(znodes, root));
  if (!queues.empty()) {
    found.ensembles.push_back({cell, std::move(queues), find_owners(target, znodes)});
  }
  return {};
}

// The global topology and its cells. Without Vitess's layout everything there is takes its place.
Result<Topology> find_topology(const Target& target) {
  auto topology = read_topology(target, {.keyspaces = false, .cells = false});
  const bool was_named = !target.options().root.empty();
  if (topology || was_named || topology.error().code != ExitCode::kNotFound) return topology;
  Topology everything;
  everything.root = "/";
  return everything;
}

Result<int> list_everywhere(const Target& target, Found& found) {
  const auto topology = TRY(find_topology(target));
  const auto global = TRY(target.global());
  TRY(look_below(target, *global, "", topology.root, found));
  found.where = topology.root;
  int code = kDone;
  for (const auto& [name, cell] : topology.cells) {
    const auto znodes = servers_of(target, name, cell);
    const auto done = znodes ? look_below(target, **znodes, name, cell.root, found)
                             : tl::unexpected(znodes.error());
    if (!done) {
      target.console().warn("cell " + name + " was skipped: " + done.error().what);
      code = static_cast<int>(ExitCode::kUnreachable);
      continue;
    }
    found.where += ", in cell " + name;
  }
  return code;
}

// An empty list means little to whoever does not know where it was looked, and so does one that
// leaves some out.
void tell_where(Output& out, const Found& found, bool was_chosen) {
  const bool is_part = !was_chosen && found.where != "/";
  if (!found.ensembles.empty() && !is_part) return;
  out.note((found.ensembles.empty() ? "there are no locks and no elections: searched below "
                                    : "searched below ") +
           found.where + (is_part ? "; `topoctl locks /` searches everything" : ""));
}

Result<int> run_locks(const Target& target, const LocksOptions& options) {
  Found found;
  int code = kDone;
  const bool was_chosen = !options.paths.empty() || !target.cell().empty();
  if (!was_chosen) {
    code = TRY(list_everywhere(target, found));
  } else {
    for (const std::string& path :
         options.paths.empty() ? std::vector<std::string>{"/"} : options.paths) {
      const std::string cell = TRY(target.cell_of(path));
      const auto znodes = TRY(target.znodes_at(path));
      const auto there = TRY(znodes->exists(path));
      if (!there) return failure(ExitCode::kNotFound, path + ": there is no such znode");
      TRY(look_below(target, *znodes, cell, path, found));
      found.where += (found.where.empty() ? "" : ", ") + path;
    }
  }
  print_queues(target.console(), found.ensembles, TRY(target.znodes())->now_ms());
  tell_where(target.console(), found, was_chosen);
  return code;
}

// ---- locks break -------------------------------------------------------------------------------

struct BreakOptions {
  std::string path;
  bool dry_run = false;
  std::string token;  // of the only one who may lose it; empty: whoever holds it
};

void declare_break(CLI::App& app, BreakOptions& options) {
  add_path(app, options.path)->required();
  auto* dry_run =
      app.add_flag("--dry-run", options.dry_run, "show the holder without breaking the lock");
  app.add_option("--token", options.token,
                 "break only if the holder has this token, as shown by `locks`")
      ->type_name("TOKEN")
      ->excludes(dry_run)
      ->check([](const std::string& token) -> std::string {
        return parse_number(token) ? "" : "the token must be a number: " + token;
      });
}

// Returns the znodes of the lock's holders, the oldest first. The path names a locked directory, a
// semaphore, a queue, or a contender.
Result<std::vector<Znode>> find_holders(Znodes& znodes, const std::string& path) {
  for (const std::string& directory : {path, join_path(path, "locks")}) {
    std::vector<std::string> paths = {directory};
    const auto children = TRY(znodes.children_if_there(directory));
    for (const std::string& name : children) paths.push_back(join_path(directory, name));
    paths.append_range(TRY(list_rest_of_semaphore(znodes, directory)));
    const auto found = TRY(znodes.get_all(paths));
    if (!found.empty() && found.front().path == path &&
        (found.front().stat.ephemeral_owner != 0 || is_vitess_lock_key(found.front()))) {
      return std::vector{found.front()};
    }
    for (const Queue& queue : find_queues(found)) {
      // The path of a semaphore's queue is "leases", also when the directory is its "locks".
      if (queue.path != directory && join_path(queue.named, "locks") != directory) continue;
      std::vector<Znode> holders;
      holders.reserve(queue.holders.size());
      for (const Contender& holder : queue.holders) {
        holders.push_back(*std::ranges::find(found, holder.path, &Znode::path));
      }
      return holders;
    }
  }
  return failure(ExitCode::kNotFound, "nobody holds " + path);
}

Result<int> run_break(const Target& target, const BreakOptions& options) {
  const auto znodes = TRY(target.znodes());
  // The members are asked first, so that little time passes between the check and the deletion.
  const Owners owners = find_owners(target, *znodes);
  const auto holders = TRY(find_holders(*znodes, options.path));
  const auto chosen = std::ranges::find_if(
      holders, [&](const Znode& one) { return parse_number(options.token) == one.stat.czxid; });
  const Znode& holder = chosen == holders.end() ? holders.front() : *chosen;
  const std::vector<Queue> queues = find_queues({holder});
  const std::string who = queues.empty() ? "" : queues.front().holders.front().who;
  const std::string token = hex_number(holder.stat.czxid);
  if (!options.token.empty() && chosen == holders.end()) {
    return failure(ExitCode::kConflict, options.path + " is held by " + who + " with token " +
                                            token + " now; nothing was broken");
  }
  Json json = {{"path", holder.path}, {"holder", who}, {"token", token}};
  json["session"] = hex_number(holder.stat.ephemeral_owner);
  json["done"] = options.dry_run ? "nothing" : "broken";
  const OwnerState state = owners.state_of(holder.stat.ephemeral_owner);
  json["state"] = name_of(state);
  const std::string whose = holder.path + " of " + who + ", session " +
                            hex_number(holder.stat.ephemeral_owner) + " (" + name_of(state) + ")";
  if (holders.size() > 1) {
    target.console().note(std::to_string(holders.size()) +
                          " holders share this lock, and only one loses it; --token selects which");
  }
  if (options.dry_run) {
    target.console().print_done("would break " + whose + "; --token " + token +
                                    " instead of --dry-run breaks only this holder's lock",
                                json);
    return kDone;
  }
  TRY(znodes->remove(holder.path, holder.stat.version));
  const bool is_gone = state == OwnerState::kPermanent || state == OwnerState::kAbandoned;
  target.console().print_done(
      "broken: " + whose +
          (is_gone ? ""
                   : ". The holder's session is still open, and the holder may not notice at once"),
      json);
  return kDone;
}

// ---- lock and elect ----------------------------------------------------------------------------

struct LockCommandOptions {
  std::string path;
  bool queue = false;
  bool shared = false;
  bool write = false;
  std::string style = "curator";
  std::string reason = "topoctl lock";
  double timeout_s = 45;
  std::vector<std::string> command;
};

void declare_lock(CLI::App& app, LockCommandOptions& options) {
  add_path(app, options.path)->required();
  auto* queue = app.add_flag("--queue", options.queue, "treat the path as the lock queue itself");
  auto* shared =
      app.add_flag("--shared", options.shared, "take a shared (read) lock; requires --queue");
  shared->needs(queue);
  app.add_flag("--write", options.write, "take the write lock of a Curator read/write lock")
      ->needs(queue)
      ->excludes(shared);
  app.add_option("--style", options.style, "naming scheme of the queue's znodes (default: curator)")
      ->type_name("STYLE")
      ->check(CLI::IsMember({"curator", "kazoo"}))
      ->needs(queue);
  app.add_option("--reason", options.reason,
                 "reason shown to other clients (default: topoctl lock)")
      ->type_name("TEXT");
  app.add_option("--timeout", options.timeout_s, "seconds to wait for the lock (default: 45)")
      ->type_name("S")
      ->transform(duration_in_seconds(0, 1e6));
  app.add_option("command", options.command,
                 "command to run while the lock is held; put it after --")
      ->type_name("COMMAND")
      ->required();
}

// Vitess locks a keyspace or a shard by its directory. Under a mistyped name nobody else would look
// for the lock. Without any keyspace there is no topology, and any name is as good as another.
Result<void> must_have_record(Znodes& znodes, const std::string& root, const std::string& path) {
  const std::string keyspaces = join_path(root, "keyspaces");
  if (!is_below(path, keyspaces) || path == keyspaces) return {};
  const std::vector<std::string> parts = split<std::string>(path.substr(keyspaces.size() + 1), '/');
  const std::string keyspace = join_path(keyspaces, parts[0]);
  const bool is_shard = parts.size() == 3 && parts[1] == "shards";
  if (parts.size() != 1 && !is_shard) return {};
  const auto has = [&](const std::string& directory, const char* record) {
    return znodes.is_there(join_path(directory, record));
  };
  if (TRY(is_shard ? has(path, "Shard") : has(keyspace, "Keyspace"))) return {};
  const auto others = znodes.children_if_there(keyspaces);
  if (!others && others.error().code == ExitCode::kForbidden) return {};
  if (!others) return tl::unexpected(others.error());
  for (const std::string& name : *others) {
    if (!TRY(has(join_path(keyspaces, name), "Keyspace"))) continue;
    return failure(ExitCode::kNotFound,
                   path + " is not a " + (is_shard ? "shard" : "keyspace") + ": it has no record " +
                       (is_shard ? "Shard" : "Keyspace") +
                       ". No other client would take this lock; see `topoctl " +
                       (is_shard ? "shards" : "keyspaces") + "`");
  }
  return {};
}

void tell_wait(const client::Contender::Waits& waits) {
  std::fprintf(stderr, "topoctl: waiting behind %s, %zu ahead: %s\n", escaped(waits.behind).c_str(),
               waits.ahead, escaped(client::describe_contents(waits.contents)).c_str());
}

// Waits for the lock or the post, and runs the command while it is held.
template <class Wanted>
Result<int> run_under(const Target& target, Znodes& znodes, Wanted wanted, double timeout_s,
                      client::Result<std::unique_ptr<client::Lock>> (*obtain)(client::Client&,
                                                                              Wanted),
                      const std::vector<std::string>& command) {
  wanted.timeout_ms = static_cast<int32_t>(timeout_s * 1000);
  if (wanted.timeout_ms > 0) wanted.on_wait = tell_wait;
  const HeldSignals signals;
  wanted.gives_up = [&] { return signals.pending(); };
  const auto held = obtain(znodes.client(), std::move(wanted));
  if (const auto interrupted = signals.exit_code()) return *interrupted;
  if (!held) return tl::unexpected(held.error());
  client::Lock& lock = **held;
  const std::map<std::string, std::string> environment = {
      {"TOPOCTL_LOCK_PATH", lock.path()},
      {"TOPOCTL_LOCK_TOKEN", std::to_string(lock.token().value())}};
  const auto ended = signals.run(command, environment, [&] { return lock.lost().has_value(); });
  if (const auto why = lock.lost()) {
    target.console().warn(std::string("the lock was lost while the command ran: ") +
                          client::name_of(*why) + "; the command was stopped");
    return static_cast<int>(ExitCode::kLockLost);
  }
  if (!lock.release(std::chrono::milliseconds(target.timeout_ms()))) {
    target.console().warn(
        "the release was not confirmed; the lock is freed when the session expires at the latest");
  }
  return ended;
}

Result<int> run_lock(const Target& target, const LockCommandOptions& options) {
  const auto znodes = TRY(target.znodes());
  const auto root = TRY(target.chosen_root());
  if (target.cell().empty() && !options.queue) {
    TRY(must_have_record(*znodes, root, options.path));
  }
  const std::string queue = options.queue ? options.path : join_path(options.path, "locks");
  client::LockOptions lock;
  lock.path = options.path;
  lock.acls = TRY(queue_acls(target.console(), *znodes, queue));
  lock.is_queue = options.queue;
  lock.style = options.style == "kazoo" ? client::NameStyle::kKazoo : client::NameStyle::kCurator;
  if (options.shared) lock.kind = client::PlaceKind::kReader;
  if (options.write) lock.kind = client::PlaceKind::kWriter;
  if (is_below(options.path, root)) lock.root = root;
  lock.reason = options.reason;
  return run_under(target, *znodes, std::move(lock), options.timeout_s, client::Lock::acquire,
                   options.command);
}

struct ElectOptions {
  std::string post;
  bool queue = false;
  std::string id;
  bool follow = false;
  double timeout_s = 86'400;
  std::vector<std::string> command;
};

void declare_elect(CLI::App& app, ElectOptions& options) {
  app.add_option("post", options.post, "election name; its queue is ROOT/elections/NAME")
      ->type_name("NAME")
      ->required();
  app.add_flag("--queue", options.queue, "treat the name as the path of the queue itself");
  auto* command =
      app.add_option("command", options.command, "command to run while leading; put it after --")
          ->type_name("COMMAND");
  app.add_option("--id", options.id, "candidate id shown to other clients (default: host:pid)")
      ->type_name("NAME")
      ->needs(command);
  app.add_flag("-w,--watch", options.follow, "without a command, print every leader change")
      ->excludes(command);
  app.add_option("--timeout", options.timeout_s, "seconds to wait for leadership (default: 86400)")
      ->type_name("S")
      ->transform(duration_in_seconds(0, 1e6))
      ->needs(command);
}

void print_leader(Console& console, const std::optional<client::Leader>& leader) {
  Json json;
  json["leader"] = leader ? Json(leader->id) : Json();
  if (leader) json["path"] = leader->path;
  if (leader) json["token"] = hex_number(leader->token.value());
  if (console.is_json()) {
    console.print_json_line(json);
  } else {
    console.print_data(leader ? escaped_field(leader->id) + "\n" : "nobody\n");
  }
  console.flush();
}

Result<int> follow_leader(Console& console, Znodes& znodes, const std::string& queue) {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<client::Error> error;
  const HeldSignals signals;
  const client::LeaderFollower follower(
      znodes.client(), queue, [&](const client::Result<std::optional<client::Leader>>& leader) {
        if (leader) return print_leader(console, *leader);
        const std::scoped_lock guard(mutex);
        error = leader.error();
        changed.notify_all();
      });
  constexpr auto kLook = std::chrono::milliseconds(100);
  std::unique_lock guard(mutex);
  while (!changed.wait_for(guard, kLook, [&] { return error.has_value(); })) {
    if (const auto interrupted = signals.exit_code()) return *interrupted;
  }
  const bool is_refused = error->failure == client::Failure::kRefused ||
                          error->failure == client::Failure::kAuthenticationFailed;
  if (is_refused) return tl::unexpected(*error);
  return failure(ExitCode::kUnreachable, "the session has expired or was closed");
}

Result<int> run_elect(const Target& target, const ElectOptions& options) {
  const auto root = TRY(target.chosen_root());
  const std::string queue =
      options.queue ? options.post : join_path(join_path(root, "elections"), options.post);
  if (const std::string trouble = path_trouble(queue); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto znodes = TRY(target.znodes());
  if (options.command.empty()) {
    if (options.follow) return follow_leader(target.console(), *znodes, queue);
    const auto leader = client::current_leader(znodes->client(), queue);
    if (!leader && !leader.error().is(ErrorCode::kNoNode)) {
      return tl::unexpected(leader.error());
    }
    const auto now = leader ? *leader : std::optional<client::Leader>();
    print_leader(target.console(), now);
    return now ? kDone : static_cast<int>(ExitCode::kNotFound);
  }
  client::CandidateOptions candidate;
  candidate.queue = queue;
  candidate.acls = TRY(queue_acls(target.console(), *znodes, queue));
  candidate.id =
      options.id.empty() ? client::host_name() + ":" + std::to_string(getpid()) : options.id;
  return run_under(target, *znodes, std::move(candidate), options.timeout_s, client::Lock::lead,
                   options.command);
}

}  // namespace

std::vector<Command> lock_commands() {
  return {
      {"locks", group::kLocks, "list locks and elections with their holders, reasons and waiters",
       "Without a path, searches the global topology and all its cells, or the whole tree if "
       "there\n"
       "is no Vitess topology. Every sequential ephemeral child of a queue counts as a contender,\n"
       "whichever client created it. TOKEN is a fencing token: it increases with each holder.\n"
       "A terminal shows a queue as a group if its names suggest neither a lock nor an "
       "election.\n\n"
       "STATE is connected or disconnected, or unknown if a member has not answered. A Vitess "
       "lock\n"
       "that needs an operator is abandoned (its long lease has no connection), unrenewed (for "
       "ten\n"
       "minutes, despite a connection) or permanent (a key without a lease, left by a migration).",
       "topoctl locks\n"
       "topoctl locks / -o json | jq '.[] | select(.waiters != [])'\n"
       "topoctl locks break /vitess/global/keyspaces/commerce",
       at_any_time(Reads::kTopology, reading(declare_locks, run_locks, Leniency::kGaps))},
      {"locks break", group::kLocks,
       "delete the holder's znode, so that the next waiter gets the lock",
       "The path is the locked directory, its queue, or a contender. Warning: the holder's "
       "session\n"
       "stays open. A holder that does not watch its lock keeps working, unless the systems that\n"
       "it writes to reject its token, so first make sure that it is dead. --token protects a\n"
       "client that acquired the lock after you looked.",
       "topoctl locks break --dry-run /vitess/global/keyspaces/commerce/shards/0\n"
       "topoctl locks break --token 0x1630a00000012 /vitess/global/keyspaces/commerce/shards/0",
       with_options(declare_break, run_break)},
      {"lock", group::kLocks, "run a command while holding a lock",
       "Takes the Vitess lock on the directory PATH, whose queue is PATH/locks. PATH may be new,\n"
       "but a keyspace or shard must exist, because a mistyped name would exclude nobody. With\n"
       "--queue, PATH is the queue itself, as in Curator and kazoo: Curator's mutex by default,\n"
       "kazoo's Lock with --style kazoo, and read/write locks with --shared or --write.\n\n"
       "The command gets TOPOCTL_LOCK_PATH and the fencing token TOPOCTL_LOCK_TOKEN in its\n"
       "environment. If the lock is lost, the command and its child processes are stopped, and "
       "the\n"
       "exit code is 8. The exit code is 6 if the lock was not obtained in time, and otherwise\n"
       "that of the command. If topoctl is killed, the command is asked to terminate, and the "
       "lock\n"
       "is freed when the session expires.",
       "topoctl lock /vitess/global/keyspaces/commerce --reason Reparent -- ./reparent.sh\n"
       "topoctl lock --queue /jobs/nightly --timeout 0 -- sh -c 'echo token $TOPOCTL_LOCK_TOKEN'",
       with_options(declare_lock, run_lock)},
      {"elect", group::kLocks,
       "show an election's leader, or campaign and run a command while leading",
       "As in Vitess, candidates queue in ROOT/elections/NAME, and the first one is the leader.\n"
       "The exit code is 4 if there is no leader, and 8 if leadership was lost while the command\n"
       "ran.",
       "topoctl elect vtctld\n"
       "topoctl elect vtctld --watch\n"
       "topoctl elect backups --id $(hostname) -- ./backup-loop.sh",
       with_options(declare_elect, run_elect)},
  };
}

}  // namespace topod::ctl
