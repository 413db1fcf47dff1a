// The page and what it asks, on 127.0.0.1, for who has the secret: its files, the messages of the
// board as they come, and single questions. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "server/http/server.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/ui/board.h"
#include "tools/ctl/ui/gate.h"

namespace topod::ctl::ui {

// Asks whatever the path says below /api/. Nothing: there is no such question.
using Questions = std::function<std::optional<http::Answer>(const http::Request&)>;

struct SiteOptions {
  uint16_t port = 0;   // 0: any that is free
  std::string assets;  // a directory to take the files from; empty: those that are built in
  bool takes_posts = false;
};

class Site {
 public:
  [[nodiscard]] static Result<std::unique_ptr<Site>> open(const SiteOptions& options, Board& board,
                                                          Questions questions);
  // Closes the board: who follows it has to go.
  ~Site();
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;

  [[nodiscard]] std::string address() const { return gate_->address(); }
  // Somebody has come in.
  [[nodiscard]] bool has_visitor() const { return has_visitor_; }

 private:
  Site(SiteOptions options, Board& board, Questions questions);
  [[nodiscard]] http::Answer answer(const http::Request& request);
  [[nodiscard]] std::optional<http::Answer> file(const std::string& path) const;
  [[nodiscard]] http::Answer events();

  const SiteOptions options_;
  Board& board_;
  const Questions questions_;
  std::unique_ptr<const Gate> gate_;
  std::atomic<bool> has_visitor_ = false;
  std::mutex mutex_;
  std::vector<std::weak_ptr<Board::Follower>> followers_;  // the oldest first
  http::Server server_;
};

}  // namespace topod::ctl::ui
