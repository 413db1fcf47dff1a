#include "tools/ctl/transfer/exported.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "proto/jute.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/etcd_export.h"

namespace topod::ctl {

namespace {

namespace fs = std::filesystem;

constexpr const char* kExportFormat = "topoctl export 1";
constexpr const char* kExportManifest = "export.json";
constexpr const char* kDataFolder = "data";
constexpr const char* kDataFile = "@data";
constexpr size_t kFileNameMax = 255;

Json header_json(const Subtree& subtree, std::string_view time) {
  Json json;
  json["format"] = kExportFormat;
  json["root"] = subtree.root;
  json["zxid"] = hex_number(subtree.zxid.value());
  json["atOneZxid"] = subtree.at_one_zxid;
  json["time"] = time;
  return json;
}

// These znodes belong to the server, and no other server would accept them.
bool is_left_out_of_export(const std::string& path) {
  return path == "/zookeeper" || is_below(path, "/zookeeper");
}

ExportedNode exported_node(Znode& znode) {
  return {.data = std::move(znode.data),
          .acls = std::move(znode.acls),
          .is_ephemeral = znode.stat.ephemeral_owner != 0,
          .children_created = znode.counter.value_or(children_created(znode.stat)),
          .is_counter_exact = znode.is_counter_exact,
          .stat = znode.stat};
}

// The target's own disk is preferred, because TMPDIR is often in memory.
std::string spool_directory_for(const std::string& target) {
  std::error_code ignored;
  if (is_standard_output(target) || fs::is_other(target, ignored)) return "";
  if (fs::is_directory(target, ignored)) return target;
  return fs::absolute(target, ignored).parent_path();
}

Json node_json(const std::string& relative, const ExportedNode& node) {
  Json json;
  json["path"] = relative;
  if (node.is_ephemeral) json["ephemeral"] = true;
  json["acl"] = acls_json(node.acls);
  json["stat"] = stat_json(node.stat);
  if (node.children_created != children_created(node.stat)) json["counter"] = node.children_created;
  return json;
}

// Of a znode's name every part stays a part of the file's. What is too long for one goes on in a
// folder whose name ends in %, which no other does.
fs::path folder_of(const std::string& directory, const std::string& relative) {
  fs::path folder = fs::path(directory) / kDataFolder;
  for (const std::string& name : split<std::string>(relative, '/')) {
    std::string left = file_name_of(name);
    while (left.size() > kFileNameMax) {
      folder /= left.substr(0, kFileNameMax - 1);
      folder += '%';
      left.erase(0, kFileNameMax - 1).insert(left.begin(), '%');
    }
    if (!left.empty()) folder /= left;
  }
  return folder;
}

Result<ExportedNode> node_in(const Json& json, const std::string& directory,
                             const std::string& relative) {
  ExportedNode node;
  if (json.contains("file")) {
    // Where the data lie follows from the path: a manifest cannot name a file elsewhere.
    node.data = TRY(read_file((folder_of(directory, relative) / kDataFile).string()));
  } else {
    node.data = TRY(value_in(json));
  }
  node.has_acls = json.contains("acl");
  node.acls = TRY(acls_in(node.has_acls ? json["acl"] : Json::array({"world:anyone:cdrwa"})));
  if (json.contains("stat")) node.stat = stat_in(json["stat"]);
  node.children_created = children_created(node.stat);
  if (json.contains("counter")) {
    const Json& counter = json["counter"];
    if (!counter.is_number_unsigned() || counter.get<uint64_t>() > uint64_t{INT64_MAX}) {
      return failure(ExitCode::kUsage, "\"counter\" must be a whole number that is not negative");
    }
    node.children_created = counter;
  }
  node.is_ephemeral = json.contains("ephemeral") && json["ephemeral"] == true;
  return node;
}

bool is_relative_path(const std::string& path) {
  return path.empty() ||
         (path.starts_with('/') && !path.ends_with('/') && path.find("//") == std::string::npos);
}

Result<Exported> parse(const Json& json, const std::string& name, const std::string& directory) {
  const auto wrong = [&](const std::string& what) {
    return failure(ExitCode::kUsage, name + ": " + what);
  };
  if (!json.is_object() || !json.contains("format") || json["format"] != kExportFormat) {
    return wrong("not a topoctl export");
  }
  if (!json.contains("znodes") || !json["znodes"].is_array()) return wrong("\"znodes\" is missing");
  Exported exported;
  exported.root = json.contains("root") && json["root"].is_string() ? json["root"] : Json("/");
  if (json.contains("zxid") && json["zxid"].is_string()) {
    exported.zxid = Zxid(parse_number(json["zxid"].get<std::string>()).value_or(0));
  }
  exported.at_one_zxid = !json.contains("atOneZxid") || json["atOneZxid"] == true;
  for (const Json& entry : json["znodes"]) {
    if (!entry.is_object() || !entry.contains("path") || !entry["path"].is_string() ||
        !is_relative_path(entry["path"].get<std::string>())) {
      return wrong("a znode has no valid \"path\"");
    }
    const std::string relative = entry["path"];
    auto node = node_in(entry, directory, relative);
    if (!node) return wrong("znode \"" + relative + "\": " + node.error().what);
    if (!exported.nodes.emplace(relative, std::move(*node)).second) {
      return wrong("znode \"" + relative + "\" appears twice");
    }
  }
  return exported;
}

// In an export of topoctl or etcdctl, only a few short fields precede the list. The filter drops
// white space, a byte-order mark and the zeros of UTF-16.
bool starts_like_export(std::string_view start) {
  if (starts_like_backup(start)) return true;
  std::string text(start);
  std::erase_if(text, [](unsigned char c) { return c <= ' ' || c > '~'; });
  return text.starts_with('{') && (text.find(R"("znodes":[)") != std::string::npos ||
                                   text.find(R"("kvs":[)") != std::string::npos);
}

// Of a folder that is no export before its manifest is there.
Result<void> write_part(const fs::path& path, std::string_view bytes) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  file.close();
  if (file) return {};
  return failure(ExitCode::kFailed, path.string() + " cannot be written: " + std::strerror(errno));
}

// All at once: a flush for each of a hundred thousand small files would take minutes.
Result<void> sync_file_system_of(const std::string& folder) {
  const int descriptor = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool done = descriptor >= 0 && ::syncfs(descriptor) == 0;
  const int code = errno;
  if (descriptor >= 0) ::close(descriptor);
  if (done) return {};
  return failure(ExitCode::kFailed, folder + " cannot be written: " + std::strerror(code));
}

}  // namespace

