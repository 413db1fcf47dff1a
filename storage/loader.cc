#include "storage/loader.h"

#include <algorithm>
#include <array>
#include <deque>
#include <future>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "proto/base/worker.h"
#include "storage/lmdb/lmdb.h"
#include "storage/lmdb/lmdb_pages.h"
#include "storage/row_writer.h"
#include "storage/snapshot_stream.h"
#include "storage/store.h"

namespace topod::storage {

namespace {

// Znodes that have been read and checked. Their views lie in the source, or in `contents`.
struct NodeBatch {
  // Enough to be worth a thread, few enough to stay in a cache.
  static constexpr size_t kBytes = size_t{2} * 1024 * 1024;
  std::vector<NodeRow> rows;
  std::deque<std::string> contents;
  bool is_last = false;
};

// Each table is read once, in key order. A view lives until the next row of its table is read.
class TableSource {
 public:
  virtual ~TableSource() = default;
  virtual Result<std::optional<lmdb::Row>> next(Table table) = 0;
  virtual Result<std::optional<std::string_view>> meta(std::string_view key) = 0;
  // Counted, so it is safe to make room for that many.
  virtual Result<uint64_t> node_count() = 0;
  [[nodiscard]] virtual std::optional<uint64_t> transaction_id() const = 0;
  // Views live as long as the source.
  [[nodiscard]] virtual bool keeps_rows() const = 0;
};

class StoredTables final : public TableSource {
 public:
  StoredTables(const lmdb::Transaction& transaction, const TableHandles& tables)
      : transaction_(transaction), tables_(tables) {}

  Result<std::optional<lmdb::Row>> next(Table table) override {
    std::optional<lmdb::Cursor>& cursor = cursors_[static_cast<size_t>(table)];
    if (!cursor) {
      auto opened = TRY(lmdb::Cursor::open(transaction_, tables_[static_cast<size_t>(table)]));
      cursor.emplace(std::move(opened));
    }
    return cursor->next();
  }
  Result<std::optional<std::string_view>> meta(std::string_view key) override {
    return transaction_.get(tables_[static_cast<size_t>(Table::kMeta)], key);
  }
  // check_pages has verified this number.
  Result<uint64_t> node_count() override {
    const auto stat = TRY(transaction_.stat(tables_[static_cast<size_t>(Table::kNodes)]));
    return stat.ms_entries;
  }
  [[nodiscard]] std::optional<uint64_t> transaction_id() const override {
    return transaction_.id();
  }
  [[nodiscard]] bool keeps_rows() const override { return true; }

 private:
  const lmdb::Transaction& transaction_;
  const TableHandles& tables_;
  std::array<std::optional<lmdb::Cursor>, kCountedTables> cursors_;
};

// The small tables come last in the stream, but are needed first. A first pass keeps the pieces
// that hold them, and each of the two large tables then gets a pass of its own.
class StreamedTables final : public TableSource {
 public:
  explicit StreamedTables(const StreamedTree& tree) : tree_(tree) {}

  // False: the stream is malformed.
  Result<bool> index() {
    size_t last = 0;
    while (const auto piece = TRY(tree_.next_piece())) {
      StreamedRows rows(*piece);
      while (const auto row = rows.next()) {
        const auto table = static_cast<size_t>(row->table);
        if (table < std::exchange(last, table)) return false;
        ++left_[table];
      }
      if (rows.malformed()) return false;
      if (!is_large(static_cast<Table>(last))) last_pieces_ += *piece;
    }
    return true;
  }
  Result<std::optional<lmdb::Row>> next(Table table) override {
    const auto index = static_cast<size_t>(table);
    if (left_[index] == 0) return std::nullopt;
    --left_[index];
    std::optional<Pass>& pass = passes_[index];
    if (!pass && is_large(table)) pass = Pass{TRY(tree_.reopen()), StreamedRows({})};
    if (!pass) pass = Pass{nullptr, StreamedRows(last_pieces_)};
    while (true) {
      while (const auto row = pass->rows.next()) {
        if (row->table == table) return lmdb::Row{row->key, row->value};
      }
      const auto piece = pass->pieces ? TRY(pass->pieces()) : std::nullopt;
      if (!piece) return std::nullopt;  // the totals then differ
      pass->rows = StreamedRows(*piece);
    }
  }
  Result<std::optional<std::string_view>> meta(std::string_view key) override {
    return std::string_view(key == kCheckpointKey ? tree_.checkpoint : tree_.totals);
  }
  Result<uint64_t> node_count() override { return left_[static_cast<size_t>(Table::kNodes)]; }
  [[nodiscard]] std::optional<uint64_t> transaction_id() const override { return std::nullopt; }
  [[nodiscard]] bool keeps_rows() const override { return false; }

