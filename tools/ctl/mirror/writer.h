// Brings changed znodes from FROM to TO, batch by batch: reads what they hold now, and writes it.
// Every write names the version that it replaces: so a change by somebody else is noticed, and
// never overwritten unsaid. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"

namespace topod::ctl {

class MirrorWriter {
 public:
  // `roots` are never removed. `overwrite`: what somebody else has written to TO.
  MirrorWriter(MirrorSide& from, MirrorSide& to, MirrorLedger& ledger,
               std::vector<std::string> roots, bool overwrite)
      : from_(from), to_(to), ledger_(ledger), roots_(std::move(roots)), overwrite_(overwrite) {}

  // Some of these, which are taken out.
  [[nodiscard]] Result<void> bring_some(std::set<std::string>& changed);
  // The last that was seen in FROM.
  [[nodiscard]] int64_t newest_zxid() const { return newest_zxid_; }

 private:
  using Known = MirrorLedger::Known;
  using State = MirrorLedger::State;
  using Seen = MirrorSide::Seen;

  struct Item {
    std::optional<Seen> from;  // none, if it is left out
    bool is_looked_up = false;
    std::optional<Seen> to;
  };
  using Items = std::map<std::string, Item>;
  struct Step {
    enum class Kind { kCreate, kSet, kSetAcls, kRemove };
    Kind kind;
    std::string relative;
    client::Request request;
    size_t doubt = 0;  // hash of the data that it leaves
  };

  [[nodiscard]] Result<Items> read_batch(const std::vector<std::string>& some);
  [[nodiscard]] Result<void> look_up(Items& items);
  [[nodiscard]] Result<void> plan(const std::string& relative, Item& item);
  void plan_wanted(const std::string& relative, Item& item);
  void plan_looked_up(const std::string& relative, Item& item, Known& known);
  void plan_removal(const std::string& relative, Item& item);
  [[nodiscard]] Result<void> write(const Items& items);
  void take_answer(const Step& step, const Item& item, const client::Result<client::Reply>& reply);
  void take_refusal(const Step& step, const client::Error& error);
  [[nodiscard]] Result<void> look_below(const std::string& relative);
  void add_change(Step::Kind kind, const std::string& relative, const Seen& wanted,
                  const Known& known);
  void add_creation(const std::string& relative, const Seen& wanted);
  void count_above(const std::string& relative);
  [[nodiscard]] bool is_root(const std::string& relative) const;
  [[nodiscard]] static bool is_as_left(const Known& known, const std::optional<Seen>& to);
  [[nodiscard]] bool may_replace(const std::string& relative, Known& known, const char* what);

  MirrorSide& from_;
  MirrorSide& to_;
  MirrorLedger& ledger_;
  const std::vector<std::string> roots_;
  const bool overwrite_;
  int64_t newest_zxid_ = 0;
  std::vector<Step> steps_;
  std::vector<Step> removals_;
  std::vector<std::string> unremovable_;  // for something stands below
  size_t batch_size_ = 16;
};

}  // namespace topod::ctl
