#include "tools/ctl/ui/tree_copy.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "server/state/etcd/keys.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/connections.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/walk.h"

namespace topod::ctl::ui {

namespace {

using std::chrono::milliseconds;

// So long it may take to end, too.
constexpr int32_t kConnectMsMax = 3'000;
constexpr auto kRetryPause = milliseconds(500);
constexpr auto kLook = milliseconds(100);
// Changes come in groups, and are read together.
constexpr auto kGather = milliseconds(50);
constexpr int64_t kReadAllMs = 10'000;  // where there are no recursive watches

// The limits of a fresh copy. A copy that changes have made a quarter larger is read again.
constexpr size_t kCopiedZnodesMax = 100'000;
constexpr size_t kCopiedBytesMax = size_t{32} << 20;

bool keeps_data(const Znode& znode) {
  return znode.stat.ephemeral_owner != 0 || record_type_of(znode.path).has_value() ||
         znode.path == kRegistryPath || state::is_vitess_lock_queue(parent_of(znode.path));
}

size_t copied_bytes(const Znode& znode) {
  return znode.path.size() + (znode.data ? znode.data->size() : 0);
}

// Returns the znodes with their Stats. A missing or unreadable one is marked by kNeverRead.
Result<std::vector<Znode>> read_stats_of(Znodes& session, const std::vector<std::string>& paths) {
  std::vector<client::Request> requests;
  requests.reserve(paths.size());
  for (const std::string& path : paths) requests.push_back(client::exists_request(path));
  const auto replies = TRY(session.call_all(std::move(requests)));
  std::vector<Znode> found(paths.size());
  for (size_t i = 0; i < paths.size(); ++i) {
    found[i].path = paths[i];
    found[i].stat =
        replies[i].and_then(client::stat_of).value_or(Stat{.version = TreeCopy::kNeverRead});
  }
  return found;
}

// Reads the data that the copy keeps, up to `room` bytes. Returns whether all of it fitted.
Result<bool> read_kept_data(Znodes& session, std::vector<Znode>& znodes, size_t room) {
  bool has_all = true;
  std::vector<std::string> paths;
  for (const Znode& znode : znodes) {
    if (!keeps_data(znode) || znode.stat.version == TreeCopy::kNeverRead) continue;
    const auto bytes = static_cast<size_t>(znode.stat.data_length);
    has_all = has_all && bytes <= room;
    if (bytes > room) continue;
    room -= bytes;
    paths.push_back(znode.path);
  }
  auto place = znodes.begin();
  auto found = TRY(session.get_all(paths));
  for (Znode& read : found) {
    while (place->path != read.path) ++place;
    place->data = std::move(read.data);
    place->stat = read.stat;
  }
  return has_all;
}

Result<TreeCopy::Page> read_page(Znodes& session, const std::string& path, size_t most) {
  Stat stat;
  auto reply = TRY(session.call(client::children_request(path)));
  const Listing names = TRY(Listing::parse(std::move(reply.body), stat));
  std::vector<std::string> paths(std::min(most, names.size()));
  for (size_t i = 0; i < paths.size(); ++i) paths[i] = join_path(path, names[i]);
  auto first = TRY(read_stats_of(session, paths));
  return TreeCopy::Page{std::move(first), names.size()};
}

// A new copy, read subtree by subtree within the limits.
struct FreshCopy {
  std::map<std::string, Znode> znodes;
  std::set<std::string> unlisted;
  size_t reserved_znodes = 0;
  size_t bytes = 0;

