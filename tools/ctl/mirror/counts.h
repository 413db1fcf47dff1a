// Raises the numbers of sequential names in TO to those in FROM. One thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"

namespace topod::ctl {

class MirrorCounts {
 public:
  // `is_current`: asked after FROM has told its counts. False: children that they include are still
  // to be brought, and would be counted twice.
  MirrorCounts(MirrorSide& from, MirrorSide& to, MirrorLedger& ledger,
               std::function<bool()> is_current)
      : from_(from), to_(to), ledger_(ledger), is_current_(std::move(is_current)) {}

  // Some of those that the ledger names. `is_watching`: events tell of every child.
  [[nodiscard]] Result<void> raise(bool is_watching);

 private:
  using Known = MirrorLedger::Known;

  [[nodiscard]] Result<void> raise_some(const std::vector<std::string>& some, bool is_watching);
  [[nodiscard]] Result<void> raise_one(const std::string& relative, Known& known, int64_t next);
  [[nodiscard]] Result<void> raise_together(const std::vector<std::string>& low,
                                            const std::vector<client::Request>& requests);

  MirrorSide& from_;
  MirrorSide& to_;
  MirrorLedger& ledger_;
  std::function<bool()> is_current_;
};

}  // namespace topod::ctl
