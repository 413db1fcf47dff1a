// The ensembles that hold a Vitess topology, for commands that work on several of them in turn. An
// ensemble has its name in the deployment. Outside a deployment, only the global servers and those
// of --cell are known. The class is not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/vitess/record_kinds.h"

namespace topod::ctl {

inline constexpr const char* kGlobalEnsemble = "global";

class Ensembles {
 public:
  // The target must outlive this object.
  explicit Ensembles(const Target& target);

  [[nodiscard]] const Target& target() { return target_; }
  [[nodiscard]] const VitessRoots& roots() const { return roots_; }
  // The name of the ensemble that the target selects.
  [[nodiscard]] const std::string& selected() const { return selected_; }
  [[nodiscard]] bool contains(const std::string& name) const { return cells_.contains(name); }

  // A failure is remembered, so an ensemble that is down costs one timeout.
  [[nodiscard]] Result<Znodes*> znodes(const std::string& name);
  // The result selects this ensemble, and has its own sessions.
  [[nodiscard]] Target target_of(const std::string& name);
  // How far the clock of this ensemble's leader is ahead of the global leader's, or 0 if unknown.
  [[nodiscard]] int64_t clock_offset_ms(const std::string& name);

 private:
  const Target& target_;
  VitessRoots roots_;
  std::string selected_ = kGlobalEnsemble;
  std::map<std::string, std::string> cells_;  // one cell of each ensemble
  std::map<std::string, Result<Znodes*>> sessions_;
  std::map<std::string, std::optional<double>> clocks_ahead_ms_;
};

}  // namespace topod::ctl
