#include "proto/requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace topod {
namespace {

using testing::ElementsAre;

template <class Record, class... Options>
std::string encoded_record(const Record& record, Options... options) {
  std::string bytes;
  JuteWriter out(bytes);
  record.write(out, options...);
  return bytes;
}

std::string part_header(OpCode op) {
  return encoded_record(MultiHeader{static_cast<int32_t>(op), false, -1});
}

// Lists each operation with its path, and ends with "malformed" if the request is.
std::vector<std::string> operations_of(OpCode op, std::string_view body) {
  std::vector<std::string> seen;
  const bool is_decoded = for_each_operation(op, body, [&](Operation part, const auto& record) {
    seen.push_back(std::string(name_of(part.op)) + " " + std::string(path_in(record).value_or("")));
  });
  if (!is_decoded) seen.emplace_back("malformed");
  return seen;
}

std::string multi_of_each_record() {
  return part_header(OpCode::kCreateTtl) + encoded_record(CreateRequest{.path = "/a"}, true) +
         part_header(OpCode::kCreate) + encoded_record(CreateRequest{.path = "/b"}, false) +
         part_header(OpCode::kCheck) + encoded_record(PathVersionRequest{.path = "/c"}) +
         part_header(OpCode::kSetData) + encoded_record(SetDataRequest{.path = "/d", .data = "x"}) +
         part_header(OpCode::kDelete) + encoded_record(PathVersionRequest{.path = "/e"}) +
         encoded_record(MultiHeader::end());
}

TEST(RequestDecoder, YieldsEachPartOfAMulti) {
  EXPECT_THAT(operations_of(OpCode::kMulti, multi_of_each_record()),
              ElementsAre("createTTL /a", "create /b", "check /c", "setData /d", "delete /e"));
}

TEST(RequestDecoder, RejectsEveryTruncationButStillFindsTheFirstPath) {
  const std::string whole = multi_of_each_record();
  const size_t path_end = whole.find("/a") + 2;
  for (size_t size = 0; size < whole.size(); ++size) {
    const std::string_view body = std::string_view(whole).substr(0, size);
    EXPECT_EQ(operations_of(OpCode::kMulti, body).back(), "malformed") << size;
    EXPECT_EQ(first_path(OpCode::kMulti, body), size < path_end ? "" : "/a") << size;
  }
}

TEST(RequestDecoder, RejectsAPartThatTheRequestMayNotContain) {
  const std::string zeros(64, '\0');
  for (const OpCode whole : {OpCode::kMulti, OpCode::kMultiRead}) {
    std::vector<std::string_view> accepted;
    for (int32_t number = -12; number < 300; ++number) {
      const auto op = static_cast<OpCode>(number);
      if (operations_of(whole, part_header(op) + zeros).size() > 1) accepted.push_back(name_of(op));
    }
    if (whole == OpCode::kMulti) {
      EXPECT_THAT(accepted, ElementsAre("create", "delete", "setData", "check", "create2",
                                        "createContainer", "createTTL"));
    } else {
      EXPECT_THAT(accepted, ElementsAre("getData", "getChildren"));
    }
  }
}

TEST(RequestDecoder, YieldsEachListOfSetWatches) {
  const std::string body =
      encoded_record(SetWatchesRequest{1, {"/a", "/b"}, {}, {"/c"}, {"/d"}, {"/e"}}, true);
  EXPECT_THAT(operations_of(OpCode::kSetWatches, body),
              ElementsAre("setWatches /a", "setWatches /b", "setWatches /c"));
  EXPECT_THAT(operations_of(OpCode::kSetWatches2, body),
              ElementsAre("setWatches2 /a", "setWatches2 /b", "setWatches2 /c", "setWatches2 /d",
                          "setWatches2 /e"));
}

TEST(RequestDecoder, StopsWhenThePredicateFails) {
  int visits = 0;
  EXPECT_FALSE(all_operations(OpCode::kMulti, multi_of_each_record(),
                              [&](Operation, const auto&) { return ++visits < 2; }));
  EXPECT_EQ(visits, 2);
}

TEST(RequestDecoder, AgreesWithTheTableOfOpcodes) {
  const std::string body = encoded_record(PathRequest{"/a"}) + std::string(64, '\0');
  for (int32_t number = -12; number < 300; ++number) {
    const auto op = static_cast<OpCode>(number);
    if (has_parts(op) || op == OpCode::kSetWatches || op == OpCode::kSetWatches2) continue;
    const bool is_known = is_client_request(op) || op == OpCode::kCheck;
    const std::string expected = std::string(name_of(op)) + (begins_with_path(op) ? " /a" : " ");
    // The record of auth begins with a number.
    EXPECT_THAT(operations_of(op, op == OpCode::kAuth ? body.substr(6) : body),
                ElementsAre(is_known ? expected : "malformed"));
  }
}

}  // namespace
}  // namespace topod
