// LMDB with RAII and returned errors, whose codes are an errno or one of LMDB's. No policy:
// tree_schema.h says what is stored, store.h when.
//
// Threads: an Environment may be used by any; a write transaction only by the thread that began
// it, one at a time in the environment; a read transaction by one thread at a time (MDB_NOTLS:
// it is not bound to a thread, so one thread may hold several). An environment must not cross a
// fork, and one lock table must not be opened twice in one process.
//
// Views returned by get and by cursors point into the map: they live until the transaction ends,
// in a write transaction until its next change.
#pragma once

#include <lmdb.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/error.h"

namespace topod::storage::lmdb {

// Fails unless the library that is linked at run time writes the format that lmdb_pages.h checks.
// Programs call this first, before they touch any data.
[[nodiscard]] Result<> check_library();

inline constexpr std::string_view kLockFileName = "lock.mdb";

class Transaction;

class Environment {
 public:
  struct Options {
    size_t map_bytes = 0;  // 0: as many as its last writer had; at least what is in use
    // Opens what exists, changes nothing in the folder and takes no lock: the caller makes sure
    // that nobody writes.
    bool read_only = false;
    // With `read_only`: another process may write meanwhile; LMDB's lock file tells it which pages
    // are still read.
    bool beside_writer = false;
    // The path is that of the file, which errors then name, and not of its folder. Only with
    // `read_only`, alone.
    bool is_file = false;
  };
  static Result<Environment> open(const std::string& path, const Options& options);

  Result<Transaction> begin_write();
  Result<Transaction> begin_read() const;

  // Sends the last commit, as the file of another environment. Blocks writers while the socket
  // takes two pages, so it must have room for them. ETIMEDOUT: it takes nothing within its time
  // limit.
  Result<> copy_to(int socket) const;
  // Frees the pages held by readers in other processes that were killed.
  Result<> forget_dead_readers();
  // Of what readers see, in this process or another, the oldest commit; nullopt: nobody reads.
  [[nodiscard]] Result<std::optional<uint64_t>> oldest_read() const;

  // No transaction may be open in the process.
  Result<> set_map_bytes(size_t bytes);
  [[nodiscard]] size_t map_bytes() const;
  [[nodiscard]] size_t page_bytes() const;
  // Pages that have ever been used; the file need not be longer.
  [[nodiscard]] size_t used_pages() const;
  // The id of the newest transaction in the file.
  [[nodiscard]] uint64_t last_commit() const;
  // Whether this path still names the open file.
  [[nodiscard]] bool is_at(const std::string& path) const;
  // The used pages that the next commit may use: no reader needs them, nor would the last commit
  // if it had to be gone back to.
  [[nodiscard]] Result<size_t> free_pages() const;

 private:
  struct Close {
    void operator()(MDB_env* env) const { mdb_env_close(env); }
  };
  explicit Environment(MDB_env* env) : env_(env) {}
  static Result<Environment> open_once(const std::string& path, const Options& options);
  std::unique_ptr<MDB_env, Close> env_;
};

// Aborted when destroyed, unless committed.
class Transaction {
 public:
  Result<MDB_dbi> open_table(const char* name, bool create);
  // nullopt: no such row.
  [[nodiscard]] Result<std::optional<std::string_view>> get(MDB_dbi table,
                                                            std::string_view key) const;
  // `append`: the key is greater than all others; pages are then filled to the end.
  Result<> put(MDB_dbi table, std::string_view key, std::string_view value, bool append = false);
  Result<> erase(MDB_dbi table, std::string_view key);
  [[nodiscard]] Result<MDB_stat> stat(MDB_dbi table) const;
  [[nodiscard]] uint64_t id() const;
  Result<> commit();
  // What `operation` has met, in the words of LMDB.
  [[nodiscard]] tl::unexpected<Error> failure(int code, const char* operation) const;

 private:
  friend class Environment;
  friend class Cursor;
  struct Abort {
    void operator()(MDB_txn* transaction) const { mdb_txn_abort(transaction); }
  };
  explicit Transaction(MDB_txn* transaction) : transaction_(transaction) {}
  std::unique_ptr<MDB_txn, Abort> transaction_;
};

struct Row {
  std::string_view key;
  std::string_view value;
};

// Must be destroyed before its transaction. Each step returns nullopt at the end.
class Cursor {
 public:
  static Result<Cursor> open(const Transaction& transaction, MDB_dbi table);
  Result<std::optional<Row>> next() { return step(MDB_NEXT, {}); }  // the first, at the beginning
  Result<std::optional<Row>> last() { return step(MDB_LAST, {}); }
  // The first row whose key is not less.
  Result<std::optional<Row>> seek(std::string_view key) { return step(MDB_SET_RANGE, key); }

 private:
  struct Close {
    void operator()(MDB_cursor* cursor) const { mdb_cursor_close(cursor); }
  };
  explicit Cursor(MDB_cursor* cursor) : cursor_(cursor) {}
  Result<std::optional<Row>> step(MDB_cursor_op operation, std::string_view key);
  std::unique_ptr<MDB_cursor, Close> cursor_;
};

}  // namespace topod::storage::lmdb
