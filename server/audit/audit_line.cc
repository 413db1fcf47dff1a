#include "server/audit/audit_line.h"

#include <array>
#include <ctime>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/escape.h"
#include "server/system/logging.h"

namespace topod::audit {

namespace {

constexpr std::string_view kMulti = "multiOperation";
constexpr std::string_view kSessionEnd = "ephemeralZNodeDeletionOnSessionCloseOrExpire";
constexpr std::string_view kLogin = "authentication";

std::string_view operation_of(const replica::AuditEvent& record,
                              const replica::AuditEvent::Item& item) {
  if (record.kind == replica::AuditEvent::Kind::kSessionEnd) return kSessionEnd;
  switch (item.op) {
    case OpCode::kCreate:
    case OpCode::kCreate2:
    case OpCode::kCreateContainer:
    case OpCode::kCreateTtl: return "create";
    case OpCode::kSetAcl: return "setAcl";
    default: return name_of(item.op);
  }
}

std::string_view type_of(const replica::AuditEvent::Item& item) {
  constexpr std::array<std::string_view, 7> kNames = {
      "persistent", "ephemeral",           "persistent_sequential",         "ephemeral_sequential",
      "container",  "persistent_with_ttl", "persistent_sequential_with_ttl"};
  const auto mode = static_cast<size_t>(item.mode);
  return mode < kNames.size() ? kNames[mode] : std::string_view();
}

std::string shown(const std::string& scheme, const std::string& id) {
  return std::string(replica::without_secret(scheme, id));
}

std::string permissions(int32_t perms) {
  constexpr std::array<std::pair<int32_t, char>, 5> kLetters = {{{kPermCreate, 'c'},
                                                                 {kPermDelete, 'd'},
                                                                 {kPermRead, 'r'},
                                                                 {kPermWrite, 'w'},
                                                                 {kPermAdmin, 'a'}}};
  std::string text;
  for (const auto& [permission, letter] : kLetters) {
    if ((perms & permission) != 0) text += letter;
  }
  return text;
}

std::string text_of(const state::Acl& acl) {
  std::string text;
  for (const state::StoredAclEntry& entry : acl) {
    if (!text.empty()) text += ',';
    text += entry.scheme + ":" + shown(entry.scheme, entry.id) + ":" + permissions(entry.perms);
  }
  return text;
}

std::string address_of(const replica::AuditEvent& record) {
  for (const state::AuthId& id : record.ids) {
    if (id.scheme == state::kSchemeIp) return id.id;
  }
  return {};
}

// ---- as Apache writes it -----------------------------------------------------------------------

// Fields are between tabs, and clients choose what is in them.
std::string field_text(std::string_view text) {
  std::string doubled;
  for (const char c : text) {
    switch (c) {
      case '\r': doubled += "\\r"; break;
      case '\\': doubled += "\\\\"; break;
      default: doubled += c;
    }
  }
  return escaped(doubled);
}

std::string local_time(int64_t wall_ms) {
  const std::time_t seconds = wall_ms / 1000;
  std::tm time{};
  localtime_r(&seconds, &time);
  std::array<char, 32> text;
  const size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S", &time);
  return fmt::format("{},{:03}", std::string_view(text.data(), size), wall_ms % 1000);
}

class ApacheLine {
 public:
  ApacheLine(int64_t wall_ms, std::string& out) : out_(out) {
    out_ += local_time(wall_ms) + " INFO audit: ";
  }
  void add(std::string_view key, std::string_view value) {
    if (value.empty()) return;
    if (has_field_) out_ += '\t';
    has_field_ = true;
    out_.append(key).append("=").append(field_text(value));
  }

