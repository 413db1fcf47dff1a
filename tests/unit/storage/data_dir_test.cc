#include "storage/data_dir.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>

#include <xxhash.h>

#include "tests/unit/storage/temporary_folder.h"

namespace topod::storage {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr DirectoryIdentity kIdentity{EnsembleId(0x0123'4567'89ab'cdef),
                                      ServerId(3),
                                      {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}};

void write_file(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out << text;
}

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return (std::ostringstream() << in.rdbuf()).str();
}

// Names and contents of all that lies in a folder.
std::map<std::string, std::string> everything_in(const std::string& dir) {
  std::map<std::string, std::string> found;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir)) {
    found[entry.path()] = entry.is_regular_file() ? read_file(entry.path()) : "";
  }
  return found;
}

class DataDirTest : public ::testing::Test {
 protected:
  Result<DataDir> open(const DirectoryIdentity& identity = kIdentity) {
    return DataDir::open_or_create(posix_file_system(), dir_, identity);
  }
  // Refused with this kind, and nothing has changed.
  void expect_refused(Error::Kind kind, const std::string& reason,
                      const DirectoryIdentity& identity = kIdentity) {
    auto before = everything_in(dir_);
    const auto opened = open(identity);
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().kind, kind);
    EXPECT_THAT(opened.error().what, HasSubstr(reason));
    auto after = everything_in(dir_);
    // Of our own directories the lock names its last holder.
    before.erase(dir_ + "/lock");
    after.erase(dir_ + "/lock");
    EXPECT_EQ(before, after);
  }

  TemporaryFolder folder_;
  std::string dir_ = folder_ / "deep/in/data";
};

TEST_F(DataDirTest, AMissingDirectoryIsMadeAndOpenedAgain) {
  {
    const auto created = open();
    ASSERT_TRUE(created) << created.error().what;
    EXPECT_TRUE(created->was_created());
    EXPECT_EQ(created->identity(), kIdentity);
  }
  DirectoryIdentity other_draw = kIdentity;
  other_draw.instance = {};
  other_draw.ensemble = EnsembleId(9);
  const auto again = open(other_draw);
  ASSERT_TRUE(again) << again.error().what;
  EXPECT_FALSE(again->was_created());
  EXPECT_EQ(again->identity(), kIdentity);
}

TEST_F(DataDirTest, TheFolderOfTheLogIsNotedAndMovesWithTheDirectoryIfItIsInside) {
  {
    const auto dir = open();
    ASSERT_TRUE(dir) << dir.error().what;
    EXPECT_EQ(dir->log_path(), dir->wal_path());
    ASSERT_TRUE(dir->note_log_path(folder_ / "other/../log/"));
    EXPECT_EQ(dir->log_path(), folder_ / "log");
    ASSERT_TRUE(dir->note_log_path(dir->wal_path()));
    EXPECT_EQ(dir->log_path(), dir->wal_path());
    EXPECT_FALSE(std::filesystem::exists(dir_ + "/log-location"));
    ASSERT_TRUE(dir->note_log_path(dir_ + "/log"));
  }
  std::filesystem::rename(dir_, folder_ / "moved");
  dir_ = folder_ / "moved";
  const auto dir = open();
  ASSERT_TRUE(dir) << dir.error().what;
  EXPECT_EQ(dir->log_path(), dir_ + "/log");
}

TEST_F(DataDirTest, AnInterruptedCreationIsTakenUpAgain) {
  std::filesystem::create_directories(dir_);
  write_file(dir_ + "/lock", "");
  write_file(dir_ + "/identity.new", "half an ident");
  write_file(dir_ + "/myid", "3\n");
  const auto created = open();
  ASSERT_TRUE(created) << created.error().what;
  EXPECT_TRUE(created->was_created());
}

TEST_F(DataDirTest, ADirectoryOfApacheZooKeeperIsLeftAlone) {
  std::filesystem::create_directories(dir_ + "/version-2");
  write_file(dir_ + "/version-2/log.1", "ZKLG");
  write_file(dir_ + "/myid", "3\n");
  expect_refused(Error::kForeign, dir_ + " is not a topod data directory");
  expect_refused(Error::kForeign, "\"version-2\" looks like the data of an Apache");
}

