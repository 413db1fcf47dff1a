// topoctl quota: sets, lists and removes quotas, in the znodes that ZooKeeper's own commands use.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/text.h"
#include "server/state/path.h"
#include "server/state/quota.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

namespace {

using state::QuotaLimits;

constexpr int64_t kNoLimit = -1;

struct ListedQuota {
  std::string path;
  QuotaLimits limits;
  state::QuotaUsage usage = {};

  [[nodiscard]] bool is_hard() const { return limits.count_hard >= 0 || limits.bytes_hard >= 0; }
};

std::string quota_directory(const std::string& path) {
  return std::string(state::kQuotaPath) + (path == "/" ? "" : path);
}
std::string limits_path(const std::string& path) {
  return fmt::format("{}/{}", quota_directory(path), state::kQuotaLimitsName);
}
std::string stats_path(const std::string& path) {
  return fmt::format("{}/{}", quota_directory(path), state::kQuotaStatsName);
}

// Returns the quotas at or below the path.
Result<std::vector<ListedQuota>> read_quotas(Znodes& znodes, const std::string& path) {
  std::vector<ListedQuota> quotas;
  TRY(znodes.sync());
  if (!TRY(znodes.exists(quota_directory(path)))) return quotas;
  const auto all = TRY(znodes.walk(quota_directory(path), {.with_data = true}));
  std::map<std::string, std::string> texts;
  for (const Znode& znode : all) texts[znode.path] = znode.data.value_or("");
  for (const Znode& znode : all) {
    const std::string subject = znode.path.substr(state::kQuotaPath.size());
    if (subject.empty() || !texts.contains(limits_path(subject))) continue;
    // The usage has the form of soft limits.
    const QuotaLimits usage = state::parse_quota_limits(texts[stats_path(subject)]);
    quotas.push_back({subject,
                      state::parse_quota_limits(texts[limits_path(subject)]),
                      {usage.count, usage.bytes}});
  }
  std::ranges::sort(quotas, {}, &ListedQuota::path);
  return quotas;
}

// Returns the quotas that overlap with the subtree: those above the path, at it, and below it.
Result<std::vector<ListedQuota>> read_quotas_around(Znodes& znodes, const std::string& path) {
  auto quotas = TRY(read_quotas(znodes, path.substr(0, path.find('/', 1))));
  std::erase_if(quotas, [&](const ListedQuota& one) {
    return one.path != path && !is_below(one.path, path) && !is_below(path, one.path);
  });
  return quotas;
}

// ---- enforcement -------------------------------------------------------------------------------

// The clients whose writes a hard quota refuses at every member, from the weakest answer on.
enum class Bound : uint8_t { kUnknown, kConfined, kAll };

Bound bound_at(const MemberReport& member) {
  if (member.metrics().has_enforces_quota()) {
    return member.metrics().enforces_quota() ? Bound::kAll : Bound::kConfined;
  }
  for (const status::Config::Setting& setting : member.config().settings()) {
    if (setting.name() == "enforceQuota" && setting.value() == "true") return Bound::kAll;
  }
  return Bound::kUnknown;
}

// Says on standard error whom hard quotas do not bind.
Bound check_enforcement(const Target& target) {
  const auto servers = find_servers(target);
  if (!servers) return Bound::kUnknown;
  std::map<Bound, std::vector<std::string>> members;
  for (const MemberReport& member : ask_members(servers->addresses, servers->asking)) {
    members[bound_at(member)].push_back(member.address);
  }
  if (members.empty()) return Bound::kUnknown;
  const auto& [weakest, names] = *members.begin();
  if (weakest == Bound::kUnknown) {
    target.console().warn(fmt::format(
        "hard quotas may not be enforced, because the settings of {} are unknown. ZooKeeper and "
        "topod before 0.4.0 enforce them only with enforceQuota=true",
        fmt::join(names, ", ")));
  } else if (weakest == Bound::kConfined) {
    target.console().warn(fmt::format(
        "hard quotas are enforced only for clients from `topoctl client NAME --prefix`. To enforce "
        "them for all clients, set enforceQuota=true on {} and restart",
        members.size() == 1 ? "every member" : fmt::to_string(fmt::join(names, ", "))));
  }
  return weakest;
}

// ---- output ------------------------------------------------------------------------------------

std::string amount_text(int64_t amount, bool as_size) {
  if (amount < 0) return "-";
  return as_size ? size_text(static_cast<uint64_t>(amount)) : std::to_string(amount);
}

// A hard limit replaces the soft one.
Cell limit_cell(int64_t soft, int64_t hard, int64_t used, bool as_size) {
  const int64_t limit = hard >= 0 ? hard : soft;
  return {amount_text(limit, as_size) + (hard < 0 && soft >= 0 ? " (soft)" : ""),
          limit >= 0 && used > limit ? Colour::kWarning : Colour::kNone};
}

void print_quotas(const Target& target, const std::vector<ListedQuota>& quotas) {
  const Bound bound = std::ranges::any_of(quotas, &ListedQuota::is_hard) ? check_enforcement(target)
                                                                         : Bound::kUnknown;
  const bool as_size = target.console().is_for_person();
  const auto or_null = [](int64_t amount) { return amount < 0 ? Json() : Json(amount); };
  Table table({"PATH", "ZNODES", "ZNODE LIMIT", "BYTES", "BYTE LIMIT", "ENFORCED FOR"});
  table.right(1).right(2).right(3).right(4);
  Json json = Json::array();
  for (const ListedQuota& quota : quotas) {
    const auto& [path, limits, usage] = quota;
    const char* enforced = bound == Bound::kAll        ? "all"
                           : bound == Bound::kConfined ? "confined"
                                                       : "unknown";
    if (!quota.is_hard()) enforced = "nobody";
    table.add({path, amount_text(usage.count, false),
               limit_cell(limits.count, limits.count_hard, usage.count, false),
               amount_text(usage.bytes, as_size),
               limit_cell(limits.bytes, limits.bytes_hard, usage.bytes, as_size), enforced});
    json.push_back({{"path", path},
                    {"znodes", or_null(usage.count)},
                    {"znodeLimit", or_null(limits.count_hard)},
                    {"softZnodeLimit", or_null(limits.count)},
                    {"bytes", or_null(usage.bytes)},
                    {"byteLimit", or_null(limits.bytes_hard)},
                    {"softByteLimit", or_null(limits.bytes)},
                    {"enforcedFor", enforced}});
  }
  target.console().print(table, json);
}

// ---- quota list --------------------------------------------------------------------------------

struct QuotaPathOptions {
  std::string path = "/";
};

void declare_quota_list(CLI::App& app, QuotaPathOptions& options) {
  add_path(app, options.path)->description("show only the quotas that concern this subtree");
}

Result<int> run_quota_list(const Target& target, const QuotaPathOptions& options) {
  Znodes& znodes = *TRY(target.znodes());
  const auto quotas = TRY(read_quotas_around(znodes, options.path));
  print_quotas(target, quotas);
  if (quotas.empty()) target.console().note("there are no quotas in " + options.path);
  return kDone;
}

// ---- quota set ---------------------------------------------------------------------------------

struct QuotaSetOptions {
  std::string path;
  std::optional<int64_t> znodes;
  std::optional<int64_t> bytes;
  bool is_soft = false;
};

CLI::Validator limit_validator(bool is_bytes) {
  return {[is_bytes](std::string& text) -> std::string {
            const std::string word = lower_case(text);
            const bool is_none = word == "none" || word == "unlimited";
            const auto amount = is_none ? kNoLimit : parse_amount(text, is_bytes);
            if (!amount) {
              return fmt::format(
                  "{} is not a limit: give {}, or none", text,
                  is_bytes ? "a size such as 500kB or 2GiB" : "a number such as 5000 or 100k");
            }
            text = std::to_string(*amount);
            return "";
          },
          ""};
}

void declare_quota_set(CLI::App& app, QuotaSetOptions& options) {
  add_path(app, options.path)->required();
  app.add_option("-n,--znodes", options.znodes, "the most znodes, such as 100k, or none")
      ->type_name("N")
      ->transform(limit_validator(false));
  app.add_option("-b,--bytes", options.bytes, "the most data, such as 50MB or 1.5GiB, or none")
      ->type_name("SIZE")
      ->transform(limit_validator(true));
  app.add_flag("--soft", options.is_soft, "only log a warning when these limits are exceeded");
}

Result<void> must_take_quota(const std::string& path) {
  if (path != "/" && path != state::kZookeeperPath && !is_below(path, "/zookeeper")) return {};
  return failure(ExitCode::kUsage, path + " cannot have a quota: name the path of an application");
}

QuotaLimits with_limits(QuotaLimits limits, const QuotaSetOptions& options) {
  const auto change = [&](std::optional<int64_t> limit, int64_t& soft, int64_t& hard) {
    if (!limit) return;
    soft = options.is_soft ? *limit : kNoLimit;
    hard = options.is_soft ? kNoLimit : *limit;
  };
  change(options.znodes, limits.count, limits.count_hard);
  change(options.bytes, limits.bytes, limits.bytes_hard);
  return limits;
}

Result<int> run_quota_set(const Target& target, const QuotaSetOptions& options) {
  if (!options.znodes && !options.bytes) {
    return failure(ExitCode::kUsage, "no limit was given: add --znodes, --bytes or both");
  }
  const std::string& path = options.path;
  TRY(must_take_quota(path));
  Znodes& znodes = *TRY(target.znodes());
  const auto around = TRY(read_quotas_around(znodes, path));
  // ZooKeeper's own command refuses this too, because a znode counts for only one quota.
  if (!around.empty() && std::ranges::count(around, path, &ListedQuota::path) == 0) {
    return failure(ExitCode::kConflict,
                   fmt::format("{} has a quota, and quotas cannot be nested: change that one, or "
                               "run topoctl quota remove {}",
                               around.front().path, shell_word(around.front().path)));
  }
  const auto before = TRY(znodes.get_if_there(limits_path(path)));
  const QuotaLimits limits =
      with_limits(state::parse_quota_limits(before ? before->bytes() : ""), options);
  if (limits == QuotaLimits{}) {
    return failure(ExitCode::kUsage,
                   "no limit would be left: use topoctl quota remove " + shell_word(path));
  }
  const std::string text = state::format_quota_limits(limits);
  if (before) {
    TRY(znodes.set(limits_path(path), text, before->stat.version));
  } else {
    TRY(create_with_parents(target.console(), znodes, limits_path(path), text, {},
                            AclFrom::kAbove));
  }
  // The server fills in the usage.
  if (!TRY(znodes.exists(stats_path(path)))) {
    TRY(create_with_parents(target.console(), znodes, stats_path(path),
                            state::format_quota_usage({}), {}, AclFrom::kAbove));
  }
  auto quotas = TRY(read_quotas(znodes, path));
  std::erase_if(quotas, [&](const ListedQuota& one) { return one.path != path; });
  print_quotas(target, quotas);
  if (!TRY(znodes.is_there(path))) {
    target.console().note(path + " does not exist yet. The quota applies once it is created.");
  }
  return kDone;
}

// ---- quota remove ------------------------------------------------------------------------------

void declare_quota_remove(CLI::App& app, QuotaPathOptions& options) {
  add_path(app, options.path)->required();
}

Result<int> run_quota_remove(const Target& target, const QuotaPathOptions& options) {
  const std::string& path = options.path;
  TRY(must_take_quota(path));
  Znodes& znodes = *TRY(target.znodes());
  TRY(znodes.sync());
  if (!TRY(znodes.exists(limits_path(path)))) {
    return failure(ExitCode::kNotFound, path + " has no quota: topoctl quota list shows all");
  }
  TRY(znodes.remove(limits_path(path), kAnyVersion));
  if (TRY(znodes.exists(stats_path(path)))) TRY(znodes.remove(stats_path(path), kAnyVersion));
  // A directory that is not empty belongs to other quotas, too.
  std::string empty = path;
  while (empty != "/" && znodes.remove(quota_directory(empty), kAnyVersion)) {
    empty.resize(parent_of(empty).size());
  }
  target.console().print_done("removed the quota on " + path, {{"path", path}});
  return kDone;
}

}  // namespace

