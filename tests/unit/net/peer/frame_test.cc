#include "server/net/peer/frame.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/limits.h"
#include "server/net/peer/handshake.h"

namespace topod::net {
namespace {

TEST(PeerFrame, AFrameIsReadHoweverItsBytesArrive) {
  std::string stream;
  append_peer_frame(stream, "one");
  append_peer_frame(stream, "");
  append_peer_frame(stream, std::string(100'000, 'x'));
  for (const size_t piece : {size_t{1}, size_t{7}, size_t{4096}, stream.size()}) {
    PeerFrameReader reader(limits::kMaxPeerFrameBytes);
    std::vector<std::string> got;
    for (size_t at = 0; at < stream.size(); at += piece) {
      const std::string_view part = std::string_view(stream).substr(at, piece);
      const std::span<char> room = reader.writable(part.size());
      std::copy(part.begin(), part.end(), room.begin());
      reader.filled(part.size());
      for (auto next = reader.next(); next.verdict == PeerFrameReader::Verdict::kFrame;
           next = reader.next()) {
        got.emplace_back(next.payload);
      }
    }
    EXPECT_THAT(got, testing::ElementsAre("one", "", std::string(100'000, 'x'))) << piece;
  }
}

TEST(PeerFrame, AnyChangedByteIsNoticed) {
  std::string stream;
  append_peer_frame(stream, "a payload of some length");
  for (size_t at = 0; at < stream.size(); ++at) {
    std::string changed = stream;
    changed[at] ^= 4;
    PeerFrameReader reader(1000);
    const std::span<char> room = reader.writable(changed.size());
    std::copy(changed.begin(), changed.end(), room.begin());
    reader.filled(changed.size());
    EXPECT_NE(reader.next().verdict, PeerFrameReader::Verdict::kFrame) << at;
  }
}

TEST(PeerFrame, AnAnnouncedLengthGetsNoMemoryBeforeItsBytes) {
  std::string header("\x03\x00\x00\x00", 4);  // 48 MiB, which is allowed
  header += std::string(8, 'h');
  PeerFrameReader reader(limits::kMaxPeerFrameBytes);
  const std::span<char> room = reader.writable(header.size());
  std::copy(header.begin(), header.end(), room.begin());
  reader.filled(header.size());
  ASSERT_EQ(reader.next().verdict, PeerFrameReader::Verdict::kNeedMore);
  static_cast<void>(reader.writable(1024));
  EXPECT_LE(reader.buffer_bytes(), 4096u);
}

TEST(PeerFrame, ALengthOverTheLimitIsRefusedAtOnce) {
  PeerFrameReader reader(kMaxHandshakeFrameBytes);
  const std::string header("\x00\x00\x10\x01", 4);
  const std::span<char> room = reader.writable(header.size());
  std::copy(header.begin(), header.end(), room.begin());
  reader.filled(header.size());
  EXPECT_EQ(reader.next().verdict, PeerFrameReader::Verdict::kTooLong);
}

}  // namespace
}  // namespace topod::net
