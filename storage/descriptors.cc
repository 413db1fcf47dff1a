#include "storage/descriptors.h"

#include <atomic>
#include <chrono>
#include <thread>

namespace topod::storage {
namespace {

// The pause is shorter than that of the acceptors, which compete for a freed descriptor.
constexpr auto kDescriptorPause = std::chrono::milliseconds(10);

thread_local int descriptor_wait_scopes = 0;
std::atomic<bool> descriptor_waits_stopped = false;
std::atomic<DescriptorListener> descriptor_listener = nullptr;

}  // namespace

ScopedDescriptorWait::ScopedDescriptorWait() { ++descriptor_wait_scopes; }
ScopedDescriptorWait::~ScopedDescriptorWait() { --descriptor_wait_scopes; }

int open_or_wait(const std::string& path, const std::function<int()>& open) {
  int code = open();
  if (!lacks_descriptor(code) || descriptor_wait_scopes == 0) return code;
  const DescriptorListener listener = descriptor_listener;
  if (listener != nullptr) listener(path, code);
  while (lacks_descriptor(code)) {
    if (descriptor_waits_stopped) return code;
    std::this_thread::sleep_for(kDescriptorPause);
    code = open();
  }
  if (listener != nullptr) listener(path, 0);
  return code;
}

void set_descriptor_listener(DescriptorListener listener) { descriptor_listener = listener; }

void stop_waiting_for_descriptors() { descriptor_waits_stopped = true; }

}  // namespace topod::storage
