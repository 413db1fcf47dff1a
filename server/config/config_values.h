// Readers of single configuration values: each puts one into a Config or says what it expected
// ("a whole number from 1 to 100"), never repeating the value. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "proto/base/text.h"
#include "server/config/config.h"

namespace topod::config {

using Expected = std::optional<std::string>;  // empty: all is well

// Decimal or, with 0x, hexadecimal.
[[nodiscard]] std::optional<int64_t> parse_whole_number(std::string_view text);
// true, false, yes, no in any case.
[[nodiscard]] std::optional<bool> parse_truth(std::string_view text);
// The parts between commas, trimmed; empty ones are left out.
[[nodiscard]] std::vector<std::string> parse_list(std::string_view text);

[[nodiscard]] std::string expected_number(int64_t min, int64_t max);

// `Path` leads from the configuration to the place: a member, and members of what that holds.
template <int64_t Min, int64_t Max, auto... Path>
Expected number_at(std::string_view value, Config& config) {
  const std::optional<int64_t> parsed = parse_whole_number(value);
  if (!parsed || *parsed < Min || *parsed > Max) return expected_number(Min, Max);
  auto& place = (config.*....*Path);
  place = static_cast<std::remove_reference_t<decltype(place)>>(*parsed);
  return std::nullopt;
}

template <auto Member, int64_t Min, int64_t Max>
Expected number(std::string_view value, Config& config) {
  return number_at<Min, Max, Member>(value, config);
}

// 0 is no limit, and -1, as ZooKeeper takes it, too.
template <auto Member, int64_t Max>
Expected limit(std::string_view value, Config& config) {
  return number<Member, 0, Max>(value == "-1" ? "0" : value, config);
}

template <auto... Path>
Expected truth(std::string_view value, Config& config) {
  const std::optional<bool> parsed = parse_truth(value);
  if (!parsed) return "true or false";
  const bool is_true = *parsed;
  (config.*....*Path) = is_true;
  return std::nullopt;
}

// Switches that open something up are on at the one word at which ZooKeeper has them on.
template <auto Member>
Expected only_yes(std::string_view value, Config& config) {
  config.*Member = value == "yes";
  return parse_truth(value) ? Expected{} : "yes or no";
}
template <auto Member>
Expected only_true(std::string_view value, Config& config) {
  config.*Member = lower_case(value) == "true";
  return parse_truth(value) ? Expected{} : "true or false";
}

// Of keys that an earlier version ignored, whatever they said: what started then starts now.
template <auto Member>
Expected true_or_off(std::string_view value, Config& config) {
  config.*Member = lower_case(value) == "true";
  return std::nullopt;
}

// Text that is not empty and has no NUL, where system calls would cut it off.
template <auto... Path>
Expected text(std::string_view value, Config& config) {
  if (value.empty() || value.find('\0') != std::string_view::npos) return "a path";
  (config.*....*Path) = value;
  return std::nullopt;
}

template <auto Member>
Expected words(std::string_view value, Config& config) {
  config.*Member = value;
  return std::nullopt;
}

template <auto... Path>
Expected secret(std::string_view value, Config& config) {
  (config.*....*Path) = Secret(std::string(value));
  return std::nullopt;
}

template <auto... Path>
Expected list(std::string_view value, Config& config) {
  (config.*....*Path) = parse_list(value);
  return std::nullopt;
}

// How a value is taken that a person may have meant otherwise. No shell reads these paths.
[[nodiscard]] std::optional<std::string> doubt_about_path(std::string_view path);
[[nodiscard]] std::optional<std::string> doubt_about_yes(std::string_view value);
[[nodiscard]] std::optional<std::string> doubt_about_true(std::string_view value);
[[nodiscard]] std::optional<std::string> doubt_about_super(std::string_view value);
[[nodiscard]] std::optional<std::string> doubt_about_subject(std::string_view value);
[[nodiscard]] std::optional<std::string> doubt_about_provider(std::string_view java_class);

// A host name or address; brackets around IPv6 are allowed and dropped.
Expected read_host(std::string_view value, std::string& host);

template <auto Member>
Expected address(std::string_view value, Config& config) {
  return read_host(value, config.*Member);
}

Expected super_digest(std::string_view value, Config& config);
Expected digest_algorithm(std::string_view value, Config& config);
Expected auth_schemes(std::string_view value, Config& config);
Expected four_letter_words(std::string_view value, Config& config);
// secret, which needs a peerSecretFile, or none.
Expected peer_auth(std::string_view value, Config& config);
// host, host:port, or none.
Expected advertised_client(std::string_view value, Config& config);
// A Java class: that for Prometheus stands for ours, every other opens no port.
Expected metrics_provider(std::string_view value, Config& config);
Expected admin_server(std::string_view value, Config& config);
Expected log_format(std::string_view value, Config& config);
Expected log_level(std::string_view value, Config& config);
// One more user of SASL who is super.
Expected sasl_super(std::string_view value, Config& config);
// zookeeper or json.
Expected audit_format(std::string_view value, Config& config);

// need, want or none.
Expected read_client_auth(std::string_view value, TlsOptions& tls);
template <auto Port>
Expected client_auth(std::string_view value, Config& config) {
  return read_client_auth(value, config.*Port);
}

}  // namespace topod::config
