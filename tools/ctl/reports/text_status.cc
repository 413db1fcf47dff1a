#include "tools/ctl/reports/text_status.h"

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <string>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

using status::Peer;

// Returns the rest of the line, if it starts with the prefix.
std::optional<std::string_view> after(std::string_view prefix, std::string_view line) {
  if (!line.starts_with(prefix)) return std::nullopt;
  return line.substr(prefix.size());
}

int64_t leading_number(std::string_view text) {
  return parse_number(text.substr(0, text.find_first_of(":. "))).value_or(0);
}

uint32_t leading_id(std::string_view text) { return static_cast<uint32_t>(leading_number(text)); }

template <class Message>
Message& with_id(google::protobuf::RepeatedPtrField<Message>& all, std::string_view id) {
  const auto found = std::ranges::find(all, leading_id(id), &Message::id);
  Message& message = found == all.end() ? *all.Add() : *found;
  message.set_id(leading_id(id));
  return message;
}

// ---- srvr --------------------------------------------------------------------------------------

void read_version(std::string_view version, status::MemberStatus& status) {
  status.set_version(std::string(version));
  if (!version.contains("topod")) return;
  for (const auto capability : {status::FLIGHT_RECORDER, status::ETCD_API, status::GUESTS,
                                status::BACKUP_TIMES, status::BEGINS_EMPTY}) {
    status.add_capabilities(capability);
  }
  if (version.contains("-topod-0.1.") || version.contains("-topod-0.2.")) return;
  status.add_capabilities(status::ETCD_LISTINGS);
}

// The detail of a refusal is "h3:2888: server 3 and server 1 ...: give both ...". Other failures to
// connect name no server.
void read_fault(std::string_view detail, Peer& peer) {
  if (detail.starts_with("cannot resolve ")) return peer.set_fault(Peer::UNRESOLVED);
  if (detail.starts_with("it belongs to another ensemble"))
    return peer.set_fault(Peer::FOREIGN_DATA);
  if (detail.starts_with("it would found an ensemble with other data")) {
    return peer.set_fault(Peer::OTHER_INITIAL_DATA);
  }
  const size_t start = detail.find(": ");
  if (start == detail.npos || !detail.substr(start).contains("server ")) return;
  detail.remove_prefix(start + 2);
  const size_t colon = detail.find(": ");
  peer.set_refusal(std::string(detail.substr(0, colon)));
  if (colon != detail.npos) peer.set_advice(std::string(detail.substr(colon + 2)));
  peer.set_fault(peer.refusal().contains(" belongs to ensemble ") ? Peer::OTHER_ENSEMBLE
                                                                  : Peer::REFUSED);
}

// The text is "3: waiting (DETAIL)".
void read_peer(std::string_view text, Peer& peer) {
  const std::string_view state = text.substr(text.find(' ') + 1);
  peer.set_state(state.starts_with("linked")       ? Peer::LINKED
                 : state.starts_with("connecting") ? Peer::CONNECTING
                 : state.starts_with("greeting")   ? Peer::GREETING
                                                   : Peer::WAITING);
  const size_t open = text.find(" (");
  if (open == text.npos || !text.ends_with(')')) return;
  peer.set_detail(std::string(text.substr(open + 2, text.size() - open - 3)));
  if (peer.state() != Peer::LINKED) read_fault(peer.detail(), peer);
}

