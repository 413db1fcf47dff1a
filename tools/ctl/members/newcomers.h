// Servers that are to become members, of which the command line has the number alone: the ensemble
// serves them already, and knows from their own files where they are. One thread.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

// "4" becomes "4=host:2888:3888;2181" if the reports name such a guest; it is to vote. Other words
// stay.
[[nodiscard]] std::string with_line(const std::string& word,
                                    const std::vector<MemberReport>& reports);

// The same for all words that name no member, each followed by the cell that its own file names.
// Waits for those that have not been heard of yet, and fails as soon as `present` is outdated.
[[nodiscard]] Result<std::vector<std::string>> with_lines(
    const Target& target, Znodes& znodes, const state::Configuration& present,
    std::vector<std::string> words, std::chrono::steady_clock::time_point deadline);

}  // namespace topod::ctl
