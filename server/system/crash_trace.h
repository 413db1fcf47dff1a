// The stack trace of a crash. Core dumps would contain keys and users' data, so the systemd units
// disable them, and the trace is all that a bug report has.
#pragma once

namespace topod::system {

// From now on, a fatal signal writes the stack of its thread to standard error before it ends the
// process. A sanitizer keeps the signals that it handles.
void trace_crashes();
// Aborts after an error that has been logged and is no bug, such as a failed fsync.
[[noreturn]] void abort_without_trace();

}  // namespace topod::system
