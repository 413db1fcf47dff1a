// Commands for access control lists: acl get, acl set, acl copy.
#include <algorithm>
#include <utility>

#include "server/state/acl.h"
#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/data/lockout.h"
#include "tools/ctl/data/password.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/exported.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

namespace {

std::string list_text(const Acls& acls) {
  std::string text;
  for (const client::Acl& acl : acls) text += (text.empty() ? "" : ", ") + acl_text(acl);
  return text;
}

// The znode, or with all that is below it, but for what servers keep for themselves.
Result<std::vector<Znode>> protected_znodes(Znodes& znodes, const std::string& path,
                                            bool recursive) {
  auto all = znodes.walk(path, {.with_acls = true, .depth = recursive ? 1'000'000 : 0});
  if (all && path == "/") {
    std::erase_if(*all, [](const Znode& znode) {
      return znode.path == "/zookeeper" || is_below(znode.path, "/zookeeper");
    });
  }
  return all;
}

// ---- acl get -----------------------------------------------------------------------------------

struct AclGetOptions {
  std::string path;
  bool recursive = false;
};

void declare_acl_get(CLI::App& app, AclGetOptions& options) {
  add_path_or_key(app, options.path)->required();
  app.add_flag("-r,--recursive", options.recursive, "include all descendants");
}

Result<int> run_acl_get(const Target& target, const AclGetOptions& options) {
  const auto znodes = TRY(target.znodes());
  const auto all = TRY(protected_znodes(*znodes, options.path, options.recursive));
  Json json = Json::array();
  Table table({"PATH", "ACL"});
  std::string masked_path;
  for (const Znode& znode : all) {
    json.push_back({{"path", znode.path}, {"acl", acls_json(znode.acls)}});
    table.add({znode.path, list_text(znode.acls)});
    if (masked_path.empty() && !mask_text(znode.acls).empty()) {
      masked_path = znode.path + ": " + mask_text(znode.acls);
    }
  }
  target.console().print(table, json);
  if (!masked_path.empty()) target.console().warn(masked_path);
  return kDone;
}

// ---- changes -----------------------------------------------------------------------------------

struct AclChange {
  std::string path;
  Acls was;
  Acls becomes;
  int32_t aversion = 0;  // of what is replaced
};

Json changes_json(const std::vector<AclChange>& changes, bool done) {
  Json json;
  json["done"] = done;
  json["changes"] = Json::array();
  for (const AclChange& change : changes) {
    json["changes"].push_back({{"path", change.path},
                               {"was", acls_json(change.was)},
                               {"becomes", acls_json(change.becomes)}});
  }
  return json;
}

// What who asks for these changes loses by them; empty: nothing. `users`: whose passwords he has
// given besides.
std::string acl_change_cost(Znodes& znodes, const std::vector<AclChange>& changes,
                            const std::vector<std::string>& users) {
  const auto ids = own_ids(znodes.client(), users);
  for (const AclChange& change : changes) {
    const std::string lost = lockout(change.was, change.becomes, ids);
    if (!lost.empty()) return change.path + ": " + lost;
  }
  return "";
}

struct AclChangeOptions {
  bool dry_run = false;
  bool yes = false;
};

void declare_acl_change(CLI::App& app, AclChangeOptions& options) {
  app.add_flag("-n,--dry-run", options.dry_run, "show what would change, and change nothing");
  app.add_flag("--yes", options.yes,
               "do not ask, even if you could no longer change the ACL afterwards");
}

Result<int> change_acls(const Target& target, Znodes& znodes, const std::vector<AclChange>& changes,
                        const AclChangeOptions& options,
                        const std::vector<std::string>& users = {}) {
  TRY(accept_or_tell(target.console(), acl_change_cost(znodes, changes, users),
                     options.yes || options.dry_run));
  if (options.dry_run) {
    Table table({"PATH", "WAS", "BECOMES"});
    for (const AclChange& change : changes) {
      table.add({change.path, list_text(change.was), list_text(change.becomes)});
    }
    target.console().print(table, changes_json(changes, false));
    if (changes.empty()) target.console().note("nothing would change");
    return kDone;
  }
  std::vector<client::Request> requests;
  requests.reserve(changes.size());
  for (const AclChange& change : changes) {
    requests.push_back(client::set_acls_request(change.path, change.becomes, change.aversion));
  }
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  size_t done = 0;
  const client::Error* refused = nullptr;
  for (const auto& reply : replies) {
    if (reply) {
      ++done;
    } else if (refused == nullptr && !reply.error().is(ErrorCode::kNoNode)) {
      refused = &reply.error();
    }
  }
  const std::string counted = std::to_string(done) + " ACLs changed";
  if (refused != nullptr) {
    const Failure why = *refused;
    return failure(why.code,
                   why.what + "; " + counted + "; run the same command again to continue");
  }
  target.console().print_done(counted, changes_json(changes, true));
  return kDone;
}

// ---- acl set -----------------------------------------------------------------------------------

struct AclSetOptions {
  std::string path;
  std::vector<std::string> entries;
  std::vector<std::string> users;  // USER:PERMS
  std::string password_file;
  std::string algorithm = "SHA1";
  bool recursive = false;
  AclChangeOptions change;
};

void declare_acl_set(CLI::App& app, AclSetOptions& options) {
  add_path(app, options.path)->required();
  app.add_option("entry", options.entries,
                 "ACL entries, such as world:anyone:r, auth::cdrwa or ip:10.0.0.0/8:r")
      ->type_name("SCHEME:ID:PERMS");
  app.add_option("--user", options.users,
                 "add a digest entry and prompt for its password; can be repeated")
      ->type_name("NAME:PERMS")
      ->allow_extra_args(false);
  app.add_option("--password-file", options.password_file,
                 "file with one password per line, in --user order; - is standard input")
      ->type_name(kFileType);
  app.add_option("--digest-algorithm", options.algorithm,
                 "the servers' DigestAuthenticationProvider.digestAlg (default: SHA1)")
      ->type_name("NAME")
      ->transform(CLI::IsMember(std::vector<std::string>(state::kDigestAlgorithms.begin(),
                                                         state::kDigestAlgorithms.end()),
                                CLI::ignore_case));
  app.add_flag("-r,--recursive", options.recursive, "apply to all descendants too");
  declare_acl_change(app, options.change);
}

Result<Acls> wanted_acls(const AclSetOptions& options) {
  auto acls = TRY(parse_typed_acls(options.entries));
  const size_t first_user = acls.size();
  std::vector<std::string> names;
  for (const std::string& text : options.users) {
    // Of a name with a password behind it nothing is shown.
    if (std::ranges::count(text, ':') != 1 || text.front() == ':') {
      return failure(
          ExitCode::kUsage,
          "--user takes a name and permissions, such as alice:cdrwa; the password is prompted for");
    }
    auto acl = TRY(parse_acl("digest:" + text));
    names.push_back(acl.id);
    acls.push_back(std::move(acl));
  }
  if (names.empty() && !options.password_file.empty()) {
    return failure(ExitCode::kUsage, "--password-file requires --user");
  }
  const auto passwords = TRY(passwords_of(names, options.password_file));
  for (size_t i = 0; i < names.size(); ++i) {
    acls[first_user + i].id = state::digest_id(names[i] + ":" + passwords[i], options.algorithm);
  }
  if (acls.empty())
    return failure(ExitCode::kUsage, "no ACL was given: list its entries, or use --user");
  return acls;
}

Result<int> run_acl_set(const Target& target, const AclSetOptions& options) {
  const auto acls = TRY(wanted_acls(options));
  const auto znodes = TRY(target.znodes());
  const auto all = TRY(protected_znodes(*znodes, options.path, options.recursive));
  std::vector<AclChange> changes;
  for (const Znode& znode : all) {
    if (znode.acls == acls) continue;
    changes.push_back({znode.path, znode.acls, acls, znode.stat.aversion});
  }
  std::vector<std::string> users;
  users.reserve(options.users.size());
  for (const std::string& text : options.users) users.push_back(text.substr(0, text.find(':')));
  return change_acls(target, *znodes, changes, options.change, users);
}

// ---- acl copy ----------------------------------------------------------------------------------

struct AclCopyOptions {
  std::string from;
  std::string to;
  bool recursive = false;
  AclChangeOptions change;
};

void declare_acl_copy(CLI::App& app, AclCopyOptions& options) {
  app.add_option("from", options.from,
                 "/path, SERVERS/path, CONTEXT:/path, CELL:/path or file:NAME of an export or "
                 "backup")
      ->type_name("SOURCE")
      ->required();
  takes_paths(app.add_option("path", options.to, "znode whose ACL is replaced"))->required();
  app.add_flag("-r,--recursive", options.recursive,
               "also copy to descendants that exist on both sides");
  declare_acl_change(app, options.change);
}

Result<int> run_acl_copy(const Target& target, const AclCopyOptions& options) {
  Exported wanted;
  const auto source = TRY(find_source(target, options.from));
  if (source.kind == Source::Kind::kFile || options.recursive) {
    wanted = TRY(read_source(target, source, true));
  } else {
    const auto znodes = TRY(connect(target, source));
    auto acls = TRY(znodes->acls(source.path));
    wanted.root = source.path;
    wanted.nodes[""] = {.data = {}, .acls = std::move(acls.acls)};
  }
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was done");
  }
  const auto znodes = TRY(target.znodes());
  const auto all = TRY(protected_znodes(*znodes, options.to, options.recursive));
  // What a file holds has paths of its own.
  const std::string& root = source.kind == Source::Kind::kFile ? wanted.root : options.to;
  std::vector<AclChange> changes;
  for (const Znode& znode : all) {
    if (znode.path != root && !is_below(znode.path, root)) continue;
    const std::string relative = znode.path == root ? ""
                                 : root == "/"      ? znode.path
                                                    : znode.path.substr(root.size());
    const auto same = wanted.nodes.find(relative);
    if (same == wanted.nodes.end() || !same->second.has_acls) continue;
    if (same->second.acls == znode.acls) continue;
    changes.push_back({znode.path, znode.acls, same->second.acls, znode.stat.aversion});
  }
  return change_acls(target, *znodes, changes, options.change);
}

}  // namespace

