#include "storage/snapshot_stream.h"

#include <cstring>
#include <utility>

#include <xxhash.h>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "storage/data_dir.h"
#include "storage/row_writer.h"

namespace topod::storage {

namespace {

constexpr size_t kRowHeaderBytes = 4;
// A transaction takes about three times its size in memory, which a server near its limit lacks.
constexpr size_t kTransactionBytes = size_t{2} * 1024 * 1024;

tl::unexpected<Error> broken(const std::string& what) {
  return damaged("the received tree: " + what);
}

void append_row(std::string& rows, Table table, std::string_view key, std::string_view value) {
  CHECK(key.size() <= UINT8_MAX && value.size() <= kRowBytesMax);
  const auto value_bytes = static_cast<uint16_t>(value.size());
  rows.push_back(static_cast<char>(table));
  rows.push_back(static_cast<char>(key.size()));
  rows.append(reinterpret_cast<const char*>(&value_bytes), sizeof(value_bytes));
  rows.append(key);
  rows.append(value);
}

void append_hash(std::string& hashes, uint64_t hash) {
  hashes.append(reinterpret_cast<const char*>(&hash), sizeof(hash));
}

std::string hash_of_all(const std::string& hashes) {
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, XXH3_128bits(hashes.data(), hashes.size()));
  return {reinterpret_cast<const char*>(canonical.digest), sizeof(canonical.digest)};
}

}  // namespace

// ---- rows ----------------------------------------------------------------------------------

std::optional<StreamedRow> StreamedRows::next() {
  if (rest_.empty()) return std::nullopt;
  malformed_ = true;
  if (rest_.size() < kRowHeaderBytes) return std::nullopt;
  const auto table = static_cast<uint8_t>(rest_[0]);
  const auto key_bytes = static_cast<uint8_t>(rest_[1]);
  uint16_t value_bytes = 0;
  std::memcpy(&value_bytes, rest_.data() + 2, sizeof(value_bytes));
  const size_t bytes = kRowHeaderBytes + key_bytes + value_bytes;
  if (table >= kCountedTables || key_bytes == 0 || key_bytes > RowKey::kBytesMax ||
      value_bytes > kRowBytesMax || bytes > rest_.size()) {
    return std::nullopt;
  }
  const StreamedRow row{static_cast<Table>(table), rest_.substr(kRowHeaderBytes, key_bytes),
                        rest_.substr(kRowHeaderBytes + key_bytes, value_bytes)};
  if (!row_is_intact(row.table, row.key, row.value)) return std::nullopt;
  rest_.remove_prefix(bytes);
  malformed_ = false;
  return row;
}

// ---- the sender's side ---------------------------------------------------------------------

Result<SnapshotSource> SnapshotSource::open(Snapshot snapshot, size_t piece_bytes) {
  SnapshotSource source(std::move(snapshot), piece_bytes);
  source.meta_ = TRY(source.snapshot_.meta());
  return source;
}

std::string SnapshotSource::encoded_meta() const {
  std::string row;
  encode(meta_, row);
  seal_row(Table::kMeta, kCheckpointKey, row.data(), row.size());
  return row;
}

Result<bool> SnapshotSource::next(SnapshotPiece& piece) {
  piece.rows.clear();
  while (table_ < kCountedTables && piece.rows.size() < piece_bytes_) {
    const auto table = static_cast<Table>(table_);
    if (MUTANT(SnapshotWithoutSessions) && table == Table::kSessions) {
      ++table_;
      continue;
    }
    bool intact = true;
    const auto at_end = TRY(snapshot_.scan(table, last_key_, [&](auto key, auto value) {
      intact = row_is_intact(table, key, value);
      if (!intact) return false;
      append_row(piece.rows, table, key, value);
      hash_sum_ += stored_hash(value);
      ++sums_.rows;
      last_key_.assign(key);
      return piece.rows.size() < piece_bytes_;
    }));
    if (!intact) {
      return damaged(std::string("table ") + name_of(table) + " holds a row behind " +
                     hex_of(last_key_) + " whose hash is wrong");
    }
    if (!at_end) break;
    ++table_;
    last_key_.clear();
  }
  if (piece.rows.empty()) {
    TRY(finish());
    return false;
  }
  piece.number = ++sums_.pieces;
  piece.hash = XXH3_64bits(piece.rows.data(), piece.rows.size());
  append_hash(hashes_, piece.hash);
  return true;
}

Result<> SnapshotSource::finish() {
  const auto totals = TRY(snapshot_.totals());
  uint64_t rows = 0;
  for (const uint64_t count : totals.rows) rows += count;
  if (!MUTANT(SnapshotWithoutSessions) && (rows != sums_.rows || totals.hash_sum != hash_sum_)) {
    return damaged("the rows of the stored tree do not add up to what was written");
  }
  sums_.hash = hash_of_all(hashes_);
  return {};
}

// ---- the receiver's side -------------------------------------------------------------------

