// The layout of topoctl's help: a one-screen overview, its topics, and the page of each command.
#pragma once

#include <string>

#include <CLI/CLI.hpp>

namespace topod::ctl {

class HelpFormat : public CLI::Formatter {
 public:
  HelpFormat();

  // Returns the overview for the program itself, and the usual page for a command.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override;
  // Omits CLI11's lists of needed and excluded options. A wrong combination gets an error instead.
  std::string make_option_opts(const CLI::Option* option) const override;

  // Returns the text of `topoctl help NAME`, or an empty text if there is no such topic.
  [[nodiscard]] std::string topic(const CLI::App& program, const std::string& name) const;
};

}  // namespace topod::ctl