std::string path_below(const std::string& root, const std::string& relative) {
  if (relative.empty()) return root;
  return (root == "/" ? "" : root) + relative;
}

std::string relative_to_root(const std::string& root, const std::string& path) {
  return path == root ? "" : root == "/" ? path : path.substr(root.size());
}

std::string relative_parent(const std::string& relative) {
  return relative.substr(0, relative.rfind('/'));
}

Exported exported(Subtree subtree) {
  Exported result;
  result.root = subtree.root;
  result.zxid = subtree.zxid;
  result.at_one_zxid = subtree.at_one_zxid;
  for (Znode& znode : subtree.znodes) {
    if (is_left_out_of_export(znode.path)) continue;
    result.nodes.emplace(relative_to_root(subtree.root, znode.path), exported_node(znode));
  }
  return result;
}

ExportedNode exported_node(const state::State& state, state::NodeSlot slot) {
  const state::NodeFields fields = state.tree.fields(slot);
  ExportedNode node;
  if (const auto data = state.tree.data(slot)) node.data = std::string(*data);
  for (const state::StoredAclEntry& one : state.acls.get(fields.acl)) {
    node.acls.push_back({one.perms, one.scheme, one.id});
  }
  node.is_ephemeral = fields.kind == state::NodeKind::kEphemeral;
  node.is_container = fields.kind == state::NodeKind::kContainer;
  if (fields.kind == state::NodeKind::kTtl) node.ttl_ms = fields.owner_or_ttl_ms;
  node.children_created = fields.children_created;
  node.stat = state.tree.stat(slot);
  return node;
}

Exported exported(const state::State& state, const std::string& root) {
  Exported result{.root = root, .zxid = state.applied, .is_backup = true, .nodes = {}};
  result.cluster = state::ClusterIdentity::of(state);
  const state::Tree& tree = state.tree;
  if (tree.find(root) == state::kNoNode) return result;
  tree.for_each_in_subtree(tree.find(root), [&](state::NodeSlot slot) {
    const std::string path = tree.path(slot);
    if (is_left_out_of_export(path)) return false;
    result.nodes[relative_to_root(root, path)] = exported_node(state, slot);
    return true;
  });
  return result;
}

