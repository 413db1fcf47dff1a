#include "server/state/published_members.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "proto/jute.h"
#include "proto/records.h"

namespace topod::state {

namespace {
constexpr std::string_view kStoredLinesStart = "version=0,";
}  // namespace

bool is_legacy_client(const ConnectRequest& request) {
  return request.has_read_only && request.password &&
         (request.password->empty() || request.password->starts_with(kLegacyPasswordStart));
}

std::string published_text(const Configuration& stored, const std::map<ServerId, HostPort>& clients,
                           bool is_for_legacy) {
  const bool has_all = std::ranges::all_of(
      stored.members, [&](const ConfiguredMember& member) { return clients.contains(member.id); });
  std::vector<ConfiguredMember> shown = stored.members;
  for (ConfiguredMember& member : shown) {
    member.client = has_all ? std::optional(clients.at(member.id)) : std::nullopt;
    member.addresses.resize(1);
    member.secure_client.reset();
    member.cell.clear();
    if (!member.group) member.weight = 1;
  }
  std::string text = lines_of(shown);
  if (is_for_legacy && shown != stored.members) {
    std::string lines = lines_of(stored.members);
    std::replace(lines.begin(), lines.end() - 1, '\n', ',');
    text.append(kStoredLinesStart).append(lines);
  }
  return text + version_line(stored.version);
}

std::string with_published_text(std::string_view body, std::string_view text) {
  JuteReader in(body);
  static_cast<void>(in.read_buffer());
  Stat stat;
  stat.read(in);
  if (!in.ok()) return std::string(body);
  stat.data_length = static_cast<int32_t>(text.size());
  std::string replaced;
  JuteWriter out(replaced);
  out.write_buffer(text);
  stat.write(out);
  return replaced;
}

std::string marked_if_published(std::string_view body) {
  JuteReader in(body);
  ReconfigRequest request;
  request.read(in);
  std::string members(request.members.value_or(""));
  if (!in.ok() || members.find("version=") == std::string::npos ||
      members.find(kStoredLinesStart) != std::string::npos) {
    return std::string(body);
  }
  request.members = members.append("\n").append(kStoredLinesStart);
  std::string marked;
  JuteWriter out(marked);
  request.write(out);
  return marked;
}

std::string without_stored_lines(std::string_view text) {
  const size_t start = text.find(kStoredLinesStart);
  if (start == std::string_view::npos) return std::string(text);
  const size_t end = std::min(text.find('\n', start), text.find("version=", start + 1));
  // A single line that merely begins with its version has the members that the client wants.
  if (start == 0 && end == std::string_view::npos) return std::string(text);
  return std::string(text.substr(0, start)).append(text.substr(std::min(end, text.size())));
}

}  // namespace topod::state
