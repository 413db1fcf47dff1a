// Decides whether a set of voters is a quorum, of one configuration or of several. Pure values.
//
// As ZooKeeper's hierarchical quorums: with groups, more than half of the groups (those of any
// weight) must each have more than half of their weight behind it; without, all voters are one
// group. A voter of weight 0 never counts.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "proto/base/mutants.h"
#include "proto/ids.h"

namespace topod::zab {

struct Voter {
  ServerId id;
  uint32_t weight = 1;
  uint32_t group = 0;
  InstanceId instance{};  // the data directory that votes for it
  bool operator==(const Voter&) const = default;

  // Whether what this server says from this directory counts.
  [[nodiscard]] bool speaks_from(const InstanceId& directory) const {
    return instance == directory || MUTANT(BlankVotes);
  }
};

class Quorum {
 public:
  explicit Quorum(std::vector<Voter> voters) : voters_(std::move(voters)) {
    for (const Voter& voter : voters_) {
      is_plain_ &= voter.weight == 1 && voter.group == voters_.front().group;
    }
  }

  [[nodiscard]] const std::vector<Voter>& voters() const { return voters_; }
  [[nodiscard]] bool is_voter(ServerId server) const {
    for (const Voter& voter : voters_) {
      if (voter.id == server) return true;
    }
    return false;
  }

  // Whether the voters for which `supports(ServerId)` holds are a quorum.
  template <class Supports>
  [[nodiscard]] bool reached(const Supports& supports) const {
    return reached_by([&](const Voter& voter) { return supports(voter.id); });
  }
  // The same with `supports(const Voter&)`.
  template <class Supports>
  [[nodiscard]] bool reached_by(const Supports& supports) const {
    return is_plain_ ? reached_plain(supports) : reached_by_groups(supports);
  }

 private:
  template <class Supports>
  [[nodiscard]] bool reached_plain(const Supports& supports) const {
    size_t behind = 0;
    for (const Voter& voter : voters_) behind += supports(voter) ? 1 : 0;
    return behind * 2 > voters_.size();
  }

  template <class Supports>
  [[nodiscard]] bool reached_by_groups(const Supports& supports) const {
    struct Weight {
      uint64_t all = 0;
      uint64_t behind = 0;
    };
    std::map<uint32_t, Weight> groups;
    for (const Voter& voter : voters_) {
      if (voter.weight == 0) continue;
      Weight& group = groups[voter.group];
      group.all += voter.weight;
      if (supports(voter)) group.behind += voter.weight;
    }
    size_t won = 0;
    for (const auto& [id, group] : groups) won += group.behind * 2 > group.all ? 1 : 0;
    return won * 2 > groups.size();
  }

  std::vector<Voter> voters_;
  bool is_plain_ = true;  // one group, all of the same weight
};

// The configurations that are in force at the same time, while one takes the place of another. Who
// is a quorum of one of them only could be overruled by a quorum of another.
class Quorums {
 public:
  Quorums() = default;
  explicit Quorums(std::vector<Quorum> all) : all_(std::move(all)) {}

  [[nodiscard]] const std::vector<Quorum>& all() const { return all_; }
  // Whether any of them lets this server vote from this data directory.
  [[nodiscard]] bool names(ServerId server, const InstanceId& instance) const {
    return std::any_of(all_.begin(), all_.end(), [&](const Quorum& quorum) {
      return std::any_of(quorum.voters().begin(), quorum.voters().end(), [&](const Voter& voter) {
        return voter.id == server && voter.speaks_from(instance);
      });
    });
  }

  // Whether the voters for which `supports(const Voter&)` holds are a quorum of each; never, if
  // there is none.
  template <class Supports>
  [[nodiscard]] bool reached(const Supports& supports) const {
    return !all_.empty() && std::all_of(all_.begin(), all_.end(), [&](const Quorum& quorum) {
      return quorum.reached_by(supports);
    });
  }

 private:
  std::vector<Quorum> all_;
};

}  // namespace topod::zab
