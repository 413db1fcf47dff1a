#include "server/net/client/backup_downloads.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <asio/executor_work_guard.hpp>

#include "proto/etcd.pb.h"
#include "proto/limits.h"
#include "server/net/client/identities.h"
#include "server/system/clock.h"

namespace topod::net {
namespace {

struct SourceCounts {
  std::thread::id loop = std::this_thread::get_id();
  std::atomic<size_t> reads = 0;
  std::atomic<size_t> open = 0;
};

class ListedPieces final : public loop::BackupStream {
 public:
  ListedPieces(std::vector<Result<loop::BackupPiece>> pieces, SourceCounts& counts)
      : pieces_(std::move(pieces)), counts_(counts) {
    ++counts_.open;
  }
  ~ListedPieces() override {
    EXPECT_NE(std::this_thread::get_id(), counts_.loop);
    --counts_.open;
  }
  Result<loop::BackupPiece> next() override {
    EXPECT_NE(std::this_thread::get_id(), counts_.loop);
    ++counts_.reads;
    return pieces_.at(next_++);
  }

 private:
  std::vector<Result<loop::BackupPiece>> pieces_;
  SourceCounts& counts_;
  size_t next_ = 0;
};

class BackupDownloading : public testing::Test {
 protected:
  BackupDownloading() {
    downloads_.set_sources([this] { return std::make_unique<ListedPieces>(pieces_, counts_); },
                           nullptr);
  }
  replica::EtcdAnswer next() {
    while (true) {
      if (auto answer = downloads_.next(stream_.connection, system::coarse_ms())) return *answer;
      io_.run_one();
    }
  }

  const std::string hash_ = std::string(loop::kBackupHashBytes, 'h');
  std::vector<Result<loop::BackupPiece>> pieces_{
      loop::BackupPiece{.bytes = std::string(200'000, 'a')},
      loop::BackupPiece{.bytes = std::string(70'000, 'b') + hash_, .is_last = true},
      loop::BackupPiece{}};
  const replica::EtcdStream stream_{ConnectionId(1), 1};
  SourceCounts counts_;
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  BackupDownloads downloads_{io_, [](ConnectionId) {}};
};

TEST_F(BackupDownloading, TheMessagesAreTheFile) {
  ASSERT_FALSE(downloads_.begin(stream_, {}, "a test"));
  std::string file;
  replica::EtcdAnswer answer = next();
  for (; answer.message; answer = next()) {
    etcd::SnapshotResponse response;
    ASSERT_TRUE(response.ParseFromString(answer.message->text()));
    file += response.blob();
  }
  EXPECT_TRUE(file == std::string(200'000, 'a') + std::string(70'000, 'b') + hash_);
  EXPECT_EQ(answer.end, replica::EtcdStatus{});
}

TEST_F(BackupDownloading, OnlyTheHashFollowsWhenNoBytesRemain) {
  ASSERT_FALSE(downloads_.begin(stream_, {}, "a test"));
  etcd::SnapshotResponse response;
  size_t data_bytes = 0;
  do {
    ASSERT_TRUE(response.ParseFromString(next().message.value().text()));
    data_bytes += response.blob().size();
  } while (response.remaining_bytes() > 0);
  ASSERT_EQ(data_bytes, 270'000U);
  ASSERT_TRUE(response.ParseFromString(next().message.value().text()));
  EXPECT_EQ(response.blob(), hash_);
  EXPECT_EQ(response.remaining_bytes(), 0U);
  EXPECT_EQ(next().end, replica::EtcdStatus{});
}

TEST_F(BackupDownloading, AFailureEndsTheCallWithItsReason) {
  pieces_ = {failure("cannot read the database")};
  ASSERT_FALSE(downloads_.begin(stream_, {}, "a test"));
  EXPECT_THAT(next().end.value_or(replica::EtcdStatus{}).text,
              testing::EndsWith("cannot read the database"));
}

TEST_F(BackupDownloading, NothingIsReadAheadOfAClientThatStalls) {
  ASSERT_FALSE(downloads_.begin(stream_, {}, "a test"));
  EXPECT_FALSE(downloads_.has_stalled(stream_.connection, INT64_MAX)) << "the server is slow";
  const int64_t before_ms = system::coarse_ms();
  EXPECT_TRUE(next().message);
  EXPECT_FALSE(downloads_.has_stalled(stream_.connection, before_ms + limits::kBackupStallMs - 1));
  EXPECT_TRUE(
      downloads_.has_stalled(stream_.connection, system::coarse_ms() + limits::kBackupStallMs));
  EXPECT_FALSE(downloads_.has_stalled(ConnectionId(2), INT64_MAX));
  downloads_.stop();
  EXPECT_EQ(counts_.reads, 1U);
  EXPECT_EQ(counts_.open, 0U);
}

TEST_F(BackupDownloading, AClientThatGoesMakesRoomForTheNext) {
  for (size_t i = 0; i < kBackupDownloadsMax; ++i) {
    ASSERT_FALSE(downloads_.begin({ConnectionId(2), static_cast<int32_t>(i)}, {}, "a test"));
  }
  EXPECT_TRUE(downloads_.begin(stream_, {}, "a test"));
  downloads_.cancel_all(ConnectionId(2));
  ASSERT_FALSE(downloads_.begin(stream_, {}, "a test"));
  EXPECT_TRUE(next().message);
  EXPECT_EQ(counts_.open, 1U);
}

TEST(BackupRight, BelongsToABackupCertificateAndToAnUnrestrictedSuperuser) {
  EXPECT_TRUE(
      may_download(replica::EtcdMethod::kSnapshot, {{"x509", "CN=a"}, {"restricted", "backup"}}));
  EXPECT_TRUE(may_download(replica::EtcdMethod::kSnapshot, {{"x509", "CN=a"}, {"super", ""}}));
  EXPECT_FALSE(
      may_download(replica::EtcdMethod::kSnapshot, {{"super", ""}, {"restricted", "read-only"}}));
  EXPECT_FALSE(may_download(replica::EtcdMethod::kSnapshot, {{"x509", "CN=a"}}));
  EXPECT_FALSE(may_download(replica::EtcdMethod::kSnapshot, {}));
  EXPECT_FALSE(may_download(replica::EtcdMethod::kSnapshot, {{"super", ""}, {"confined", "/a"}}));
  EXPECT_TRUE(may_download(replica::EtcdMethod::kHistory, {{"super", ""}}));
  EXPECT_FALSE(
      may_download(replica::EtcdMethod::kHistory, {{"super", ""}, {"restricted", "backup"}}));
}

TEST(Identities, AConfinedCertificateIsNeverTheSuperuser) {
  ClientTls options;
  options.super_subjects = {"CN=app"};
  const auto ids_of = [&](const tls::Rights& rights) {
    const auto keys = tls::Authority::make().sign_client("app", 1, std::time(nullptr), rights);
    return identities_of(*keys->certificate, options);
  };
  using Ids = std::vector<state::AuthId>;
  EXPECT_EQ(ids_of({}), (Ids{{"x509", "CN=app"}, {"super", ""}}));
  EXPECT_EQ(ids_of({tls::Access::kReadWrite, "/a"}), (Ids{{"x509", "CN=app"}, {"confined", "/a"}}));
  EXPECT_EQ(ids_of({tls::Access::kReadOnly, "/a"}),
            (Ids{{"x509", "CN=app"}, {"restricted", "read-only"}, {"confined", "/a"}}));
}

}  // namespace
}  // namespace topod::net
