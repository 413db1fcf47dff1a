#include "tools/ctl/nodes/inheritance.h"

#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

struct Above {
  Acls acls;
  std::string why;  // it is not known whole; empty: it is
};

Result<Above> find_above(Znodes& znodes, const std::string& path) {
  std::string above = path;
  while (above != "/") {
    above = parent_of(above);
    auto found = znodes.client().acls(above);
    if (!found && found.error().is(ErrorCode::kNoNode)) continue;
    if (!found && !found.error().is(ErrorCode::kNoAuth)) {
      return tl::unexpected(found.error());
    }
    if (!found) return Above{{}, above + ": its ACL cannot be read"};
    const std::string mask = mask_text(found->acls);
    return Above{std::move(found->acls), mask.empty() ? "" : above + ": " + mask};
  }
  return Above{client::open_acls(), ""};
}

}  // namespace

Result<Acls> inherited_acls(Console& console, Znodes& znodes, const std::string& path) {
  auto above = TRY(find_above(znodes, path));
  if (above.why.empty()) return std::move(above.acls);
  console.warn(above.why + "; so " + path + " does not inherit it, and is open to " +
               (znodes.has_identity() ? "these credentials alone" : "everybody"));
  return znodes.own_acls();
}

Result<Acls> queue_acls(Console& console, Znodes& znodes, const std::string& queue) {
  auto above = TRY(find_above(znodes, join_path(queue, "place")));
  if (above.why.empty()) return std::move(above.acls);
  console.warn(above.why + "; so this client's znode in " + queue + " is open to everybody");
  return Acls();
}

Result<client::Created> create_with_parents(Console& console, Znodes& znodes,
                                            const std::string& path, const client::Data& data,
                                            CreateOptions options, AclFrom from) {
  Acls above;
  if (from != AclFrom::kOptions) {
    above = TRY(inherited_acls(console, znodes, path));
    options.acls = from == AclFrom::kAboveForFile ? client::file_acls(above) : above;
  }
  const client::Request request = client::create_request(path, bytes_of(data), options);
  auto reply = znodes.call(request);
  if (!reply && reply.error().code == ExitCode::kNotFound) {
    const std::string parent = path.substr(0, path.rfind('/'));
    if (above.empty()) above = TRY(inherited_acls(console, znodes, parent));
    TRY(znodes.client().make_path(parent, above));
    reply = znodes.call(request);
  }
  if (!reply) return tl::unexpected(reply.error());
  return client::created(*reply);
}

}  // namespace topod::ctl
