// The status of a server over HTTP:
//
//   /healthz, /livez   200 while the event loop answers, or the server is starting
//   /readyz            200 while it serves clients with a quorum behind it, else 503 and why
//   /commands          the commands; /commands/NAME in the JSON of ZooKeeper's AdminServer
//   /record            the files of the recorder, if the word `past` is answered
//
// Two commands reset counters; nothing else changes anything. Every answer that needs the server's
// state is asked of the loop, through `HttpStatus::Loop`, and is 503 when the loop does not answer
// in time. Any thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/admin/four_letter.h"
#include "server/admin/view.h"
#include "server/http/answer.h"

namespace topod::admin {

// Why the loop has not answered.
enum class LoopSilence { kStarting, kStopping, kNoAnswer };

class HttpStatus {
 public:
  // Calls the question on the loop, with what it may look at.
  using Question = std::function<http::Answer(const AdminSource&)>;
  using Loop = std::function<tl::expected<http::Answer, LoopSilence>(Question)>;

  // Commands with a four-letter word are answered if the word is.
  HttpStatus(const Whitelist& words, Loop loop, std::vector<std::string> record_files = {})
      : words_(words), loop_(std::move(loop)), record_files_(std::move(record_files)) {}

  [[nodiscard]] http::Answer answer(std::string_view path, std::string_view query = {},
                                    const Reader& reader = {}) const;
  void set_words(std::span<const std::string> names) { words_.set(names); }

 private:
  [[nodiscard]] http::Answer healthz() const;
  [[nodiscard]] http::Answer readyz(bool drains) const;
  [[nodiscard]] http::Answer command(std::string_view name, const Reader& reader) const;
  [[nodiscard]] http::Answer record(const Reader& reader) const;
  [[nodiscard]] std::function<std::optional<std::string>()> pieces_of(MoreText rest) const;

  Whitelist words_;
  Loop loop_;
  std::vector<std::string> record_files_;  // the oldest first
};

}  // namespace topod::admin
