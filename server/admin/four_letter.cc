#include "server/admin/four_letter.h"

#include <algorithm>
#include <array>

#include "proto/base/text.h"
#include "proto/jute.h"
#include "proto/status.h"
#include "server/admin/listings.h"
#include "server/admin/member_status.h"
#include "server/admin/text.h"
#include "server/config/version.h"

namespace topod::admin {
namespace {

static_assert(config::kFourLetterWords.size() == kWordCount);

constexpr int64_t kPastMs = 15 * 60'000;  // without a time
constexpr std::string_view kNotServing =
    "This ZooKeeper instance is not currently serving requests\n";

// The default list, as the sample configurations show it and as `topoctl init` writes it. Releases
// differ in whether they have the last two entries.
constexpr std::array<std::string_view, 13> kGeneratedList = {"srvr", "stat", "ruok", "isro", "envi",
                                                             "mntr", "conf", "wchs", "dirs", "cons",
                                                             "hash", "past", "wchc"};
constexpr ptrdiff_t kGeneratedListMin = 11;

// Returns the entries that the operator has chosen, which are those after a generated list.
std::span<const std::string> chosen_names(std::span<const std::string> names) {
  const ptrdiff_t generated = std::ranges::mismatch(names, kGeneratedList).in1 - names.begin();
  return generated < kGeneratedListMin ? names : names.subspan(static_cast<size_t>(generated));
}

// Words that the process can answer whether or not it serves clients.
bool needs_serving(Word word) {
  switch (word) {
    case Word::kRuok:
    case Word::kEnvi:
    case Word::kGtmk:
    case Word::kStmk:
    case Word::kIsro: return false;
    default: return true;
  }
}

std::string isro_text(const Stats& stats) {
  if (!serves_clients(stats)) return "null";
  return stats.is_read_only ? "ro" : "rw";
}

std::string not_serving_text(Word word, const Stats& stats) {
  std::string text(kNotServing);
  if (word != Word::kSrvr && word != Word::kStat) return text;
  // These two say why, and show which members are blank and whose data are the latest.
  text += "Zxid: " + hex(stats.newest.value()) + "\n" + status_text(stats);
  if (stats.disk_space == zab::DiskSpace::kNone) text += "Disk full: the WAL cannot be written\n";
  if (const uint64_t bytes = stats.rejected_snapshot_bytes; bytes > 0) {
    text += "No room for a snapshot: " + std::to_string(bytes) + " bytes\n";
  }
  return text;
}

std::string identity_text(const Stats& stats) {
  std::string text;
  if (stats.ensemble != EnsembleId()) text += "ensembleId=" + ensemble_id_of(stats) + "\n";
  if (!stats.cluster.empty()) {
    text += "clusterName=" + stats.cluster.full_name() + "\nclusterId=" + stats.cluster.id + "\n";
  }
  for (const CertificateStats& one : stats.certificates) {
    if (one.rotation) text += "tlsCa=" + one.rotation->ca + "\n";
  }
  return text;
}

std::vector<MntrMetric> mntr_lines(std::string_view version, const Stats& stats,
                                   const AdminSource& source, const Reader& reader) {
  auto lines = mntr_stats(version, stats, source.machine_stats(), quotas_for(reader, source));
  if (reader.scope == Reader::Scope::kAll) {
    for (const auto& [prefix, is_of_watches, bytes] : source.exceeding_prefixes()) {
      const char* const suffix =
          is_of_watches ? "_watches_exceeded_bytes" : "_share_exceeded_bytes";
      lines.push_back({prefix.substr(1) + suffix, static_cast<int64_t>(bytes)});
    }
  }
  return lines_for_reader(std::move(lines), stats, reader.is_operator);
}

// Of a listing this returns the first piece, and sets `rest`.
std::string text_of(Word word, std::string_view argument, const Stats& stats,
                    const AdminSource& source, const Reader& reader, MoreText& rest) {
  const std::string_view version = config::protocol_version();
  const auto start = [&rest](LongText listing) {
    std::string text;
    rest = std::move(listing).start(text);
    return text;
  };
  switch (word) {
    case Word::kConf:
      return conf_text(source.settings(), source.directory_sizes(), identity_text(stats));
    case Word::kCons:
      // The whitelist can open cons to everyone, but not the names of the clients.
      return start(
          cons_text(source, trimmed(argument) == "logins" && reader.scope == Reader::Scope::kAll));
    case Word::kCrst: return "Connection stats reset.\n";
    case Word::kDirs: return dirs_text(source.directory_sizes());
    case Word::kDump: return start(dump_text(source));
    case Word::kEnvi: return envi_text(version, source.environment());
    case Word::kGtmk: return std::to_string(source.trace_mask());
    case Word::kHash: return hash_text(source.digest_log());
    case Word::kIsro: return isro_text(stats);
    case Word::kLcks: return start(source.etcd_locks());
    case Word::kLeas: return start(source.etcd_leases());
    case Word::kMntr: return mntr_text(mntr_lines(version, stats, source, reader));
    case Word::kRuok: return "imok";
    case Word::kSrst: return "Server stats reset.\n";
    case Word::kSrvr: return srvr_text(version, stats) + status_text(stats);
    case Word::kStat: return start(stat_text(version, source));
    case Word::kPast:
    case Word::kStmk: return {};  // they have an argument
    case Word::kWchc: return start(wchc_text(source));
    case Word::kWche: return start(source.etcd_watches());
    case Word::kWchp: return start(wchp_text(source));
    case Word::kWchs: return wchs_text(source.watch_summary());
  }
  return {};
}

Answer set_trace_mask(std::string_view argument) {
  JuteReader in(argument);
  const int64_t mask = in.read_long();
  if (!in.ok()) return {};
  return {std::to_string(mask), Request::kSetTraceMask, mask};
}

std::string past_text(std::string_view argument, const AdminSource& source) {
  argument = trimmed(argument.substr(0, argument.find('\n')));
  if (argument.empty()) return source.past(-kPastMs);
  int64_t since_ms = 0;
  if (parse_integer(argument, since_ms)) return source.past(since_ms);
  return "past takes a time in milliseconds, since 1970 or before now: past -900000\n";
}

Request request_of(Word word) {
  if (word == Word::kCrst) return Request::kResetConnectionStats;
  if (word == Word::kSrst) return Request::kResetServerStats;
  return Request::kNothing;
}

}  // namespace

std::optional<Word> parse_word(std::string_view four_bytes) {
  for (size_t i = 0; i < config::kFourLetterWords.size(); ++i) {
    if (config::kFourLetterWords[i] == four_bytes) return static_cast<Word>(i);
  }
  return std::nullopt;
}

std::string_view name_of(Word word) { return config::kFourLetterWords[static_cast<size_t>(word)]; }

size_t argument_bytes(Word word) { return word == Word::kStmk ? sizeof(int64_t) : 0; }

uint32_t Whitelist::bits_of(std::span<const std::string> names) {
  uint32_t bits = 0;
  for (const std::string& name : names) {
    if (const std::optional<Word> word = parse_word(name)) bits |= bit_of(*word);
  }
  // These show for etcd clients what cons and wchc show for ZooKeeper clients.
  if ((bits & bit_of(Word::kCons)) != 0) bits |= bit_of(Word::kLcks) | bit_of(Word::kLeas);
  if ((bits & bit_of(Word::kWchc)) != 0) bits |= bit_of(Word::kWche);
  return bits;
}

void Whitelist::set(std::span<const std::string> names) {
  allowed_ = std::ranges::count(names, config::kEveryWord) > 0 ? ~0U : bits_of(names);
  named_ = bits_of(chosen_names(names));
}

std::string Whitelist::refusal(Word word, const Reader& reader) const {
  if (allows(word)) return refusal_of_reader(word, reader);
  return std::string(name_of(word)) + " is not executed because it is not in the whitelist.";
}

status::Access Whitelist::access(Word word, const Reader& reader) const {
  return allows(word) ? access_of_reader(word, reader) : status::NOT_WHITELISTED;
}

status::Access Whitelist::access_of_reader(Word word, const Reader& reader) const {
  if (word == Word::kRuok || word == Word::kIsro || word == Word::kSrvr) return status::GRANTED;
  if (reader.scope == Reader::Scope::kConfined) return status::CONFINED;
  const bool is_open = word == Word::kMntr || (named_ & bit_of(word)) != 0;
  return reader.scope == Reader::Scope::kAll || is_open ? status::GRANTED : status::NEEDS_LOGIN;
}

// Tools, including released versions of topoctl, recognize a refusal by ZooKeeper's first words.
std::string Whitelist::refusal_of_reader(Word word, const Reader& reader) const {
  const status::Access access = access_of_reader(word, reader);
  const std::string name(name_of(word));
  if (access == status::CONFINED) {
    return name +
           " is not executed because it is not in the whitelist for certificates that are confined "
           "to a prefix. Use another certificate.";
  }
  if (reader.is_read_only && (word == Word::kStmk || request_of(word) != Request::kNothing)) {
    return "this command is not executed because the certificate is read-only.";
  }
  if (access == status::GRANTED) return "";
  return name +
         " is not executed because it is not in the whitelist for clients without a login. Use a "
         "client certificate that counts as a login (over HTTP, also a token from httpTokenFile), "
         "or run topoctl as root on the server's machine, or append " +
         name + " to 4lw.commands.whitelist, which opens it to everyone.";
}

std::vector<NamespaceQuota> quotas_for(const Reader& reader, const AdminSource& source) {
  return reader.scope == Reader::Scope::kAll ? source.quotas() : std::vector<NamespaceQuota>();
}

Answer answer(Word word, std::string_view argument, const Whitelist& whitelist,
              const AdminSource& source, const Reader& reader) {
  if (const std::string why = whitelist.refusal(word, reader); !why.empty()) return {why + "\n"};
  if (word == Word::kStmk) return set_trace_mask(argument);
  if (word == Word::kPast) return {past_text(argument, source)};
  if (word == Word::kSrvr && argument.starts_with(status::kMark)) {
    return {status::encode(member_status(source, whitelist, reader))};
  }
  const Stats stats = source.stats();
  if (needs_serving(word) && !serves_clients(stats)) return {not_serving_text(word, stats)};
  Answer result{{}, request_of(word)};
  result.text = text_of(word, argument, stats, source, reader, result.rest);
  return result;
}

}  // namespace topod::admin