std::vector<Command> quota_commands() {
  return {
      {"quota list", group::kClients, "list the quotas with their usage",
       "The last column says whose writes a quota refuses: those of all clients, only those of\n"
       "confined clients, or nobody's if it is soft.",
       "topoctl quota list\n"
       "topoctl quota list /billing -o json",
       reading(declare_quota_list, run_quota_list), kOnOnePath},
      {"quota set", group::kClients, "limit the znodes and the data in a subtree",
       "A subtree has one limit for znodes and one for the bytes of their values. Each is hard or\n"
       "soft, and stays as it is unless you give it. A hard limit refuses the writes of confined\n"
       "clients, and with enforceQuota=true those of all clients. The units k, M and G are powers\n"
       "of 1000, and Ki, Mi and Gi powers of 1024. Quotas cannot be nested.",
       "topoctl quota set /billing --bytes 50MB --znodes 100k\n"
       "topoctl quota set /billing --znodes none\n"
       "topoctl quota set /kafka --bytes 1GiB --soft",
       with_options(declare_quota_set, run_quota_set), kOnOnePath},
      {"quota remove", group::kClients, "remove the quota of a subtree", "The data stays.",
       "topoctl quota remove /billing", with_options(declare_quota_remove, run_quota_remove),
       kOnOnePath},
  };
}

}  // namespace topod::ctl
