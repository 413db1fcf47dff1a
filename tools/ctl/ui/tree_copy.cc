#include "tools/ctl/ui/tree_copy.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "tools/ctl/cli/text.h"
#include "tools/ctl/vitess/message.h"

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

bool keeps_data(const Znode& znode) {
  return znode.stat.ephemeral_owner != 0 || record_type_of(znode.path).has_value();
}

}  // namespace

TreeCopy::TreeCopy(client::Options options, std::function<void()> on_change)
    : options_([&] {
        options.call_timeout_ms = std::min(options.call_timeout_ms, kConnectMsMax);
        options.on_state = [this](client::SessionState state) {
          if (state == client::SessionState::kConnected) must_read_all_ = true;
          on_change_();
        };
        return std::move(options);
      }()),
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

std::vector<Znode> TreeCopy::children(const std::string& path, size_t most) const {
  const std::scoped_lock guard(mutex_);
  std::vector<Znode> found;
  const auto parent = znodes_.find(path);
  if (parent == znodes_.end()) return found;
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
  return found;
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
  auto client = client::Client::connect(options_);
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
  auto all = session.walk("/", {});
  if (!all) return false;
  std::vector<std::string> with_data;
  for (const Znode& znode : *all) {
    if (keeps_data(znode)) with_data.push_back(znode.path);
  }
  auto data = session.get_all(with_data);
  if (!data) return false;
  {
    const std::scoped_lock guard(mutex_);
    znodes_.clear();
    for (Znode& znode : *all) {
      std::string path = znode.path;
      znodes_.emplace(std::move(path), std::move(znode));
    }
    for (Znode& znode : *data) put(std::move(znode));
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
    if (news->path.starts_with('/')) paths.insert(news->path);
  }
  read_again(session, {paths.begin(), paths.end()});
}

void TreeCopy::read_again(Znodes& session, const std::vector<std::string>& paths) {
  auto found = session.get_all(paths);
  if (!found) {
    must_read_all_ = true;
    return;
  }
  std::set<std::string> missing(paths.begin(), paths.end());
  for (const Znode& znode : *found) missing.erase(znode.path);
  // Gone, or not to be read by us.
  std::vector<std::string> gone;
  for (const std::string& path : missing) {
    const auto stat = session.exists(path);
    if (stat && *stat) {
      found->push_back({.path = path, .data = {}, .stat = **stat, .acls = {}, .children = {}});
    } else {
      gone.push_back(path);
    }
  }
  {
    const std::scoped_lock guard(mutex_);
    for (const std::string& path : gone) remove(path);
    for (Znode& znode : *found) put(std::move(znode));
    ++version_;
  }
  on_change_();
}

void TreeCopy::put(Znode znode) {
  if (!keeps_data(znode)) znode.data.reset();
  Znode& place = znodes_[znode.path];
  const bool is_new = place.path.empty();
  std::vector<std::string> children = std::move(place.children);
  place = std::move(znode);
  place.children = std::move(children);
  if (!is_new || place.path == "/") return;
  const auto parent = znodes_.find(std::string(parent_of(place.path)));
  if (parent == znodes_.end()) return;
  const std::string name(name_in(place.path));
  auto& names = parent->second.children;
  const auto at = std::lower_bound(names.begin(), names.end(), name);
  if (at == names.end() || *at != name) names.insert(at, name);
}

void TreeCopy::remove(const std::string& path) {
  znodes_.erase(path);
  const auto parent = znodes_.find(std::string(parent_of(path)));
  if (parent != znodes_.end()) std::erase(parent->second.children, std::string(name_in(path)));
}

}  // namespace topod::ctl::ui
