#include "tools/ctl/nodes/value.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/base/subjects.h"
#include "server/state/acl.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// The record at a path, if there is one and these bytes are it.
std::optional<Json> record_at(std::string_view path, std::string_view bytes) {
  const auto type = record_type_of(path);
  if (!type) return std::nullopt;
  auto record = decode_record(*type, bytes);
  if (!record) return std::nullopt;
  return std::move(*record);
}

bool is_json(std::string_view bytes) {
  const std::string_view text = trimmed(bytes);
  return (text.starts_with('{') || text.starts_with('[')) && Json::accept(text);
}

constexpr std::array<std::pair<char, int32_t>, 5> kPermissions = {{{'c', kPermCreate},
                                                                   {'d', kPermDelete},
                                                                   {'r', kPermRead},
                                                                   {'w', kPermWrite},
                                                                   {'a', kPermAdmin}}};

constexpr const char* kDigest = "digest";
constexpr const char* kMask = ":x";

bool has_hash(const client::Acl& acl) {
  // Of SHA-1, or of what else a server may be configured to use.
  constexpr std::array<size_t, 6> kHashBytes = {16, 20, 28, 32, 48, 64};
  const size_t colon = acl.id.find(':');
  if (colon == std::string::npos) return false;
  const auto hash = from_base64(acl.id.substr(colon + 1));
  return hash && std::find(kHashBytes.begin(), kHashBytes.end(), hash->size()) != kHashBytes.end();
}

tl::unexpected<Failure> no_hash(const client::Acl& acl) {
  const std::string user = acl.id.substr(0, acl.id.find(':'));
  return failure(ExitCode::kUsage, "digest:" + user +
                                       ":... must contain a hash, not a password. For " + user +
                                       ", write auth::" + permissions_text(acl.perms) +
                                       " and give its credentials with --auth-file, or copy the "
                                       "hash from another znode's ACL (topoctl stat)");
}

// ZooKeeper and topod below feature level 4 compare letter by letter. What is written as they do it
// and begins with the name of its holder is meant so.
std::vector<std::string> ids_meant_by(const client::Acl& acl) {
  if (acl.scheme != state::kSchemeX509) return {acl.id};
  std::vector<std::string> ids = subjects_meant_by(acl.id);
  const bool is_as_servers_have_it =
      ids.empty() || (ids.front() == acl.id && acl.id.starts_with("CN="));
  return is_as_servers_have_it ? std::vector<std::string>{acl.id} : ids;
}

}  // namespace

void add_value(Json& object, std::string_view path, const client::Data& data, bool decode) {
  if (!data) {
    object["encoding"] = "null";
    object["value"] = nullptr;
    return;
  }
  if (decode) {
    if (auto record = record_at(path, *data)) {
      object["encoding"] = "record";
      object["type"] = *record_type_of(path);
      object["value"] = std::move(*record);
      return;
    }
  }
  const bool text = is_readable_text(*data);
  object["encoding"] = text ? "text" : "base64";
  object["value"] = text ? *data : to_base64(*data);
}

Result<client::Data> value_in(const Json& object) {
  const auto wrong = [](const std::string& what) { return failure(ExitCode::kUsage, what); };
  if (!object.contains("encoding") || !object["encoding"].is_string()) {
    return wrong("\"encoding\" is missing");
  }
  const std::string encoding = object["encoding"];
  if (encoding == "null") return client::Data();
  if (!object.contains("value")) return wrong("\"value\" is missing");
  const Json& value = object["value"];
  if (encoding == "record") {
    const std::string name = object.value("type", "");
    const auto type = record_type_named(name);
    if (!type) return wrong("there is no record type \"" + name + "\"");
    auto bytes = encode_record(*type, value);
    if (!bytes) return wrong(bytes.error());
    return client::Data(std::move(*bytes));
  }
  if (!value.is_string()) return wrong("\"value\" must be a string");
  if (encoding == "text") return client::Data(value.get<std::string>());
  if (encoding != "base64") return wrong("unknown encoding \"" + encoding + "\"");
  auto bytes = from_base64(value.get<std::string>());
  if (!bytes) return wrong("\"value\" is not valid base64");
  return bytes;
}

std::string value_text(std::string_view path, const client::Data& data) {
  if (!data || (data->empty() && !record_type_of(path))) return {};
  if (auto record = record_at(path, *data)) return record->dump(2) + "\n";
  if (!is_readable_text(*data)) return hex_dump(*data);
  return data->ends_with('\n') ? *data : *data + "\n";
}

std::string value_line(std::string_view path, const client::Data& data, size_t width_max) {
  std::string line;
  if (!data) return line;
  if (const auto record = record_at(path, *data)) {
    line = record->dump();
  } else if (is_readable_text(*data)) {
    line = is_json(*data) ? Json::parse(*data).dump() : escaped_field(*data);
  } else {
    line = "0x" + to_hex(data->substr(0, width_max / 2));
  }
  if (display_width(line) <= width_max) return line;
  size_t end = 0;
  for (size_t width = 0; end < line.size(); ++end) {
    const bool begins = (static_cast<unsigned char>(line[end]) & 0xc0U) != 0x80;
    if (begins && ++width == width_max) break;
  }
  return line.substr(0, end) + "…";
}

std::string value_kind(std::string_view path, const client::Data& data) {
  if (!data) return "null";
  if (record_at(path, *data)) return std::string(*record_type_of(path));
  if (data->empty()) return "empty";
  if (!is_readable_text(*data)) return "binary";
  return is_json(*data) ? "JSON" : "text";
}