void read_srvr_line(std::string_view line, status::MemberStatus& status) {
  static const std::map<std::string_view, status::Mode> kModes = {
      {"read-only", status::READ_ONLY},
      {"standalone", status::STANDALONE},
      {"leader", status::LEADER},
      {"follower", status::FOLLOWER},
      {"observer", status::OBSERVER}};
  auto& peers = *status.mutable_peers();
  if (const auto version = after("Zookeeper version: ", line)) {
    read_version(version->substr(0, version->find(',')), status);
  } else if (const auto mode = after("Mode: ", line); mode && kModes.contains(*mode)) {
    status.set_mode(kModes.at(*mode));
  } else if (const auto zxid = after("Zxid: ", line)) {
    status.set_zxid(leading_number(*zxid));
  } else if (const auto peer = after("Peer ", line)) {
    read_peer(*peer, with_id(peers, *peer));
  } else if (const auto lost = after("Lost ", line)) {
    with_id(peers, *lost).set_lost_ms_ago(leading_number(lost->substr(lost->find(' ') + 1)));
  } else if (const auto silent = after("Silent ", line)) {
    with_id(peers, *silent).set_is_silent(true);
  } else if (const auto own = after("Own data: ", line)) {
    status.set_own_znodes(leading_number(*own));
  } else if (const auto stalled = after("Stalled WAL: ", line)) {
    status.set_stalled_wal_ms(leading_number(*stalled));
  } else if (const auto size = after("No room for a snapshot: ", line)) {
    status.set_rejected_snapshot_bytes(leading_number(*size));
  } else if (const auto refusal = after("Last refused: ", line)) {
    status.set_last_refusal(std::string(*refusal));
  }
  if (is_not_serving(line)) status.set_mode(status::NOT_SERVING);
  if (line.starts_with("Given up")) status.set_is_given_up(true);
  if (line.starts_with("Disk full")) status.set_is_wal_full(true);
  if (line.starts_with("No data")) status.set_awaits_data(true);
  if (line.starts_with("Not voting")) status.set_voters_differ(true);
}

// ---- mntr --------------------------------------------------------------------------------------

void read_identity_line(std::string_view key, const std::string& value, status::Identity& out) {
  if (key == "ensemble_id" || key == "ensembleId") {
    // The id is hexadecimal, or else a signed decimal number for the sake of monitoring agents.
    std::istringstream number(value);
    uint64_t id = 0;
    if (number >> (value.starts_with("0x") ? std::hex : std::dec) >> id) out.set_ensemble_id(id);
  } else if ((key == "cluster_name" || key == "clusterName") && value.contains('/')) {
    out.set_deployment(value.substr(0, value.find('/')));
    out.set_name(value.substr(value.find('/') + 1));
  } else if (key == "cluster_id" || key == "clusterId") {
    out.set_id(value);
  } else if (key == "tls_ca" || key == "tlsCa") {
    out.set_ca(value);
  }
}

// Sets the number or flag that has this name, and returns false if there is none.
bool set_field(google::protobuf::Message& message, const std::string& name, int64_t value) {
  using Field = google::protobuf::FieldDescriptor;
  const Field* field = message.GetDescriptor()->FindFieldByName(name);
  if (field == nullptr || field->is_repeated()) return false;
  const auto* fields = message.GetReflection();
  if (field->type() == Field::TYPE_INT64) fields->SetInt64(&message, field, value);
  if (field->type() == Field::TYPE_BOOL) fields->SetBool(&message, field, value != 0);
  return true;
}

void read_presented(const std::string& value, status::Metrics& out) {
  std::istringstream words(value);
  int64_t until_s = 0;
  int64_t connections = 0;
  bool has_old_ca = false;
  std::string address;
  if (!(words >> until_s >> has_old_ca >> connections >> address)) return;
  status::Metrics::Presented& one = *out.add_presented();
  one.set_until_s(until_s);
  one.set_has_old_ca(has_old_ca);
  one.set_connections(connections);
  one.set_address(address);
  std::getline(words >> std::ws, *one.mutable_client());
}

