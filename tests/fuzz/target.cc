#include "tests/fuzz/target.h"

#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>

namespace topod::fuzz {
namespace {

std::map<std::string, Target::Function>& targets() {
  static std::map<std::string, Target::Function> by_name;
  return by_name;
}

Target::Function selected_target() {
  const char* name = std::getenv("FUZZ_TARGET");
  if (name != nullptr && targets().contains(name)) return targets().at(name);
  std::fprintf(stderr, "Set FUZZ_TARGET to one of:\n");
  for (const auto& target : targets()) std::fprintf(stderr, "  %s\n", target.first.c_str());
  std::_Exit(2);
}

}  // namespace

Target::Target(const char* name, Function function) { targets().emplace(name, function); }

}  // namespace topod::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const auto target = topod::fuzz::selected_target();
  target(data, size);
  return 0;
}