 private:
  struct Pass {
    StreamedTree::Pieces pieces;
    StreamedRows rows;
  };
  static bool is_large(Table table) { return table == Table::kNodes || table == Table::kData; }

  const StreamedTree& tree_;
  std::string last_pieces_;
  std::array<std::optional<Pass>, kCountedTables> passes_;
  std::array<uint64_t, kCountedTables> left_{};
};

// One pass over all tables.
class Scan {
 public:
  Scan(TableSource& source, std::string where, LoadVisitor& visitor)
      : source_(source), where_(std::move(where)), visitor_(visitor) {}

  Result<Loaded> run();
  Result<Loaded> check_hashes(const StreamedTree& tree);
  Result<CheckpointMeta> read_checkpoint() {
    TRY(read_meta());
    return loaded_.meta;
  }

 private:
  // Rows of one table, hash-checked and counted.
  class Rows {
   public:
    Rows(Scan& scan, Table table) : scan_(scan), table_(table) {}
    Result<std::optional<lmdb::Row>> next();

   private:
    Scan& scan_;
    Table table_;
    std::string last_key_;
  };

  Result<std::string_view> meta_row(std::string_view key);
  Result<> read_meta();
  Result<> read_totals();
  Result<> read_acls();
  Result<> read_nodes();
  Result<> read_batch(Rows& rows, Rows& chunks, NodeBatch& batch);
  Result<> read_sessions();
  Result<> read_members();
  // Of a table whose rows each stand for one item.
  template <class Row>
  using Decoder = Result<Row> (*)(std::string_view key, std::string_view value);
  template <class Row>
  using Visit = bool (LoadVisitor::*)(const Row& row, std::string& why);
  template <class Row>
  Result<> read_rows(Table table, Decoder<Row> decode, Visit<Row> visit, uint64_t& count);
  Result<> gather_content(const NodeHeader& header, Rows& chunks, std::string& content);
  Result<> compare_totals();
  [[nodiscard]] tl::unexpected<Error> damage(Table table, std::string_view key,
                                             const std::string& what) const {
    return damaged(where_ + ": table " + name_of(table) + ", row " + hex_of(key) + ": " + what);
  }
  [[nodiscard]] tl::unexpected<Error> damage(const std::string& what) const {
    return damaged(where_ + ": " + what);
  }