// Folders for logs and configuration, what file systems put into their roots, marks of deployment
// tools: Vitess's zkctl, operators of Kubernetes and zkServer.sh leave such things there.
TEST_F(DataDirTest, WhatPeopleHaveInANewDirectoryIsInNobodysWay) {
  for (const char* name : {"lost+found", "log", "conf", "logs", "wal", ".snapshot"}) {
    std::filesystem::create_directories(dir_ + "/" + name);
  }
  for (const char* name : {"myid", "initialize", "zoo.cfg", "zookeeper_server.pid", ".gitkeep"}) {
    write_file(dir_ + "/" + name, "3\n");
  }
  const auto before = everything_in(dir_);
  const auto created = open();
  ASSERT_TRUE(created) << created.error().what;
  EXPECT_TRUE(created->was_created());
  const auto after = everything_in(dir_);
  EXPECT_TRUE(std::includes(after.begin(), after.end(), before.begin(), before.end()));
}

TEST_F(DataDirTest, WhatIsLeftOfADataDirectoryIsNotTakenForNothing) {
  const std::string segment = "wal/0000000000000001.seg";
  for (const std::string& name : {segment, std::string("tree.1/data.mdb"),
                                  std::string("log-location"), std::string("damaged-1/tree.1")}) {
    std::filesystem::remove_all(dir_);
    std::filesystem::create_directories(std::filesystem::path(dir_ + "/" + name).parent_path());
    write_file(dir_ + "/" + name, "what is left");
    const auto opened = open();
    ASSERT_TRUE(opened) << opened.error().what;
    EXPECT_FALSE(opened->was_created()) << name;
    EXPECT_FALSE(opened->is_identified()) << name;
    EXPECT_FALSE(std::filesystem::exists(dir_ + "/identity")) << name;
  }
}

TEST_F(DataDirTest, AnotherServersDirectoryIsRefused) {
  ASSERT_TRUE(open());
  DirectoryIdentity other = kIdentity;
  other.server = ServerId(4);
  expect_refused(Error::kForeign, "holds the data of server 3, this is server 4", other);
}

TEST_F(DataDirTest, ANewerFormatIsRefusedByItsNumber) {
  ASSERT_TRUE(open());
  // A format to come keeps the first two lines and the hash.
  std::string text = "topod data directory\nformat_version 2\nsomething else\n";
  char hash[24];
  std::snprintf(hash, sizeof hash, "hash %016llx\n",
                static_cast<unsigned long long>(XXH3_64bits(text.data(), text.size())));
  write_file(dir_ + "/identity", text + hash);
  expect_refused(Error::kNewerVersion,
                 "has format 2 of a newer topod; this one knows formats up to 1");
}

TEST_F(DataDirTest, EveryFlippedBitOfTheIdentityIsFound) {
  const std::string text = encode(kIdentity);
  ASSERT_TRUE(decode_identity(text, "here"));
  EXPECT_EQ(*decode_identity(text, "here"), kIdentity);
  for (size_t bit = 0; bit < text.size() * 8; ++bit) {
    std::string flipped = text;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
    const auto decoded = decode_identity(flipped, "here");
    ASSERT_FALSE(decoded) << flipped;
    EXPECT_EQ(decoded.error().kind, Error::kDamaged);
  }
  for (size_t bytes = 0; bytes < text.size(); ++bytes) {
    EXPECT_FALSE(decode_identity(std::string_view(text).substr(0, bytes), "here"));
  }
}

TEST_F(DataDirTest, ADirectoryInUseNamesTheProcess) {
  const auto held = open();
  ASSERT_TRUE(held);
  expect_refused(Error::kLocked, dir_ + " is in use by process " + std::to_string(::getpid()));
}

TEST_F(DataDirTest, ADirectoryInUseByAnotherProcessIsRefusedUntilItDies) {
  std::array<int, 2> to_child{};
  std::array<int, 2> to_parent{};
  ASSERT_EQ(::pipe(to_child.data()), 0);
  ASSERT_EQ(::pipe(to_parent.data()), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    const auto held = open();
    char byte = held ? 'y' : 'n';
    (void)!::write(to_parent[1], &byte, 1);
    ::close(to_child[1]);
    (void)!::read(to_child[0], &byte, 1);  // until the parent closes its end
    ::_exit(0);
  }
  ::close(to_child[0]);
  char byte = 0;
  ASSERT_EQ(::read(to_parent[0], &byte, 1), 1);
  ASSERT_EQ(byte, 'y');
  expect_refused(Error::kLocked, "in use by process " + std::to_string(child));
  ::close(to_child[1]);
  ::waitpid(child, nullptr, 0);
  EXPECT_TRUE(open());
  ::close(to_parent[0]);
  ::close(to_parent[1]);
}

