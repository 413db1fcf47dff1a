#include "server/admin/long_text.h"

#include <memory>

namespace topod::admin {

namespace {
// Less text than this is held back until more follows or the response is complete.
constexpr size_t kHeldBackBytes = size_t{64} * 1024;
}  // namespace

bool LongText::step(Piece& piece) {
  promise_type& promise = handle_.promise();
  if (promise.inner_ && promise.inner_->step(piece)) return true;
  promise.inner_.reset();
  promise.piece_ = &piece;
  handle_.resume();
  return !handle_.done();
}

MoreText LongText::start(std::string& out) && {
  MoreText more = [text = std::make_shared<LongText>(std::move(*this)),
                   piece = Piece{}](std::string& next) mutable {
    bool has_more = true;
    for (piece.rows = 0;
         has_more && piece.rows < state::kPieceRows && piece.text.size() < state::kPieceBytes;) {
      has_more = text->step(piece);
    }
    if (has_more && piece.text.size() < kHeldBackBytes) return true;
    next += piece.text;
    piece.text.clear();
    return has_more;
  };
  if (!more(out)) return nullptr;
  return more;
}

}  // namespace topod::admin
