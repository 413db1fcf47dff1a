#include "tools/ctl/mirror/counts.h"

#include <utility>

#include "tools/ctl/nodes/sequence.h"

namespace topod::ctl {

namespace {
constexpr size_t kCountedAtOnce = 500;
}  // namespace

Result<void> MirrorCounts::raise(bool is_watching) {
  std::set<std::string>& uncounted = ledger_.uncounted();
  std::vector<std::string> some;
  while (!uncounted.empty() && some.size() < kCountedAtOnce) {
    some.push_back(uncounted.extract(uncounted.begin()).value());
  }
  auto done = raise_some(some, is_watching);
  // What is done already is found to be so.
  if (!done) uncounted.insert(some.begin(), some.end());
  return done;
}

Result<void> MirrorCounts::raise_some(const std::vector<std::string>& some, bool is_watching) {
  const auto there = TRY(to_.stats(some));
  const auto wanted = TRY(from_.stats(some));
  if (!is_current_()) {
    ledger_.uncounted().insert(some.begin(), some.end());
    return {};
  }
  std::vector<std::string> low;
  std::vector<client::Request> requests;
  for (size_t i = 0; i < some.size(); ++i) {
    const auto& from_stat = wanted[i];
    const auto& to_stat = there[i];
    Known* known = ledger_.find(some[i]);
    if (!from_stat || !to_stat || known == nullptr) continue;
    // Without events the next look finds the children that are new.
    if (!is_watching && from_stat->cversion != known->from_cversion) continue;
    const int64_t next = children_created(*from_stat);
    const int64_t count = children_created(*to_stat);
    if (count >= next) continue;
    auto request = counting_request(to_.path_of(some[i]), count, next);
    if (request && !known->is_low) {
      requests.push_back(std::move(*request));
      low.push_back(some[i]);
    } else if (auto raised = raise_one(some[i], *known, next); !raised) {
      return raised;
    }
  }
  return raise_together(low, requests);
}

Result<void> MirrorCounts::raise_together(const std::vector<std::string>& low,
                                          const std::vector<client::Request>& requests) {
  const auto to = TRY(to_.connected());
  const auto replies = to->client().call_all(requests);
  for (size_t i = 0; i < low.size(); ++i) {
    const auto results = replies[i].and_then(client::multi_results);
    if (results) continue;
    if (results.error().failure != client::Failure::kRefused) {
      return tl::unexpected(to_.named(results.error()));
    }
    // Once more, alone, to be told why.
    if (Known* known = ledger_.find(low[i])) known->is_low = true;
    ledger_.count(low[i]);
  }
  return {};
}

Result<void> MirrorCounts::raise_one(const std::string& relative, Known& known, int64_t next) {
  const auto to = TRY(to_.connected());
  const std::string path = to_.path_of(relative);
  const auto low = count_up(*to, path, next);
  if (!low) return tl::unexpected(to_.named(low.error()));
  known.is_low = low->has_value();
  if (!known.is_low || std::exchange(known.is_low_told, true)) return {};
  ledger_.warn(to_.name() + ": " + path + ": the next sequential child gets number " +
               std::to_string((*low)->count) + ", but in " + from_.name() + " it is " +
               std::to_string(next) + ": " + (*low)->why);
  return {};
}

}  // namespace topod::ctl