  TableSource& source_;
  const std::string where_;
  LoadVisitor& visitor_;
  Loaded loaded_;
  Totals found_;
};

Result<std::optional<lmdb::Row>> Scan::Rows::next() {
  const auto row = TRY(scan_.source_.next(table_));
  if (!row) return std::optional<lmdb::Row>();
  const lmdb::Row& found = *row;
  if (!row_is_intact(table_, found.key, found.value)) {
    return scan_.damage(table_, found.key, "its hash is wrong");
  }
  // Also what ends a scan that a damaged page sends in circles.
  if (!last_key_.empty() && found.key <= std::string_view(last_key_)) {
    return scan_.damage(table_, found.key, "it is out of order");
  }
  last_key_.assign(found.key);
  scan_.found_.hash_sum += stored_hash(found.value);
  ++scan_.found_.rows[static_cast<size_t>(table_)];
  scan_.loaded_.bytes += found.key.size() + found.value.size();
  return row;
}

Result<std::string_view> Scan::meta_row(std::string_view key) {
  const auto row = TRY(source_.meta(key));
  if (!row) return damage("table meta has no row \"" + std::string(key) + "\"");
  if (!row_is_intact(Table::kMeta, key, *row)) {
    return damage("table meta, row \"" + std::string(key) + "\": its hash is wrong");
  }
  return *row;
}

Result<> Scan::read_meta() {
  const std::string_view checkpoint = TRY(meta_row(kCheckpointKey));
  const Result<CheckpointMeta> meta = decode_checkpoint(checkpoint);
  if (!meta) return damage(meta.error().what);
  if (meta->format_version > kTreeFormatVersion) {
    return failure(Error::kNewerVersion, where_ + ": written in format " +
                                             std::to_string(meta->format_version) +
                                             " by a newer topod; this one knows formats up to " +
                                             std::to_string(kTreeFormatVersion));
  }
  if (meta->format_version != kTreeFormatVersion) return damage("format version 0");
  loaded_.meta = *meta;
  return {};
}

Result<> Scan::read_totals() {
  const std::string_view totals_row = TRY(meta_row(kTotalsKey));
  const Result<Totals> totals = decode_totals(totals_row);
  if (!totals) return damage(totals.error().what);
  loaded_.totals = *totals;
  return {};
}

Result<> Scan::read_acls() {
  Rows rows(*this, Table::kAcls);
  AclChunk list;  // whose chunks are being gathered
  std::string content;
  uint32_t chunks_missing = 0;
  std::string why;
  while (true) {
    const auto row = TRY(rows.next());
    if (!row) break;
    const Result<AclChunk> chunk = decode_acl_chunk(row->key, row->value);
    if (!chunk) return damage(Table::kAcls, row->key, chunk.error().what);
    if (chunks_missing == 0) {
      list = *chunk;
      content.clear();
      chunks_missing = chunk_count(list.list_bytes, kAclChunkBytes);
      if (list.chunk != 0) return damage(Table::kAcls, row->key, "its first part is missing");
    } else if (chunk->id != list.id || chunk->chunk != list.chunk + 1 ||
               chunk->list_bytes != list.list_bytes) {
      return damage(Table::kAcls, row->key, "it does not continue the row before");
    }
    list.chunk = chunk->chunk;
    content += chunk->content;
    if (--chunks_missing != 0) continue;
    ++loaded_.acls;
    if (!visitor_.acl({list.id, content}, why)) return damage(Table::kAcls, row->key, why);
  }
  if (chunks_missing != 0) return damage("table acls: the last list is not complete");
  return {};
}

Result<> Scan::read_nodes() {
  Rows rows(*this, Table::kNodes);
  Rows chunks(*this, Table::kData);
  const uint64_t count = TRY(source_.node_count());
  visitor_.expect_nodes(count);
  NodeBatch batch;
  NodeBatch next;
  TRY(read_batch(rows, chunks, next));
  std::string why;
  const auto read_next = [&] { return read_batch(rows, chunks, next); };
  std::optional<Worker> reader;  // An early return waits for its job.
  try {
    if (!next.is_last) reader.emplace("loader");
  } catch (const std::system_error&) {  // This thread then reads the batches itself.
  }
  while (!batch.is_last) {
    std::swap(batch, next);
    std::future<Result<>> reading;
    if (reader && !batch.is_last) reading = reader->submit(read_next);
    for (const NodeRow& row : batch.rows) {
      if (!visitor_.node(row, why)) return damage(Table::kNodes, RowKey::of(row.id).view(), why);
    }
    if (!batch.is_last) TRY(reader ? reading.get() : read_next());
  }
  const auto orphan = TRY(chunks.next());
  if (orphan) return damage(Table::kData, orphan->key, "it belongs to no node");
  return {};
}

Result<> Scan::read_batch(Rows& rows, Rows& chunks, NodeBatch& batch) {
  batch.rows.clear();
  batch.contents.clear();
  for (size_t bytes = 0; bytes < NodeBatch::kBytes;) {
    const auto row = TRY(rows.next());
    if (!row) {
      batch.is_last = true;
      break;
    }
    const Result<NodeHeader> header = decode_node_header(row->key, row->value);
    if (!header) return damage(Table::kNodes, row->key, header.error().what);
    std::string_view content = row->value.substr(kNodeHeaderBytes);
    if (header->in_data_table) {
      TRY(gather_content(*header, chunks, batch.contents.emplace_back()));
      content = batch.contents.back();
    } else if (!source_.keeps_rows()) {
      content = batch.contents.emplace_back(content);
    }
    ++loaded_.nodes;
    bytes += sizeof(NodeRow) + content.size();
    batch.rows.push_back(with_content(*header, content));
  }
  return {};
}

// Both tables are in order of node ids, so the chunks are simply the next ones.
Result<> Scan::gather_content(const NodeHeader& header, Rows& chunks, std::string& content) {
  content.clear();
  const uint32_t count = chunk_count(header.content_bytes(), limits::kDataChunkBytes);
  for (uint32_t index = 0; index < count; ++index) {
    const RowKey expected = RowKey::of(header.row.id, index);
    const auto row = TRY(chunks.next());
    if (!row || row->key != expected.view()) {
      return damage(Table::kData, expected.view(), "it is missing");
    }
    const Result<DataChunk> chunk = decode_data_chunk(row->key, row->value);
    if (!chunk) return damage(Table::kData, row->key, chunk.error().what);
    const size_t missing = header.content_bytes() - content.size();
    if (chunk->content.size() != std::min(missing, limits::kDataChunkBytes)) {
      return damage(Table::kData, row->key, "it has a wrong length");
    }
    content += chunk->content;
  }
  return {};
}

template <class Row>
Result<> Scan::read_rows(Table table, Decoder<Row> decode, Visit<Row> visit, uint64_t& count) {
  Rows rows(*this, table);
  std::string why;
  while (true) {
    const auto row = TRY(rows.next());
    if (!row) return {};
    const Result<Row> decoded = decode(row->key, row->value);
    if (!decoded) return damage(table, row->key, decoded.error().what);
    ++count;
    if (!(visitor_.*visit)(*decoded, why)) return damage(table, row->key, why);
  }
}

Result<> Scan::read_sessions() {
  return read_rows(Table::kSessions, &decode_session, &LoadVisitor::session, loaded_.sessions);
}

Result<> Scan::read_members() {
  return read_rows(Table::kMembers, &decode_member, &LoadVisitor::member, loaded_.members);
}

Result<> Scan::compare_totals() {
  const Totals& written = loaded_.totals;
  for (size_t index = 0; index < kCountedTables; ++index) {
    if (found_.rows[index] == written.rows[index]) continue;
    return damage(std::string("table ") + name_of(static_cast<Table>(index)) + " has " +
                  std::to_string(found_.rows[index]) + " rows, written were " +
                  std::to_string(written.rows[index]));
  }
  if (found_.hash_sum != written.hash_sum) {
    return damage("all rows are intact, but some are not as last written");
  }
  if (const auto id = source_.transaction_id(); id && *id != written.transaction_id) {
    return damage("transaction " + std::to_string(*id) + " holds the rows of transaction " +
                  std::to_string(written.transaction_id));
  }
  if (loaded_.nodes != loaded_.meta.znode_count) {
    return damage("there are " + std::to_string(loaded_.nodes) + " znodes, the checkpoint had " +
                  std::to_string(loaded_.meta.znode_count));
  }
  return {};
}

Result<Loaded> Scan::run() {
  using Step = Result<> (Scan::*)();
  constexpr std::array<Step, 7> kSteps{
      &Scan::read_meta,     &Scan::read_totals,  &Scan::read_acls,     &Scan::read_nodes,
      &Scan::read_sessions, &Scan::read_members, &Scan::compare_totals};
  for (const Step step : kSteps) TRY((this->*step)());
  return loaded_;
}

Result<Loaded> Scan::check_hashes(const StreamedTree& tree) {
  TRY(read_meta());
  TRY(read_totals());
  while (const auto piece = TRY(tree.next_piece())) {
    StreamedRows rows(*piece);
    while (const auto row = rows.next()) {
      found_.hash_sum += stored_hash(row->value);
      ++found_.rows[static_cast<size_t>(row->table)];
    }
    if (rows.malformed()) return damage("a row is malformed");
  }
  loaded_.nodes = found_.rows[static_cast<size_t>(Table::kNodes)];
  loaded_.sessions = found_.rows[static_cast<size_t>(Table::kSessions)];
  TRY(compare_totals());
  return loaded_;
}

// Takes what is intact and goes on behind what is not. Chunks are looked up by their keys, so one
// that is missing does no harm to others.
class Salvage {
 public:
  Salvage(const lmdb::Transaction& transaction, const TableHandles& tables, std::string where,
          SalvageVisitor& visitor)
      : transaction_(transaction), tables_(tables), where_(std::move(where)), visitor_(visitor) {}

