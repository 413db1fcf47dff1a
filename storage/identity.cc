#include "storage/identity.h"

#include <cerrno>
#include <cstdio>
#include <span>

#include <xxhash.h>

#include "proto/base/codecs.h"
#include "storage/atomic_file.h"
#include "storage/data_dir.h"

#include "proto/base/text.h"

namespace topod::storage {

namespace {

constexpr std::string_view kFirstLine = "topod data directory";

std::string hex64(uint64_t value) {
  char digits[17];
  std::snprintf(digits, sizeof digits, "%016llx", static_cast<unsigned long long>(value));
  return digits;
}

std::string hash_line(std::string_view before) {
  return "hash " + hex64(XXH3_64bits(before.data(), before.size())) + "\n";
}

// Takes "<name> <value>\n" off the front of `text`.
std::optional<std::string_view> take_line(std::string_view& text, std::string_view name) {
  const size_t end = text.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view line = text.substr(0, end);
  if (!line.starts_with(name) || line.size() <= name.size() || line[name.size()] != ' ') {
    return std::nullopt;
  }
  text.remove_prefix(end + 1);
  return line.substr(name.size() + 1);
}

bool parse_instance(std::string_view text, std::array<uint8_t, 16>& instance) {
  if (text.size() != 2 * instance.size()) return false;
  for (size_t index = 0; index < instance.size(); ++index) {
    if (!parse_integer(text.substr(2 * index, 2), instance[index], 16)) return false;
  }
  return true;
}

}  // namespace

std::string encode(const DirectoryIdentity& identity) {
  std::string text(kFirstLine);
  text += "\nformat_version " + std::to_string(kDirectoryFormatVersion);
  text += "\nensemble_id " + hex64(identity.ensemble.value());
  text += "\nserver_id " + std::to_string(identity.server.value());
  text += "\ninstance " + topod::to_hex(identity.instance) + "\n";
  if (identity.replaces_lost) text += "replaces_lost 1\n";
  if (identity.takeover.attempt != 0) {
    text += "takeover_attempt " + hex64(identity.takeover.attempt);
    text += "\ntakeover_epoch " + std::to_string(identity.takeover.epoch.value()) + "\n";
  }
  return text + hash_line(text);
}

Result<DirectoryIdentity> decode_identity(std::string_view text, const std::string& path) {
  const auto broken = [&](const char* what) { return damaged(path + ": " + what); };
  if (!text.starts_with(kFirstLine)) return broken("does not begin as an identity of topod");
  const size_t hash_at = text.rfind("\nhash ");
  if (hash_at == std::string_view::npos) return broken("has no hash");
  const std::string_view hashed = text.substr(0, hash_at + 1);
  if (text.substr(hash_at + 1) != hash_line(hashed)) return broken("its hash is wrong");

  std::string_view rest = hashed.substr(kFirstLine.size() + 1);
  uint32_t version = 0;
  const auto version_text = take_line(rest, "format_version");
  if (!version_text || !parse_integer(*version_text, version)) return broken("no version");
  if (version > kDirectoryFormatVersion) {
    return failure(Error::kNewerVersion, path + ": the directory has format " +
                                             std::to_string(version) +
                                             " of a newer topod; this one knows formats up to " +
                                             std::to_string(kDirectoryFormatVersion));
  }
  uint64_t ensemble = 0;
  uint32_t server = 0;
  DirectoryIdentity identity;
  const auto ensemble_text = take_line(rest, "ensemble_id");
  const auto server_text = take_line(rest, "server_id");
  const auto instance_text = take_line(rest, "instance");
  if (!ensemble_text || !parse_integer(*ensemble_text, ensemble, 16)) return broken("no ensemble");
  if (!server_text || !parse_integer(*server_text, server)) return broken("no server");
  if (!instance_text || !parse_instance(*instance_text, identity.instance)) {
    return broken("no instance");
  }
  identity.replaces_lost = take_line(rest, "replaces_lost").has_value();
  if (const auto attempt = take_line(rest, "takeover_attempt")) {
    uint32_t epoch = 0;
    if (!parse_integer(*attempt, identity.takeover.attempt, 16) ||
        !parse_integer(take_line(rest, "takeover_epoch").value_or(""), epoch)) {
      return broken("its takeover lines are invalid");
    }
    identity.takeover.epoch = Epoch(epoch);
  }
  identity.ensemble = EnsembleId(ensemble);
  identity.server = ServerId(server);
  return identity;
}

Result<std::optional<DirectoryIdentity>> read_identity(FileSystem& files,
                                                       const std::string& folder) {
  const std::string path = folder + "/" + std::string(kIdentityName);
  const auto exists = TRY(files.exists(path));
  if (!exists) return std::optional<DirectoryIdentity>();
  const Result<std::string> text = read_small_file(files, path);
  if (!text && text.error().code == EIO) return damaged(text.error().what);
  if (!text) return tl::unexpected(text.error());
  return decode_identity(*text, path);
}

Result<> write_identity(FileSystem& files, const std::string& folder,
                        const DirectoryIdentity& identity) {
  return replace_small_file(files, folder, kIdentityName, encode(identity));
}

}  // namespace topod::storage
