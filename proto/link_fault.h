// Why two members have no link. `status.Peer.Fault` explains the values, and has the same numbers.
#pragma once

#include <cstdint>

namespace topod {

enum class LinkFault : uint8_t {
  kUnknown,
  kUnresolved,
  kRefused,
  kOtherEnsemble,
  kForeignData,
  kOtherInitialData,
  kTls,
};

}  // namespace topod