  Result<> run() {
    for (const Table table : {Table::kAcls, Table::kSessions, Table::kMembers, Table::kNodes}) {
      auto cursor = TRY(lmdb::Cursor::open(transaction_, tables_[static_cast<size_t>(table)]));
      while (true) {
        const auto row = TRY(cursor.next());
        if (!row) break;
        take(table, row->key, row->value);
      }
    }
    return {};
  }

 private:
  void take(Table table, std::string_view key, std::string_view value) {
    const bool intact = row_is_intact(table, key, value);
    if (table == Table::kNodes) return take_node(key, value, intact);
    if (!intact) return;
    if (table == Table::kAcls) return take_acl(key, value);
    if (table == Table::kSessions) {
      if (const auto row = decode_session(key, value)) visitor_.session(*row, why_);
    } else if (const auto row = decode_member(key, value)) {
      visitor_.member(*row, why_);
    }
  }

  void take_acl(std::string_view key, std::string_view value) {
    const Result<AclChunk> first = decode_acl_chunk(key, value);
    if (!first || first->chunk != 0) return;
    const uint32_t chunks = chunk_count(first->list_bytes, kAclChunkBytes);
    content_ = first->content;
    for (uint32_t index = 1; index < chunks; ++index) {
      const RowKey next = RowKey::of(first->id, index);
      const std::string_view row = intact_row(Table::kAcls, next.view());
      const Result<AclChunk> chunk = decode_acl_chunk(next.view(), row);
      if (row.empty() || !chunk) return;
      content_ += chunk->content;
    }
    if (content_.size() == first->list_bytes) visitor_.acl({first->id, content_}, why_);
  }

