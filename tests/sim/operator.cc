#include "tests/sim/operator.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proto/records.h"

namespace topod::sim {

namespace {
constexpr int64_t kPauseMinUs = 500 * kMillisecond;
constexpr int64_t kPauseMaxUs = 6 * kSecond;
constexpr uint32_t kTriesMax = 12;
// Per mille, of what becomes of a machine that nobody needs. The others run on.
constexpr uint64_t kIsDestroyed = 500;
constexpr uint64_t kComesBack = 250;
// Per mille.
constexpr uint64_t kAimsAtLeader = 300;
constexpr uint64_t kRepeatsOldRequest = 100;
constexpr uint64_t kNamesNoVersion = 200;
constexpr uint64_t kNamesAll = 300;
constexpr uint64_t kInvites = 700;
constexpr uint64_t kReplacesByJoin = 300;
constexpr uint64_t kComesWithSlowDisk = 300;
constexpr uint64_t kLeaderDiesAtAnswer = 150;

bool names(const std::vector<state::ConfiguredMember>& lines, ServerId id) {
  return std::any_of(lines.begin(), lines.end(), [&](const auto& line) { return line.id == id; });
}

bool has_groups(const std::vector<state::ConfiguredMember>& lines) {
  return std::any_of(lines.begin(), lines.end(),
                     [](const auto& line) { return line.group.has_value(); });
}

size_t voters_in(const std::vector<state::ConfiguredMember>& lines) {
  return static_cast<size_t>(std::count_if(lines.begin(), lines.end(), [](const auto& line) {
    return line.role == state::MemberRole::kParticipant;
  }));
}

std::string numbers_of(const std::vector<ServerId>& servers) {
  std::string text;
  for (const ServerId id : servers) text += (text.empty() ? "" : ",") + std::to_string(id.value());
  return text;
}

}  // namespace

void Operator::begin(bool invites) {
  invites_ = invites;
  mischief_.set_operator([this] { do_something_if_idle(); });
  look_again();
}

void Operator::look_again() {
  mischief_.later(kPauseMinUs, kPauseMaxUs, [this] {
    do_something_if_idle();
    look_again();
  });
}

void Operator::do_something_if_idle() {
  if (!client_.is_waiting() && tries_left_ == 0) do_something();
}

void Operator::do_something() {
  const Configuration& present = mischief_.configuration();
  if (present.members.empty()) return bring_or_take_guest();
  if (body_.empty() || !random().chance(kRepeatsOldRequest)) {
    const bool invites = invites_ && random().chance(kInvites);
    const Wish wish = invites ? next_of_a_join(present.members) : draw_wish(present.members);
    if (wish.joining.empty() && wish.leaving.empty()) return;
    body_ = request_of(wish, present);
    leaving_ = wish.leaving;
  }
  tries_left_ = kTriesMax;
  ask();
}

void Operator::remove_now(ServerId server) {
  leaving_ = {server};
  body_ = request_of({.joining = {}, .leaving = leaving_}, mischief_.configuration());
  tries_left_ = 1;
  ask();
}

// The same three lines for the server that has the data and for two new ones, in any order.
void Operator::grow_by_files() {
  constexpr size_t kGrown = 3;
  const Members& members = mischief_.members();
  if (!members.front()->has_no_lines() || !members.front()->is_voter()) return;
  Lines lines;
  for (size_t i = 0; i < kGrown; ++i) lines.push_back(line_of(members[i]->id()));
  for (size_t i = 0; i < kGrown; ++i) members[i]->dictate(lines);
  for (size_t i = 1; i < kGrown; ++i) bring(*members[i]);
  for (size_t i = 0; i < kGrown; ++i) {
    mischief_.away_for_a_while(*members[i], Stop::kProcess, 0, 3 * kSecond);
  }
}

void Operator::bring_or_take_guest() {
  // A lone server has no port for others yet.
  if (mischief_.configuration().quorum.voters().size() == 1) return grow_by_files();
  const bool brings = random().chance(500);
  Member* const member = some_machine([&](const Member& one) {
    return brings ? !one.is_there() : one.is_there() && !mischief_.configuration().names(one.id());
  });
  if (member == nullptr) return;
  if (brings) {
    bring(*member);
  } else {
    take_away(*member);
  }
}

// ---- what is wanted ------------------------------------------------------------------------

Operator::Wish Operator::draw_wish(const Lines& present) {
  Wish wish;
  const size_t voters = voters_in(present);
  const uint64_t die = random().below(100);
  if (die < 25) {
    add(wish, 1);
    if (!wish.joining.empty() && random().chance(200)) change_role(wish.joining.front());
  } else if (die < 45) {
    remove(wish, present, 1);
  } else if (die < 60) {
    add(wish, 1);
    remove(wish, present, 1);
  } else if (die < 75) {
    if (voters < 5 && (voters == 1 || random().chance(500))) {
      add(wish, 2);
    } else {
      remove(wish, present, 2);
    }
  } else if (die < 85) {
    Line line = present[random().index(present.size())];
    change_role(line);
    wish.joining = {line};
  } else if (die < 90) {
    add(wish, voters);
    remove(wish, present, wish.joining.size());
  } else if (die < 95) {
    Line line = present[random().index(present.size())];
    line.addresses.front().quorum_port = static_cast<uint16_t>(random().between(3'000, 4'000));
    wish.joining = {line};
  } else {
    wish.joining = present;
    for (Line& line : wish.joining) {
      if (line.role != state::MemberRole::kParticipant) continue;
      line.weight = 1 + static_cast<uint32_t>(random().index(3));
    }
  }
  // The last voter stays.
  if (voters_in(wish.joining) == 0 && wish.leaving.size() >= voters) wish.leaving.pop_back();
  return wish;
}

Operator::Wish Operator::next_of_a_join(const Lines& present) {
  Wish wish;
  for (Line line : present) {
    if (line.role == state::MemberRole::kParticipant) continue;
    change_role(line);
    wish.joining.push_back(line);
  }
  const bool has_observers = !wish.joining.empty();
  if (has_observers && present.size() % 2 == 1) return wish;
  if (has_observers && random().chance(kReplacesByJoin)) {
    const ServerId replaced = present[random().index(present.size())].id;
    if (!names(wish.joining, replaced)) wish.leaving = {replaced};
    return wish;
  }
  wish.joining.clear();
  add(wish, 1);
  if (!wish.joining.empty()) change_role(wish.joining.front());
  return wish;
}

// Participants become observers, and the other way round. Only participants stand in groups.
void Operator::change_role(Line& line) {
  const bool votes = line.role == state::MemberRole::kParticipant;
  line.role = votes ? state::MemberRole::kObserver : state::MemberRole::kParticipant;
  line.group.reset();
  if (!votes && has_groups(mischief_.configuration().members)) line.group = some_group();
}

// Machines that are no members; those that are not there yet come.
void Operator::add(Wish& wish, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    Member* const member = some_machine([&](const Member& one) {
      return !names(mischief_.configuration().members, one.id()) && !names(wish.joining, one.id());
    });
    if (member == nullptr) return;
    if (!member->is_there()) bring(*member);
    Line& line = wish.joining.emplace_back(line_of(member->id()));
    if (has_groups(mischief_.configuration().members)) line.group = some_group();
  }
}