TEST_F(DataDirTest, ADirectoryIsInUseWhateverBecomesOfItsLockFile) {
  const auto held = open();
  ASSERT_TRUE(held);
  std::filesystem::remove(dir_ + "/lock");
  const auto second = open();
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().kind, Error::kLocked);
}

TEST_F(DataDirTest, AReplacedIdentityIsFoundAtTheNextStart) {
  DirectoryIdentity joined = kIdentity;
  joined.ensemble = EnsembleId(42);
  joined.replaces_lost = true;
  {
    auto dir = open();
    ASSERT_TRUE(dir);
    ASSERT_TRUE(dir->replace_identity(joined));
  }
  EXPECT_EQ(open()->identity(), joined);
}

TEST_F(DataDirTest, TheIdentityKeepsTheOriginOfATakeover) {
  DirectoryIdentity converted = kIdentity;
  converted.takeover = {0xfedc'ba98'7654'3211, Epoch(1'001)};
  ASSERT_TRUE(open()->replace_identity(converted));
  EXPECT_THAT(read_file(dir_ + "/identity"),
              HasSubstr("\ntakeover_attempt fedcba9876543211\ntakeover_epoch 1001\nhash "));
  EXPECT_EQ(open()->identity(), converted);
}

TEST_F(DataDirTest, OnlyTheCurrentGenerationIsKept) {
  auto dir = open();
  ASSERT_TRUE(dir);
  for (const char* name : {"tree.1", "tree.2", "tree.3.new", "tree.10", "tree.x", "treasure"}) {
    std::filesystem::create_directories(dir_ + "/" + name);
    write_file(dir_ + "/" + name + "/data.mdb", name);
  }
  EXPECT_THAT(*dir->generations(), ElementsAre(1, 2, 10));
  ASSERT_TRUE(dir->keep_only_generation(2));
  EXPECT_THAT(*dir->generations(), ElementsAre(2));
  EXPECT_EQ(read_file(dir->tree_path(2) + "/data.mdb"), "tree.2");
  EXPECT_FALSE(std::filesystem::exists(dir_ + "/tree.3.new"));
  EXPECT_TRUE(std::filesystem::exists(dir_ + "/tree.x"));
  EXPECT_TRUE(std::filesystem::exists(dir_ + "/treasure"));
}

TEST_F(DataDirTest, ATreeThatWasToReplaceADamagedOneIsPutInItsPlace) {
  static_cast<void>(open());
  const std::string aside = dir_ + "/damaged-2";
  for (const char* name : {"/tree.3", "/tree.3.moving"}) {
    std::filesystem::create_directories(aside + name);
    write_file(aside + name + "/data.mdb", name);
  }
  std::filesystem::create_directories(dir_ + "/tree.4");
  ASSERT_TRUE(open());
  EXPECT_EQ(read_file(dir_ + "/tree.3/data.mdb"), "/tree.3.moving");
  EXPECT_EQ(read_file(aside + "/tree.3/data.mdb"), "/tree.3");
  EXPECT_FALSE(std::filesystem::exists(aside + "/tree.3.moving"));
}

TEST_F(DataDirTest, DamagedTreesArePutAsideOneBesideTheOther) {
  auto dir = open();
  ASSERT_TRUE(dir);
  for (int number = 1; number <= 2; ++number) {
    std::filesystem::create_directories(dir->tree_path(1));
    write_file(dir->tree_path(1) + "/data.mdb", std::to_string(number));
    const auto aside = dir->set_aside("tree.1");
    ASSERT_TRUE(aside) << aside.error().what;
    EXPECT_EQ(*aside, dir_ + "/damaged-" + std::to_string(number));
    EXPECT_EQ(read_file(*aside + "/tree.1/data.mdb"), std::to_string(number));
    EXPECT_THAT(*dir->generations(), ElementsAre());
  }
}

}  // namespace
}  // namespace topod::storage
