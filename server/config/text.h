// What reading a configuration takes of proto/base/text.h.
#pragma once

#include "proto/base/text.h"

namespace topod::config {

using topod::lower_case;
using topod::split;
using topod::trimmed;

}  // namespace topod::config
