// What this member proves and shows to the others: the secrets, and the keys of TLS. Both follow
// their files, which are looked at every ten seconds, and read, by a thread of its own. Loop thread
// only.
//
// Handlers may be queued after `stop`; the object must live until the loop has run them or is gone.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <asio/thread_pool.hpp>

#include "proto/base/error.h"
#include "server/config/text_file.h"
#include "server/net/peer/options.h"
#include "server/tls/openssl.h"
#include "server/tls/port_keys.h"
#include "server/tls/session.h"

namespace topod::net {

class PeerKeys {
 public:
  PeerKeys(asio::io_context& io, const PeerOptions& options);

  // Makes or reads the keys of TLS, if links are to have it.
  [[nodiscard]] Result<> load();
  // From now on the files are followed. `trust_changed`: certificates or secrets that were accepted
  // may no longer be.
  void start(std::function<void()> trust_changed);
  // Looks at the files now.
  void refresh();
  void stop();

  [[nodiscard]] const PeerSecrets& secrets() const { return secrets_; }
  // `topoctl rekey` has taken it away. Links outlast secrets that are changed by hand.
  [[nodiscard]] bool is_retired(const config::Secret& secret) const {
    return was_rekeyed_ && secret != secrets_.own && secret != secrets_.next;
  }
  // Null where its certificates say nothing.
  [[nodiscard]] const tls::Session* certifying(const tls::Session* session) const {
    return stores_ == nullptr ? nullptr : session;
  }
  // For sessions of either end. Null: links have no TLS.
  [[nodiscard]] tls::ContextPtr context() const;
  // Whoever connects may ask for it.
  [[nodiscard]] bool accepts_tls() const { return tls_.accepts; }
  // Those of the members that the certificate of the other end is good for: it names one of their
  // hosts. Without stores certificates say nothing, and it may be any of them.
  [[nodiscard]] std::vector<ServerId> certified(const tls::Session& session,
                                                const std::vector<PeerMember>& members) const;
  // When the files of the keys end; nothing: never.
  [[nodiscard]] const std::optional<tls::Expiry>& expiry() const { return expiry_; }
  // A file has changed and cannot be used, so a restart would fail.
  [[nodiscard]] bool has_unusable_files() const {
    return has_unusable_secret_ || (stores_ != nullptr && stores_->is_outdated());
  }

 private:
  // What the thread has found.
  struct News {
    PeerSecrets secrets;
    bool is_rekeyed = false;
    bool has_new_keys = false;
    bool has_unusable_secret = false;
    std::optional<tls::Expiry> expiry = {};
    std::vector<std::string> errors = {};
  };

  void wait();
  // On the thread.
  [[nodiscard]] News read(PeerSecrets known);
  void take(const News& news);

  asio::io_context& io_;
  std::string secret_file_;
  std::string next_secret_file_;
  PeerTls tls_;
  std::string name_;  // of this member

  PeerSecrets secrets_;
  std::unique_ptr<tls::PortKeys> stores_;
  tls::ContextPtr own_context_;  // without stores
  std::optional<tls::Expiry> expiry_;
  std::function<void()> trust_changed_;
  asio::steady_timer timer_;
  bool was_rekeyed_ = false;
  bool has_unusable_secret_ = false;
  bool is_reading_ = false;
  bool is_asked_again_ = false;  // while it was reading

  // Of the thread.
  std::optional<config::FileMark> secret_mark_;
  std::optional<config::FileMark> next_secret_mark_;
  bool is_secret_unusable_ = false;
  bool is_next_secret_unusable_ = false;
  std::unique_ptr<asio::thread_pool> thread_;  // last: it ends before what it uses
};

}  // namespace topod::net
