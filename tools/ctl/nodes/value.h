// A znode's data as it is shown: decoded if Vitess keeps a record at that path, else as text if it
// is some, else as bytes. And access control lists and stats as text and JSON. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tools/client/core/request.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// How a value stands in JSON: {"encoding": E, "value": V}, for records with "type" as well.
//   "null"    no data at all
//   "text"    the data are UTF-8: V is a string
//   "base64"  anything else: V is a string
//   "record"  a message of Vitess's: V is an object; only where `decode` is wished
// `decode` false keeps the very bytes, for exports.
void add_value(Json& object, std::string_view path, const client::Data& data, bool decode);
// The data that `add_value` has written.
[[nodiscard]] Result<client::Data> value_in(const Json& object);

// For people: ends with a line end unless it is empty.
[[nodiscard]] std::string value_text(std::string_view path, const client::Data& data);
// The same in one line of at most so many characters.
[[nodiscard]] std::string value_line(std::string_view path, const client::Data& data,
                                     size_t width_max);
// "Tablet", "JSON", "text", "binary", "empty", "null".
[[nodiscard]] std::string value_kind(std::string_view path, const client::Data& data);

// "cdrwa" and "world:anyone:cdrwa", as ZooKeeper's own shell has them.
[[nodiscard]] std::string permissions_text(int32_t perms);
[[nodiscard]] std::string acl_text(const client::Acl& acl);
// `may_give_nothing`: servers take entries without permissions, which only a slip of the hand
// makes.
[[nodiscard]] Result<client::Acl> parse_acl(std::string_view text, bool may_give_nothing = false);
// As a person types them. A password in the place of its hash is refused: nobody would have it. The
// subject of a certificate may be spelled in any way; if it can be read from both ends, both
// readings are there.
[[nodiscard]] Result<client::Acls> parse_typed_acls(const std::vector<std::string>& texts);
// The same of a list that is to be written as it stands, for it may be a copy; empty: there is
// none.
[[nodiscard]] std::string hash_trouble(const client::Acls& acls);
[[nodiscard]] Json acls_json(const client::Acls& acls);
[[nodiscard]] Result<client::Acls> acls_in(const Json& list);

// To who may read a znode but not administer it, servers show the ids of the scheme digest with "x"
// instead of the hash. Nobody has that hash: written back, it would lock the owner out.
[[nodiscard]] client::Acls masked(client::Acls acls);
// That an ACL was shown so, and whose credentials would show all of it; empty: it was not.
[[nodiscard]] std::string mask_text(const client::Acls& acls);

[[nodiscard]] Json stat_json(const Stat& stat);
// Names a cell's ensemble beside zxids that scripts read as numbers. An empty name adds nothing.
inline void add_ensemble(Json& json, const std::string& ensemble) {
  if (!ensemble.empty()) json["ensemble"] = ensemble;
}
// Reads the counts of children, and the fields that identify a version. An invalid field is 0.
[[nodiscard]] Stat stat_in(const Json& object);

}  // namespace topod::ctl
