// What each problem or warning of doctor means for the users of the ensemble. The lookup is pure.
#pragma once

#include <string_view>

namespace topod::ctl::doctor {

// The result is empty for an id that is only ever a note.
[[nodiscard]] std::string_view impact_of_id(std::string_view id);

}  // namespace topod::ctl::doctor
