// Produces a JSON document piece by piece, in exactly the layout of `json_text`, for documents
// that are too large to build in memory. A level is one step of indentation; the document is at 0.
#pragma once

#include <string>
#include <utility>

#include "tools/ctl/base/json.h"
#include "tools/ctl/base/output.h"

namespace topod::ctl {

[[nodiscard]] inline std::string json_line_break(size_t level) {
  return "\n" + std::string(2 * level, ' ');
}

[[nodiscard]] inline std::string indented_json(const Json& json, size_t level) {
  const std::string line_break = json_line_break(level);
  std::string text;
  for (const char c : json_text(json)) c == '\n' ? text += line_break : text += c;
  return text;
}

// The text of `object` with one more member, up to the place where that member's value begins.
[[nodiscard]] inline std::string open_json_object(Json object, const char* key, size_t level) {
  object[key] = 0;
  std::string text = indented_json(object, level);
  text.resize(text.rfind('0'));
  return text;
}

[[nodiscard]] inline std::string close_json_object(size_t level) {
  return json_line_break(level) + "}";
}

class JsonArrayStream {
 public:
  explicit JsonArrayStream(size_t level) : level_(level) {}

  // The text before the next element.
  [[nodiscard]] std::string separator() {
    return (std::exchange(is_empty_, false) ? "[" : ",") + json_line_break(level_ + 1);
  }
  [[nodiscard]] std::string element(const Json& json) {
    return separator() + indented_json(json, level_ + 1);
  }
  [[nodiscard]] std::string end() const { return is_empty_ ? "[]" : json_line_break(level_) + "]"; }

 private:
  size_t level_;
  bool is_empty_ = true;
};

}  // namespace topod::ctl
