// Makes a write of the log from the loop, without waiting for the disk. A lone change is answered
// sooner if no other thread has to be woken for it, and to wake the loop again.
//
// Where the kernel refuses that, or keeps the loop again and again, it rests, and the log thread
// writes. Loop thread only.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include "proto/error.h"
#include "server/loop/stand_in.h"
#include "server/system/aio.h"
#include "storage/log.h"

namespace topod::loop {

class LoneWriter {
 public:
  using Clock = std::chrono::steady_clock;
  using Ended = std::function<void(const Result<>& written)>;

  class Patience {
   public:
    // For how long to rest, now that the loop was kept so long.
    [[nodiscard]] Clock::duration rest_after(Clock::duration kept);

   private:
    int slow_in_a_row_ = 0;
  };

  // `turn`: of the loop, see StandIn.
  LoneWriter(asio::io_context& io, std::function<void()> turn, Ended ended);

  // To be called again and again: a write that is under way keeps its AIO until the next call.
  void allow_aio(bool is_allowed);
  // For so long from now on, at least.
  void rest(Clock::duration time);
  // It may write, and does not rest.
  [[nodiscard]] bool is_willing() const;
  [[nodiscard]] bool is_writing() const { return write_.has_value(); }
  // Between two turns, if it is willing and does not write. `ended` is called in a later one.
  void begin(const storage::Log::Write& write);
  // Waits for the write that is under way, instead of `ended`.
  [[nodiscard]] Result<> finish();

 private:
  void await_bell();

  const Ended ended_;
  std::optional<storage::Log::Write> write_;
  std::optional<Result<>> written_;  // in the usual way, for the kernel has refused it
  Patience patience_;
  Clock::time_point rests_until_;
  asio::posix::stream_descriptor bell_;
  uint64_t rings_ = 0;
  bool is_allowed_ = true;
  std::unique_ptr<system::Aio> aio_ = system::Aio::open();  // null: it does not write
  StandIn stand_in_;
};

}  // namespace topod::loop
