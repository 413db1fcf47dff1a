#include "server/config/lost_id.h"

#include "proto/base/text.h"
#include "server/config/config_values.h"

namespace topod::config {

std::optional<std::string> id_of_data(const tl::expected<std::string, std::string>& my_id,
                                      const std::string& data_dir, const ReadFile& read_file) {
  if (my_id && parse_whole_number(trimmed(*my_id))) return std::nullopt;
  constexpr std::string_view kBefore = "\nserver_id ";  // as in storage/identity.h
  for (const char* name : {"/identity", "/wal/identity"}) {
    const auto identity = read_file(data_dir + name);
    const size_t at = identity ? identity->find(kBefore) : std::string::npos;
    if (at == std::string::npos) continue;
    const size_t begin = at + kBefore.size();
    std::string id = identity->substr(begin, identity->find('\n', begin) - begin);
    if (parse_whole_number(id)) return id;
  }
  return std::nullopt;
}

}  // namespace topod::config
