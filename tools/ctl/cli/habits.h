// Translates what people type from zkCli, etcdctl, kubectl and earlier releases into topoctl's own
// commands and options, and finds suggestions for everything else. Pure.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

struct Translation {
  std::vector<std::string> words;
  // Describes the first unknown word. The parser decides whether that word is an error.
  std::string complaint = {};
};

// `words` excludes the program's name. Operands and the values of options are never changed. An
// unknown command fails with a suggestion.
[[nodiscard]] Result<Translation> translate(const CLI::App& program,
                                            std::vector<std::string> words);

// Null if `app` has no such subcommand.
[[nodiscard]] const CLI::App* subcommand_named(const CLI::App& app, const std::string& name);

}  // namespace topod::ctl
