// What editors and shells make of a text when they save it: a mark before it, UTF-16, other ends of
// lines. Pure.
#pragma once

#include <string>
#include <string_view>

#include <tl/expected.hpp>

namespace topod {

// What stands before UTF-8 where an editor wants to be sure of the encoding.
inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// UTF-16 or UTF-32 if these bytes are that; else nothing.
[[nodiscard]] std::string_view other_encoding(std::string_view bytes);

// The text that such bytes are meant as, in UTF-8: without a byte-order mark, and each line ends
// with \n. UTF-16 is read where its mark stands before it; the error says what else they are.
[[nodiscard]] tl::expected<std::string, std::string> decoded_text(std::string bytes);

// The same of a file that may hold no text at all: what has no mark stays as it is.
[[nodiscard]] tl::expected<std::string, std::string> decoded_if_marked(std::string bytes);

}  // namespace topod
