// An exhaustive model of how an ensemble changes its members; README.md says what it does.
#include <string_view>

#include "tests/model/founding.h"
#include "tests/model/options.h"
#include "tests/model/search.h"

int main(int argc, char** argv) {
  using namespace topod::model;
  for (int i = 1; i < argc; ++i) {
    if (set_option(argv[i])) continue;
    print_options();
    return 2;
  }
  if (search_foundings() != nullptr) return 1;
  return (options.walks != 0 ? walk() : search()) != nullptr ? 1 : 0;
}