void MaskedAcls::add(const std::string& path, const ExportedNode& node) {
  const std::string trouble = node.is_ephemeral ? "" : mask_text(node.acls);
  if (!trouble.empty() && ++count_ == 1) first_ = path + ": " + trouble;
}

std::string MaskedAcls::trouble() const {
  if (count_ <= 1) return first_;
  return first_ + " (likewise for " + std::to_string(count_ - 1) + " more znodes)";
}

std::string acl_trouble(const Exported& exported) {
  if (exported.is_backup) return "";
  MaskedAcls masked_acls;
  for (const auto& [relative, node] : exported.nodes) {
    masked_acls.add(path_below(exported.root, relative), node);
  }
  return masked_acls.trouble();
}

ExportWriter::ExportWriter(std::string root, Target target)
    : root_(std::move(root)),
      target_(std::move(target)),
      document_(spool_directory_for(target_.path)),
      data_files_(spool_directory_for(target_.path)) {}

Result<void> ExportWriter::add(Znode znode) {
  if (is_left_out_of_export(znode.path)) return {};
  const std::string relative = relative_to_root(root_, znode.path);
  const ExportedNode node = exported_node(znode);
  ++size_;
  masked_.add(znode.path, node);
  Json entry = node_json(relative, node);
  if (target_.is_directory) {
    std::string record;
    JuteWriter out(record);
    out.write_string(relative);
    out.write_buffer(bytes_of(node.data));
    TRY(data_files_.append(record));
  }
  if (target_.is_directory && node.data) {
    entry["file"] = true;
  } else {
    add_value(entry, znode.path, node.data, target_.decode);
  }
  return document_.append(znodes_.element(entry));
}

Result<void> ExportWriter::write_data_files() {
  const std::string& path = target_.path;
  std::error_code error;
  fs::create_directories(path, error);
  if (error || !fs::is_empty(path, error)) {
    return failure(ExitCode::kConflict, path + (error ? ": " + error.message() : " is not empty"));
  }
  const auto write_records = [&](std::string_view records) -> Result<void> {
    for (JuteReader in(records); !in.rest().empty();) {
      const fs::path folder = folder_of(path, std::string(in.read_string().value_or("")));
      fs::create_directories(folder, error);
      if (error) return failure(ExitCode::kFailed, folder.string() + ": " + error.message());
      if (const auto data = in.read_buffer()) TRY(write_part(folder / kDataFile, *data));
    }
    return {};
  };
  TRY(data_files_.replay(write_records));
  return sync_file_system_of(path);
}

Result<void> ExportWriter::finish(const Subtree& subtree, std::string_view time, Output& out) {
  const auto write_document = [&](const ByteSink& write) -> Result<void> {
    TRY(write(open_json_object(header_json(subtree, time), "znodes", 0)));
    TRY(document_.replay(write));
    return write(znodes_.end() + close_json_object(0) + "\n");
  };
  if (is_standard_output(target_.path)) {
    return write_document([&](std::string_view text) {
      out.print_json_text(text);
      return Result<void>();
    });
  }
  if (target_.is_directory) TRY(write_data_files());
  const fs::path path = target_.path;
  return stream_file(target_.is_directory ? path / kExportManifest : path, write_document);
}

Result<Exported> read_export(const std::string& path) {
  TRY(refuse_etcd_data(path));
  if (is_backup(path)) {
    const auto tree = TRY(load_backup(path));
    return exported(tree.state, "/");
  }
  std::error_code error;  // reading says why
  const bool is_directory = path != "-" && fs::is_directory(path, error);
  const std::string file = is_directory ? (fs::path(path) / kExportManifest).string() : path;
  auto bytes = TRY(
      read_file(file, {"is not a topoctl export, a topod backup file or the JSON output of etcdctl",
                       starts_like_export}));
  if (starts_like_backup(bytes)) {  // from a pipe
    const auto tree = TRY(load_backup(file == "-" ? "standard input" : file, std::move(bytes)));
    return exported(tree.state, "/");
  }
  const auto json = TRY(written_json(std::move(bytes), file));
  if (is_etcd_export(json)) return from_etcd_export(json, file);
  return parse(json, file, is_directory ? path : "");
}

std::string file_name_of(std::string_view znode_name) {
  std::string name;
  for (const char c : znode_name) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '-' || c == '_' || c == '.';
    name += plain ? std::string(1, c) : "%" + to_hex(std::string_view(&c, 1));
  }
  if (name == "." || name == "..") name.insert(0, "%");
  return name;
}

}  // namespace topod::ctl
