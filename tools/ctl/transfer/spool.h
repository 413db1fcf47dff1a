// Holds output until it is known to be complete: in memory at first, then in a temporary file that
// has no name and therefore disappears however the program ends.
#pragma once

#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

class Spool {
 public:
  // The file is created in `directory`, or in TMPDIR if that is empty or cannot be written to.
  explicit Spool(std::string directory) : directory_(std::move(directory)) {}

  [[nodiscard]] Result<void> append(std::string_view bytes);
  // Passes everything to `take` in pieces. The bytes of one `append` stay in one piece.
  [[nodiscard]] Result<void> replay(const std::function<Result<void>(std::string_view)>& take);

 private:
  struct Close {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };

  void create_file();
  [[nodiscard]] Failure file_failure() const;

  std::string directory_;
  std::unique_ptr<std::FILE, Close> file_;
  std::vector<size_t> piece_sizes_;  // of the pieces in the file
  std::string last_piece_;
};

}  // namespace topod::ctl
