// The terminal that `top` draws on again and again, and its keys. No curses: a few escape
// sequences. It is as it was when this is destroyed.
#pragma once

#include <termios.h>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace topod::ctl::top {

class Terminal {
 public:
  static constexpr char kQuit = 'q';

  Terminal();
  ~Terminal();
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;

  // Standard output is one.
  [[nodiscard]] static bool is_there();
  [[nodiscard]] static size_t rows();
  // Unlimited if standard output is not a terminal.
  [[nodiscard]] static size_t columns();
  static void clear();
  // Nothing: none was pressed in so long a time. ^C and the end of the input are `kQuit`.
  [[nodiscard]] std::optional<char> key(int64_t within_ms) const;

 private:
  std::optional<termios> before_;  // none: there are no keys
};

}  // namespace topod::ctl::top
