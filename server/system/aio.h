// Writes by Linux's asynchronous I/O: many in one system call, or one that nobody waits for. Not by
// io_uring, which the usual profiles of containers refuse, and whose writes may land after the end
// of their process, when the next one has the data directory.
//
// The price: the kernel takes some 35 ms to end it. A killed process keeps its sockets so long.
//
// `begin` and `finish` may be called by two threads at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

namespace topod::system {

class Aio {
 public:
  // Under way at a time.
  static constexpr size_t kWritesMax = 64;

  struct Write {
    int descriptor = -1;
    std::span<const std::byte> bytes;  // must stay until it has ended
    uint64_t offset = 0;
  };
  struct Ended {
    size_t index = 0;    // among those that were begun together
    int64_t result = 0;  // bytes written, or an errno below zero
  };

  // Null: the kernel refuses, or has no more.
  [[nodiscard]] static std::unique_ptr<Aio> open();
  // On a thread of its own, so that the caller need not wait. Nothing may be under way.
  static void close(std::unique_ptr<Aio> aio);
  // Waits for what is under way.
  ~Aio();
  Aio(const Aio&) = delete;
  Aio& operator=(const Aio&) = delete;

  // Returns how many have begun, from the first on; of the others nothing is written. Each adds 1
  // to the eventfd `bell` when it ends. A file system may keep the caller for any time.
  [[nodiscard]] size_t begin(std::span<const Write> writes, int bell = -1) const;
  // Waits until so many have ended.
  void finish(std::span<Ended> ended) const;

 private:
  explicit Aio(uint64_t context) : context_(context) {}

  const uint64_t context_;
};

}  // namespace topod::system
