// Makes text that a client has chosen safe to show to a person. Pure; the locale plays no part.
//
// These are not printable: invalid UTF-8, the C0 and C1 control characters, DEL, the line and
// paragraph separators, and the characters that change the direction of text. Escaping a text twice
// does no harm, but a word must be quoted exactly once.
#pragma once

#include <string>
#include <string_view>

namespace topod {

// Valid UTF-8 without control characters other than tabs, line feeds and carriage returns.
[[nodiscard]] bool is_readable_text(std::string_view bytes);

// One line of text: a line feed becomes \n, a tab \t, and each other unprintable byte \xNN.
[[nodiscard]] std::string escaped(std::string_view bytes);
// The same, but line feeds and tabs are kept.
[[nodiscard]] std::string escaped_lines(std::string_view bytes);
// One field of output that scripts split at tabs and line feeds. Like `escaped`, but it keeps the
// separators and the direction controls, which a valid path may contain.
[[nodiscard]] std::string escaped_field(std::string_view bytes);
// Serialized JSON with the same value, in which unprintable characters are written as \uNNNN.
[[nodiscard]] std::string escaped_json(std::string_view json);

// One argument of a command that is printed for a person to paste into a shell. A plain word stays
// as it is, other printable text is put in '...', and anything else in $'...'. The result is
// printable. Such a command belongs at the end of its message, and not between backticks.
[[nodiscard]] std::string shell_word(std::string_view word);
// The same for the last argument of a command. Quotes do not stop a program from taking a word that
// begins with a dash for an option, so "--" is put before such a word.
[[nodiscard]] std::string shell_operand(std::string_view word);

}  // namespace topod
