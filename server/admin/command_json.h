// The commands of ZooKeeper's AdminServer as JSON: the command's fields, then "command" and
// "error". Commands that change more than counters, or would show data or secrets, do not exist.
// The text of `run` is produced where its source may be used.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/admin/four_letter.h"
#include "server/admin/long_text.h"
#include "server/admin/view.h"

namespace topod::admin {

struct Command;

// By any of its names; null: there is no such command.
[[nodiscard]] const Command* find_command(std::string_view name);
// Returns the JSON of the error if the reader may not run the command. A command with a four-letter
// equivalent follows the rules for that.
[[nodiscard]] std::optional<std::string> refused_command(const Command& command,
                                                         const Whitelist& words,
                                                         const Reader& reader);
[[nodiscard]] LongText run(const Command& command, const AdminSource& source, Reader reader);

// ZooKeeper takes a restore by POST, which is refused before any command is looked up.
inline constexpr std::string_view kRestoreHint =
    "topod does not restore over HTTP: stop the server and run `topoctl restore BACKUP`\n";
// The error for `snapshot` and `restore`, which says what to use instead; nothing for other names.
[[nodiscard]] std::optional<std::string> unsupported_command(std::string_view name);
[[nodiscard]] std::string unknown_command(std::string_view name);
// A page with a link to each that is allowed.
[[nodiscard]] std::string command_links(const Whitelist& words, const Reader& reader);

}  // namespace topod::admin