void Operator::remove(Wish& wish, const Lines& present, size_t count) {
  std::vector<ServerId> left;
  for (const Line& line : present) left.push_back(line.id);
  const Member* const leader = mischief_.leader();
  while (count-- > 0 && !left.empty()) {
    auto chosen = left.begin() + static_cast<std::ptrdiff_t>(random().index(left.size()));
    if (leader != nullptr && random().chance(kAimsAtLeader)) {
      const auto found = std::find(left.begin(), left.end(), leader->id());
      if (found != left.end()) chosen = found;
    }
    wish.leaving.push_back(*chosen);
    left.erase(chosen);
  }
}

std::string Operator::request_of(const Wish& wish, const Configuration& present) {
  version_ = random().chance(kNamesNoVersion) ? Zxid{} : present.version;
  ReconfigRequest request;
  request.version = version_ == Zxid{} ? kAnyVersion : version_.value();
  const std::string joining = state::lines_of(wish.joining);
  const std::string leaving = numbers_of(wish.leaving);
  // All that there are to be, in place of what changes.
  Lines all = wish.joining;
  std::copy_if(present.members.begin(), present.members.end(), std::back_inserter(all),
               [&](const Line& line) {
                 return !names(wish.joining, line.id) &&
                        std::find(wish.leaving.begin(), wish.leaving.end(), line.id) ==
                            wish.leaving.end();
               });
  std::sort(all.begin(), all.end(), [](const Line& a, const Line& b) { return a.id < b.id; });
  const std::string everybody = state::lines_of(all);
  if (has_groups(present.members) || random().chance(kNamesAll)) {
    request.members = everybody;
  } else {
    if (!wish.joining.empty()) request.joining = joining;
    if (!wish.leaving.empty()) request.leaving = leaving;
  }
  std::string body;
  JuteWriter out(body);
  request.write(out);
  return body;
}

