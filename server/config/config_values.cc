#include "server/config/config_values.h"

#include <algorithm>

#include "proto/base/address.h"
#include "proto/base/text.h"
#include "server/state/acl.h"

namespace topod::config {
namespace {

// Ends of names in lower case. The last two keep the metrics to themselves.
constexpr std::string_view kPrometheusProvider = "prometheusmetricsprovider";
constexpr std::string_view kDefaultProvider = "defaultmetricsprovider";
constexpr std::string_view kNullProvider = "nullmetricsprovider";
constexpr std::string_view kAuthSchemes[] = {"digest", "ip", "sasl", "x509"};

template <class Range>
std::string joined(const Range& names) {
  std::string text;
  for (const std::string_view name : names) {
    if (!text.empty()) text += ", ";
    text += name;
  }
  return text;
}

}  // namespace

std::optional<int64_t> parse_whole_number(std::string_view text) {
  int base = 10;
  if (text.starts_with("0x") || text.starts_with("0X")) {
    base = 16;
    text.remove_prefix(2);
    if (text.starts_with('-')) return std::nullopt;
  }
  int64_t number = 0;
  if (!parse_integer(text, number, base)) return std::nullopt;
  return number;
}

std::optional<bool> parse_truth(std::string_view text) {
  const std::string word = lower_case(text);
  if (word == "true" || word == "yes") return true;
  if (word == "false" || word == "no") return false;
  return std::nullopt;
}

std::vector<std::string> parse_list(std::string_view text) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(text, ',')) {
    if (!trimmed(part).empty()) parts.emplace_back(trimmed(part));
  }
  return parts;
}

std::string expected_number(int64_t min, int64_t max) {
  return "a whole number from " + std::to_string(min) + " to " + std::to_string(max);
}

std::optional<std::string> doubt_about_path(std::string_view path) {
  const auto taken = [](const char* why) { return "is used literally: " + std::string(why); };
  if (path.find(" #") != std::string_view::npos || path.find("\t#") != std::string_view::npos) {
    return taken("a comment needs a line of its own");
  }
  if (path.find_first_of("\"'") != std::string_view::npos)
    return taken("quotes are part of the path");
  if (path.starts_with('~')) return taken("~ is not expanded");
  if (path.find('$') != std::string_view::npos) return taken("variables are not expanded");
  if (path.starts_with('/') || path.starts_with("./")) return std::nullopt;
  // As ZooKeeper says it.
  return taken("it is relative to the working directory; start it with ./ if that is intended");
}

std::optional<std::string> doubt_about_yes(std::string_view value) {
  if (value == "yes" || !parse_truth(value).value_or(true)) return std::nullopt;
  return "leaves this setting off: as in ZooKeeper, only yes turns it on";
}

std::optional<std::string> doubt_about_true(std::string_view value) {
  if (lower_case(value) == "true" || !parse_truth(value).value_or(true)) return std::nullopt;
  return "leaves this setting off: as in ZooKeeper, only true turns it on";
}

std::optional<std::string> doubt_about_provider(std::string_view java_class) {
  for (const std::string_view known : {kPrometheusProvider, kDefaultProvider, kNullProvider}) {
    if (lower_case(java_class).ends_with(known)) return std::nullopt;
  }
  return "has no effect: only PrometheusMetricsProvider is supported";
}

Expected read_host(std::string_view value, std::string& host) {
  if (value.size() > 2 && value.front() == '[' && value.back() == ']') {
    value = value.substr(1, value.size() - 2);
  }
  if (!is_host(value)) return "a host name or an address without a port";
  host = value;
  return std::nullopt;
}

Expected super_digest(std::string_view value, Config& config) {
  const size_t colon = value.find(':');
  if (colon == std::string_view::npos || colon + 1 == value.size()) {
    return "user:BASE64(HASH(user:password))";
  }
  config.super_digest = Secret(std::string(value));
  return std::nullopt;
}

std::optional<std::string> doubt_about_super(std::string_view value) {
  const std::string_view hash = value.substr(value.find(':') + 1);
  // Of MD5, the shortest that there is.
  if (hash.size() >= 24 && hash.size() % 4 == 0) return std::nullopt;
  return "makes nobody the superuser: the user name must be followed by "
         "BASE64(HASH(user:password)), not the password";
}

