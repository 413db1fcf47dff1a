#include "tools/ctl/locks/queues.h"

#include <algorithm>
#include <utility>

#include "proto/base/queue_names.h"
#include "server/state/etcd/keys.h"
#include "tools/client/core/queue.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

constexpr size_t kReasonWidth = 60;

Contender contender_of(const Znode& znode) {
  Contender contender;
  contender.path = znode.path;
  contender.since_ms = znode.stat.ctime_ms;
  contender.session = znode.stat.ephemeral_owner;
  contender.token = znode.stat.czxid;
  const std::string_view bytes = znode.data ? std::string_view(*znode.data) : "";
  if (const auto lock = client::parse_lock_contents(bytes)) {
    contender.who = lock->user.empty() ? lock->host : lock->user + "@" + lock->host;
    contender.reason = lock->action;
  } else {
    contender.who = value_line(znode.path, znode.data, kReasonWidth);
  }
  return contender;
}

Queue queue_at(const std::string& path) {
  Queue queue;
  queue.path = path;
  queue.named = path;
  if (name_in(path) == "locks") {
    queue.kind = Queue::Kind::kLock;
    queue.named = parent_of(path);
  } else if (name_in(parent_of(path)) == "elections") {
    queue.kind = Queue::Kind::kElection;
  }
  return queue;
}

// etcd's own recipes name a place after its lease, in hexadecimal.
bool is_named_after_lease(const Znode* znode) {
  return name_in(znode->path) == hex_number(znode->stat.ephemeral_owner).substr(2);
}

// The oldest contender holds the lock.
Queue queue_by_age(const std::string& path, std::vector<const Znode*> places) {
  std::sort(places.begin(), places.end(),
            [](const Znode* a, const Znode* b) { return a->stat.czxid < b->stat.czxid; });
  Queue queue = queue_at(path);
  for (const Znode* place : places) {
    (queue.holders.empty() ? queue.holders : queue.waiters).push_back(contender_of(*place));
  }
  return queue;
}

// Joins the two queues of Curator's semaphore into one lock. Every lease is held, except the newest
// one while its creator holds the mutex. The queue of the mutex is left empty.
void join_semaphore(Queue& queue, std::vector<Queue>& sorted_queues) {
  if (queue.holders.empty() ||
      !is_semaphore_lease(name_in(queue.path), name_in(queue.holders.front().path))) {
    return;
  }
  queue.kind = Queue::Kind::kLock;
  queue.named = parent_of(queue.path);
  queue.holders.append_range(std::exchange(queue.waiters, {}));
  const std::string mutex_path = join_path(queue.named, "locks");
  const auto mutex = std::ranges::lower_bound(sorted_queues, mutex_path, {}, &Queue::path);
  if (mutex == sorted_queues.end() || mutex->path != mutex_path) return;
  queue.waiters = std::exchange(mutex->holders, {});
  queue.waiters.append_range(mutex->waiters);
  const Contender& next = queue.waiters.front();
  if (next.session != queue.holders.back().session || next.token > queue.holders.back().token) {
    return;
  }
  // The only lease is about to be granted. Any other is pending, and its client is a waiter.
  if (queue.holders.size() == 1) {
    queue.waiters.erase(queue.waiters.begin());
  } else {
    queue.holders.pop_back();
  }
}

Json contender_json(const Contender& contender, const Owners& owners, int64_t now_ms) {
  Json json;
  json["path"] = contender.path;
  json["holder"] = contender.who;
  json["reason"] = contender.reason;
  json["since"] = time_text_ms(contender.since_ms);
  json["session"] = hex_number(contender.session);
  json["token"] = hex_number(contender.token);
  const Owner owner = owners.of(contender.session);
  json["client"] = owner.client;
  json["login"] = owner.login;
  json["server"] = owner.server;
  json["state"] = name_of(owners.state_of(contender.session));
  if (const auto& lease = owner.lease) {
    json["lease"] = {
        {"ttlMs", lease->ttl_ms},
        {"renewed", time_text_ms(now_ms - lease->idle_ms)},
        {"expires", lease->left_ms < 0 ? Json() : Json(time_text_ms(now_ms + lease->left_ms))}};
  }
  return json;
}

// Adds a row for each contender, and returns the queue as JSON.
Json add_queue(Table& table, const Queue& queue, const Owners& owners, int64_t now_ms,
               bool is_for_person) {
  const bool as_group = is_for_person && queue.kind == Queue::Kind::kGroup;
  Json entry = {{"kind", name_of(queue.kind)}, {"path", queue.named}, {"queue", queue.path}};
  entry["holders"] = Json::array();
  entry["waiters"] = Json::array();
  const auto add = [&](const Contender& one, const Cell& place, const char* list) {
    const Owner owner = owners.of(one.session);
    const Cell state(name_of(owners.state_of(one.session)),
                     owners.trouble_of(one.session).empty() ? Colour::kNone : Colour::kWarning);
    table.add({as_group ? "group" : name_of(queue.kind), queue.named,
               as_group ? Cell("member") : place, one.who, one.reason,
               age_text(now_ms - one.since_ms), hex_number(one.session),
               is_for_person ? with_login(owner.client, owner.login) : owner.client, owner.server,
               hex_number(one.token), state, owner.lease ? owner.lease->text() : ""});
    entry[list].push_back(contender_json(one, owners, now_ms));
  };
  const bool election = queue.kind == Queue::Kind::kElection;
  for (const Contender& one : queue.holders) {
    add(one, Cell(election ? "leads" : "holds", Colour::kGood), "holders");
  }
  size_t place = 0;
  for (const Contender& one : queue.waiters) {
    add(one, Cell("waits " + std::to_string(++place), Colour::kDim), "waiters");
  }
  return entry;
}

}  // namespace

