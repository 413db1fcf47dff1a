// Who changes the members of an ensemble while everything else goes on: brings machines, asks for
// other members, and takes away the machines that an answer says are not needed any more.
//
// An ensemble of feature level 1 cannot change its members. There, machines come as observers that
// only their own files name, and go. A single server without an address grows by files. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/durable_logs.h"
#include "tests/sim/mischief.h"
#include "tests/sim/reconfig_client.h"

namespace topod::sim {

class Operator {
 public:
  // `servers`: where clients look for one; kept up to date. `changing`: whether something
  // that any operator has asked for may still happen.
  Operator(Mischief& mischief, History& history, const DurableLogs& logs, Place place,
           std::vector<Place>& servers, std::function<bool()> changing)
      : mischief_(mischief),
        logs_(logs),
        client_(mischief.world(), mischief.network(), history, place),
        servers_(servers),
        changing_(std::move(changing)) {}

  // `invites`: as topoctl join does it, newcomers mostly become observers first, and vote when the
  // members are odd in number.
  void begin(bool invites);
  // Asks once, whatever has ended.
  void remove_now(ServerId server);
  // Something that it has asked for may still happen.
  [[nodiscard]] bool may_be_changing() const { return is_open_ || client_.is_waiting(); }

 private:
  using Line = state::ConfiguredMember;

  void look_again();
  void do_something_if_idle();
  void do_something();
  void bring_or_take_guest();
  void grow_by_files();

  // ---- what is wanted ------------------------------------------------------------------------
  struct Wish {
    Lines joining;  // or lines that change
    std::vector<ServerId> leaving;
  };
  [[nodiscard]] Wish draw_wish(const Lines& present);
  [[nodiscard]] Wish next_of_a_join(const Lines& present);
  void change_role(Line& line);
  [[nodiscard]] uint32_t some_group() { return static_cast<uint32_t>(random().index(3)); }
  void add(Wish& wish, size_t count);
  void remove(Wish& wish, const Lines& present, size_t count);
  [[nodiscard]] std::string request_of(const Wish& wish, const Configuration& present);

  // ---- how it is asked for -------------------------------------------------------------------
  void ask();
  void ask_again();
  void answered(const std::optional<ReconfigClient::Answer>& answer);
  void check(Zxid version);

  // ---- machines ------------------------------------------------------------------------------
  void bring(Member& member);
  void take_away(Member& member);
  void tell_clients();
  // Any machine for which this holds; null: there is none.
  [[nodiscard]] Member* some_machine(const std::function<bool(const Member&)>& suits);
  [[nodiscard]] Random& random() { return mischief_.random(); }

  Mischief& mischief_;
  const DurableLogs& logs_;
  ReconfigClient client_;
  std::vector<Place>& servers_;
  std::function<bool()> changing_;
  bool invites_ = false;
  // The request under way, or the last one.
  std::string body_;
  Zxid version_;  // that it is meant for; 0: any
  std::vector<ServerId> leaving_;
  uint32_t tries_left_ = 0;
  // A request was lost on its way, or its answer: it may still arrive, until the version that it is
  // meant for is gone.
  bool is_open_ = false;
};

}  // namespace topod::sim
