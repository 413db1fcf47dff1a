// CLI11 reads an integer with a leading zero as octal, so that 010 would mean 8.
#pragma once

#include <set>
#include <string>

#include <CLI/CLI.hpp>

namespace topod::config {

// Makes the numeric options of `app` decimal. Their type names in the help identify them.
inline void use_decimal_numbers(CLI::App& app) {
  const std::set<std::string> numeric{"BYTES", "ID",   "INT", "MACHINES", "MS",
                                      "N",     "PORT", "S",   "UINT"};
  for (CLI::Option* option : app.get_options()) {
    const std::string type = option->get_type_name();
    if (!numeric.contains(type.substr(0, type.find_first_of(":,")))) continue;
    option->transform([](std::string text) {
      const size_t at = text.find_first_not_of(" \t+-");
      while (at < text.size() && text[at] == '0' && text[at + 1] >= '0' && text[at + 1] <= '9') {
        text.erase(at, 1);
      }
      return text;
    });
  }
}

}  // namespace topod::config
