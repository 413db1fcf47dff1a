#include "server/state/read/long_answers.h"

#include <algorithm>
#include <utility>

namespace topod::state {

namespace {
// Memory is used again for a body that needs at least this part of it.
constexpr size_t kSpareMax = 8;
}  // namespace

LongBody::LongBody(Blocks blocks, std::string bytes, std::shared_ptr<size_t> total)
    : blocks_(std::move(blocks)), bytes_(std::move(bytes)), total_(std::move(total)) {
  ends_.reserve(blocks_.size());
  size_t end = 0;
  for (const auto& block : blocks_) ends_.push_back(end += block->size());
  *total_ += size();
}

LongBody::~LongBody() { *total_ -= size(); }

std::string_view LongBody::piece_at(size_t offset) const {
  const auto index =
      static_cast<size_t>(std::upper_bound(ends_.begin(), ends_.end(), offset) - ends_.begin());
  const std::string_view piece = index < blocks_.size() ? *blocks_[index] : bytes_;
  return piece.substr(offset - (index == 0 ? 0 : ends_[index - 1]));
}

std::string LongBody::take_memory() {
  *total_ -= bytes_.size();
  std::string memory = std::move(bytes_);
  bytes_.clear();
  memory.clear();
  return memory;
}

SharedBody LongAnswers::find(const Subject& subject) {
  for (Answer& answer : answers_) {
    if (answer.subject != subject) continue;
    answer.is_used = true;
    return answer.body;
  }
  return nullptr;
}

SharedBody LongAnswers::keep(const Subject& subject, std::shared_ptr<LongBody> body) {
  encoded_bytes_ += body->size();
  answers_.push_back({subject, body});
  return body;
}

SharedBody LongAnswers::add(std::string bytes) {
  encoded_bytes_ += bytes.size();
  return std::make_shared<LongBody>(LongBody::Blocks(), std::move(bytes), held_bytes_);
}

// Makes room for one more: the same znode as it was before goes first, then the oldest. What
// clients still have to be sent lives on with them.
std::string LongAnswers::memory_for(const Subject& subject, size_t bytes) {
  size_t kept_bytes = 0;
  for (const Answer& answer : answers_) kept_bytes += answer.body->size();
  std::string memory;
  while (!answers_.empty()) {
    auto leaving = std::find_if(answers_.begin(), answers_.end(), [&](const Answer& answer) {
      return answer.subject.node == subject.node && answer.subject.op == subject.op;
    });
    if (leaving == answers_.end()) {
      if (answers_.size() < kKept && kept_bytes + bytes <= kKeptBytes) break;
      leaving = answers_.begin();
    }
    kept_bytes -= leaving->body->size();
    if (leaving->body.use_count() == 1) {
      std::string free = leaving->body->take_memory();
      if (free.capacity() >= bytes && free.capacity() / kSpareMax <= bytes)
        memory = std::move(free);
    }
    answers_.erase(leaving);
  }
  memory.reserve(bytes);
  return memory;
}

void LongAnswers::forget_unneeded() {
  std::erase_if(answers_, [](const Answer& answer) { return answer.body.use_count() == 1; });
}

void LongAnswers::forget_idle() {
  std::erase_if(answers_, [](Answer& answer) {
    return !std::exchange(answer.is_used, false) && answer.body.use_count() == 1;
  });
}

}  // namespace topod::state
