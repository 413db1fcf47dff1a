// The answers to etcd's clients in this turn, each with the header that they rely on. Pure; one
// thread.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd.pb.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/etcd/calls.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/wire.h"
#include "server/state/read/long_answers.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

class EtcdAnswers {
 public:
  EtcdAnswers(const ReplicaConfig& config, const state::State& state, const zab::Zab& zab)
      : config_(config), state_(state), zab_(zab) {}

  // The beginning of a message, with room for so many bytes behind it.
  [[nodiscard]] ClientBytes header(Zxid revision, size_t more_bytes) const {
    ClientBytes message;
    message.own.reserve(kHeaderBytesMax + more_bytes);
    state::append_header({.cluster_id = zab_.membership().ensemble().value(),
                          .member_id = config_.self.value(),
                          .revision = revision.value(),
                          .raft_term = epoch_of(state_.applied).value()},
                         message.own);
    return message;
  }

  // One of several messages; the call goes on. Without a revision it is of what is applied now.
  template <class Response>
  void tell(const EtcdStream& stream, Response response, std::optional<Zxid> revision = {}) {
    response.clear_header();
    ClientBytes message = header(revision.value_or(state::revision_of(state_)), 0);
    response.AppendToString(&message.own);
    tell_as_is(stream, std::move(message));
  }
  void tell_as_is(const EtcdStream& stream, ClientBytes&& message) {
    bytes_ += message.own_size();
    EtcdAnswer& answer = answers_.emplace_back();
    answer.stream = stream;
    answer.message = std::move(message);
  }
  // The only one.
  template <class Response>
  void answer(const EtcdStream& stream, Response response) {
    tell(stream, std::move(response));
    answers_.back().end = EtcdStatus{};
  }
  // Likewise, of a service that knows no such header.
  void answer_as_is(const EtcdStream& stream, const std::string& message) {
    tell_as_is(stream, ClientBytes(message));
    answers_.back().end = EtcdStatus{};
  }
  // Likewise. `body` is a serialized message without a header.
  void answer_with(const EtcdStream& stream, const std::string& body,
                   std::optional<Zxid> revision = {}) {
    ClientBytes message = header(revision.value_or(state::revision_of(state_)), body.size());
    message.own += body;
    tell_as_is(stream, std::move(message));
    answers_.back().end = EtcdStatus{};
  }
  // Likewise, in pieces.
  void answer_with(const EtcdStream& stream, state::EtcdBody body,
                   std::optional<Zxid> revision = {}) {
    if (body.size() == 1 && body[0].size() < kShortBytes) {
      answer_with(stream, body[0], revision);
      return;
    }
    answer_with(stream, share(std::move(body)), revision);
  }
  // Sends the only response of a call, from pieces that other responses may share.
  void answer_with(const EtcdStream& stream, const std::vector<state::SharedBody>& body,
                   std::optional<Zxid> revision = {}) {
    answer_with(stream, std::string(), revision);
    for (const state::SharedBody& piece : body) {
      bytes_ += piece->size();
      answers_.back().message->add(piece);
    }
  }
  void end(const EtcdStream& stream, EtcdStatus status) {
    answers_.push_back({stream, std::nullopt, std::move(status)});
  }

  // For any number of messages: it is copied for none of them.
  [[nodiscard]] state::SharedBody share(std::string bytes) { return shared_.add(std::move(bytes)); }
  [[nodiscard]] std::vector<state::SharedBody> share(state::EtcdBody body) {
    std::vector<state::SharedBody> pieces;
    for (std::string& piece : body) {
      if (!piece.empty()) pieces.push_back(share(std::move(piece)));
    }
    return pieces;
  }
  // Of all that is shared and still in use, each counted once.
  [[nodiscard]] size_t shared_bytes() const { return shared_.held_bytes(); }

  void take(std::vector<EtcdAnswer>& answers) {
    if (!answers_.empty()) answers_.swap(answers);
    bytes_ = 0;
  }
  // Of all that has not been taken, and what else has been counted.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  // Work that is as much as making an answer of so many bytes.
  void count_work(size_t bytes) { bytes_ += bytes; }

 private:
  // And a few numbers behind it.
  static constexpr size_t kHeaderBytesMax = 64;
  // Copying so much costs less than another piece.
  static constexpr size_t kShortBytes = 4'096;

  const ReplicaConfig& config_;
  const state::State& state_;
  const zab::Zab& zab_;
  std::vector<EtcdAnswer> answers_;
  state::LongAnswers shared_;
  size_t bytes_ = 0;
};

}  // namespace topod::replica