const char* name_of(Queue::Kind kind) {
  switch (kind) {
    case Queue::Kind::kLock: return "lock";
    case Queue::Kind::kElection: return "election";
    case Queue::Kind::kGroup:
    case Queue::Kind::kQueue: return "queue";
  }
  return "unknown";
}

std::vector<Queue> find_queues(const std::vector<Znode>& znodes) {
  std::map<std::string, std::vector<const Znode*>> by_queue;
  for (const Znode& znode : znodes) {
    const bool may_contend =
        znode.stat.ephemeral_owner != 0 && !ends_in_timestamp(znode.path, znode.stat.ctime_ms);
    if (may_contend || is_vitess_lock_key(znode))
      by_queue[std::string(parent_of(znode.path))].push_back(&znode);
  }
  std::vector<Queue> queues;
  for (const auto& [path, members] : by_queue) {
    if (state::is_vitess_lock_queue(path) || std::ranges::all_of(members, is_named_after_lease)) {
      queues.push_back(queue_by_age(path, members));
      continue;
    }
    std::vector<std::string> names;
    for (const Znode* member : members) names.emplace_back(name_in(member->path));
    auto entries = client::contenders(std::move(names));
    if (entries.empty()) continue;
    // The client library does not recognize the readers of ZooKeeper's own shared lock recipe.
    for (client::QueueEntry& entry : entries) entry.is_reader = is_reader_name(entry.name);
    Queue queue = queue_at(path);
    for (const client::QueueEntry& entry : entries) {
      const auto found = std::find_if(members.begin(), members.end(), [&](const Znode* member) {
        return name_in(member->path) == entry.name;
      });
      const bool holds = client::predecessor(entries, entry.name, entry.is_reader) == nullptr;
      (holds ? queue.holders : queue.waiters).push_back(contender_of(**found));
    }
    if (queue.kind == Queue::Kind::kQueue &&
        use_of_queue(path, entries.front().name) == QueueUse::kGroup) {
      queue.kind = Queue::Kind::kGroup;
    }
    queues.push_back(std::move(queue));
  }
  for (Queue& queue : queues) join_semaphore(queue, queues);
  std::erase_if(queues, [](const Queue& queue) { return queue.holders.empty(); });
  return queues;
}

Result<std::vector<Queue>> read_queues(Znodes& znodes, const std::string& root) {
  // The names are read first, because a topology is large and its locks are few.
  const auto all = znodes.walk(root, {});
  if (!all && all.error().code == ExitCode::kNotFound) return {};
  if (!all) return tl::unexpected(all.error());
  std::vector<std::string> contenders;
  for (const Znode& znode : *all) {
    if (znode.stat.ephemeral_owner != 0 || state::is_vitess_lock_queue(parent_of(znode.path))) {
      contenders.push_back(znode.path);
    }
  }
  contenders.append_range(TRY(list_rest_of_semaphore(znodes, root)));
  return find_queues(TRY(znodes.get_all(contenders)));
}

Result<std::vector<std::string>> list_rest_of_semaphore(Znodes& znodes,
                                                        const std::string& directory) {
  const bool is_mutex = name_in(directory) == "locks";
  if (!is_mutex && name_in(directory) != "leases") return {};
  const auto list = [&](const char* name) -> Result<std::vector<std::string>> {
    const std::string path = join_path(parent_of(directory), name);
    auto children = znodes.children_if_there(path);
    if (!children && children.error().code == ExitCode::kForbidden) return {};
    if (!children) return children;
    for (std::string& child : *children) child = join_path(path, child);
    return children;
  };
  auto leases = TRY(list("leases"));
  std::erase_if(
      leases, [](const std::string& path) { return !is_semaphore_lease("leases", name_in(path)); });
  if (is_mutex || leases.empty()) return leases;
  return list("locks");
}

std::string holder_text(const Contender& holder) {
  return (holder.who.empty() ? "an unnamed client" : holder.who) +
         (holder.reason.empty() ? "" : " (" + holder.reason + ")");
}

std::string how_to_break(const Queue& queue, const std::string& cell) {
  return how_to_break_lock(cell, queue.named, queue.holders.front().token);
}

void print_queues(Output& out, const std::vector<OwnedQueues>& ensembles, int64_t now_ms) {
  Table table({"KIND", "PATH", "PLACE", "WHO", "REASON", "AGE", "SESSION", "CLIENT", "SERVER",
               "TOKEN", "STATE", "LEASE"});
  table.right(5);
  Json json = Json::array();
  std::vector<std::string> notes;
  for (const auto& [cell, queues, owners] : ensembles) {
    for (const Queue& queue : queues) {
      json.push_back(add_queue(table, queue, owners, now_ms, out.is_for_person()));
      const std::string trouble = owners.trouble_of(queue.holders.front().session);
      if (trouble.empty()) continue;
      notes.push_back(queue.named + ": " + trouble + "; " + how_to_break(queue, cell));
    }
  }
  out.print(table, json);
  for (const std::string& note : notes) out.note(note);
}

}  // namespace topod::ctl
