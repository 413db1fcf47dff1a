// A subtree outside of any server: what `export` writes, `import` reads, and `copy` and `diff`
// compare. Two forms of the same:
//
//   a JSON document   {"format": "topoctl export 1", "root", "zxid", "time", "znodes": [...]}
//   a directory       DIR/export.json is that document, with "file" instead of data; the data of
//                     /a/b lie in DIR/data/a/b/@data, to be looked at, changed and kept in git
//
// Each znode: "path" relative to the root ("" is the root), "encoding" and "value" (see value.h),
// "acl", "ephemeral" if it is, "stat", and "counter" if the Stat does not give the sequence
// counter. Plain values; errors name the file and the znode.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/state/cluster_identity.h"
#include "server/state/state.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/json_stream.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/nodes/snapshot.h"
#include "tools/ctl/transfer/spool.h"

namespace topod::ctl {

struct ExportedNode {
  client::Data data = {};
  Acls acls;
  bool is_ephemeral = false;
  // Of a container or a TTL node. Only backups tell: their Stats look like any other.
  bool is_container = false;
  std::optional<int64_t> ttl_ms = {};
  // Children that it has ever had: the number of the next sequential one.
  int64_t children_created = 0;
  bool is_counter_exact = true;  // otherwise `children_created` is an upper bound
  // Written by hand without "acl": it takes that of the place it comes to.
  bool has_acls = true;
  Stat stat = {};
};

struct Exported {
  std::string root;
  Zxid zxid;
  bool at_one_zxid = true;
  bool is_backup = false;                     // which has the ACLs as they are stored
  std::map<std::string, ExportedNode> nodes;  // by path relative to the root, "" for the root
  state::ClusterIdentity cluster = {};        // only a backup names it
  bool is_from_etcd = false;
};

[[nodiscard]] Exported exported(Subtree subtree);
[[nodiscard]] ExportedNode exported_node(const state::State& state, state::NodeSlot slot);
// The result has no znodes if the state has no such root.
[[nodiscard]] Exported exported(const state::State& state, const std::string& root);

// Where a znode of an export stands when the export's root is this one.
[[nodiscard]] std::string path_below(const std::string& root, const std::string& relative);
// The inverse of `path_below`.
[[nodiscard]] std::string relative_to_root(const std::string& root, const std::string& path);
// "/a/b" -> "/a", "/a" -> "", which is the root.
[[nodiscard]] std::string relative_parent(const std::string& relative);

// Why its ACLs cannot be written to a server, see `mask_text`; empty: they can. Those of ephemeral
// znodes never are.
[[nodiscard]] std::string acl_trouble(const Exported& exported);

// Counts the znodes whose ACLs `acl_trouble` reports.
class MaskedAcls {
 public:
  void add(const std::string& path, const ExportedNode& node);
  [[nodiscard]] std::string trouble() const;

 private:
  std::string first_;
  size_t count_ = 0;
};

// Writes an export of any size. Znodes are spooled as they arrive, so the target is not touched
// before `finish`.
class ExportWriter {
 public:
  struct Target {
    std::string path;  // a file, "-", or a directory that is new or empty
    bool is_directory = false;
    bool decode = false;  // Vitess's records as JSON instead of their bytes
  };
  ExportWriter(std::string root, Target target);

  [[nodiscard]] Result<void> add(Znode znode);
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] std::string acl_trouble() const { return masked_.trouble(); }
  // `out` receives the export if the target is standard output.
  [[nodiscard]] Result<void> finish(const Subtree& subtree, std::string_view time, Output& out);

 private:
  [[nodiscard]] Result<void> write_data_files();

  std::string root_;
  Target target_;
  Spool document_;    // the elements of "znodes"
  Spool data_files_;  // the path and data of each znode, for a directory
  JsonArrayStream znodes_{1};
  MaskedAcls masked_;
  size_t size_ = 0;
};

[[nodiscard]] Result<Exported> read_export(const std::string& path);

// "a/b:c" -> "a%2fb%3ac": safe as the name of a file, whatever a znode is called.
[[nodiscard]] std::string file_name_of(std::string_view znode_name);

}  // namespace topod::ctl
