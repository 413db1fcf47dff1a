// How a function reports that it could not do its work: its Result holds what it yields, or an
// Error. Plain values; where all goes well nothing is allocated.
#pragma once

#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>

#include <tl/expected.hpp>

namespace topod {

struct Error {
  enum Kind : uint8_t {
    kFailed,        // what none of the others says; not to be tried again
    kMissing,       // what was asked for is not there
    kNoSpace,       // the disk or a quota is full: an operator can help, and waiting may
    kDamaged,       // bytes on the disk are not what was written
    kNewerVersion,  // written by a newer topod
    kForeign,       // belongs to another server, ensemble or program
    kLocked,        // in use by another process
    kHangs,         // the disk answers nothing, and may hold whoever touches it
  };
  Kind kind = kFailed;
  std::string what;         // a sentence for the operator: what, where, why
  std::string advice = {};  // what the operator can do about it, if there is more to say
  int code = 0;             // an errno, or one of LMDB's (negative), if that was the cause

  // All that is to be said.
  [[nodiscard]] std::string text() const { return advice.empty() ? what : what + " " + advice; }
};

template <class T = void>
using Result = tl::expected<T, Error>;

[[nodiscard]] inline tl::unexpected<Error> failure(Error::Kind kind, std::string what) {
  return tl::unexpected(Error{kind, std::move(what), {}, 0});
}
[[nodiscard]] inline tl::unexpected<Error> failure(std::string what) {
  return failure(Error::kFailed, std::move(what));
}
[[nodiscard]] inline tl::unexpected<Error> damaged(std::string what, std::string advice = {}) {
  return tl::unexpected(Error{Error::kDamaged, std::move(what), std::move(advice), 0});
}

// For TRY: what a result holds, by value.
template <class Held>
auto value_of(Held&& result) {
  if constexpr (!std::is_void_v<typename std::remove_cvref_t<Held>::value_type>) {
    return *std::forward<Held>(result);
  }
}

}  // namespace topod

// Yields what the result holds, or returns its error from the enclosing function:
//
//   const uint64_t size = TRY(file.size());
//
// A statement of its own or the value of a new variable; within a larger expression the compiler
// may forget to destroy what that has made so far.
#define TRY(expression)                                                                    \
  __extension__({                                                                          \
    auto&& result_of_try = (expression);                                                   \
    if (!result_of_try) [[unlikely]]                                                       \
      return tl::unexpected(std::forward<decltype(result_of_try)>(result_of_try).error()); \
    ::topod::value_of(std::forward<decltype(result_of_try)>(result_of_try));               \
  })
