// Names what a copy over the client protocol cannot carry over, for the summaries of import, copy
// and mirror. The struct is pure.
#pragma once

#include <cstddef>
#include <string>

#include "tools/ctl/base/json.h"

namespace topod::ctl {

struct Omissions {
  size_t versions = 0;  // znodes whose data version differs from the source's
  size_t ephemerals = 0;
  // Containers and TTL nodes become persistent. No Stat shows which znodes those are.
  bool loses_types = true;
  // Keeper stores null data as empty data.
  bool loses_null = false;
  bool is_from_etcd = false;  // the text uses etcd's terms

  [[nodiscard]] std::string text() const;
  // Returns a list of stable names.
  [[nodiscard]] Json json() const;
};

}  // namespace topod::ctl