// ---- access control lists ----------------------------------------------------------------------

std::string permissions_text(int32_t perms) {
  std::string text;
  for (const auto& [letter, bit] : kPermissions) {
    if ((perms & bit) != 0) text += letter;
  }
  return text;
}

std::string acl_text(const client::Acl& acl) {
  return acl.scheme + ":" + acl.id + ":" + permissions_text(acl.perms);
}

Result<client::Acl> parse_acl(std::string_view text, bool may_give_nothing) {
  // An id may hold colons, as digest's does.
  const size_t first = text.find(':');
  const size_t last = text.rfind(':');
  const auto wrong = [&] {
    // What follows may be a password.
    const std::string shown(text.starts_with(kDigest) ? "digest:..." : text);
    return failure(
        ExitCode::kUsage,
        "\"" + shown + "\" is not an ACL entry such as world:anyone:cdrwa or digest:user:HASH:r");
  };
  if (first == std::string_view::npos || last == first) return wrong();
  client::Acl acl{.perms = 0,
                  .scheme = std::string(text.substr(0, first)),
                  .id = std::string(text.substr(first + 1, last - first - 1))};
  for (const char c : text.substr(last + 1)) {
    bool known = false;
    for (const auto& [letter, bit] : kPermissions) {
      if (c != letter) continue;
      acl.perms |= bit;
      known = true;
    }
    if (!known) return wrong();
  }
  if (acl.perms == 0 && !may_give_nothing) return wrong();
  return acl;
}

Result<client::Acls> parse_typed_acls(const std::vector<std::string>& texts) {
  client::Acls acls;
  for (const std::string& text : texts) {
    const auto acl = TRY(parse_acl(text));
    if (acl.scheme == kDigest && !has_hash(acl)) return no_hash(acl);
    for (std::string& id : ids_meant_by(acl)) {
      acls.push_back({.perms = acl.perms, .scheme = acl.scheme, .id = std::move(id)});
    }
  }
  return acls;
}

std::string hash_trouble(const client::Acls& acls) {
  for (const client::Acl& acl : acls) {
    if (acl.scheme != kDigest || has_hash(acl)) continue;
    return "its ACL has no hash for digest:" + acl.id.substr(0, acl.id.find(':')) +
           ", so that user will have no access";
  }
  return "";
}

Json acls_json(const client::Acls& acls) {
  Json list = Json::array();
  for (const client::Acl& acl : acls) list.push_back(acl_text(acl));
  return list;
}

Result<client::Acls> acls_in(const Json& list) {
  client::Acls acls;
  if (!list.is_array()) return failure(ExitCode::kUsage, "\"acl\" must be a list");
  for (const Json& entry : list) {
    if (!entry.is_string()) return failure(ExitCode::kUsage, "\"acl\" must be a list of strings");
    acls.push_back(TRY(parse_acl(entry.get<std::string>(), true)));
  }
  return acls;
}

client::Acls masked(client::Acls acls) {
  for (client::Acl& acl : acls) {
    if (acl.scheme == kDigest) acl.id = acl.id.substr(0, acl.id.find(':')) + kMask;
  }
  return acls;
}

std::string mask_text(const client::Acls& acls) {
  const auto is_masked = [](const client::Acl& acl) {
    return acl.scheme == kDigest && acl.id.ends_with(kMask);
  };
  if (std::none_of(acls.begin(), acls.end(), is_masked)) return "";
  std::string who;
  for (const client::Acl& acl : acls) {
    if ((acl.perms & kPermAdmin) == 0) continue;
    const std::string id = is_masked(acl) ? acl.id.substr(0, acl.id.find(':')) : acl.id;
    who += acl.scheme + ":" + id + " or ";
  }
  return "the ACL shows x instead of hashes, except with the credentials of " + who +
         "the superuser";
}

Json stat_json(const Stat& stat) {
  Json json;
  json["czxid"] = hex_number(stat.czxid);
  json["mzxid"] = hex_number(stat.mzxid);
  json["pzxid"] = hex_number(stat.pzxid);
  json["ctime"] = time_text_ms(stat.ctime_ms);
  json["mtime"] = time_text_ms(stat.mtime_ms);
  json["version"] = stat.version;
  json["cversion"] = stat.cversion;
  json["aversion"] = stat.aversion;
  json["ephemeralOwner"] = hex_number(stat.ephemeral_owner);
  json["dataLength"] = stat.data_length;
  json["numChildren"] = stat.num_children;
  return json;
}

Stat stat_in(const Json& object) {
  const auto number = [&](const char* field) {
    const auto found = object.find(field);
    return found != object.end() && found->is_number_integer() ? found->get<int32_t>() : 0;
  };
  Stat stat;
  if (!object.is_object()) return stat;
  const auto text = [&](const char* field) {
    return object.contains(field) && object[field].is_string() ? object[field].get<std::string>()
                                                               : "";
  };
  stat.czxid = parse_number(text("czxid")).value_or(0);
  stat.mzxid = parse_number(text("mzxid")).value_or(0);
  const TimePoint created = parse_time(text("ctime")).value_or(TimePoint());
  stat.ctime_ms = created.seconds * 1'000 + created.nanoseconds / 1'000'000;
  stat.cversion = number("cversion");
  stat.num_children = number("numChildren");
  return stat;
}

}  // namespace topod::ctl