// ---- how it is asked for -------------------------------------------------------------------

void Operator::ask() {
  --tries_left_;
  const Place server = servers_[random().index(servers_.size())];
  mischief_.world().note("reconfig", server, version_);
  client_.ask(server, body_, [this](const auto& answer) { answered(answer); });
}

void Operator::ask_again() {
  if (tries_left_ == 0) return;
  mischief_.later(200 * kMillisecond, 2 * kSecond, [this] { ask(); });
}

void Operator::answered(const std::optional<ReconfigClient::Answer>& answer) {
  if (!answer && !client_.has_asked()) return ask_again();
  if (!answer) {
    mischief_.world().note("reconfig: no answer");
    is_open_ = true;
    // With a version it cannot happen twice.
    if (version_ == Zxid{}) tries_left_ = 0;
    return ask_again();
  }
  mischief_.world().note("reconfig: answer", static_cast<int>(answer->error), answer->version);
  if (answer->error == ErrorCode::kOk || answer->error == ErrorCode::kBadVersion) is_open_ = false;
  if (answer->error == ErrorCode::kReconfigInProgress ||
      answer->error == ErrorCode::kNewConfigNoQuorum) {
    return ask_again();
  }
  tries_left_ = 0;
  if (answer->error != ErrorCode::kOk) return;
  check(answer->version);
  if (mischief_.is_over()) return;
  if (Member* const leader = mischief_.leader();
      leader != nullptr && random().chance(kLeaderDiesAtAnswer)) {
    mischief_.away_for_a_while(*leader, Stop::kPower, 100 * kMillisecond, 8 * kSecond);
  }
  // Another operator may be about to bring the same machine back.
  if (changing_()) return;
  for (const ServerId id : leaving_) {
    Member& member = mischief_.member(id);
    if (member.is_there() && !names(mischief_.configuration().members, id)) take_away(member);
  }
}

// What was answered can do without those who have left, and follows the version it was meant for.
void Operator::check(Zxid version) {
  World& world = mischief_.world();
  const Configuration* const made = mischief_.configurations().of_version(version);
  if (made == nullptr) {
    return world.violated(
        "changes", "an answer names version " + text_of(version) + ", which nobody has applied");
  }
  if (version_ != Zxid{} && made->previous != version_) {
    world.violated("changes", "version " + text_of(version) + " follows " +
                                  text_of(made->previous) + " and was meant for " +
                                  text_of(version_));
  }
  if (!logs_.is_confirmed(*made)) {
    world.violated("changes", "version " + text_of(version) +
                                  " is answered, but no quorum of it has its CONFIRM on disk");
  }
}

// ---- machines ------------------------------------------------------------------------------

void Operator::bring(Member& member) {
  mischief_.world().note("machine comes", member.id());
  member.install();
  if (random().chance(kComesWithSlowDisk)) {
    mischief_.slow_disk_for_a_while(member, {200 * kMillisecond, 600 * kMillisecond}, kSecond,
                                    3 * kSecond);
  }
  tell_clients();
}

void Operator::take_away(Member& member) {
  const uint64_t die = random().below(1'000);
  if (die < kIsDestroyed) {
    mischief_.world().note("machine goes", member.id());
    member.destroy();
    tell_clients();
  } else if (die < kIsDestroyed + kComesBack) {
    mischief_.away_for_a_while(member, Stop::kPower, 5 * kSecond, 40 * kSecond);
  }
}

void Operator::tell_clients() {
  servers_.clear();
  for (const auto& member : mischief_.members()) {
    if (member->is_there()) servers_.push_back(member->place());
  }
}

Member* Operator::some_machine(const std::function<bool(const Member&)>& suits) {
  std::vector<Member*> suitable;
  for (const auto& member : mischief_.members()) {
    if (suits(*member)) suitable.push_back(member.get());
  }
  if (suitable.empty()) return nullptr;
  return suitable[random().index(suitable.size())];
}

}  // namespace topod::sim
