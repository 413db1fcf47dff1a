// The thresholds that doctor, the web UI and the alert rules share. A unit test holds
// conf/prometheus/topod_alerts.yml to them. A threshold that only one check uses is in its file.
#pragma once

#include <cstddef>
#include <cstdint>

namespace topod::ctl::doctor {

// Writes are slow if their mean, or a round trip to a quorum, takes longer.
inline constexpr double kSlowWriteMs = 100;
// A disk is slow if its fsyncs take longer on average.
inline constexpr double kSlowFsyncMs = 50;
// A server is starved if its event loop is due, but does not run, for this share of the time.
inline constexpr int64_t kStarvedPercent = 25;
// A server keeps pausing if it stalls this often within this time, each time for a second or more.
inline constexpr size_t kRepeatedPauses = 3;
inline constexpr int64_t kPauseWindowMs = 120'000;

// A disk is low below this share of its size, unless that is still plenty.
inline constexpr int64_t kLowDiskPercent = 10;
inline constexpr int64_t kPlentyOfDiskBytes = int64_t{20} << 30;
// It is also low below this size, unless half of it is free.
inline constexpr int64_t kLowDiskBytes = int64_t{2} << 30;
inline constexpr int64_t kLowInodes = 100;

// These are shares of the respective limits.
inline constexpr int64_t kHighMemoryPercent = 75;
inline constexpr int64_t kHighOpenFilesPercent = 80;
inline constexpr int64_t kFullStorePercent = 80;

inline constexpr int64_t kOldCheckpointMs = 60'000;
inline constexpr int64_t kOldBackupDays = 2;

inline constexpr int64_t kCertificateWarningDays = 30;
// A new CA needs a new certificate for every client.
inline constexpr int64_t kCaWarningDays = 90;

// Refusals of one reason, and lost sessions, are counted over this time on all members.
inline constexpr int64_t kFailureWindowMs = 600'000;
inline constexpr int64_t kManyRefusals = 10;
inline constexpr int64_t kRepeatedLosses = 3;
// A machine that fails loses all of its sessions within this time, which is not a repetition.
inline constexpr int64_t kRepeatsSpreadMs = 20'000;
// The sessions of all clients count together, whether or not they held anything.
inline constexpr int64_t kExpiryWindowMs = 300'000;
inline constexpr int64_t kManyExpiries = 10;

// A client that holds this many sessions, and half of all, may have a leak.
inline constexpr double kManySessions = 200;
// What a client sets up at its start is only a leak if it grows by this share afterwards.
inline constexpr double kLeakShare = 0.2;
// A client is in a loop if it exceeds either rate for this long. An import is usually shorter.
inline constexpr double kWrittenBytesPerSecond = 1 << 20;
inline constexpr double kFailedWritesPerSecond = 100;
inline constexpr int64_t kLongWritingMs = 90'000;

// Vitess stops waiting for a lock after 45 s.
inline constexpr int64_t kLongLockWaitMs = 30'000;

}  // namespace topod::ctl::doctor
