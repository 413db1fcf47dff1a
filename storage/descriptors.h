// Lets a thread wait when the process or the system has no free file descriptor.
//
// An open that fails for this reason has changed nothing, so it can be repeated, unlike a failed
// write. Work that must not fail therefore waits. All other work gets the error, and is retried by
// its caller. Any thread may call these functions.
#pragma once

#include <cerrno>
#include <functional>
#include <string>

namespace topod::storage {

[[nodiscard]] constexpr bool lacks_descriptor(int code) { return code == EMFILE || code == ENFILE; }

// While this object exists, its thread waits for a descriptor when it opens a file, a directory or
// a database through the storage layer.
class ScopedDescriptorWait {
 public:
  ScopedDescriptorWait();
  ~ScopedDescriptorWait();
  ScopedDescriptorWait(const ScopedDescriptorWait&) = delete;
  ScopedDescriptorWait& operator=(const ScopedDescriptorWait&) = delete;
};

// Calls `open`, which returns 0 or an error code, and repeats the call while this thread has to
// wait. Returns the last code.
int open_or_wait(const std::string& path, const std::function<int()>& open);

// The waiting thread calls the listener with the errno when its wait begins, and with 0 when it has
// got a descriptor.
using DescriptorListener = void (*)(const std::string& path, int code);
void set_descriptor_listener(DescriptorListener listener);

// Ends all current and future waits, so that the process can exit. Their opens fail.
void stop_waiting_for_descriptors();

}  // namespace topod::storage