// These lines have the name of a port, a member or a top-level znode in their key.
void read_keyed_line(const std::string& key, int64_t number, status::MemberStatus& status) {
  status::Metrics& out = *status.mutable_metrics();
  const auto certificate = [&](std::string_view port) -> status::Metrics::Certificate& {
    auto& all = *out.mutable_certificates();
    if (all.empty() || all.rbegin()->port() != port) all.Add()->set_port(std::string(port));
    return *all.rbegin();
  };
  if (const auto port = after("tls_certificate_expiry_seconds_", key)) {
    certificate(*port).set_left_s(number);
  } else if (const auto list = after("tls_revocation_list_expiry_seconds_", key)) {
    certificate(*list).set_revocation_list_left_s(number);
  } else if (const auto life = after("tls_revocation_list_lifetime_seconds_", key)) {
    certificate(*life).set_revocation_list_lifetime_s(number);
  } else if (const auto lagging = after("learner_lag_", key)) {
    with_id(*out.mutable_learners(), *lagging).set_lag_transactions(number);
  } else if (const auto behind = after("learner_behind_ms_", key)) {
    with_id(*out.mutable_learners(), *behind).set_lag_ms(number);
  } else if (const auto peer = after("peer_round_trip_us_", key)) {
    with_id(*status.mutable_peers(), *peer).set_round_trip_us(number);
  } else if (const auto part = after("memory_used_bytes_", key)) {
    if (out.has_memory_largest_part() && number <= out.memory_largest_part_bytes()) return;
    out.set_memory_largest_part(std::string(*part));
    out.set_memory_largest_part_bytes(number);
  }
  for (const std::string field : {"quota_fullest_percent", "quota_unenforced",
                                  "share_exceeded_bytes", "watches_exceeded_bytes"}) {
    if (!key.ends_with("_" + field)) continue;
    const std::string path = "/" + key.substr(0, key.size() - field.size() - 1);
    auto& all = *out.mutable_prefixes();
    if (all.empty() || all.rbegin()->path() != path) all.Add()->set_path(path);
    set_field(*all.rbegin(), field, number);
  }
}

// ---- conf --------------------------------------------------------------------------------------

// The entry is "host:2888:3888:participant;host:2181;host:2281". Its last address is for TLS.
void read_entry(std::string_view entry, status::Member& member) {
  std::vector<std::string> parts = split<std::string>(entry, ';');
  parts.resize(3);
  member.mutable_listed()->set_plain(parts[1]);
  member.mutable_listed()->set_secure(parts[2]);
  std::string_view peer = parts[0];
  member.set_is_observer(peer.ends_with(":observer"));
  for (const std::string_view role : {":observer", ":participant"}) {
    if (peer.ends_with(role)) peer.remove_suffix(role.size());
  }
  peer = peer.substr(0, peer.find('|'));
  member.set_peer_address(std::string(peer.substr(0, peer.rfind(':'))));
}

// The key is a kind and a number, as in "cell.3".
void read_member_line(std::string_view key, const std::string& value, status::Config& out) {
  const std::string_view kind = key.substr(0, key.find('.'));
  const std::string_view id = key.substr(key.find('.') + 1);
  auto& members = *out.mutable_members();
  if (kind == "server") read_entry(value, with_id(members, id));
  if (kind == "cell") with_id(members, id).set_cell(value);
  if (kind == "weight") with_id(members, id).set_weight(leading_id(value));
  if (kind == "clientAddress") with_id(members, id).mutable_published()->set_plain(value);
  if (kind == "secureClientAddress") with_id(members, id).mutable_published()->set_secure(value);
  if (kind == "guestCell") with_id(*out.mutable_guests(), id).set_cell(value);
  if (kind == "guest") {
    status::Member& guest = with_id(*out.mutable_guests(), id);
    guest.set_entry(value);
    read_entry(value, guest);
    // Its client addresses come first, and were taken for those of a member.
    *guest.mutable_published() = with_id(members, id).published();
  }
  if (kind != "group") return;
  for (const auto one : split(value, ':')) with_id(members, one).set_group(leading_id(id));
}

google::protobuf::RepeatedField<uint32_t>* list_of_ids(std::string_view key, status::Config& out) {
  if (key == "votersInData") return out.mutable_voters_in_data();
  if (key == "differsInFile") return out.mutable_file()->mutable_all();
  if (key == "addedInFile") return out.mutable_file()->mutable_added();
  if (key == "missingInFile") return out.mutable_file()->mutable_missing();
  if (key == "votersInFile") return out.mutable_file()->mutable_voters();
  if (key == "observersInFile") return out.mutable_file()->mutable_observers();
  return key == "movedInFile" ? out.mutable_file()->mutable_moved() : nullptr;
}

