// Replies that are made in pieces or from shared blocks, against those that are made at once.
#include "server/state/read/long_read.h"

#include <gtest/gtest.h>

#include <random>

#include "tests/unit/state/state_driver.h"

namespace topod::state {
namespace {

class LongReads : public testing::Test, protected StateDriver {
 protected:
  [[nodiscard]] Reader reader() const {
    return {.connection = connection, .session = session, .ids = ids};
  }
  std::string at_once(OpCode op, std::string_view request, LongAnswer* long_answer = nullptr) {
    std::string out;
    std::string notifications;
    EXPECT_EQ(read(state, watches_, reader(), op, request, out, notifications, long_answer),
              ErrorCode::kOk);
    return out;
  }
  void create_ephemerals(size_t from, size_t to) {
    std::vector<Request> operations;
    for (size_t i = from; i < to; ++i) {
      operations.push_back(create("/e" + std::to_string(i), "", {.flags = 1}));
    }
    ASSERT_EQ(write(multi(operations)), ErrorCode::kOk);
  }
  static std::string multi_read_of(size_t znodes) {
    std::string request =
        encode(MultiHeader{static_cast<int32_t>(OpCode::kGetChildren), false, -1}) +
        encode(PathWatchRequest{"/", false});
    for (size_t i = 0; i < znodes; ++i) {
      request += encode(MultiHeader{static_cast<int32_t>(OpCode::kGetData), false, -1});
      request += encode(PathWatchRequest{"/e" + std::to_string(i), false});
    }
    return request + encode(MultiHeader::end());
  }

  Watches watches_;
};

TEST_F(LongReads, ShowTheStateOfTheirLastPiece) {
  constexpr uint32_t kZnodes = 30;
  create_ephemerals(0, kZnodes);
  for (uint32_t seed = 0; seed < 40; ++seed) {
    std::mt19937 random(seed);
    const OpCode op = seed % 2 == 0 ? OpCode::kGetEphemerals : OpCode::kMultiRead;
    const std::string request = seed % 2 == 0 ? encode(PathRequest{"/e1"}) : multi_read_of(kZnodes);
    LongRead pieces(op, request);
    int steps = 0;
    for (; !pieces.is_complete(); ++steps) {
      ASSERT_LT(steps, 1'000) << seed;
      const std::string path = "/e" + std::to_string(random() % kZnodes);
      const auto change = random() % (2 + seed);
      if (change == 0) write(exists(path) ? remove(path) : create(path, "", {.flags = 1}));
      if (change == 1) write(set_data(path, std::to_string(steps)));
      pieces.step(state, watches_, reader(), 1);
    }
    EXPECT_GT(steps, 1) << seed;
    EXPECT_EQ(pieces.error(), ErrorCode::kOk) << seed;
    EXPECT_EQ(pieces.take_body(), at_once(op, request)) << seed;
  }
}

TEST_F(LongReads, APieceOfGetEphemeralsDoesNotGrowWithTheSession) {
  constexpr size_t kWorkBytes = 4'096;
  const std::string request = encode(PathRequest{"/"});
  for (const size_t znodes : {size_t{200}, size_t{2'000}}) {
    create_ephemerals(state.sessions.ephemeral_count(), znodes);
    EXPECT_TRUE(LongRead::is_needed(state, session, OpCode::kGetEphemerals, request, kWorkBytes));
    for (LongRead pieces(OpCode::kGetEphemerals, request); !pieces.is_complete();) {
      const uint64_t before = state.work.total();
      pieces.step(state, watches_, reader(), kWorkBytes);
      ASSERT_LE(state.work.total() - before, 64U);
    }
  }
}

TEST_F(LongReads, ATruncatedMultiReadIsRefused) {
  std::string request = multi_read_of(3);
  request.pop_back();
  LongRead pieces(OpCode::kMultiRead, request);
  pieces.step(state, watches_, reader(), SIZE_MAX);
  EXPECT_TRUE(pieces.is_complete());
  EXPECT_EQ(pieces.error(), ErrorCode::kMarshallingError);
}

TEST_F(LongReads, AListingThatSharesBlocksStaysAsItWas) {
  const std::string prefix = "/" + std::string(600, 'n');
  std::vector<Request> operations;
  operations.reserve(2'000);
  for (int i = 0; i < 2'000; ++i) operations.push_back(create(prefix + std::to_string(i)));
  ASSERT_EQ(write(multi(operations)), ErrorCode::kOk);
  const std::string request = encode(PathWatchRequest{"/", false});
  const std::string expected = at_once(OpCode::kGetChildren2, request);
  LongAnswers answers;
  LongAnswer answer{answers, nullptr};
  EXPECT_EQ(at_once(OpCode::kGetChildren2, request, &answer), "");
  ASSERT_EQ(write(multi({remove(prefix + "7"), create(prefix + "55a")})), ErrorCode::kOk);
  EXPECT_LT(answer.body->bytes().size(), 100U) << "only the Stat is its own";
  EXPECT_EQ(answers.held_bytes(), expected.size());
  std::string sent;
  while (sent.size() < answer.body->size())
    sent += answer.body->piece_at(sent.size()).substr(0, 999);
  EXPECT_TRUE(sent == expected);
}

}  // namespace
}  // namespace topod::state
