// A connection of etcd's API: the session of one client. What comes is read in turn, for
// back-pressure is the session's business; what is to be sent goes out in turn with the other
// connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "server/grpc/client_session.h"
#include "server/loop/etcd_interfaces.h"
#include "server/net/client/backup_downloads.h"
#include "server/net/client/socket.h"

namespace topod::net {

class EtcdConnection final : public ClientSocket, private grpc::Service {
 public:
  EtcdConnection(ClientListener& listener, ConnectionId id, ClientWire wire, std::string address,
                 uint16_t port, int64_t now_ms);

  // `url`: where the client has reached this server. `ids`: what it has proved. `bytes` have been
  // read already, and decrypted; they tell the version of HTTP.
  void start(std::string url, std::vector<state::AuthId> ids, std::string_view bytes);
  // A backup has more to send.
  void wake() { send_in_turn(); }
  void answer(replica::EtcdAnswer answer);
  void resume();
  void resume_reading() override;
  // The client is told to go elsewhere; what runs is finished.
  void stop_reading() override;
  void close_after_sending() override;
  [[nodiscard]] std::optional<std::string> overdue(int64_t now_ms) override;
  [[nodiscard]] bool shed_unsent() override;
  void drop() override;
  void tell_closed(std::string_view reason) override;

  [[nodiscard]] size_t unsent_bytes() const override {
    return session_->unsent_bytes() + out_.size() + wire_.unsent_bytes();
  }
  [[nodiscard]] size_t own_unsent_bytes() const override {
    return session_->own_unsent_bytes() + out_.size() + wire_.unsent_bytes();
  }
  // What many are told is free when the last of them has it.
  [[nodiscard]] size_t held_bytes() const override { return unsent_bytes(); }

 private:
  // Of the session.
  bool message(int32_t stream, replica::EtcdMethod method, std::string_view message) override;
  void ended(int32_t stream) override;
  void cancelled(int32_t stream) override;
  void drained(int32_t stream) override;
  void proxied(const HostPort& proxy) override;
  void finished(std::optional<replica::EtcdMethod> method, int32_t code) override;
  [[nodiscard]] bool lacks_leader_for(replica::EtcdMethod method) override;
  void calls_limit_reached() override;
  void request_too_large() override;
  bool scrape(int32_t stream, const std::string& query, bool with_gzip) override;

  // Tells the loop of this connection, once. The first etcd client makes every later write keep its
  // events, so the loop never hears of a connection that only scrapes or downloads.
  void introduce();
  // `synced`: how the wait for the leader has ended. Returns the refusal, if there is one.
  [[nodiscard]] std::optional<replica::EtcdStatus> begin_download(
      int32_t stream, const DownloadRequest& request, const replica::EtcdStatus& synced);
  // Returns the bytes that it has handed to the session.
  size_t continue_download();
  [[nodiscard]] loop::EtcdHandler& handler();
  void receive() override;
  void take(std::string_view bytes);
  size_t resume_sending(size_t bytes_max) override;
  size_t write(size_t bytes_max);
  [[nodiscard]] bool is_all_out() const { return out_.empty() && wire_.unsent_bytes() == 0; }
  void tell_if_congested(int32_t stream);
  void tell_drained_streams();
  // Tells the loop if the client has ceased to take its answers, or has begun again.
  void tell_if_full();
  // Reports the memory of unfinished requests to the memory budget.
  void note_request_bytes();
  void finish_sending();

  std::unique_ptr<grpc::ClientSession> session_;  // since the start
  int64_t heard_ms_;                              // when anything came last
  int64_t pinged_ms_ = -1;                        // since then
  std::string url_;
  std::optional<HostPort> proxy_;  // where the client has reached `topoctl proxy`
  std::vector<state::AuthId> ids_;
  std::map<int32_t, DownloadRequest> syncing_downloads_;  // streams that wait for the leader
  int64_t answering_ms_ = 0;                              // when a call was last seen in progress
  std::set<int32_t> congested_;  // streams whose events wait in the replica
  size_t noted_request_bytes_ = 0;
  bool is_introduced_ = false;
  bool has_watched_ = false;
  bool is_tool_ = false;  // it has scraped or downloaded
  bool is_full_ = false;  // the loop knows that the client takes no answers
};

}  // namespace topod::net
