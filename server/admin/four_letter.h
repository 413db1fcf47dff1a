// ZooKeeper's four-letter words: the first four bytes of a connection ask a question, the server
// answers with text and closes. A short answer must be written at once: kazoo reads it with one
// recv.
//
// Pure formatting: the values come from an AdminSource, and changes that a word asks for are
// returned to the caller. Used by the loop's thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proto/status.pb.h"
#include "server/admin/long_text.h"
#include "server/admin/reader.h"
#include "server/admin/view.h"

namespace topod::admin {

// In the order of config::kFourLetterWords.
enum class Word {
  kConf,
  kCons,
  kCrst,
  kDirs,
  kDump,
  kEnvi,
  kGtmk,
  kHash,
  kIsro,
  kLcks,
  kLeas,
  kMntr,
  kPast,
  kRuok,
  kSrst,
  kSrvr,
  kStat,
  kStmk,
  kWchc,
  kWche,
  kWchp,
  kWchs,
};
inline constexpr size_t kWordCount = static_cast<size_t>(Word::kWchs) + 1;
inline constexpr size_t kWordBytes = 4;

// The word with exactly this name, if there is one.
[[nodiscard]] std::optional<Word> parse_word(std::string_view four_bytes);
[[nodiscard]] std::string_view name_of(Word word);

// Length of the argument that follows the word: 8 for stmk, 0 for the others. Only read if the word
// is allowed.
[[nodiscard]] size_t argument_bytes(Word word);

// Decides which commands are answered, and for whom. Other threads may ask while `set` runs.
class Whitelist {
 public:
  // `names` are those of 4lw.commands.whitelist. "*" stands for all commands, and unknown names are
  // ignored.
  explicit Whitelist(std::span<const std::string> names) { set(names); }
  Whitelist(const Whitelist& other)
      : allowed_(other.allowed_.load()), named_(other.named_.load()) {}
  void set(std::span<const std::string> names);

  [[nodiscard]] bool allows(Word word) const { return (allowed_ & bit_of(word)) != 0; }
  [[nodiscard]] status::Access access(Word word, const Reader& reader) const;
  // Returns why the reader gets no answer, without a line end, or an empty text if it gets one.
  [[nodiscard]] std::string refusal(Word word, const Reader& reader) const;
  // The same for a command that needs no entry in the list, such as /commands/stat_reset.
  [[nodiscard]] std::string refusal_of_reader(Word word, const Reader& reader) const;

 private:
  [[nodiscard]] status::Access access_of_reader(Word word, const Reader& reader) const;
  [[nodiscard]] static uint32_t bit_of(Word word) { return 1U << static_cast<uint32_t>(word); }
  [[nodiscard]] static uint32_t bits_of(std::span<const std::string> names);
  static_assert(kWordCount <= 32);

  std::atomic<uint32_t> allowed_ = 0;
  std::atomic<uint32_t> named_ = 0;  // The operator has opened these to readers without a login.
};

// Quotas are named after znodes, so a reader without a login gets none.
[[nodiscard]] std::vector<NamespaceQuota> quotas_for(const Reader& reader,
                                                     const AdminSource& source);

// What the caller has to do besides sending the answer.
enum class Request {
  kNothing,
  kResetConnectionStats,  // crst: of every connection
  kResetServerStats,      // srst
  kSetTraceMask,          // stmk: to Answer::trace_mask
};

struct Answer {
  std::string text;
  Request request = Request::kNothing;
  int64_t trace_mask = 0;
  MoreText rest = {};  // of a long listing; it reads the source again
};

// `argument` is what has come with the word: at least argument_bytes(word) bytes, or the answer is
// empty. That of `past` is the rest of its line, and is not waited for: many send a word alone.
// The same holds for the byte after `srvr` that asks for the typed status.
[[nodiscard]] Answer answer(Word word, std::string_view argument, const Whitelist& whitelist,
                            const AdminSource& source, const Reader& reader = {});

}  // namespace topod::admin