std::vector<Command> acl_commands() {
  return {
      {"acl get", group::kWriting, "show the access control list (ACL) of a znode",
       "The permissions are c (create children), d (delete children), r (read), w (write) and a\n"
       "(change the ACL). An ACL applies only to its own znode, not to descendants.",
       "topoctl acl get /vitess/global\n"
       "topoctl acl get -r /vitess -o text | grep -v world:anyone",
       at_any_time(Reads::kSubtree, reading(declare_acl_get, run_acl_get)), kOnOnePath},
      {"acl set", group::kWriting, "replace the ACL of a znode or a subtree",
       "The given entries replace the whole ACL. Passwords are never arguments, which other local\n"
       "users could read: topoctl prompts for them or reads them from a file, and sends only "
       "their\n"
       "hashes. With -r, an ACL that changes concurrently is left alone, and the exit code is 6.",
       "topoctl acl set -r --dry-run /vitess --user vitess:cdrwa world:anyone:r\n"
       "topoctl acl set /vitess/global/secret --user vitess:cdrwa --password-file vitess.password\n"
       "topoctl --auth-file me.auth acl set /app auth::cdrwa",
       with_options(declare_acl_set, run_acl_set), kOnOnePath},
      {"acl copy", group::kWriting, "copy ACLs from another znode, server, export or backup",
       "Data is not changed. A znode that the source lacks keeps its ACL. If the source is a "
       "file,\n"
       "each znode gets the ACL stored for its own path.",
       "topoctl acl copy /vitess/zone1 /vitess/zone2\n"
       "topoctl acl copy -r --dry-run file:/backup/2026-12-19 /",
       with_options(declare_acl_copy, run_acl_copy)},
  };
}

}  // namespace topod::ctl
