#include "tools/ctl/base/written_text.h"

#include <utility>

#include "server/config/text_file.h"

namespace topod::ctl {

Result<std::string> written_text(std::string bytes, const std::string& name) {
  auto text = config::decoded_text(std::move(bytes));
  if (!text) return failure(ExitCode::kUsage, name + ": " + text.error());
  return std::move(*text);
}

Result<Json> written_json(std::string bytes, const std::string& name) {
  const auto text = TRY(written_text(std::move(bytes), name));
  // The library tells the place by an exception; none leaves this function.
  try {
    return Json::parse(text);
  } catch (const Json::parse_error& error) {
    const std::string what = error.what();  // "[its number] parse error at line 1, column 2: ..."
    return failure(ExitCode::kUsage,
                   name + " is not valid JSON: " + what.substr(what.find("] ") + 2));
  }
}

}  // namespace topod::ctl
