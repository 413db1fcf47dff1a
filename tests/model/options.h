// The rules of the protocol, each of which can be switched off, and how far the model looks.
// README.md explains the rules. One thread; they are set before the search begins.
#pragma once

#include <string_view>

namespace topod::model {

struct Options {
  // Rules; 0: switched off.
  int r1 = 1;
  int r2 = 1;
  int r2_start = 1;
  int r3 = 1;
  int r3_reign = 1;
  int r3_applies = 1;
  int r4 = 1;
  int r5 = 1;
  int r5_quorum = 1;
  int r6 = 1;
  int r6_vote = 1;
  int r7 = 1;
  int r8 = 1;
  int r8_tells = 1;
  int r8_cut = 1;
  int r9 = 1;
  int r10 = 1;
  int r11 = 1;
  int r12 = 1;
  int r13 = 1;
  int r13_all = 1;
  int r13_called = 1;
  int r13_key = 1;
  int r15 = 1;
  int r16 = 1;
  int r17 = 1;
  int r18 = 1;
  int r18_start = 1;

  // What may happen.
  int voters = 0;
  int voids = 1;
  int wipes = 1;
  int restarts = 1;
  int partial = 0;
  int reigns = 0;
  int hears = 0;
  int unreachable = 0;

  // How to search.
  int live = 1;
  int walks = 0;
  int seconds = 1'500;
  int bits = 26;
  int queue = 4;
  int seed = 1;
  int steps = 200;
};

inline Options options;

// Takes a word of the command line: `name`, `name=number` or `no-name`. False: there is no such
// one.
[[nodiscard]] bool set_option(std::string_view word);
// Prints all names with their values and meanings.
void print_options();

}  // namespace topod::model
