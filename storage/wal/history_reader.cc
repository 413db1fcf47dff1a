#include "storage/wal/history_reader.h"

#include <utility>

#include "proto/base/check.h"
#include "storage/wal/log_segment.h"

namespace topod::storage {
namespace {

// More members than catch up at once.
constexpr size_t kCursorsMax = 64;

// The log's contents where a segment begins; nothing if that cannot be read.
std::optional<LogContents> contents_at_head(FileSystem& file_system, const std::string& dir,
                                            const LogIdentity& identity, uint64_t segment) {
  auto reader = SegmentReader::open(file_system, dir, segment);
  if (!reader || !reader->well_sized()) return std::nullopt;
  Batch batch;
  const auto state = reader->read_batch(0, seed_of(identity), batch);
  if (!state || *state != BatchState::kValid) return std::nullopt;
  LogScan scan;
  if (!apply_batch(batch, {segment, 0}, scan).empty()) return std::nullopt;
  return std::move(scan.contents);
}

}  // namespace

HistoryReader::HistoryReader(FileSystem& file_system, std::string dir, const LogIdentity& identity,
                             std::function<bool()> is_cancelled)
    : file_system_(file_system),
      dir_(std::move(dir)),
      identity_(identity),
      is_cancelled_(std::move(is_cancelled)) {}

HistoryAnswer HistoryReader::read(const HistoryRequest& request) {
  HistoryAnswer answer;
  Cursor* cursor = cursor_for(request, answer.why);
  if (cursor == nullptr) return answer;
  const bool readable = fill(*cursor, request, answer);
  if (answer.transactions.empty() && readable && cursor->end < request.end) {
    // The log has grown since this cursor was made.
    forget(request.link);
    cursor = cursor_for(request, answer.why);
    if (cursor == nullptr) return answer;
    fill(*cursor, request, answer);
  }
  if (answer.transactions.empty()) {
    if (answer.why.empty()) answer.why = "nothing in the log follows " + to_hex(request.after);
    forget(request.link);
    return answer;
  }
  cursor->last = answer.transactions.back().zxid;
  answer.needed = {cursor->reader.position().segment, 0};
  // The peer has caught up: an open cursor would keep deleted segments on the disk.
  if (cursor->last >= request.through) forget(request.link);
  return answer;
}

HistoryReader::Cursor* HistoryReader::cursor_for(const HistoryRequest& request, std::string& why) {
  const auto known = cursors_.find(request.link);
  if (known != cursors_.end()) {
    const Cursor& cursor = known->second;
    if (cursor.last == request.after && cursor.revision == request.revision) return &known->second;
    cursors_.erase(known);
  }
  const auto start = start_for(request, why);
  if (!start) return nullptr;
  auto reader = LogReader::open(file_system_, dir_, identity_, *start, request.end, is_cancelled_);
  if (!reader) {
    why = reader.error().what;
    return nullptr;
  }
  // Link ids ascend, so the first is the oldest.
  if (cursors_.size() == kCursorsMax) cursors_.erase(cursors_.begin());
  Cursor cursor{std::move(*reader), request.end, request.revision, request.after, std::nullopt};
  return &cursors_.emplace(request.link, std::move(cursor)).first->second;
}

std::optional<LogPosition> HistoryReader::start_for(const HistoryRequest& request,
                                                    std::string& why) {
  const auto segments = list_segments(file_system_, dir_);
  if (!segments) {
    why = segments.error().what;
    return std::nullopt;
  }
  if (!segments->empty()) heads_.erase(heads_.begin(), heads_.lower_bound(segments->front()));
  for (auto segment = segments->rbegin(); segment != segments->rend(); ++segment) {
    if (*segment > request.end.segment) continue;
    if (!heads_.contains(*segment)) {
      const auto contents = contents_at_head(file_system_, dir_, identity_, *segment);
      if (!contents) continue;
      heads_.emplace(*segment, contents->last_zxid());
    }
    // All surviving transactions after this zxid are in this segment or later ones.
    if (heads_.at(*segment) <= request.after) return LogPosition{*segment, 0};
  }
  why = "the log no longer reaches back to " + to_hex(request.after);
  return std::nullopt;
}

bool HistoryReader::fill(Cursor& cursor, const HistoryRequest& request, HistoryAnswer& answer) {
  size_t bytes = 0;
  Zxid last = request.after;
  while (bytes < request.max_bytes && last < request.through) {
    if (!cursor.ahead) {
      const auto next = cursor.reader.next();
      if (!next) {
        answer.why = next.error().what;
        return false;
      }
      if (*next == nullptr) return true;
      const LogRecordView& view = **next;
      if (view.zxid <= request.after) continue;
      cursor.ahead = LogRecord{view.kind, view.zxid, view.number, std::string(view.payload)};
    }
    if (cursor.ahead->zxid > request.through) return true;
    if (Zxid(static_cast<int64_t>(cursor.ahead->number)) != last) {
      answer.why = "in the log " + to_hex(cursor.ahead->zxid) + " follows " +
                   to_hex(cursor.ahead->number) + " and not " + to_hex(last);
      return false;
    }
    last = cursor.ahead->zxid;
    bytes += cursor.ahead->payload.size();
    answer.transactions.push_back(std::move(*cursor.ahead));
    cursor.ahead.reset();
  }
  return true;
}

Zxid history_begin(FileSystem& file_system, const std::string& dir, const LogIdentity& identity,
                   const LogScan& scan) {
  const LogContents& contents = scan.contents;
  if (scan.batches == 0) return contents.last_zxid();
  const auto& snapshot = contents.snapshot();
  for (const uint64_t segment : {scan.segments.front(), scan.begin.segment}) {
    const auto head = contents_at_head(file_system, dir, identity, segment);
    if (!head) continue;
    const bool installed_before =
        !snapshot ||
        (head->snapshot().has_value() && head->snapshot()->generation == snapshot->generation);
    return installed_before ? head->last_zxid() : snapshot->zxid;
  }
  return contents.last_zxid();
}

}  // namespace topod::storage
