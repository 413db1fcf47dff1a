#include "server/record/record_file.h"

#include <algorithm>
#include <span>
#include <utility>

namespace topod::record {

namespace {

// The record reserves space for about a day in advance, so that a full disk does not end it.
constexpr uint64_t kAheadBytes = uint64_t{2} * 1024 * 1024;
// Of a small disk the record takes no more than this part in advance.
constexpr uint64_t kShareOfDisk = 16;
// What stands behind the last end of a line is shorter than this.
constexpr uint64_t kLineBytesMax = 256 * 1024;

Result<std::string> end_of(storage::File& file, uint64_t size, uint64_t bytes) {
  std::string text(std::min(size, bytes), '\0');
  text.resize(TRY(file.read(size - text.size(), std::as_writable_bytes(std::span(text)))));
  return text;
}

Result<std::string> end_of(storage::FileSystem& files, const std::string& path, uint64_t bytes) {
  const auto file = TRY(files.open(path, {}));
  const uint64_t size = TRY(file->size());
  return end_of(*file, size, bytes);
}

}  // namespace

std::vector<std::string> files_in(const std::string& data_dir) {
  return {data_dir + "/record.old", data_dir + "/record"};
}

std::string read_tail(storage::FileSystem& files, const std::string& data_dir, uint64_t bytes) {
  const std::vector<std::string> paths = files_in(data_dir);
  const std::string last = end_of(files, paths.back(), bytes).value_or("");
  return end_of(files, paths.front(), bytes - last.size()).value_or("") + last;
}

Result<> RecordFile::open(uint64_t freed_bytes) {
  const std::string path = files_in(data_dir_).back();
  auto lock = TRY(files_.lock(path));
  auto file = TRY(files_.open(path, {.write = true}));
  size_ = TRY(file->size());
  // The unfinished line of a process that was killed stays. One that was cut does not.
  const std::string end = TRY(end_of(*file, size_, kLineBytesMax));
  whole_bytes_ = size_ - end.size() + (end.rfind('\n') + 1);
  reserve_ahead(freed_bytes);
  lock_ = std::move(lock);
  file_ = std::move(file);
  return {};
}

// Where this fails, writes may still succeed.
void RecordFile::reserve_ahead(uint64_t freed_bytes) {
  const uint64_t share = files_.free_bytes(data_dir_).value_or(0) / kShareOfDisk;
  const uint64_t ahead = std::min(kAheadBytes, freed_bytes + share);
  static_cast<void>(
      storage::reserve(files_in(data_dir_).back(), std::min(bytes_max_, size_ + ahead)));
  reserve_again_at_ = size_ + kAheadBytes / 4;
}

Result<> RecordFile::begin_another() {
  const std::vector<std::string> paths = files_in(data_dir_);
  // Else the older file would end with a part of the minute that the newer one has whole.
  const std::string blanks(size_ - whole_bytes_, ' ');
  TRY(file_->write(whole_bytes_, std::as_bytes(std::span(blanks))));
  const bool frees = files_.exists(paths.front()).value_or(false);
  file_.reset();
  lock_.reset();
  TRY(files_.rename(paths.back(), paths.front()));
  return open(frees ? bytes_max_ : 0);
}

Result<> RecordFile::write(std::string lines, std::string_view unfinished) {
  if (file_ == nullptr) TRY(open(0));
  const uint64_t bytes = lines.size();
  if (whole_bytes_ > 0 && whole_bytes_ + bytes + unfinished.size() > bytes_max_) {
    TRY(begin_another());
  }
  // Blanks over the rest of a longer line: to shorten the file would give its space away.
  lines += unfinished;
  lines.resize(std::max<uint64_t>(lines.size(), size_ - whole_bytes_), ' ');
  size_ = whole_bytes_ + lines.size();
  TRY(file_->write(whole_bytes_, std::as_bytes(std::span(lines))));
  whole_bytes_ += bytes;
  if (size_ >= reserve_again_at_) reserve_ahead(0);
  return {};
}

}  // namespace topod::record