  // Skips what is copied already. Returns whether everything else fitted.
  Result<bool> add_subtree(Znodes& session, const std::string& root) {
    std::vector<Znode> found;
    const auto descends = [&](const Znode& znode) {
      if (znodes.contains(znode.path)) return false;
      const auto count = static_cast<size_t>(znode.stat.num_children);
      const bool fits = reserved_znodes + count <= kCopiedZnodesMax &&
                        bytes + count * znode.path.size() <= kCopiedBytesMax;
      if (!fits) unlisted.insert(znode.path);
      if (fits) reserved_znodes += count;
      return fits;
    };
    const auto enter = [&](Znode& znode, const WalkPosition& position) -> Result<void> {
      if (znodes.contains(znode.path)) return {};
      bytes += znode.path.size();
      znode.children = position.children.names();
      found.push_back(std::move(znode));
      return {};
    };
    TRY(walk_subtree(session, root, {.descends = descends}, {.enter = enter}));
    const size_t room = kCopiedBytesMax - std::min(bytes, kCopiedBytesMax);
    const bool has_all_data = TRY(read_kept_data(session, found, room));
    for (Znode& znode : found) {
      bytes += znode.data ? znode.data->size() : 0;
      if (!unlisted.contains(znode.path)) {
        znode.stat.num_children = static_cast<int32_t>(znode.children.size());
      }
      std::string path = znode.path;
      znodes.emplace(std::move(path), std::move(znode));
    }
    return has_all_data && unlisted.empty();
  }
};

}  // namespace

TreeCopy::TreeCopy(client::Options options, std::string topology_root,
                   std::function<void()> on_change)
    : options_([&] {
        options.call_timeout_ms = std::min(options.call_timeout_ms, kConnectMsMax);
        options.on_state = [this](client::SessionState state) {
          if (state == client::SessionState::kConnected) must_read_all_ = true;
          on_change_();
        };
        return std::move(options);
      }()),
      topology_root_(std::move(topology_root)),
      on_change_(std::move(on_change)),
      thread_([this] { run(); }) {}

TreeCopy::~TreeCopy() {
  is_ended_ = true;
  thread_.join();
}

uint64_t TreeCopy::version() const {
  const std::scoped_lock guard(mutex_);
  return version_;
}

std::shared_ptr<Znodes> TreeCopy::session() const {
  const std::scoped_lock guard(mutex_);
  return session_;
}

bool TreeCopy::is_connected() const {
  const auto now = session();
  return now != nullptr && now->client().state() == client::SessionState::kConnected;
}

std::string TreeCopy::why() const {
  const std::scoped_lock guard(mutex_);
  return why_;
}

size_t TreeCopy::size() const {
  const std::scoped_lock guard(mutex_);
  return znodes_.size();
}

std::vector<Znode> TreeCopy::below(const std::string& root) const {
  const std::scoped_lock guard(mutex_);
  std::vector<Znode> found;
  const auto own = znodes_.find(root);
  if (own != znodes_.end()) found.push_back(own->second);
  const std::string first = root == "/" ? "/" : root + "/";
  for (auto at = znodes_.upper_bound(first); at != znodes_.end(); ++at) {
    if (!at->first.starts_with(first)) break;
    found.push_back(at->second);
  }
  return found;
}

std::optional<Znode> TreeCopy::find(const std::string& path) const {
  const std::scoped_lock guard(mutex_);
  const auto found = znodes_.find(path);
  return found == znodes_.end() ? std::nullopt : std::optional(found->second);
}

TreeCopy::Page TreeCopy::children(const std::string& path, size_t most) const {
  std::unique_lock guard(mutex_);
  const auto parent = znodes_.find(path);
  if (parent == znodes_.end() || unlisted_.contains(path)) {
    guard.unlock();
    return is_connected() ? read_page(*session(), path, most).value_or(Page()) : Page();
  }
  std::vector<Znode> found;
  for (const std::string& name : parent->second.children) {
    if (found.size() == most) break;
    const std::string child = join_path(path, name);
    const auto known = znodes_.find(child);
    if (known != znodes_.end()) found.push_back(known->second);
    if (known != znodes_.end()) continue;
    Znode& unread = found.emplace_back();
    unread.path = child;
    unread.stat.version = kNeverRead;
  }
  return {std::move(found), parent->second.children.size()};
}

void TreeCopy::visit(const std::function<bool(const Znode&)>& look) const {
  const std::scoped_lock guard(mutex_);
  for (const auto& [path, znode] : znodes_) {
    if (!look(znode)) return;
  }
}

// ---- the thread --------------------------------------------------------------------------------

void TreeCopy::run() {
  while (!is_ended_) {
    const auto now = session();
    if (now == nullptr || is_final(now->client().state())) {
      if (!connect()) std::this_thread::sleep_for(kRetryPause);
    } else if (must_read_all_.exchange(false)) {
      if (read_all(*now)) continue;
      must_read_all_ = true;
      std::this_thread::sleep_for(kRetryPause);
    } else {
      follow(*now);
    }
  }
}

bool TreeCopy::connect() {
  auto client = Connections::open(options_);
  std::shared_ptr<Znodes> made;
  if (client) {
    made = std::make_shared<Znodes>(options_.servers, options_.tls, options_.has_identity(),
                                    std::move(*client));
    made->leave_out_unreadable();
    // Before the first look, so that nothing is missed between the two.
    is_watched_ = made->client().add_watch("/", true).has_value();
    must_read_all_ = true;
  }
  const bool is_made = made != nullptr;
  {
    const std::scoped_lock guard(mutex_);
    why_ = client ? "" : Failure(client.error()).what;
    std::swap(session_, made);  // the old one takes its time to end, behind the lock
  }
  on_change_();
  return is_made;
}

bool TreeCopy::read_all(Znodes& session) {
  FreshCopy copy;
  const auto is_whole = copy.add_subtree(session, topology_root_);
  // The topology may be missing or unreadable.
  if (!is_whole && is_whole.error().code == ExitCode::kUnreachable) return false;
  if (!copy.add_subtree(session, "/")) return false;
  has_whole_topology_ = is_whole.value_or(true);
  {
    const std::scoped_lock guard(mutex_);
    znodes_.swap(copy.znodes);
    unlisted_.swap(copy.unlisted);
    bytes_ = copy.bytes;
    ++version_;
  }
  all_read_ms_ = client::monotonic_ms();
  on_change_();
  return true;
}

void TreeCopy::follow(Znodes& session) {
  client::Client& client = session.client();
  auto news = client.next_news(kLook);
  if (!news) {
    const bool is_old = client::monotonic_ms() - all_read_ms_ > kReadAllMs;
    if (!is_watched_ && is_old) must_read_all_ = true;
    return;
  }
  std::this_thread::sleep_for(kGather);
  std::set<std::string> paths;
  for (; news; news = client.next_news(milliseconds(0))) {
    if (paths.size() > kCopiedZnodesMax / 4) must_read_all_ = true;
    if (!must_read_all_ && news->path.starts_with('/')) paths.insert(affected_by(news->path));
  }
  if (!must_read_all_) read_again(session, {paths.begin(), paths.end()});
}

// Below a directory whose children are not copied, only that directory's Stat is of interest.
std::string TreeCopy::affected_by(const std::string& path) const {
  const std::scoped_lock guard(mutex_);
  std::string known = path;
  while (known != "/" && known != topology_root_ && !znodes_.contains(known)) {
    known = std::string(parent_of(known));
  }
  return unlisted_.contains(known) ? known : path;
}

void TreeCopy::read_again(Znodes& session, const std::vector<std::string>& paths) {
  auto found = read_stats_of(session, paths);
  if (!found || !read_kept_data(session, *found, kCopiedBytesMax / 4).value_or(false)) {
    must_read_all_ = true;
    return;
  }
  {
    const std::scoped_lock guard(mutex_);
    for (Znode& znode : *found) {
      if (znode.stat.version == kNeverRead) {
        remove(znode.path);
      } else {
        put(std::move(znode));
      }
    }
    if (znodes_.size() > kCopiedZnodesMax / 4 * 5 || bytes_ > kCopiedBytesMax / 4 * 5) {
      must_read_all_ = true;
    }
    ++version_;
  }
  on_change_();
}

void TreeCopy::put(Znode znode) {
  Znode& place = znodes_[znode.path];
  const bool is_new = place.path.empty();
  bytes_ = bytes_ + copied_bytes(znode) - copied_bytes(place);
  std::vector<std::string> children = std::move(place.children);
  place = std::move(znode);
  place.children = std::move(children);
  if (place.stat.num_children == 0) unlisted_.erase(place.path);
  if (!unlisted_.contains(place.path)) {
    place.stat.num_children = static_cast<int32_t>(place.children.size());
  }
  if (!is_new || place.path == "/") return;
  const auto parent = znodes_.find(std::string(parent_of(place.path)));
  if (parent == znodes_.end() || unlisted_.contains(parent->first)) return;
  const std::string name(name_in(place.path));
  auto& names = parent->second.children;
  const auto at = std::lower_bound(names.begin(), names.end(), name);
  if (at == names.end() || *at != name) names.insert(at, name);
  parent->second.stat.num_children = static_cast<int32_t>(names.size());
}

void TreeCopy::remove(const std::string& path) {
  if (const auto removed = znodes_.extract(path)) bytes_ -= copied_bytes(removed.mapped());
  unlisted_.erase(path);
  const auto parent = znodes_.find(std::string(parent_of(path)));
  if (parent == znodes_.end()) return;
  const size_t erased = std::erase(parent->second.children, name_in(path));
  parent->second.stat.num_children -= static_cast<int32_t>(erased);
}

}  // namespace topod::ctl::ui
