#include "tests/model/founding.h"

#include <algorithm>
#include <bit>
#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "tests/model/options.h"
#include "tests/model/state.h"

namespace topod::model {

namespace {

constexpr int kSets = 1 << kServers;
constexpr int kEditsMax = 2;

// What people and disks do in a history.
enum class Story : uint8_t {
  kLostDisks,    // any number, but one member stays that knows one of the founders
  kLostWithKey,  // any number, and the files say beginsEmpty=false
  kEditedFiles,  // of one ensemble
  kSingles,      // two have served alone, the others are blank, and all get one file
  kRecovery,     // one goes on alone, and the others come back
};
enum Tree : uint8_t { kNoTree, kFirst, kSecond, kEmpty };

struct Machine {
  Tree tree = kNoTree;
  Set voters = 0;  // of its data
  Set file = 0;
  Set answered = 0;          // in this run, without data of their own
  bool would_found = false;  // it has said so
  bool is_missed = false;    // in this run
  bool is_silent = false;    // it has called, and calls no more
  bool is_given_up = false;
  bool was_told = false;  // that it is; whatever it remembers
  auto operator<=>(const Machine&) const = default;
};

struct Cell {
  Story story = Story::kLostDisks;
  Row<Machine, kServers> machines;
  Set founders = 0;
  int edits = 0;
  auto operator<=>(const Cell&) const = default;
};

using Next = std::function<void(const Cell&, const std::string& what)>;

bool is_in(Set set, int i) { return (set & bit(i)) != 0; }
bool is_majority(Set set, Set of) {
  return 2 * std::popcount(static_cast<Set>(set & of)) > std::popcount(of);
}
std::string letter(int i) { return std::string(1, static_cast<char>('A' + i)); }
std::string letters(Set set) {
  std::string text = "{";
  for (int i = 0; i < kServers; ++i) text += is_in(set, i) ? letter(i) : "";
  return text + "}";
}

// ---- who serves --------------------------------------------------------------------------------

Set counted_by(const Machine& x) { return options.r11 != 0 ? x.voters : x.file; }

bool may_lead(const Cell& c, int i) {
  const Machine& x = c.machines[i];
  const bool awaits =
      c.story == Story::kSingles && options.r17 != 0 && (x.file & ~x.answered & ~bit(i)) != 0;
  return x.tree != kNoTree && is_in(counted_by(x), i) && !x.is_given_up && !awaits;
}

// All of them follow one of them, for whom they are a quorum.
bool can_serve(const Cell& c, Set set) {
  return those([&](int i) {
           const Set followers = those([&](int f) {
             return c.machines[f].tree == c.machines[i].tree && !c.machines[f].is_given_up;
           });
           return is_in(set, i) && may_lead(c, i) && (set & ~followers) == 0 &&
                  is_majority(set, counted_by(c.machines[i]));
         }) != 0;
}

const char* what_is_wrong(const Cell& c) {
  if (those([&](int i) { return c.machines[i].tree == kEmpty; }) != 0) {
    return "an empty tree is founded in the place of one with data";
  }
  // Nothing can stop those who have not heard of their successor.
  const Set told = those([&](int i) { return c.machines[i].was_told; });
  for (int one = 1; one < kSets; ++one) {
    if (!can_serve(c, static_cast<Set>(one))) continue;
    for (int other = 1; other < one; ++other) {
      const bool is_excused = c.story == Story::kRecovery && ((one | other) & told) == 0;
      if ((one & other) == 0 && !is_excused && can_serve(c, static_cast<Set>(other))) {
        return "two trees are served";
      }
    }
  }
  return nullptr;
}

// ---- servers -----------------------------------------------------------------------------------

bool calls(const Cell& c, int j, int i) {
  const Machine& x = c.machines[j];
  return j != i && x.tree != kNoTree && !x.is_silent && is_in(x.voters | x.file, i);
}

void call(const Cell& c, int j, int i, const Next& next) {
  const Machine& caller = c.machines[j];
  Cell d = c;
  Machine& x = d.machines[i];
  if (x.tree == kNoTree) {
    x.is_missed = options.r13_called != 0;
    if (may_lead(c, j)) x = {.tree = caller.tree, .voters = 0, .file = x.file};
  }
  if (x.tree == kNoTree || x.tree == caller.tree) {
    if (c.story == Story::kSingles) d.machines[j].answered |= bit(i);
  }
  const bool succeeds = c.story == Story::kRecovery && caller.tree == kSecond;
  if (x.tree == kFirst && (succeeds || caller.is_given_up)) {
    x.was_told = true;
    x.is_given_up = options.r18 != 0;
  }
  next(d, letter(j) + " calls " + letter(i));
  if (c.story != Story::kLostDisks || c.machines[i].tree != kNoTree || !is_in(c.founders, i))
    return;
  d.machines[j].is_silent = true;
  next(d, letter(j) + " calls " + letter(i) + ", and is cut off");
}

// The time that a blank server waits is longer than any call takes.
void begin(const Cell& c, int i, const Next& next) {
  const Machine& me = c.machines[i];
  const bool has_key = c.story == Story::kLostWithKey && options.r13_key != 0;
  if (me.tree != kNoTree || me.is_missed || has_key || !is_in(me.file, i)) return;
  Cell d = c;
  if (!me.would_found) {
    if (options.r13 != 0 && those([&](int j) { return calls(c, j, i); }) != 0) return;
    d.machines[i].would_found = true;
    return next(d, letter(i) + " says that it would found an ensemble");
  }
  const Set willing = those([&](int j) { return c.machines[j].would_found; });
  if (options.r13_all != 0 ? (me.file & ~willing) != 0 : !is_majority(willing, me.file)) return;
  d.machines[i] = {.tree = kEmpty, .voters = me.file, .file = me.file};
  next(d, letter(i) + " founds it");
}

// ---- people and disks --------------------------------------------------------------------------

void lose_disk(const Cell& c, int i, const Next& next) {
  Cell d = c;
  d.machines[i] = {.file = c.machines[i].file};
  // Who calls nobody any more has given its one call to a run that must not end.
  const bool has_called = those([&](int j) { return c.machines[j].is_silent; }) != 0;
  const bool is_known =
      those([&](int j) {
        return !is_in(c.founders, j) &&
               those([&](int f) { return is_in(c.founders, f) && calls(d, j, f); }) != 0;
      }) != 0;
  if (c.story == Story::kLostDisks && (has_called || !is_known)) return;
  next(d, letter(i) + " starts with an empty disk");
}

void edit_file(const Cell& c, int i, const Next& next) {
  for (int file = 1; file < kSets && c.edits < kEditsMax; ++file) {
    Cell d = c;
    d.machines[i].file = static_cast<Set>(file);
    ++d.edits;
    next(d, letter(i) + " starts with a file that names " + letters(d.machines[i].file));
  }
}

void recover(const Cell& c, int i, const Next& next) {
  Cell d = c;
  Machine& x = d.machines[i];
  if (those([&](int j) { return c.machines[j].tree == kSecond; }) == 0) {
    x = {.tree = kSecond, .voters = bit(i), .file = x.file};
    return next(d, letter(i) + " goes on alone");
  }
  x.is_given_up &= options.r18_start != 0;
  next(d, letter(i) + " restarts");
}

void each_step(const Cell& c, const Next& next) {
  for (int i = 0; i < kServers; ++i) {
    for (int j = 0; j < kServers; ++j) {
      if (calls(c, j, i)) call(c, j, i, next);
    }
    begin(c, i, next);
    switch (c.story) {
      case Story::kLostDisks:
      case Story::kLostWithKey: lose_disk(c, i, next); break;
      case Story::kEditedFiles: edit_file(c, i, next); break;
      case Story::kRecovery: recover(c, i, next); break;
      case Story::kSingles: break;
    }
  }
}

// The first servers have founded an ensemble, in which any servers vote by now. The founders have
// their file of that day, the others that of today.
void each_beginning(const Next& next) {
  for (int count = 1; count <= kServers; ++count) {
    const auto founders = static_cast<Set>((1 << count) - 1);
    for (int number = 1; number < kSets; ++number) {
      const auto voters = static_cast<Set>(number);
      for (const Story story :
           {Story::kLostDisks, Story::kLostWithKey, Story::kEditedFiles, Story::kRecovery}) {
        Cell c{.story = story, .machines = {}, .founders = founders};
        for (int i = 0; i < kServers; ++i) {
          const Set file = is_in(founders, i) && story <= Story::kLostWithKey ? founders : voters;
          c.machines[i] = {.tree = kFirst, .voters = voters, .file = file};
        }
        next(c, letters(founders) + " have founded an ensemble, in which " + letters(voters) +
                    " vote");
      }
    }
    if (count < 2) continue;
    Cell c{.story = Story::kSingles, .machines = {}, .founders = founders};
    for (int i = 0; i < kServers; ++i) c.machines[i].file = founders;
    for (const int i : {0, 1}) {
      c.machines[i] = {.tree = i == 0 ? kFirst : kSecond, .voters = bit(i), .file = founders};
    }
    next(c,
         "A and B have each served alone, and start with a file that names " + letters(founders));
  }
}

}  // namespace

const char* search_foundings() {
  // Each with the one from which it was reached first, and how.
  std::map<Cell, std::pair<const Cell*, std::string>> seen;
  std::deque<const Cell*> waiting;
  const Cell* from = nullptr;
  const Next add = [&](const Cell& cell, const std::string& what) {
    const auto [place, is_new] = seen.try_emplace(cell, from, what);
    if (is_new) waiting.push_back(&place->first);
  };
  each_beginning(add);
  for (; !waiting.empty(); waiting.pop_front()) {
    from = waiting.front();
    if (const char* wrong = what_is_wrong(*from)) {
      std::string history;
      for (const Cell* cell = from; cell != nullptr; cell = seen.at(*cell).first) {
        history.insert(0, "  " + seen.at(*cell).second + "\n");
      }
      std::printf("VIOLATION: %s\n%s", wrong, history.c_str());
      return wrong;
    }
    each_step(*from, add);
  }
  std::printf("founding: no violation in all %zu states\n", seen.size());
  return nullptr;
}

}  // namespace topod::model
