// The connections of etcd's clients, as the loop calls them. The client ports, which see their
// first bytes, own them. Loop thread only.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/loop/etcd_interfaces.h"
#include "server/net/client/backup_downloads.h"
#include "server/system/logging.h"

namespace topod::net {

class ClientListener;
class EtcdConnection;

class EtcdPort final : public loop::EtcdNet {
 public:
  // Renders the page of metrics for a client with these ids on another thread, and calls `done` on
  // that thread. The result is why this client gets no page, or an empty text.
  using RenderMetrics =
      std::function<std::string(const std::vector<state::AuthId>& ids, const std::string& query,
                                bool with_gzip, std::function<void(std::string page)> done)>;

  EtcdPort(asio::io_context& io, ClientListener& listener);

  // Nobody is served before.
  void start(loop::EtcdHandler& handler);
  void serve_metrics(RenderMetrics render) { render_metrics_ = std::move(render); }
  void serve_downloads(loop::OpenBackup backup, loop::OpenHistory history) {
    downloads_.set_sources(std::move(backup), std::move(history));
  }
  [[nodiscard]] bool is_served() const { return handler_ != nullptr; }
  [[nodiscard]] loop::EtcdHandler& handler() const { return *handler_; }
  // Where its connections read to, one after the other.
  [[nodiscard]] std::array<char, limits::kReadChunkBytes>& room() { return room_; }
  void tick(int64_t now_ms) { log_.tick(now_ms); }

  void answer_etcd(replica::EtcdAnswer answer) override;
  void resume_etcd(ConnectionId id) override;

  // For its connections. False: no metrics are served.
  [[nodiscard]] bool scrape(const replica::EtcdStream& stream,
                            const std::vector<state::AuthId>& ids, const std::string& query,
                            bool with_gzip);
  [[nodiscard]] BackupDownloads& downloads() { return downloads_; }
  // Ends the call after the session has returned, which cannot take an answer before.
  void refuse_later(const replica::EtcdStream& stream, replica::EtcdStatus status);
  void note_too_large(const EtcdConnection& connection);
  // One ends because of what the client has sent, if there is an error.
  void note_end(const EtcdConnection& connection, std::string_view error);
  void note_calls_limit(const EtcdConnection& connection);
  void note_unread_watches(const EtcdConnection& connection);
  void log_close(const EtcdConnection& connection, std::string_view reason);

 private:
  asio::io_context& io_;
  ClientListener& listener_;
  RenderMetrics render_metrics_;
  size_t scrapes_ = 0;  // that are being rendered, or wait for it
  BackupDownloads downloads_;
  loop::EtcdHandler* handler_ = nullptr;
  system::RateLimitedLog log_{"client"};
  std::array<char, limits::kReadChunkBytes> room_;
};

}  // namespace topod::net
