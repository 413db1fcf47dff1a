// The table of everything that doctor can say, in the terminal and in the web UI.
#pragma once

#include <array>
#include <concepts>
#include <span>
#include <string_view>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/doctor/cause.h"

namespace topod::ctl::doctor {

inline constexpr auto kCauseCount = static_cast<size_t>(Cause::kCount);

class CauseSet {
 public:
  constexpr CauseSet() = default;
  template <std::same_as<Cause>... Causes>
  constexpr explicit CauseSet(Causes... causes) {
    ((members_[static_cast<size_t>(causes)] = true), ...);
  }
  [[nodiscard]] constexpr bool contains(Cause cause) const {
    return members_[static_cast<size_t>(cause)];
  }

 private:
  std::array<bool, kCauseCount> members_{};
};

// Scripts know a finding by its id, which never changes. One cause owns each id, and other causes
// may share the id and its impact.
struct CauseId {
  std::string_view name;
  std::string_view impact;      // The impact is empty if no cause with this id is above a note.
  Cause owner = Cause::kCount;  // Only a cause that shares an id names its owner.
};
constexpr CauseId own_id(std::string_view name, std::string_view impact = {}) {
  return {name, impact};
}
constexpr CauseId same_id(Cause owner) { return {{}, {}, owner}; }

// Advice that deletes or replaces data begins with a backup.
struct Advice {
  // NOLINTNEXTLINE(google-explicit-constructor): most advice is one text.
  constexpr Advice(const char* anywhere) : Advice(anywhere, anywhere) {}
  constexpr Advice(const char* systemd, const char* kubernetes)
      : on_machine(systemd), in_pod(kubernetes) {}

  std::string_view on_machine;
  std::string_view in_pod;
};

// In the sentence and the advice, {NAME} stands for one of the finding's numbers, and {$NAME} for
// the same as a shell word. A name that ends in Ms is a duration, and one in Bytes is a size.
struct CauseRow {
  Cause cause;
  CauseId id;
  Finding::Severity severity;
  std::string_view sentence;
  Advice advice = "";
  CauseSet explains = {};  // The owner of an id stands for all causes with that id.
};

inline constexpr Advice kNewCertificate =
    "replace the certificate files; the server reloads them within ten seconds, without a restart";
inline constexpr Advice kNextList =
    "install the CA's next revocation list; the server reloads it within ten seconds, without a "
    "restart";

// The table has two parts, and the second one begins with this cause.
inline constexpr Cause kFirstRiskCause = Cause::kRequestsSlow;
[[nodiscard]] std::span<const CauseRow> fault_causes();
[[nodiscard]] std::span<const CauseRow> risk_causes();

// Returns whether the rows are exactly those of the causes from `first` up to `end`, in order.
constexpr bool has_each_cause(std::span<const CauseRow> rows, Cause first, Cause end) {
  auto next = static_cast<size_t>(first);
  for (const CauseRow& row : rows) {
    if (static_cast<size_t>(row.cause) != next++) return false;
  }
  return next == static_cast<size_t>(end);
}

}  // namespace topod::ctl::doctor