  void take_node(std::string_view key, std::string_view value, bool intact) {
    const Result<NodeHeader> header = decode_node_header(key, value);
    if (!header) {
      uint64_t id = 0;  // big-endian
      for (const char byte : key) id = id << 8 | static_cast<uint8_t>(byte);
      return visitor_.lost_node(NodeId(id), {}, {});
    }
    content_ = value.substr(kNodeHeaderBytes);
    if (header->in_data_table) gather_content(header->row.id, header->content_bytes());
    if (intact && content_.size() == header->content_bytes()) {
      visitor_.node(with_content(*header, content_), why_);
    } else {
      const std::string_view content = content_;
      const bool has_name = content.size() >= header->name_bytes;
      visitor_.lost_node(header->row.id, header->row.parent,
                         has_name ? content.substr(0, header->name_bytes) : std::string_view());
    }
  }

  // Up to the first part that cannot be read.
  void gather_content(NodeId id, size_t bytes) {
    content_.clear();
    for (uint32_t index = 0; content_.size() < bytes; ++index) {
      const RowKey key = RowKey::of(id, index);
      const std::string_view row = intact_row(Table::kData, key.view());
      const Result<DataChunk> chunk = decode_data_chunk(key.view(), row);
      if (row.empty() || !chunk || chunk->content.empty()) return;
      content_ += chunk->content;
    }
  }

