// What is left of a tree in which single rows have rotted, when the log does not reach back to its
// beginning: all but what they held, and what lay below.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "storage/store.h"
#include "storage/wal/log_segment.h"
#include "tests/scenario/one_node.h"
#include "tests/unit/storage/rot.h"

namespace topod::recovery {
namespace {

namespace fs = std::filesystem;
using storage::Table;
using ::testing::HasSubstr;

constexpr int kChildren = 30;

std::string child(int number) { return "/parent/child" + std::to_string(number); }

struct StoredRow {
  Table table;
  std::string key;
  std::string value;
};

// A tree with rows of every kind, and a log that goes on from it and has lost its beginning.
void write_history(OneNode& node) {
  node.start();
  const ConnectionId client = node.connect();
  const auto call = [&](const state::Request& request) {
    ASSERT_EQ(node.error_of(client, request), ErrorCode::kOk);
  };
  call(state::create("/parent"));
  call(create_ephemeral("/ephemeral"));
  for (int i = 0; i < kChildren; ++i) {
    call(state::create(child(i), std::string(2'000, 'x')));
    if (i % 10 == 9) node.checkpoint();
  }
  call(state::create("/small", "small data"));
  call(state::create("/closed", "", {.acl = {{kPermAll, "ip", "127.0.0.1"}}}));
  node.checkpoint();
  // To be replayed on what is left.
  call(state::create("/parent/logged"));
  call(state::set_data(child(1), "changed"));
  call(state::remove(child(2)));
  call(state::create("/logged", "", {.flags = 2}));
  call(state::remove("/ephemeral"));
  node.crash();
  ASSERT_FALSE(node.log_disk().exists(storage::segment_path("/log", 1)).value());
}

std::vector<StoredRow> rows_of(const OneNode& node) {
  std::vector<StoredRow> rows;
  const auto store = storage::Store::open(node.tree_dir(), {.map_bytes = size_t{1} << 30});
  const auto snapshot = store->snapshot();
  for (const Table table :
       {Table::kNodes, Table::kData, Table::kAcls, Table::kSessions, Table::kMembers}) {
    EXPECT_TRUE(snapshot->scan(table, {}, [&](std::string_view key, std::string_view value) {
      rows.push_back({table, std::string(key), std::string(value)});
      return true;
    }));
  }
  return rows;
}

void rot(const OneNode& node, const StoredRow& row) {
  storage::rot(node.tree_dir() + "/data.mdb", row.value);
}

StoredRow row_with(const OneNode& node, const std::string& content) {
  for (StoredRow& row : rows_of(node)) {
    if (row.value.ends_with(content)) return std::move(row);
  }
  ADD_FAILURE() << content;
  return {};
}

std::string refusal(OneNode& node) {
  const auto started = node.try_start();
  if (started) return "it started";
  EXPECT_EQ(started.error().kind, Error::kDamaged);
  return started.error().text();
}

TEST(StartupSalvage, OfARottenTreeOnlyTheRottenZnodeIsLost) {
  OneNode node;
  write_history(node);
  rot(node, row_with(node, "smallsmall data"));
  const std::string why = refusal(node);
  EXPECT_THAT(
      why,
      HasSubstr("1 of its 38 znodes would be lost: 1 cannot be read, 0 are their descendants"));
  EXPECT_THAT(why, HasSubstr("--discard-damaged"));
  ASSERT_TRUE(node.try_start(true).has_value());
  EXPECT_FALSE(node.has_node("/small"));
  EXPECT_TRUE(node.has_node(child(0)));
  EXPECT_TRUE(node.has_node("/parent/logged"));
  EXPECT_FALSE(node.has_node(child(2)));
  EXPECT_TRUE(fs::exists(node.config.data_dir + "/damaged-1/tree.1/data.mdb"));
  EXPECT_EQ(node.state().sessions.size(), 0U);
  node.restart_after_crash();
  EXPECT_TRUE(node.has_node(child(0)));
  EXPECT_FALSE(node.has_node("/small"));
}

TEST(StartupSalvage, WhatLiesBelowARottenZnodeIsLostWithIt) {
  OneNode node;
  write_history(node);
  rot(node, row_with(node, "parent"));
  EXPECT_THAT(refusal(node), HasSubstr("31 of its 38 znodes would be lost: 1 cannot be read, 30 "
                                       "are their descendants"));
  ASSERT_TRUE(node.try_start(true).has_value());
  EXPECT_FALSE(node.has_node("/parent"));
  EXPECT_TRUE(node.has_node("/small"));
}

TEST(StartupSalvage, TheRootIsMadeAnewWithTheListItHadUnderWhateverNumber) {
  OneNode node;
  write_history(node);
  node.start();
  const ConnectionId client = node.connect();
  const std::vector<AclEntry> closed = {{kPermAll, "ip", "127.0.0.1"}};
  const auto open_nodes = [&] {
    std::vector<std::string> paths;
    const state::State& state = node.state();
    state.tree.for_each_in_subtree(state.tree.root(), [&](state::NodeSlot slot) {
      if (state.tree.fields(slot).acl == AclId(1)) paths.push_back(state.tree.path(slot));
      return true;
    });
    return paths;
  };
  for (const std::string& path : open_nodes()) {
    ASSERT_EQ(node.error_of(client, state::set_acl(path, closed)), ErrorCode::kOk) << path;
  }
  ASSERT_EQ(node.error_of(client, state::set_acl("/", state::kOpenAclRequest)), ErrorCode::kOk);
  node.checkpoint();
  node.crash();
  rot(node, rows_of(node).front());
  EXPECT_THAT(refusal(node), HasSubstr("1 of its"));
  const auto started = node.try_start(true);
  ASSERT_TRUE(started.has_value()) << started.error().what;
  EXPECT_TRUE(node.has_node("/small"));
}

// The first znodes are those that must be there; all other rows of a kind are alike.
std::vector<StoredRow> rows_of_every_kind(const OneNode& node) {
  std::map<Table, int> taken;
  std::vector<StoredRow> chosen;
  for (StoredRow& row : rows_of(node)) {
    const int enough = row.table == Table::kNodes ? 6 : row.table == Table::kAcls ? 3 : 1;
    if (taken[row.table]++ < enough) chosen.push_back(std::move(row));
  }
  return chosen;
}

TEST(StartupSalvage, WhicheverRowRotsTheRestIsServedAndGoesOn) {
  size_t count = 1;
  for (size_t index = 0; index < count; ++index) {
    OneNode node;
    write_history(node);
    const std::vector<StoredRow> rows = rows_of_every_kind(node);
    count = rows.size();
    ASSERT_EQ(count, 12U);
    SCOPED_TRACE(std::string(name_of(rows[index].table)) + " " + storage::hex_of(rows[index].key));
    rot(node, rows[index]);
    const std::string why = refusal(node);
    EXPECT_THAT(why, HasSubstr("--discard-damaged"));
    const bool is_member = rows[index].table == Table::kMembers;
    EXPECT_EQ(why.find("all writes after the last checkpoint") != std::string::npos, is_member);
    const auto started = node.try_start(true);
    ASSERT_TRUE(started.has_value()) << started.error().what;
    EXPECT_TRUE(node.has_node("/small"));
    EXPECT_TRUE(node.has_node("/zookeeper/quota"));
    const ConnectionId client = node.connect();
    EXPECT_EQ(node.error_of(client, state::create("/later")), ErrorCode::kOk);
    EXPECT_EQ(node.error_of(client, state::create("/later-", "", {.flags = 2})), ErrorCode::kOk);
    node.checkpoint();
    node.restart_after_crash();
    EXPECT_TRUE(node.has_node("/later"));
  }
}

}  // namespace
}  // namespace topod::recovery
