// Reads a transaction log of ZooKeeper: "ZKLG", int 2, long 0, then records, then zeros up to the
// length that was reserved. A record: long Adler-32 of its content, int length, content, 'B'.
//
// Memory for one record. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "storage/file.h"

namespace topod::zookeeper {

class LogReader {
 public:
  // What follows the last record that `next` has found.
  enum class End {
    kClean,    // nothing but zeros
    kTorn,     // the rest of a write that a crash interrupted: nobody was told that it was done
    kDamaged,  // intact records: there were others between
  };

  static Result<LogReader> open(const std::string& path);
  LogReader(std::unique_ptr<storage::File> file, uint64_t size)
      : file_(std::move(file)), size_(size) {}

  // The content of the next record, at least the header of a transaction long; valid until the next
  // call. nullopt: there is none. kDamaged: the file is no log.
  Result<std::optional<std::string_view>> next();
  // To be called when `next` has found none.
  Result<End> examine_end();
  // Of the record that `next` has returned, or of what follows the last one.
  [[nodiscard]] uint64_t offset() const { return offset_; }

 private:
  // At most so many bytes from there on.
  Result<std::string_view> view(uint64_t offset, size_t size);
  Result<std::optional<std::string_view>> record_at(uint64_t offset);
  [[nodiscard]] std::optional<size_t> possible_record(std::string_view bytes) const;

  std::unique_ptr<storage::File> file_;
  uint64_t size_;
  uint64_t offset_ = 0;
  uint64_t next_offset_ = 0;
  int64_t last_zxid_ = 0;
  std::string window_;
  uint64_t window_offset_ = 0;
};

}  // namespace topod::zookeeper