Result<std::unique_ptr<SnapshotSink>> SnapshotSink::create(std::string tree_dir,
                                                           const Options& options,
                                                           std::string_view encoded_meta,
                                                           ServerId self) {
  if (!row_is_intact(Table::kMeta, kCheckpointKey, encoded_meta)) {
    return broken("the hash of its checkpoint is wrong");
  }
  const auto meta = decode_checkpoint(encoded_meta);
  if (!meta) return broken(meta.error().what);
  if (meta->format_version != kTreeFormatVersion) {
    return failure(Error::kNewerVersion,
                   "the received tree has format " + std::to_string(meta->format_version) +
                       ", this topod knows " + std::to_string(kTreeFormatVersion));
  }
  CheckpointMeta own = *meta;
  own.server = self;
  own.accepted_epoch = own.current_epoch = Epoch();
  own.log_segment = own.log_offset_bytes = 0;
  return create(std::move(tree_dir), options, own);
}

Result<std::unique_ptr<SnapshotSink>> SnapshotSink::create(std::string tree_dir,
                                                           const Options& options,
                                                           const CheckpointMeta& meta) {
  std::unique_ptr<SnapshotSink> sink(new SnapshotSink(std::move(tree_dir), options));
  sink->meta_ = meta;
  TRY(sink->open_environment());
  return sink;
}

Result<> SnapshotSink::open_environment() {
  FileSystem& files = *options_.files;
  const auto taken = TRY(files.exists(tree_dir_));
  if (taken) return failure(tree_dir_ + " exists already");
  const auto left_over = TRY(files.exists(unfinished()));
  if (left_over) TRY(remove_folder(files, unfinished()));
  TRY(files.make_dir(unfinished()));
  auto environment = lmdb::Environment::open(unfinished(), {.map_bytes = options_.map_bytes});
  if (!environment) {
    static_cast<void>(remove_folder(files, unfinished()));
    return tl::unexpected(environment.error());
  }
  environment_.emplace(std::move(*environment));
  return {};
}

SnapshotSink::~SnapshotSink() {
  if (!environment_) return;
  environment_.reset();
  // If this fails, the next start does it.
  static_cast<void>(remove_folder(*options_.files, unfinished()));
}

Result<> SnapshotSink::add(const SnapshotPiece& piece) {
  if (piece.number != sums_.pieces + 1) {
    return broken("piece " + std::to_string(piece.number) + " follows piece " +
                  std::to_string(sums_.pieces));
  }
  if (XXH3_64bits(piece.rows.data(), piece.rows.size()) != piece.hash) {
    return broken("the hash of piece " + std::to_string(piece.number) + " is wrong");
  }
  TRY(check(piece.rows));
  ++sums_.pieces;
  append_hash(hashes_, piece.hash);
  pending_ += piece.rows;
  if (pending_rows_ < options_.transaction_rows && pending_.size() < kTransactionBytes) return {};
  return write_pending(false);
}

Result<> SnapshotSink::check(std::string_view rows) {
  StreamedRows cursor(rows);
  std::string here;
  while (const auto row = cursor.next()) {
    here.assign(1, static_cast<char>(row->table));
    here += row->key;
    if (here <= last_key_) return broken("a row is out of order");
    last_key_.swap(here);
    totals_.hash_sum += stored_hash(row->value);
    ++totals_.rows[static_cast<size_t>(row->table)];
    ++sums_.rows;
    ++pending_rows_;
  }
  return cursor.malformed() ? broken("a row is malformed or its hash is wrong") : Result<>();
}

Result<> SnapshotSink::write_pending(bool last) {
  while (true) {
    const Result<> written = write_once(last);
    if (written) break;
    if (written.error().code != MDB_MAP_FULL) {
      const auto file =
          options_.files->open(unfinished() + "/" + std::string(kTreeFileName), {.write = true});
      return file ? explain_short_write(written, **file) : written;
    }
    const size_t bytes = environment_->map_bytes() * 2;
    if (bytes > limits::kMapBytesMax) return broken("it does not fit in the largest map");
    TRY(environment_->set_map_bytes(bytes));
  }
  pending_.clear();
  pending_rows_ = 0;
  return {};
}

Result<> SnapshotSink::write_once(bool last) {
  auto transaction = TRY(environment_->begin_write());
  const auto tables = TRY(open_tables(transaction, true));
  StreamedRows cursor(pending_);
  while (const auto row = cursor.next()) {
    const MDB_dbi table = tables[static_cast<size_t>(row->table)];
    TRY(transaction.put(table, row->key, row->value, true));
  }
  if (last) {
    RowWriter writer(transaction, tables, totals_);
    TRY(writer.finish(meta_));
  }
  return transaction.commit();
}

Result<> SnapshotSink::finish(const SnapshotSums& sent) {
  sums_.hash = hash_of_all(hashes_);
  if (sums_ != sent) return broken("it is not what was sent");
  if (totals_.rows[static_cast<size_t>(Table::kNodes)] != meta_.znode_count) {
    return broken("it does not have as many znodes as its checkpoint");
  }
  TRY(write_pending(true));
  environment_.reset();
  FileSystem& files = *options_.files;
  const auto named = files.sync_dir(unfinished())
                         .and_then([&] { return files.rename(unfinished(), tree_dir_); })
                         .and_then([&] { return files.sync_dir(parent_of(tree_dir_)); });
  if (!named) {
    static_cast<void>(remove_folder(files, unfinished()));
    return named;
  }
  return {};
}

}  // namespace topod::storage
