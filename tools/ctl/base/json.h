// The JSON type of all commands. Objects keep their keys in the order of insertion.
#pragma once

#include <nlohmann/json.hpp>

namespace topod::ctl {

using Json = nlohmann::ordered_json;

}  // namespace topod::ctl
