// Waits for input on a socket without a system call.
//
// Asio registers each socket with epoll once, edge-triggered. Its public functions cannot know that
// the caller has emptied the socket, so `async_read_some` first tries a read that fails, and
// `async_wait` registers the socket again. `async_wait_for_new_input` hands an operation straight
// to Asio's reactor instead. That interface is internal, so unknown versions use `async_wait`.
#pragma once

#include <sys/epoll.h>

#include <cstddef>
#include <memory>
#include <utility>

#include <asio/ip/tcp.hpp>
#include <asio/version.hpp>

namespace topod::system {

#if defined(ASIO_HAS_EPOLL) && ASIO_VERSION >= 102200 && ASIO_VERSION < 103100

// Whether input that was reported once is never reported again, even if it stays unread.
inline constexpr bool kReportsInputOnce = true;

// These two classes only give access to protected members.
struct SocketAccess : asio::ip::tcp::socket {
  static auto& object_of(asio::ip::tcp::socket& socket) { return socket.*&SocketAccess::impl_; }
};
struct OperationAccess : asio::detail::operation {
  static unsigned events_of(const asio::detail::operation& one) {
    return one.*&OperationAccess::task_result_;
  }
};

// Whether epoll has reported a reset, which it will not report again after the last bytes are read.
[[nodiscard]] inline bool has_reported_reset(asio::ip::tcp::socket& socket) {
  const auto* const state = SocketAccess::object_of(socket).get_implementation().reactor_data_;
  // Only a C-style cast converts to a private base class.
  return (OperationAccess::events_of(*(const asio::detail::operation*)state) & EPOLLHUP) != 0;
}

template <class Handler>
class InputWait final : public asio::detail::reactor_op {
 public:
  static void start(asio::ip::tcp::socket& socket, Handler handler) {
    auto& object = SocketAccess::object_of(socket);
    asio::use_service<asio::detail::reactor>(object.get_service().context())
        .start_op(asio::detail::reactor::read_op, socket.native_handle(),
                  object.get_implementation().reactor_data_, new InputWait(std::move(handler)),
                  /*is_continuation=*/true, /*allow_speculative=*/true);
  }

 private:
  explicit InputWait(Handler handler)
      : reactor_op({}, exhaust, finish), handler_(std::move(handler)) {}

  // After this result, the reactor performs no read operation until the next event from epoll.
  static status exhaust(reactor_op* /*self*/) { return done_and_exhausted; }
  // `scheduler` is null when the io_context is destroyed.
  static void finish(void* scheduler, asio::detail::operation* operation,
                     const asio::error_code& /*error*/, size_t /*bytes*/) {
    const std::unique_ptr<InputWait> self(static_cast<InputWait*>(operation));
    if (scheduler != nullptr && !self->ec_) self->handler_();
  }

  Handler handler_;
};

// Calls `handler` once input may have arrived since the last wait ended, unless the socket is
// closed first. The caller must have read all earlier input, including the end of the stream.
template <class Handler>
void async_wait_for_new_input(asio::ip::tcp::socket& socket, Handler handler) {
  InputWait<Handler>::start(socket, std::move(handler));
}

#else

inline constexpr bool kReportsInputOnce = false;

[[nodiscard]] inline bool has_reported_reset(asio::ip::tcp::socket& /*socket*/) { return false; }

template <class Handler>
void async_wait_for_new_input(asio::ip::tcp::socket& socket, Handler handler) {
  socket.async_wait(asio::ip::tcp::socket::wait_read,
                    [ready = std::move(handler)](const asio::error_code& error) {
                      if (!error) ready();
                    });
}

#endif

}  // namespace topod::system