void read_conf_line(const std::string& key, const std::string& value, status::Config& out) {
  const int64_t number = leading_number(value);
  if (key == "serverId") out.set_server_id(leading_id(value));
  if (key == "clientPort") out.set_client_port(static_cast<int32_t>(number));
  if (key == "secureClientPort") out.set_secure_client_port(static_cast<int32_t>(number));
  if (key == "dataDir") out.set_database_dir(value);
  if (key == "dataLogDir") out.set_log_dir(value);
  if (key == "maxSessionTimeout") out.set_max_session_timeout_ms(number);
  if (key == "beginsEmpty") out.set_begins_empty(value == "true");
  if (key == "restartError") out.set_restart_error(value);
  if (key == "backupError") out.set_backup_error(value);
  if (key == "version") out.set_is_stored(value != "0");
  if (key == "backups") {
    out.set_are_backup_times_unreadable(value == "unreadable");
    for (const auto time : split(value, ',')) {
      if (const auto time_s = parse_number(time)) out.add_backup_times_s(*time_s);
    }
  } else if (auto* ids = list_of_ids(key, out)) {
    for (const auto id : split(value, ',')) ids->Add(leading_id(id));
  } else if (const auto name = after("setting.", key)) {
    status::Config::Setting& setting = *out.add_settings();
    setting.set_name(std::string(*name));
    setting.set_value(value);
  } else if (key.contains('.')) {
    read_member_line(key, value, out);
  }
}

}  // namespace

void read_srvr(std::string_view text, status::MemberStatus& status) {
  for (const std::string_view line : split(text, '\n')) read_srvr_line(line, status);
}

void read_mntr(std::string_view text, status::MemberStatus& status) {
  for (const std::string_view line : split(text, '\n')) {
    const size_t tab = line.find('\t');
    if (tab == line.npos || !line.starts_with("zk_")) continue;
    const std::string key(line.substr(3, tab - 3));
    const std::string value(trimmed(line.substr(tab + 1)));
    if (set_field(*status.mutable_metrics(), key, leading_number(value))) continue;
    if (key == "tls_presented") status.add_capabilities(status::PRESENTED_CERTIFICATES);
    if (key.starts_with("tls_presented_")) read_presented(value, *status.mutable_metrics());
    read_identity_line(key, value, *status.mutable_identity());
    read_keyed_line(key, leading_number(value), status);
  }
  if (!status.has_metrics()) return;
  // Versions before 0.3.0 report zeros for a disk that they could not measure.
  status::Metrics& out = *status.mutable_metrics();
  if (out.has_log_disk_total_bytes() && out.log_disk_total_bytes() == 0) {
    out.clear_log_disk_free_bytes();
    out.set_unmeasured_disk("log");
  }
  if (out.has_data_disk_total_bytes() && out.data_disk_total_bytes() == 0) {
    out.clear_data_disk_free_bytes();
    out.set_unmeasured_disk("data");
  }
}

void read_conf(std::string_view text, status::MemberStatus& status) {
  status.set_config_access(access_in(text));
  for (const std::string_view line : split(text, '\n')) {
    const size_t equals = line.find('=');
    if (equals == line.npos) continue;
    const std::string key(line.substr(0, equals));
    const std::string value(trimmed(line.substr(equals + 1)));
    read_conf_line(key, value, *status.mutable_config());
    if (status.has_metrics()) read_identity_line(key, value, *status.mutable_identity());
    if (key == "ensembleId") status.add_capabilities(status::CLIENT_ADDRESSES);
  }
  if (!status.has_config()) return;
  auto& members = *status.mutable_config()->mutable_members();
  const auto has_no_entry = [](const status::Member& one) { return one.peer_address().empty(); };
  members.erase(std::remove_if(members.begin(), members.end(), has_no_entry), members.end());
  std::ranges::sort(members, {}, &status::Member::id);
}

status::Access access_in(std::string_view answer) {
  const std::string_view line = answer.substr(0, answer.find('\n'));
  if (!line.contains(" is not executed because it is not in the whitelist")) return status::GRANTED;
  if (line.contains("confined to a prefix")) return status::CONFINED;
  return line.contains("without a login") ? status::NEEDS_LOGIN : status::NOT_WHITELISTED;
}

bool is_not_serving(std::string_view answer) {
  return answer.starts_with("This ZooKeeper instance is not currently serving");
}

}  // namespace topod::ctl
