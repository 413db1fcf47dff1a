// The log format of this process, and the messages that bypass the logger: those of signal
// handlers, failed checks and commands. Every function is safe in a signal handler and on any
// thread.
#pragma once

#include <string_view>

namespace topod {

enum class LogFormat { kText, kJson };

// The default is kText.
void set_log_format(LogFormat format);
[[nodiscard]] LogFormat current_log_format();

// Writes "PROGRAM: MESSAGE" to standard error, or a JSON line whose component is the program. The
// message must be valid UTF-8. As JSON, it is cut after 12 KiB.
void print_error(std::string_view program, std::string_view message);

}  // namespace topod
