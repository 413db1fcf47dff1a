// A response that lists a table of any size. It is produced one bounded piece at a time, so that
// the event loop serves clients in between. One thread at a time.
//
// A function that returns a LongText is a coroutine. It yields once per row, and may be suspended
// there for many turns: it must not keep an iterator or pointer into the server across a yield.
#pragma once

#include <coroutine>
#include <cstddef>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/state/cursor.h"

namespace topod::admin {

// Appends the next piece, which may be empty. False: that was the last one.
using MoreText = std::function<bool(std::string& out)>;

class LongText {
 public:
  class promise_type;

  LongText(LongText&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~LongText() {
    if (handle_) handle_.destroy();
  }

  // Appends the first piece, and returns the source of the others; null if there are none. A short
  // response always comes in one piece, because kazoo reads it with a single recv.
  [[nodiscard]] MoreText start(std::string& out) &&;

 private:
  struct Piece {
    std::string text;
    size_t rows = 0;
  };

  explicit LongText(std::coroutine_handle<promise_type> handle) : handle_(handle) {}
  // Runs until the next yield. False: the coroutine has ended.
  bool step(Piece& piece);

  std::coroutine_handle<promise_type> handle_;
};

class LongText::promise_type {
 public:
  // One row. An empty one stands for a row that was only looked at.
  std::suspend_always yield_value(std::string_view row) {
    piece_->text += row;
    ++piece_->rows;
    return {};
  }
  // Charges the rows that the last call with this cursor has visited.
  std::suspend_always yield_value(const state::Cursor& cursor) {
    piece_->rows += cursor.visited;
    return {};
  }
  // All rows of another text.
  std::suspend_always yield_value(LongText&& inner) {
    inner_.emplace(std::move(inner));
    return {};
  }

  LongText get_return_object() {
    return LongText(std::coroutine_handle<promise_type>::from_promise(*this));
  }
  std::suspend_always initial_suspend() noexcept { return {}; }
  std::suspend_always final_suspend() noexcept { return {}; }
  void return_void() {}
  void unhandled_exception() { std::abort(); }

 private:
  friend class LongText;

  Piece* piece_ = nullptr;
  std::optional<LongText> inner_;
};

}  // namespace topod::admin
