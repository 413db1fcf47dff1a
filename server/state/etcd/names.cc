#include "server/state/etcd/names.h"

#include <charconv>
#include <cstdint>

#include "proto/base/text.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

constexpr std::string_view kHexDigits = "0123456789ABCDEF";

std::string escaped(std::string_view part) {
  std::string name(kEscape);
  for (const char one : part) {
    const auto byte = static_cast<uint8_t>(one);
    if (byte > ' ' && byte <= '~' && byte != '%') {
      name += one;
    } else {
      name += {'%', kHexDigits[byte >> 4], kHexDigits[byte & 15]};
    }
  }
  return name;
}

// Most have no percent sign, which is seen at once.
bool has_escaped_name(std::string_view path) {
  return path.find('%') != std::string_view::npos && path.find("/%%") != std::string_view::npos;
}

// Whatever cannot be read is not how a key is escaped, which the caller finds out.
std::string unescaped(std::string_view name) {
  std::string part;
  for (size_t i = kEscape.size(); i < name.size(); ++i) {
    uint8_t byte = static_cast<uint8_t>(name[i]);
    if (name[i] == '%' && i + 2 < name.size()) {
      std::from_chars(name.data() + i + 1, name.data() + i + 3, byte, 16);
      i += 2;
    }
    part += static_cast<char>(byte);
  }
  return part;
}

}  // namespace

bool is_own_path(std::string_view key) {
  const bool is_reserved =
      key.starts_with(kZookeeperPath) &&
      (key.size() == kZookeeperPath.size() || key[kZookeeperPath.size()] == '/');
  return key.size() > 1 && !has_escaped_name(key) && !is_reserved && is_valid_path(key);
}

std::string path_of_key(std::string_view key) {
  if (is_own_path(key)) return std::string(key);
  const bool is_apart = !key.starts_with('/');
  std::string path(is_apart ? kKeysApart : std::string_view());
  for (const std::string_view part : split(is_apart ? key : key.substr(1), '/')) {
    const std::string alone = "/" + std::string(part);
    const bool is_reserved = path.empty() && alone == kZookeeperPath;
    const bool is_name = !part.starts_with(kEscape) && !is_reserved && is_valid_path(alone);
    path += '/';
    path += is_name && !part.empty() ? std::string(part) : escaped(part);
  }
  return path;
}

std::string key_at(std::string whole) {
  if (!has_escaped_name(whole)) return whole;
  std::string_view path = whole;
  const bool is_apart = path.starts_with(kKeysApart) &&
                        (path.size() == kKeysApart.size() || path[kKeysApart.size()] == '/');
  if (is_apart) path.remove_prefix(kKeysApart.size());
  if (path.empty()) return {};
  std::string key;
  for (const std::string_view name : split(path.substr(1), '/')) {
    key += '/';
    key += name.starts_with(kEscape) ? unescaped(name) : std::string(name);
  }
  if (is_apart) key.erase(0, 1);
  return path_of_key(key) == whole ? key : std::string();
}

}  // namespace topod::state
