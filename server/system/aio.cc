#include "server/system/aio.h"

#include <linux/aio_abi.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <thread>
#include <utility>

#include "proto/check.h"

namespace topod::system {

std::unique_ptr<Aio> Aio::open() {
  aio_context_t context = 0;
  if (syscall(SYS_io_setup, kWritesMax, &context) != 0) return nullptr;
  std::unique_ptr<Aio> aio(new Aio(context));
  // A filter of system calls may let writes begin whose end could never be learnt.
  io_event none{};
  if (syscall(SYS_io_getevents, context, 0L, 0L, &none, nullptr) != 0) return nullptr;
  return aio;
}

void Aio::close(std::unique_ptr<Aio> aio) {
  if (aio != nullptr) std::thread([ending = std::move(aio)] {}).detach();
}

Aio::~Aio() { syscall(SYS_io_destroy, context_); }

size_t Aio::begin(std::span<const Write> writes, int bell) const {
  CHECK(writes.size() <= kWritesMax);
  std::array<iocb, kWritesMax> blocks;
  std::array<iocb*, kWritesMax> list;
  for (size_t index = 0; index < writes.size(); ++index) {
    iocb& block = blocks[index] = {};
    block.aio_data = index;
    block.aio_lio_opcode = IOCB_CMD_PWRITE;
    block.aio_fildes = static_cast<uint32_t>(writes[index].descriptor);
    block.aio_buf = reinterpret_cast<uintptr_t>(writes[index].bytes.data());
    block.aio_nbytes = writes[index].bytes.size();
    block.aio_offset = static_cast<int64_t>(writes[index].offset);
    if (bell >= 0) {
      block.aio_flags = IOCB_FLAG_RESFD;
      block.aio_resfd = static_cast<uint32_t>(bell);
    }
    list[index] = &block;
  }
  const long begun = syscall(SYS_io_submit, context_, writes.size(), list.data());
  return static_cast<size_t>(std::max(begun, 0L));
}

void Aio::finish(std::span<Ended> ended) const {
  CHECK(ended.size() <= kWritesMax);
  std::array<io_event, kWritesMax> events;
  for (size_t done = 0; done < ended.size();) {
    const size_t missing = ended.size() - done;
    const long count =
        syscall(SYS_io_getevents, context_, missing, missing, events.data(), nullptr);
    if (count < 0 && errno == EINTR) continue;
    CHECK(count >= 0);
    for (const io_event& event : std::span(events).first(static_cast<size_t>(count))) {
      ended[done++] = {event.data, event.res};
    }
  }
}

}  // namespace topod::system
