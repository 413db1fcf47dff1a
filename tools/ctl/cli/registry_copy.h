// What the ensembles of a deployment remember for each other, so that a restored one learns what
// its backup lacks. `topoctl cells sync` keeps this text in every ensemble. The functions are pure.
//
//   copy GLOBAL_ID RESTORE ZXID
//   cell zone1 zone1 5f0c1a9e33d84b27 a1:2181,a2:2181,a3:2181
//   record zone1 HEX_OF_CELLINFO
//   epoch 5f0c1a9e33d84b27 368
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "tools/ctl/cli/deployment.h"

namespace topod::ctl {

inline constexpr std::string_view kRegistryCopyPath = "/zookeeper/config/registry-copy";

struct RegistryCopy {
  std::string global_id;
  int64_t restore = 0;  // The zxid of the global ensemble's latest restore, or 0.
  int64_t zxid = 0;     // The zxid of the registry's latest change or restore.
  Registry cells;
  std::map<std::string, std::string> records;  // The CellInfo of each cell that has one.
  std::map<std::string, uint32_t> epochs;      // The highest epoch of each ensemble, by its id.

  // Skips lines that it does not understand.
  [[nodiscard]] static RegistryCopy parse(std::string_view text);
  [[nodiscard]] std::string text() const;
  // Takes the higher epochs of `other`, and its cells if they are newer and of the same deployment.
  void merge(const RegistryCopy& other);
};

}  // namespace topod::ctl
