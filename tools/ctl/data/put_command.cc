// The command that writes a znode: put.
#include <algorithm>
#include <optional>

#include "proto/base/encoding.h"
#include "proto/limits.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/base/written_text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/data/lockout.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

// The longest that the protocol can say: 34 years.
constexpr int64_t kTtlMaxMs = 0xff'ffff'ffff;

struct PutOptions {
  std::string path;
  std::optional<std::string> value;
  std::string file;
  bool json = false;
  std::string type;
  int32_t version = kAnyVersion;
  bool create = false;
  bool update = false;
  bool sequential = false;
  std::string mode;
  int64_t ttl_ms = 0;  // 0: none is given
  std::vector<std::string> acls;
  bool yes = false;
};

void declare_put(CLI::App& app, PutOptions& options) {
  // A sequential znode's path may end in "/".
  app.add_option("path", options.path, "znode path, such as /vitess/global/metadata/owner")
      ->type_name(kPathType)
      ->check([](const std::string& path) { return path_trouble(without_slash(path)); })
      ->required();
  auto* value = app.add_option("value", options.value,
                               "the new data (default: the contents of --file, or empty)")
                    ->type_name("VALUE");
  app.add_option("-f,--file", options.file, "read the data from this file; - is standard input")
      ->type_name(kFileType)
      // A script with a variable that is not set would empty the znode.
      ->check([](const std::string& name) -> std::string {
        return name.empty() ? "the file name is empty" : "";
      })
      ->excludes(value);
  app.add_flag("--json", options.json, "encode the data, given as JSON, as a Vitess record");
  app.add_option("--type", options.type, "record type for --json (default: inferred from the path)")
      ->type_name("RECORD");
  auto* version =
      app.add_option("--version", options.version, "write only if the znode has this version")
          ->type_name("N");
  auto* create = app.add_flag("--create", options.create, "fail if the znode already exists");
  auto* update = app.add_flag("--update", options.update, "fail if the znode does not exist");
  auto* sequential =
      app.add_flag("--sequential", options.sequential, "append a sequence number to the name");
  auto* mode = app.add_option("--mode", options.mode, "type of a new znode (default: persistent)")
                   ->type_name("MODE")
                   ->check(CLI::IsMember({"persistent", "container", "ttl"}));
  auto* ttl = app.add_option("--ttl", options.ttl_ms,
                             "delete the new znode after this many milliseconds without a write")
                  ->type_name("MS")
                  ->transform(duration_in_units(1, 1, kTtlMaxMs));
  app.add_option("--acl", options.acls,
                 "ACL entry, such as world:anyone:cdrwa or auth::cdrwa; can be repeated")
      ->type_name("SCHEME:ID:PERMS")
      ->allow_extra_args(false);
  app.add_flag("--yes", options.yes,
               "do not ask, even if you could no longer change the ACL afterwards");
  // What only a new znode has, and what only one that exists.
  for (auto* of_old : {version, update}) {
    for (auto* of_new : {create, sequential, mode, ttl}) of_old->excludes(of_new);
  }
}

Result<std::string> new_data(Console& console, const PutOptions& options) {
  std::string bytes = options.value.value_or("");
  if (!options.file.empty()) {
    bytes = TRY(read_option_file(
        options.file, {.refusal = "is too large for a znode", .bytes = limits::kMaxRecordBytes}));
  }
  const bool is_record = options.json || !options.type.empty();
  const auto type =
      options.type.empty() ? record_type_of(options.path) : record_type_named(options.type);
  if (!is_record) {
    if (decoded_if_marked(bytes) != bytes) {
      console.warn(options.path + " receives " + options.file +
                   " unchanged, including its byte-order mark: save text as UTF-8 without one");
    }
    if (type && !decode_record(*type, bytes)) {
      console.warn("Vitess cannot read this data in " + options.path +
                   ": it expects an encoded record. Use --json to encode one from JSON");
    }
    return bytes;
  }
  if (!type) {
    return failure(ExitCode::kUsage, "cannot infer the record type from the path: give --type");
  }
  const auto json = TRY(written_json(bytes, options.file.empty() ? "the value" : options.file));
  auto encoded = encode_record(*type, json);
  if (!encoded) return failure(ExitCode::kUsage, encoded.error());
  return std::move(*encoded);
}

Result<CreateMode> create_mode(const PutOptions& options) {
  if (options.mode == "ttl" && options.ttl_ms == 0) {
    return failure(ExitCode::kUsage, "mode ttl needs --ttl");
  }
  if (options.ttl_ms > 0) {
    if (options.mode != "ttl" && !options.mode.empty()) {
      return failure(ExitCode::kUsage, "--ttl creates a znode of mode ttl, not " + options.mode +
                                           ": remove --ttl or --mode");
    }
    return options.sequential ? CreateMode::kPersistentSequentialTtl : CreateMode::kPersistentTtl;
  }
  if (options.mode == "container") {
    if (options.sequential) return failure(ExitCode::kUsage, "a container cannot be sequential");
    return CreateMode::kContainer;
  }
  return options.sequential ? CreateMode::kPersistentSequential : CreateMode::kPersistent;
}

