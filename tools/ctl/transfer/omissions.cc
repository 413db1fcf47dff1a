#include "tools/ctl/transfer/omissions.h"

#include "tools/ctl/base/text.h"

namespace topod::ctl {

std::string Omissions::text() const {
  std::string text = "not carried over: ";
  if (is_from_etcd) {
    if (ephemerals > 0) text += count_text(ephemerals, "key") + " with a lease, ";
    return text + "versions and revisions";
  }
  if (versions > 0) text += "the data versions of " + count_text(versions, "znode") + ", ";
  if (ephemerals > 0) text += count_text(ephemerals, "ephemeral") + ", ";
  text += "ACL versions, zxids, timestamps and quotas";
  if (loses_types) text += ". Any containers and TTL nodes were created as persistent znodes";
  if (loses_null) text += ". Any null data is now empty";
  return text;
}

Json Omissions::json() const {
  Json names = Json::array({"versions", "zxids", "timestamps", "quotas"});
  if (ephemerals > 0) names.push_back("ephemerals");
  if (loses_types) names.insert(names.end(), {"containers", "ttls"});
  if (loses_null) names.push_back("nullData");
  return names;
}

}  // namespace topod::ctl
