// Says which Vitess record a path holds, and what kind of information each field is. Every command
// that writes old values back decides by this table. The functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/message.h"

namespace topod::ctl {

inline constexpr RecordType kLockRecord = "lock";

struct RecordName {
  RecordType type;
  std::string cell;  // empty in the global topology
  std::string root;
  std::string name;   // of the keyspace, tablet, cell or alias in the path
  std::string shard;  // empty unless the path names one
  std::string noun;   // "VSchema of shop"

  // "shop/-80".
  [[nodiscard]] std::string shard_id() const { return name + "/" + shard; }
  [[nodiscard]] bool is_rules() const { return type.ends_with("Rules"); }
};

// The roots of the global topology and of the cells, each on its ensemble.
struct VitessRoots {
  struct Root {
    std::string cell;  // empty for the global topology
    std::string path;
    std::string ensemble;
  };
  std::vector<Root> all;
  // Without a list of cells, a path that matches this pattern is taken as the root of a cell.
  std::string guessed_cells = {};

  // Returns nothing for a directory, and for any path outside the roots.
  [[nodiscard]] std::optional<RecordName> record_at(const std::string& ensemble,
                                                    const std::string& path) const;
};

// Recognizes a record by the end of its path, whatever its root is. The root's last component is
// taken as the name of a cell.
[[nodiscard]] std::optional<RecordName> record_by_ending(const std::string& path);
// Recognizes only the records of a global topology in that way.
[[nodiscard]] std::optional<RecordName> global_record_at(const std::string& path);

enum class RecordKind : uint8_t {
  kIntent,   // an operator has chosen the value, so an old value can be restored
  kDerived,  // Vitess copies the value from intent, so an old value must match its source
  kFact,     // the value describes running processes or their data, which a write does not change
};

struct FieldKind {
  RecordType type;
  std::string_view field;  // empty for all fields that no earlier row names
  RecordKind kind;
  const char* meaning = "";
  // How Vitess changes a fact. The arguments {name}, {shard}, {tablet} and {value} are
  // available.
  const char* advice = "";
};

[[nodiscard]] const FieldKind& kind_of(RecordType type, std::string_view field = "");
// Returns the first fact in which two versions of a record differ, or null.
[[nodiscard]] const FieldKind* changed_fact(RecordType type, const Json& one, const Json& other);

// The decoded record, or null if the data is corrupt.
[[nodiscard]] Json record_or_null(RecordType type, std::string_view data);

// A starting vttablet creates the records that it misses. Returns whether `now` is such a record,
// and says nothing that the deleted one does not.
[[nodiscard]] bool is_placeholder(RecordType type, const Json& now, const Json& deleted);

// The values that Vitess copies into the cells. A source and its copy give the same keys and texts:
// "keyspace NAME", "vschema NAME", "throttler NAME" and "rules TYPE". Empty values are left out.
using CopiedParts = std::map<std::string, std::string>;
[[nodiscard]] CopiedParts copied_parts(RecordType type, const std::string& keyspace,
                                       const Json& record);
// The parts that differ, with their text in `after`.
[[nodiscard]] CopiedParts changed_parts(const RecordName& name, const Json& before,
                                        const Json& after);

// The lock under which Vitess has written a record.
struct VitessLock {
  int64_t token = 0;  // the czxid of the outermost lock of the command
  int64_t since_ms = 0;
  std::string action;  // "DeleteKeyspace"
  std::string keyspace;
  std::string workflow = {};  // empty if unknown; otherwise `keyspace` is its target

  // Whether MoveTables or Reshard holds the lock, which makes the routing that it writes a fact.
  [[nodiscard]] bool is_of_workflow() const;
};

}  // namespace topod::ctl
