// What commands print. A command makes one value (a table, a JSON document, lines) and prints it
// once; only watch prints as it goes. Not thread-safe.
//
// Three formats: `table` is for people, `json` is one document for programs (watch: one a line),
// `text` is one item a line with tabs between fields and without headings, for cut and grep.
//
// Clients choose much of what is printed, so only `print_raw` lets unprintable characters (see
// proto/base/escape.h) reach a terminal. Tables and sentences are always escaped. Output that
// scripts read is escaped only on a terminal.
#pragma once

#include <cstdio>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/json.h"

namespace topod::ctl {

enum class Format { kTable, kJson, kText };

enum class Colour { kNone, kGood, kBad, kWarning, kDim, kTitle };

struct Cell {
  // NOLINTNEXTLINE(google-explicit-constructor): tables read better so
  Cell(std::string content, Colour with = Colour::kNone) : text(std::move(content)), colour(with) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  Cell(const char* content) : text(content) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  Cell(std::string_view content) : text(content) {}
  std::string text;
  Colour colour = Colour::kNone;
};

// Rows of equal length under headings. Cells may hold anything; they are escaped when shown.
class Table {
 public:
  explicit Table(std::vector<std::string> headings) : headings_(std::move(headings)) {}
  // Numbers in this column stand at its right side.
  Table& right(size_t column) {
    right_.push_back(column);
    return *this;
  }
  void add(std::vector<Cell> row);
  // Removes these columns, in this order, until the lines are at most `width` wide.
  void fit(size_t width, std::span<const std::string_view> dispensable);
  [[nodiscard]] bool empty() const { return rows_.empty(); }
  [[nodiscard]] size_t size() const { return rows_.size(); }
  [[nodiscard]] std::string as_table(bool colour) const;
  [[nodiscard]] std::string as_text() const;

 private:
  [[nodiscard]] std::vector<size_t> column_widths() const;

  std::vector<std::string> headings_;
  std::vector<size_t> right_;
  std::vector<std::vector<Cell>> rows_;
};

class Output {
 public:
  Output(Format format, bool colour, std::FILE* out = stdout);

  [[nodiscard]] Format format() const { return format_; }
  [[nodiscard]] bool is_json() const { return format_ == Format::kJson; }
  // Returns whether a person reads the output. Only then may it differ from that of a release.
  [[nodiscard]] bool is_for_person() const { return format_ == Format::kTable && is_terminal_; }

  // A table, or the JSON that says the same.
  void print(const Table& table, const Json& json);
  // For people a sentence, for programs the JSON; nothing as text.
  void print_done(std::string_view sentence, const Json& json);
  // For people alone, on standard error: why a list is empty, say, or what it leaves out.
  void note(std::string_view sentence);
  void print_json(const Json& json);
  void print_json_line(const Json& json);
  // JSON that is serialized already. It has the same value on a terminal.
  void print_json_text(std::string_view json);
  // One line for people.
  void print_line(std::string_view line);
  void print_coloured_line(const std::vector<Cell>& parts);
  // Lines that scripts read too: they are exact in a pipe or a file.
  void print_data(std::string_view bytes);
  // Exact even on a terminal, for an option that asks for that.
  void print_raw(std::string_view bytes);
  void flush() { std::fflush(out_); }
  // Standard output could not be written: a full disk, say.
  [[nodiscard]] bool failed() const { return std::ferror(out_) != 0; }

 private:
  Format format_;
  bool colour_;
  std::FILE* out_;
  bool is_terminal_;
};

// JSON as it is printed: two spaces a level; bytes that are no UTF-8 are replaced.
[[nodiscard]] std::string json_text(const Json& json);

}  // namespace topod::ctl