  // Empty: there is none.
  [[nodiscard]] std::string_view intact_row(Table table, std::string_view key) const {
    const auto row = transaction_.get(tables_[static_cast<size_t>(table)], key);
    const bool intact = row && row->has_value() && row_is_intact(table, key, **row);
    return intact ? **row : std::string_view();
  }

  const lmdb::Transaction& transaction_;
  const TableHandles& tables_;
  const std::string where_;
  SalvageVisitor& visitor_;
  std::string content_;
  std::string why_;  // of no interest
};

// A read transaction over a tree that nobody writes.
class OpenTree {
 public:
  static Result<OpenTree> open(const std::string& tree_dir);
  Result<Loaded> load(LoadVisitor& visitor) {
    StoredTables source(*transaction_, tables_);
    return Scan(source, file_, visitor).run();
  }
  Result<CheckpointMeta> read_checkpoint() {
    StoredTables source(*transaction_, tables_);
    LoadVisitor nobody;
    return Scan(source, file_, nobody).read_checkpoint();
  }
  Salvage salvage(SalvageVisitor& visitor) {
    return Salvage(*transaction_, tables_, file_, visitor);
  }

 private:
  std::string file_;
  std::optional<lmdb::Environment> environment_;
  std::optional<lmdb::Transaction> transaction_;  // after the environment: it goes first
  TableHandles tables_{};
};

Result<OpenTree> OpenTree::open(const std::string& tree_dir) {
  OpenTree tree;
  tree.file_ = tree_dir + "/" + std::string(kTreeFileName);
  const auto exists = TRY(posix_file_system().exists(tree.file_));
  if (!exists) return failure(Error::kMissing, tree_dir + ": no tree here");
  TRY(check_pages(posix_file_system(), tree.file_));
  // What is in use, and no more: the size that its writer has noted there may be damaged.
  auto environment = TRY(
      lmdb::Environment::open(tree.file_, {.map_bytes = 1, .read_only = true, .is_file = true}));
  tree.environment_.emplace(std::move(environment));
  auto transaction = TRY(tree.environment_->begin_read());
  tree.transaction_.emplace(std::move(transaction));
  tree.tables_ = TRY(open_tables(*tree.transaction_, false));
  return tree;
}

}  // namespace

Result<Loaded> load_tree(const std::string& tree_dir, LoadVisitor& visitor) {
  auto tree = TRY(OpenTree::open(tree_dir));
  return tree.load(visitor);
}

Result<Loaded> load_streamed_tree(const StreamedTree& tree, const std::string& where,
                                  LoadVisitor* visitor) {
  StreamedTables source(tree);
  LoadVisitor nobody;
  if (visitor == nullptr) return Scan(source, where, nobody).check_hashes(tree);
  const bool is_sound = TRY(source.index());
  if (!is_sound) return damaged(where + ": a row is malformed or out of order");
  return Scan(source, where, *visitor).run();
}

Result<CheckpointMeta> salvage_tree(const std::string& tree_dir, SalvageVisitor& visitor) {
  auto tree = TRY(OpenTree::open(tree_dir));
  auto meta = TRY(tree.read_checkpoint());
  visitor.begin(meta);
  TRY(tree.salvage(visitor).run());
  return meta;
}

Result<CheckpointMeta> read_checkpoint(const std::string& tree_dir) {
  auto tree = TRY(OpenTree::open(tree_dir));
  return tree.read_checkpoint();
}

}  // namespace topod::storage
