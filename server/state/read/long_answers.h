// The bodies of long answers. Many clients ask for the same large znode or directory at the same
// moment, when it has changed; so a body is encoded once, is immutable from then on, and is shared
// by all connections that have it to send. Those of late are remembered, and their memory is used
// again for the next ones. Pure; one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/codes.h"
#include "proto/ids.h"
#include "proto/records.h"

namespace topod::state {

// From this length on, an answer is long. A short one is copied for each client, which is cheaper.
inline constexpr size_t kLongAnswerBytes = size_t{64} * 1024;

class LongBody {
 public:
  using Blocks = std::vector<std::shared_ptr<const std::string>>;

  // The body is `blocks`, none of them empty, and then `bytes`. `total` goes on counting the bytes
  // of all bodies that exist.
  LongBody(Blocks blocks, std::string bytes, std::shared_ptr<size_t> total);
  ~LongBody();
  LongBody(const LongBody&) = delete;
  LongBody& operator=(const LongBody&) = delete;

  // Of a body without blocks.
  [[nodiscard]] std::string_view bytes() const { return bytes_; }
  // The bytes from this offset on, as far as they are contiguous.
  [[nodiscard]] std::string_view piece_at(size_t offset) const;
  [[nodiscard]] size_t size() const { return (ends_.empty() ? 0 : ends_.back()) + bytes_.size(); }

 private:
  friend class LongAnswers;
  [[nodiscard]] std::string take_memory();

  Blocks blocks_;
  std::vector<size_t> ends_;  // the offset behind each block
  std::string bytes_;
  std::shared_ptr<size_t> total_;
};
using SharedBody = std::shared_ptr<const LongBody>;

class LongAnswers {
 public:
  // Remembered at most, apart from the last one.
  static constexpr size_t kKeptBytes = size_t{64} * 1024 * 1024;
  static constexpr size_t kKept = 128;

  // What an answer shows: equal subjects have equal bodies, as every change of a znode, its data
  // and its children changes the Stat.
  struct Subject {
    OpCode op = OpCode::kError;
    NodeId node;
    Stat stat;
    bool operator==(const Subject&) const = default;
  };

  // `encode(LongBody::Blocks&, std::string&)` makes the body if it is not remembered. Its string
  // gets about `bytes`.
  template <class Encode>
  [[nodiscard]] SharedBody get(const Subject& subject, size_t bytes, const Encode& encode) {
    if (SharedBody found = find(subject)) return found;
    std::string body = memory_for(subject, bytes);
    LongBody::Blocks blocks;
    encode(blocks, body);
    return keep(subject,
                std::make_shared<LongBody>(std::move(blocks), std::move(body), held_bytes_));
  }
  // A body for one client alone.
  [[nodiscard]] SharedBody add(std::string bytes);

  // Gives up the memory of those that no client still has to be sent.
  void forget_unneeded();
  // The same, except for those that somebody has asked for since the last call.
  void forget_idle();
  // The state was replaced by another one.
  void clear() { answers_.clear(); }

  // Of all bodies: those that clients have yet to be sent, and those that are remembered.
  [[nodiscard]] size_t held_bytes() const { return *held_bytes_; }
  // Since the beginning.
  [[nodiscard]] uint64_t encoded_bytes() const { return encoded_bytes_; }

 private:
  struct Answer {
    Subject subject;
    std::shared_ptr<LongBody> body;
    bool is_used = true;  // since `forget_idle`
  };
  [[nodiscard]] SharedBody find(const Subject& subject);
  [[nodiscard]] SharedBody keep(const Subject& subject, std::shared_ptr<LongBody> body);
  [[nodiscard]] std::string memory_for(const Subject& subject, size_t bytes);

  std::vector<Answer> answers_;  // the oldest first
  std::shared_ptr<size_t> held_bytes_ = std::make_shared<size_t>(0);
  uint64_t encoded_bytes_ = 0;
};

}  // namespace topod::state
