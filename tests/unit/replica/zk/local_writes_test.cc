#include "server/replica/zk/local_writes.h"

#include <gtest/gtest.h>

#include <vector>

#include "proto/jute.h"
#include "proto/records.h"

namespace topod::replica {
namespace {

std::string create(CreateMode mode) {
  CreateRequest request;
  request.path = "/n";
  request.flags = static_cast<int32_t>(mode);
  std::string body;
  JuteWriter out(body);
  request.write(out, false);
  return body;
}

// Of a `setData`, creations in these modes, and a `delete`.
std::string multi(const std::vector<CreateMode>& modes) {
  std::string body;
  JuteWriter out(body);
  const auto begin = [&](OpCode op) {
    MultiHeader{static_cast<int32_t>(op), false, -1}.write(out);
  };
  begin(OpCode::kSetData);
  SetDataRequest{"/n", "data", kAnyVersion}.write(out);
  for (const CreateMode mode : modes) {
    begin(OpCode::kCreate);
    out.write_raw(create(mode));
  }
  begin(OpCode::kDelete);
  PathVersionRequest{"/n", kAnyVersion}.write(out);
  MultiHeader::end().write(out);
  return body;
}

TEST(LocalWrites, ThatMakeEphemeralsAreRecognised) {
  EXPECT_TRUE(makes_ephemeral(OpCode::kCreate, create(CreateMode::kEphemeral)));
  EXPECT_TRUE(makes_ephemeral(OpCode::kCreate2, create(CreateMode::kEphemeralSequential)));
  EXPECT_FALSE(makes_ephemeral(OpCode::kCreate, create(CreateMode::kPersistentSequential)));
  EXPECT_FALSE(makes_ephemeral(OpCode::kCreateContainer, create(CreateMode::kContainer)));
  EXPECT_FALSE(makes_ephemeral(OpCode::kSetData, create(CreateMode::kEphemeral)));
  EXPECT_TRUE(
      makes_ephemeral(OpCode::kMulti, multi({CreateMode::kPersistent, CreateMode::kEphemeral})));
  EXPECT_FALSE(makes_ephemeral(OpCode::kMulti, multi({CreateMode::kPersistent})));
}

TEST(LocalWrites, ThatCannotBeDecodedAreLeftToTheEvaluation) {
  const std::string whole = multi({CreateMode::kEphemeral});
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(makes_ephemeral(OpCode::kMulti, whole.substr(0, size))) << size;
  }
  const std::string one = create(CreateMode::kEphemeral);
  EXPECT_FALSE(makes_ephemeral(OpCode::kCreate, one.substr(0, one.size() - 1)));
}

TEST(LocalWrites, ThatAreRefusedNameTheOperationOfAMulti) {
  std::string result;
  EXPECT_EQ(refuse_ephemeral(OpCode::kMulti,
                             multi({CreateMode::kPersistent, CreateMode::kEphemeral}), result),
            ErrorCode::kOk);
  JuteReader in(result);
  std::vector<ErrorCode> errors;
  MultiHeader header;
  for (header.read(in); in.ok() && !header.done; header.read(in)) {
    errors.push_back(static_cast<ErrorCode>(in.read_int()));
  }
  EXPECT_TRUE(in.ok());
  const std::vector<ErrorCode> expected = {ErrorCode::kOk, ErrorCode::kOk,
                                           ErrorCode::kEphemeralOnLocalSession,
                                           ErrorCode::kRuntimeInconsistency};
  EXPECT_EQ(errors, expected);
  EXPECT_EQ(refuse_ephemeral(OpCode::kCreate, create(CreateMode::kEphemeral), result),
            ErrorCode::kEphemeralOnLocalSession);
}

TEST(LocalWrites, ShowTheClientsOwnIdInEveryStatOfAMulti) {
  const SessionId session(7);
  const SessionId shown(99);
  std::string result;
  JuteWriter out(result);
  const auto begin = [&](OpCode op) { MultiHeader{static_cast<int32_t>(op), false, 0}.write(out); };
  const auto stat_of = [&](int64_t owner) {
    Stat stat;
    stat.czxid = 7;  // no owner
    stat.ephemeral_owner = owner;
    stat.write(out);
  };
  begin(OpCode::kCreate);
  out.write_string("/a");
  begin(OpCode::kCreate2);
  out.write_string("/b");
  stat_of(7);
  begin(OpCode::kDelete);
  begin(OpCode::kSetData);
  stat_of(8);
  begin(OpCode::kSetData);
  stat_of(7);
  MultiHeader::end().write(out);
  const size_t size = result.size();
  result.insert(0, "sent");
  show_owner(OpCode::kMulti, session, shown, result, 4);
  result.erase(0, 4);
  ASSERT_EQ(result.size(), size);

  JuteReader in(result);
  MultiHeader header;
  std::vector<int64_t> owners;
  for (header.read(in); in.ok() && !header.done; header.read(in)) {
    const auto op = static_cast<OpCode>(header.type);
    if (op == OpCode::kCreate || op == OpCode::kCreate2) (void)in.read_string();
    if (op == OpCode::kCreate || op == OpCode::kDelete) continue;
    Stat stat;
    stat.read(in);
    EXPECT_EQ(stat.czxid, 7);
    owners.push_back(stat.ephemeral_owner);
  }
  EXPECT_EQ(owners, (std::vector<int64_t>{99, 8, 99}));
}

}  // namespace
}  // namespace topod::replica
