// All fuzz targets are in one program. The environment variable FUZZ_TARGET selects one.
#pragma once

#include <cstddef>
#include <cstdint>

namespace topod::fuzz {

// A global of this type registers a target.
struct Target {
  using Function = void (*)(const uint8_t* data, size_t size);
  Target(const char* name, Function function);
};

}  // namespace topod::fuzz
