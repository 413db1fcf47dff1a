#include "tools/ctl/mirror/ledger.h"

#include <utility>

namespace topod::ctl {

namespace {
constexpr size_t kWarningsMax = 10;
}  // namespace

MirrorLedger::Known* MirrorLedger::find(const std::string& relative) {
  const auto known = known_.find(relative);
  return known == known_.end() ? nullptr : &known->second;
}

MirrorLedger::Known& MirrorLedger::found(const std::string& relative) {
  Known& known = known_[relative];
  known.found_in = look_;
  return known;
}

void MirrorLedger::need_look(Known& known) {
  if (!std::exchange(known.must_look, true)) ++unlooked_;
}

void MirrorLedger::looked(Known& known) {
  if (std::exchange(known.must_look, false)) --unlooked_;
}

void MirrorLedger::brought(Known& known) {
  looked(known);
  known.is_in_doubt = false;
  if (std::exchange(known.state, State::kBrought) == State::kLeft) --left_;
}

void MirrorLedger::leave(const std::string& relative, const std::string& why) {
  Known& known = found(relative);
  looked(known);
  if (std::exchange(known.state, State::kLeft) == State::kLeft) return;
  if (++left_ == 1) stats_.first_left = why;
  warn(why);
}

void MirrorLedger::forget(const std::string& relative) {
  const auto known = known_.find(relative);
  if (known == known_.end()) return;
  brought(known->second);
  known_.erase(known);
}

void MirrorLedger::again(const std::string& relative) {
  waiting_.insert(relative);
  is_round_complete_ = false;
}

void MirrorLedger::count(const std::string& relative) {
  if (uncounted_.empty()) uncounted_since_ms_ = client::monotonic_ms();
  uncounted_.insert(relative);
}

void MirrorLedger::warn(const std::string& what) {
  if (++warnings_ <= kWarningsMax) context_.warn(what);
}

void MirrorLedger::end_of_period() {
  if (warnings_ > kWarningsMax) {
    context_.warn("and " + std::to_string(warnings_ - kWarningsMax) + " more");
  }
  warnings_ = 0;
}

}  // namespace topod::ctl
