#include "tests/model/options.h"

#include <charconv>
#include <cstdio>

namespace topod::model {

namespace {

struct Named {
  std::string_view name;
  int Options::* value;
  const char* meaning;
};
constexpr Named kNamed[] = {
    {"r1", &Options::r1, "a quorum of every configuration in force; off: of the newest only"},
    {"r2", &Options::r2, "in force when appended; off: when applied"},
    {"r2start", &Options::r2_start, "a restart counts the tail of the log"},
    {"r3", &Options::r3, "CONFIRM; off: the answer comes when the change is applied"},
    {"r3reign", &Options::r3_reign, "a new leader confirms what it inherits; off: it just answers"},
    {"r3applies", &Options::r3_applies,
     "who has CONFIRM applies what it covers; off: older changes just leave"},
    {"r4", &Options::r4, "one change or admission at a time"},
    {"r5", &Options::r5, "newcomers are in sync"},
    {"r5quorum", &Options::r5_quorum, "and so is a quorum of the new configuration"},
    {"r6", &Options::r6, "votes count by id and directory; off: by id"},
    {"r6vote", &Options::r6_vote, "everybody votes; off: only who believes to be a voter"},
    {"r7", &Options::r7,
     "a leaving leader stays until CONFIRM is applied; off: until the change is"},
    {"r8", &Options::r8, "a better history ends a reign only if no quorum is possible without it"},
    {"r8tells", &Options::r8_tells, "a promise tells what its giver has applied"},
    {"r8cut", &Options::r8_cut, "a better history is not cut before a quorum has promised"},
    {"r9", &Options::r9, "a guest's neither"},
    {"r10", &Options::r10, "an error, too, is answered with CONFIRM; off: when it is evaluated"},
    {"r11", &Options::r11, "the voters are those of the data; off: of the file"},
    {"r12", &Options::r12, "alone by the log; off: a lone founder is alone after each restart"},
    {"r13", &Options::r13, "a blank server waits for a call before it would found an ensemble"},
    {"r13all", &Options::r13_all, "all voters of its file have said the same; off: a majority"},
    {"r13called", &Options::r13_called,
     "who was called founds nothing, though the caller has gone"},
    {"r13key", &Options::r13_key, "nor does one whose file says beginsEmpty=false"},
    {"r15", &Options::r15, "a repeated request appends no change"},
    {"r16", &Options::r16, "a blank server follows who has told it the name of the ensemble"},
    {"r17", &Options::r17, "a single server with data waits for the voters that its file adds"},
    {"r18", &Options::r18, "who hears that its ensemble was given up serves no more"},
    {"r18start", &Options::r18_start, "also after a restart"},
    {"voters", &Options::voters, "founders; 0: each number from 1 to all"},
    {"voids", &Options::voids, "there are changes without effect"},
    {"wipes", &Options::wipes, "how many data directories are lost"},
    {"restarts", &Options::restarts,
     "restarts forget what was applied, and a leader's undurable end"},
    {"partial", &Options::partial, "synchronisation may break off"},
    {"reigns", &Options::reigns, "each reign begins with CONFIRM, also if all is confirmed"},
    {"hears", &Options::hears,
     "who looks for a leader tells what it has applied to all who have accepted its epoch"},
    {"unreachable", &Options::unreachable,
     "1: one founder, 2: one other server can never be reached"},
    {"live", &Options::live, "check that survivors find a leader"},
    {"walks", &Options::walks, "random histories instead of all"},
    {"seconds", &Options::seconds, "how long to search"},
    {"bits", &Options::bits, "the table of states takes 12 bytes << bits"},
    {"queue", &Options::queue, "GiB for states that wait"},
    {"seed", &Options::seed, "of random histories"},
    {"steps", &Options::steps, "of each random history"},
};

}  // namespace

bool set_option(std::string_view word) {
  const size_t equals = word.find('=');
  const bool is_off = word.starts_with("no-");
  int value = is_off ? 0 : 1;
  if (equals != std::string_view::npos) {
    const char* end = word.data() + word.size();
    const auto [stop, error] = std::from_chars(word.data() + equals + 1, end, value);
    if (error != std::errc() || stop != end || is_off) return false;
  }
  const std::string_view name = word.substr(0, equals).substr(is_off ? 3 : 0);
  for (const Named& one : kNamed) {
    if (one.name != name) continue;
    options.*one.value = value;
    return true;
  }
  return false;
}

void print_options() {
  for (const Named& one : kNamed) {
    std::printf("%-12s %4d  %s\n", one.name.data(), options.*one.value, one.meaning);
  }
}

}  // namespace topod::model
