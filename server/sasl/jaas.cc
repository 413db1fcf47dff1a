#include "server/sasl/jaas.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/base/text.h"

namespace topod::sasl {

namespace {

constexpr std::array<std::string_view, 4> kFlags = {"required", "requisite", "sufficient",
                                                    "optional"};

// One of `{ } ; =`, a word or a quoted text.
struct Token {
  enum class Kind { kEnd, kMark, kWord, kWrong };
  Kind kind = Kind::kEnd;
  std::string text;
  int line = 0;
  [[nodiscard]] bool is(char mark) const { return kind == Kind::kMark && text.front() == mark; }
};

class Tokens {
 public:
  explicit Tokens(std::string_view text) : text_(text) {}

  Token next() {
    if (!skip()) return wrong("unterminated comment");
    if (text_.empty()) return {Token::Kind::kEnd, "", line_};
    const char first = text_.front();
    if (is_mark(first)) return {Token::Kind::kMark, std::string(1, take()), line_};
    if (first == '"' || first == '\'') return quoted(take());
    Token word{Token::Kind::kWord, "", line_};
    while (!text_.empty() && !is_mark(text_.front()) && !is_space(text_.front()))
      word.text += take();
    return word;
  }

 private:
  static bool is_mark(char c) { return c == '{' || c == '}' || c == ';' || c == '='; }
  static bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
  [[nodiscard]] Token wrong(const char* what) const { return {Token::Kind::kWrong, what, line_}; }

  char take() {
    const char c = text_.front();
    text_.remove_prefix(1);
    line_ += c == '\n' ? 1 : 0;
    return c;
  }
  // Spaces and comments. False: the text ends within a comment.
  bool skip() {
    while (!text_.empty()) {
      if (is_space(text_.front())) {
        take();
      } else if (text_.starts_with("//")) {
        while (!text_.empty() && text_.front() != '\n') take();
      } else if (text_.starts_with("/*")) {
        while (!text_.empty() && !text_.starts_with("*/")) take();
        if (text_.empty()) return false;
        text_.remove_prefix(2);
      } else {
        return true;
      }
    }
    return true;
  }
  Token quoted(char quote) {
    Token word{Token::Kind::kWord, "", line_};
    while (!text_.empty() && text_.front() != quote && text_.front() != '\n') {
      const char c = take();
      if (c == '\\' && !text_.empty()) {
        word.text += take();
      } else {
        word.text += c;
      }
    }
    if (text_.empty() || text_.front() != quote) return wrong("unterminated quoted string");
    take();
    return word;
  }

  std::string_view text_;
  int line_ = 1;
};

class Parser {
 public:
  explicit Parser(std::string_view text) : tokens_(text) { advance(); }

  tl::expected<JaasSections, std::string> run() {
    while (now_.kind != Token::Kind::kEnd) {
      const std::string section = word();
      expect('{');
      std::vector<JaasModule> modules;
      while (why_.empty() && !now_.is('}')) modules.push_back(module());
      expect('}');
      expect(';');
      if (!why_.empty()) return tl::unexpected(why_);
      if (!sections_.emplace(section, std::move(modules)).second) {
        return tl::unexpected("section " + section + " appears twice");
      }
    }
    return std::move(sections_);
  }

 private:
  void advance() {
    now_ = tokens_.next();
    if (now_.kind == Token::Kind::kWrong) fail(now_.text);
  }
  void fail(const std::string& what) {
    if (why_.empty()) why_ = "line " + std::to_string(now_.line) + ": " + what;
  }
  std::string word() {
    if (now_.kind != Token::Kind::kWord) {
      fail("a name is missing");
      return {};
    }
    std::string text = std::move(now_.text);
    advance();
    return text;
  }
  void expect(char mark) {
    if (!now_.is(mark)) return fail(std::string("'") + mark + "' is missing");
    advance();
  }
  // Class, flag and options, up to the semicolon.
  JaasModule module() {
    JaasModule module{.name = word(), .options = {}};
    const std::string flag = lower_case(word());
    if (std::find(kFlags.begin(), kFlags.end(), flag) == kFlags.end()) {
      fail("'required' is missing after the module name");
    }
    while (why_.empty() && !now_.is(';')) {
      std::string name = word();
      expect('=');
      std::string value = word();
      if (value.find("${") != std::string::npos) fail("${...} is not expanded; write its value");
      module.options.insert_or_assign(std::move(name), std::move(value));
    }
    expect(';');
    return module;
  }

  Tokens tokens_;
  Token now_;
  std::string why_;
  JaasSections sections_;
};

}  // namespace

tl::expected<JaasSections, std::string> parse_jaas(std::string_view text) {
  return Parser(text).run();
}

}  // namespace topod::sasl