Result<CreateOptions> create_options(const PutOptions& options) {
  CreateOptions create;
  create.mode = TRY(create_mode(options));
  if (options.ttl_ms > 0) create.ttl_ms = options.ttl_ms;
  create.acls = TRY(parse_typed_acls(options.acls));
  return create;
}

// Who may not change the list may still do what needs no change of it. He may see no hashes.
bool is_protected_so(Znodes& znodes, const std::string& path, const Acls& acls) {
  const auto present = znodes.client().acls(path);
  return present && (present->acls == acls || present->acls == masked(acls));
}

// Before anything is written.
Result<void> accept_list(Console& console, Znodes& znodes, const std::string& path,
                         const Acls& acls, bool yes) {
  if (acls.empty()) return {};
  const auto present = znodes.client().acls(path);
  if (!present || present->acls == acls) return {};
  const std::string lost = lockout(present->acls, acls, own_ids(znodes.client()));
  return accept_or_tell(console, lost.empty() ? "" : path + ": " + lost, yes);
}

Result<Stat> protect_znode(Znodes& znodes, const std::string& path, const Acls& acls) {
  return znodes.client().set_acls(path, acls);
}

// Its data stay. A list that is there already needs no permission to change it.
Result<Stat> only_protect(Znodes& znodes, const std::string& path, const Acls& acls) {
  const auto present = znodes.client().acls(path);
  if (present && present->acls == acls) return present->stat;
  return protect_znode(znodes, path, acls);
}

// The ACL comes first, so that new data are never seen by whom it shuts out; but for one that lets
// nobody write.
Result<Stat> update_znode(Znodes& znodes, const std::string& path, const std::string& data,
                          int32_t version, const Acls& acls) {
  if (acls.empty()) return znodes.set(path, data, version);
  if (is_protected_so(znodes, path, acls)) return znodes.set(path, data, version);
  const bool acls_first = std::any_of(acls.begin(), acls.end(), [](const client::Acl& acl) {
    return (acl.perms & kPermWrite) != 0;
  });
  if (!acls_first) {
    TRY(znodes.set(path, data, version));
    auto stat = protect_znode(znodes, path, acls);
    if (!stat) stat.error().what += "; the data was written, but the ACL was not";
    return stat;
  }
  if (version != kAnyVersion) {
    // A request for the list cannot name a version of the data.
    const auto there = TRY(znodes.exists(path));
    const bool is_refused = !there || there->version != version;
    if (is_refused) return znodes.set(path, data, version);  // which says so
  }
  TRY(protect_znode(znodes, path, acls));
  auto stat = znodes.set(path, data, version);
  if (!stat) stat.error().what += "; the ACL was written, but the data was not";
  return stat;
}

Result<int> run_put(const Target& target, const PutOptions& options) {
  if (!options.path.starts_with('/')) {
    return failure(ExitCode::kUsage, "a path must start with /: " + options.path);
  }
  const auto data = TRY(new_data(target.console(), options));
  const auto create = TRY(create_options(options));
  const auto znodes = TRY(target.znodes());
  const std::string path = options.sequential ? options.path : without_slash(options.path);
  const bool only_create = options.create || options.sequential;
  const bool only_update = options.update || options.version != kAnyVersion;
  if (!only_create) {
    TRY(accept_list(target.console(), *znodes, path, create.acls, options.yes));
    // Who names a list and no data means the list alone.
    const bool only_protects = !create.acls.empty() && !options.value && options.file.empty() &&
                               options.version == kAnyVersion;
    const auto stat = only_protects
                          ? only_protect(*znodes, path, create.acls)
                          : update_znode(*znodes, path, data, options.version, create.acls);
    if (stat || only_update || stat.error().code != ExitCode::kNotFound) {
      if (!stat) return tl::unexpected(stat.error());
      if (!options.mode.empty() || options.ttl_ms > 0) {
        target.console().warn(
            path +
            " already existed and keeps its type: --mode and --ttl apply only to new znodes");
      }
      target.console().print_done(
          path + " updated, version " + std::to_string(stat->version),
          {{"path", path}, {"done", "updated"}, {"version", stat->version}});
      return kDone;
    }
  }
  const AclFrom from = !create.acls.empty()           ? AclFrom::kOptions
                       : record_type_of(options.path) ? AclFrom::kAboveForFile
                                                      : AclFrom::kAbove;
  const auto created =
      TRY(create_with_parents(target.console(), *znodes, path, data, create, from));
  target.console().print_done(created.path + " created",
                              {{"path", created.path}, {"done", "created"}, {"version", 0}});
  return kDone;
}

}  // namespace

Command put_command() {
  return {
      "put",
      group::kWriting,
      "write a znode, creating it and its parents if needed",
      "With --json, the data is a record in the JSON form that `get` prints. With --version, the\n"
      "command fails with exit code 6 if another client wrote in the meantime. New znodes inherit\n"
      "their parent's ACL. --acl sets a different one, also on an existing znode.",
      "topoctl put /vitess/global/metadata/owner team-db\n"
      "topoctl put --json /vitess/global/cells/zone1/CellInfo \\\n"
      "    '{\"server_address\": \"topo1:2181\", \"root\": \"/vitess/zone1\"}'\n"
      "topoctl put --version 3 -f rules.txt /vitess/global/rules",
      with_options(declare_put, run_put),
      kOnOnePath};
}

}  // namespace topod::ctl