std::optional<std::string> doubt_about_subject(std::string_view value) {
  if (value.empty() || value.find('=') != std::string_view::npos) return std::nullopt;
  return "makes nobody the superuser: expected a certificate subject such as CN=ops,O=Shop";
}

Expected digest_algorithm(std::string_view value, Config& config) {
  const std::string wanted = lower_case(value);
  for (const std::string_view name : state::kDigestAlgorithms) {
    if (lower_case(name) != wanted) continue;
    config.digest_algorithm = name;
    return std::nullopt;
  }
  return "one of " + joined(state::kDigestAlgorithms);
}

Expected auth_schemes(std::string_view value, Config& config) {
  std::vector<std::string> schemes = parse_list(value);
  for (const std::string& scheme : schemes) {
    if (std::find(std::begin(kAuthSchemes), std::end(kAuthSchemes), scheme) ==
        std::end(kAuthSchemes)) {
      return "a list of schemes out of " + joined(kAuthSchemes);
    }
  }
  config.enforce_auth_schemes = std::move(schemes);
  return std::nullopt;
}

Expected four_letter_words(std::string_view value, Config& config) {
  config.four_letter_words = parse_list(value);
  return std::nullopt;
}

Expected peer_auth(std::string_view value, Config& config) {
  const std::string word = lower_case(value);
  if (word != "secret" && word != "none") return "secret or none";
  config.peer_auth_off = word == "none";
  return std::nullopt;
}

Expected advertised_client(std::string_view value, Config& config) {
  const std::string word = lower_case(value);
  config.hides_client_addresses = word == "none";
  config.advertised_client.reset();
  if (config.hides_client_addresses) return std::nullopt;
  const std::string expected = "host or host:port that clients can reach, or none";
  // These words are valid host names, but are meant as a switch.
  for (const char* other : {"true", "false", "on", "off", "yes", "no", "null", "disabled"}) {
    if (word == other) return expected;
  }
  const std::optional<std::string> host = take_host(value);
  if (!host || is_any_address(*host)) return expected;
  HostPort address{*host, 0};
  if (!value.empty()) {
    const std::optional<uint16_t> port = parse_port(value.substr(1));
    if (!port || *port == 0) return expected;
    address.port = *port;
  }
  config.advertised_client = std::move(address);
  return std::nullopt;
}

Expected metrics_provider(std::string_view value, Config& config) {
  if (value.empty()) return "the name of a class";
  config.wants_metrics = lower_case(value).ends_with(kPrometheusProvider);
  return std::nullopt;
}

Expected admin_server(std::string_view value, Config& config) {
  const std::optional<bool> parsed = parse_truth(value);
  if (!parsed) return "true or false";
  config.wants_status = parsed;
  return std::nullopt;
}

Expected log_format(std::string_view value, Config& config) {
  const std::string word = lower_case(value);
  if (word != "text" && word != "json") return "text or json";
  config.log_format = word == "json" ? LogFormat::kJson : LogFormat::kText;
  return std::nullopt;
}

Expected log_level(std::string_view value, Config& config) {
  const std::optional<system::LogLevel> level = system::parse_log_level(lower_case(value));
  if (!level) return "one of trace, debug, info, warn, error";
  config.log_level = *level;
  return std::nullopt;
}

Expected sasl_super(std::string_view value, Config& config) {
  if (value.empty()) return "the name of a user";
  config.sasl_supers.emplace_back(value);
  return std::nullopt;
}

Expected audit_format(std::string_view value, Config& config) {
  const std::string word = lower_case(value);
  if (word != "zookeeper" && word != "json") return "zookeeper or json";
  config.audit_format = word == "json" ? AuditFormat::kJson : AuditFormat::kZooKeeper;
  return std::nullopt;
}

Expected read_client_auth(std::string_view value, TlsOptions& tls) {
  const std::string word = lower_case(value);
  if (word == "need") {
    tls.peer_certificate = PeerCertificate::kNeeded;
  } else if (word == "want") {
    tls.peer_certificate = PeerCertificate::kWanted;
  } else if (word == "none") {
    tls.peer_certificate = PeerCertificate::kNone;
  } else {
    return "need, want or none";
  }
  return std::nullopt;
}

}  // namespace topod::config