 private:
  std::string& out_;
  bool has_field_ = false;
};

std::string users_of(const replica::AuditEvent& record) {
  std::string users;
  for (const state::AuthId& id : record.ids) {
    // These name no user.
    if (id.scheme == state::kSchemeSuper || id.scheme == state::kSchemeRestricted ||
        id.scheme == state::kSchemeConfined) {
      continue;
    }
    if (!users.empty()) users += ',';
    users += shown(id.scheme, id.id);
  }
  return users;
}

void write_apache(const replica::AuditEvent& record, const replica::AuditEvent::Item& item,
                  std::string_view operation, int64_t wall_ms, std::string& out) {
  ApacheLine line(wall_ms, out);
  line.add("session", system::hex(record.session.value()));
  line.add("user", users_of(record));
  line.add("ip", address_of(record));
  line.add("operation", operation);
  line.add("znode", item.path);
  if (operation == "create") line.add("znode_type", type_of(item));
  line.add("acl", text_of(item.acl));
  line.add("result", record.error == ErrorCode::kOk ? "success" : "failure");
  out += '\n';
}

// ---- as JSON -----------------------------------------------------------------------------------

std::string utc_time(int64_t wall_ms) {
  const std::time_t seconds = wall_ms / 1000;
  std::tm time{};
  gmtime_r(&seconds, &time);
  std::array<char, 32> text;
  const size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &time);
  return fmt::format("{}.{:03}Z", std::string_view(text.data(), size), wall_ms % 1000);
}

nlohmann::ordered_json begin_json(int64_t wall_ms, ServerId server) {
  return {{"time", utc_time(wall_ms)}, {"server", server.value()}};
}

void end_json(const nlohmann::ordered_json& json, std::string& out) {
  // Paths may hold anything but NUL; what is no UTF-8 is replaced.
  out += escaped_json(json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace));
  out += '\n';
}

void write_json(const replica::AuditEvent& record, const replica::AuditEvent::Item& item,
                std::string_view operation, int64_t wall_ms, ServerId server, std::string& out) {
  nlohmann::ordered_json json = begin_json(wall_ms, server);
  json["session"] = system::hex(record.session.value());
  if (record.zxid != Zxid{}) json["zxid"] = system::hex(record.zxid.value());
  json["users"] = nlohmann::ordered_json::array();
  for (const state::AuthId& id : record.ids) {
    if (id.scheme == state::kSchemeIp) continue;
    json["users"].push_back(id.id.empty() ? id.scheme : id.scheme + ":" + shown(id.scheme, id.id));
  }
  json["ip"] = address_of(record);
  json["operation"] = operation;
  if (!item.path.empty()) json["znode"] = item.path;
  if (operation == "create") json["znode_type"] = type_of(item);
  if (!item.acl.empty()) json["acl"] = text_of(item.acl);
  json["result"] = record.error == ErrorCode::kOk ? "success" : "failure";
  if (record.error != ErrorCode::kOk) json["error"] = name_of(record.error);
  end_json(json, out);
}

}  // namespace

void write_lines(const replica::AuditEvent& record, int64_t wall_ms, ServerId server,
                 config::AuditFormat format, std::string& out) {
  const auto write = [&](const replica::AuditEvent::Item& item, std::string_view operation) {
    if (format == config::AuditFormat::kJson) {
      write_json(record, item, operation, wall_ms, server, out);
    } else {
      write_apache(record, item, operation, wall_ms, out);
    }
  };
  if (record.kind == replica::AuditEvent::Kind::kLogin) {
    write({}, kLogin);
  } else if (record.kind == replica::AuditEvent::Kind::kLeaderMove) {
    write({}, "moveLeader");
  } else if (!record.operation.empty()) {
    write({}, record.operation);
  } else if (record.items.empty() && record.error != ErrorCode::kOk) {
    write({}, kMulti);
  }
  for (const replica::AuditEvent::Item& item : record.items)
    write(item, operation_of(record, item));
}

void write_server_line(std::string_view operation, int64_t wall_ms, ServerId server,
                       config::AuditFormat format, std::string& out) {
  if (format == config::AuditFormat::kJson) {
    nlohmann::ordered_json json = begin_json(wall_ms, server);
    json["operation"] = operation;
    json["result"] = "success";
    end_json(json, out);
    return;
  }
  ApacheLine line(wall_ms, out);
  line.add("operation", operation);
  line.add("result", "success");
  out += '\n';
}

}  // namespace topod::audit
