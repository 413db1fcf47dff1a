// The client ports, plain and with TLS: accepts, limits and owns the connections of all clients,
// whatever they speak, and gives each its turn to send. Loop thread only. Errors of one connection
// end that connection.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "server/fairness/fair_queue.h"
#include "server/loop/interfaces.h"
#include "server/net/acceptor.h"
#include "server/net/client/connection.h"
#include "server/net/client/etcd_port.h"
#include "server/net/client/handshakes.h"
#include "server/net/client/operator_socket.h"
#include "server/net/client/options.h"
#include "server/net/client/presented_certificates.h"
#include "server/net/client/request_rates.h"
#include "server/net/client/socket.h"

namespace topod::net {

// Client sockets that are written in one turn of the loop, which takes about a millisecond. The
// others follow in the next turns, so an election does not wait for a message to all clients.
inline constexpr size_t kSocketsPerTurn = 128;

class ClientListener final : public loop::ClientNet {
 public:
  ClientListener(asio::io_context& io, ClientOptions options);

  // Binds and listens; the error says which address and why. Connections are accepted from
  // `start` on.
  [[nodiscard]] Result<> listen();
  void start(loop::ClientHandler& handler);
  // After `start`. Whoever connects there is super, and no limit on connections keeps him out.
  [[nodiscard]] Result<> serve_operator(const std::string& path);
  // Takes over the limits alone; who is connected stays.
  void set_limits(const ClientOptions& options);
  // Closes at once every connection whose certificate is revoked or names a retired CA as its
  // issuer. This verifies no signature.
  void close_withdrawn();
  // Verifies all presented certificates again, a few at a time, after a change of the trusted CAs
  // or revocation lists. All connections of a certificate that fails are closed at once.
  void verify_certificates();
  [[nodiscard]] const PresentedCertificates& presented() const { return presented_; }
  // Takes no more connections and reads nothing more from those there are.
  void stop_reading();
  // Clients see the end of their stream; what they still send is read and dropped.
  void close_after_sending_all();
  void close_all();

  size_t send(ConnectionId id, replica::ClientBytes& bytes) override;
  bool resume_sending() override;
  void close_after_sending(ConnectionId id) override;
  void resume_reading(ConnectionId id) override;
  void read_socket(ConnectionId id) override;
  [[nodiscard]] size_t socket_count() const override { return sockets_.size(); }
  [[nodiscard]] loop::ClientSocket describe(ConnectionId id) const override;
  [[nodiscard]] const loop::ClientPortStats& port_stats() const override { return stats_; }
  [[nodiscard]] bool is_at_limit() const override { return !limit_reached({}).empty(); }

  // For etcd's clients, who come to all ports.
  [[nodiscard]] EtcdPort& etcd() { return etcd_; }
  // 0: there is none.
  [[nodiscard]] uint16_t port() const { return plain_.port(); }
  [[nodiscard]] uint16_t secure_port() const { return secure_.port(); }
  // Whether the kernel has taken everything that was given to `send`.
  [[nodiscard]] bool all_sent() const;

  // For its connections.
  [[nodiscard]] const ClientOptions& options() const { return options_; }
  [[nodiscard]] loop::ClientPortStats& stats() { return stats_; }
  enum class Refusal : uint8_t { kBadFrame, kNoSession, kSlowReader, kRateLimit };
  // Counts the refusal, and tells monitoring whose it is. The connection must still be open.
  void note_refusal(ConnectionId id, Refusal refusal);
  [[nodiscard]] loop::ClientHandler& handler() { return *handler_; }
  // `reason`: for the log; empty: nothing was wrong.
  void failed(ClientSocket& socket, std::string_view reason);
  // Its first bytes are those of a TLS handshake: it goes on as a new connection.
  void begin_tls(ClientConnection& connection, asio::ip::tcp::socket socket,
                 std::string_view first_bytes);
  // Its first bytes are HTTP/2's: it goes on as a new connection.
  void begin_etcd(ClientConnection& connection, ClientWire wire, std::string_view first_bytes);
  void send_in_turn(std::shared_ptr<ClientSocket> socket) { in_turn_.push_back(std::move(socket)); }
  // Counts a write to a socket. False: this turn has had enough, so use `send_in_turn`.
  [[nodiscard]] bool may_write_now();
  // Reserves memory for a large frame. False: the connection must try again later.
  [[nodiscard]] bool reserve_frame(size_t bytes);
  void release_frame(size_t bytes) { large_frame_bytes_ -= bytes; }
  // Whether its address may ask for one more thing now. Only where there is such a limit.
  [[nodiscard]] bool may_ask(const ClientSocket& socket) const;
  void asked(const ClientSocket& socket);
  // It goes on reading requests a little later.
  void slow_down(std::shared_ptr<ClientSocket> socket);
  // Of all connections, without what several of them have to be sent: that is shared, and limited
  // by whoever makes it.
  [[nodiscard]] size_t own_unsent_bytes() const { return stats_.own_unsent_bytes; }
  [[nodiscard]] bool is_much_unsent() const {
    return stats_.unsent_bytes > options_.max_unsent_bytes_total / 2;
  }
  // By so much, modulo 2^64.
  void unsent_changed(size_t more, size_t more_own) {
    stats_.unsent_bytes += more;
    stats_.own_unsent_bytes += more_own;
  }
  // Counts it, and says why it is closed.
  [[nodiscard]] std::string slow_reader(const ClientSocket& socket);
  // Null: it is gone. Whoever names a connection was told what it speaks when it was opened.
  template <class Connection>
  [[nodiscard]] std::shared_ptr<Connection> find(ConnectionId id) const {
    const auto found = sockets_.find(id);
    return found == sockets_.end() ? nullptr : std::static_pointer_cast<Connection>(found->second);
  }

 private:
  void accepted(asio::ip::tcp::socket socket, const asio::ip::tcp::endpoint& peer, bool by_tls);
  using Sockets = std::vector<std::shared_ptr<ClientSocket>>;

  void open(ClientWire wire, const std::string& address, uint16_t port,
            std::vector<state::AuthId> ids, std::string_view plaintext, bool is_unverified = false);
  // With `is_unverified`, the handshake may have used CAs that are no longer trusted.
  void add(std::shared_ptr<ClientSocket> socket, bool is_unverified = false);
  [[nodiscard]] Sockets all() const;
  void handshake_ended(HandshakeResult result);
  void forget(const std::string& address);
  [[nodiscard]] std::string_view limit_reached(const std::string& address) const;
  void sweep();
  // Returns why a certificate that was accepted in this handshake is withdrawn by now, if it is.
  [[nodiscard]] std::string why_withdrawn(const tls::Session& session) const;
  void verify_later(const std::string& group);
  void schedule_verification();
  void verify_some_certificates();
  // `ids` must be a copy, because a group is destroyed with its last connection.
  void close_distrusted(const std::set<ConnectionId>& ids, const std::string& why);
  // The memory that clients take by not reading.
  [[nodiscard]] size_t held_bytes() const;
  void close_slowest_readers();

  asio::io_context& io_;
  ClientOptions options_;
  Acceptor plain_;
  Acceptor secure_;
  Acceptor beside_;  // for etcd's clients
  OperatorSocket operator_;
  asio::steady_timer sweep_timer_;
  asio::steady_timer check_timer_;
  asio::steady_timer rate_timer_;
  loop::ClientHandler* handler_ = nullptr;
  uint64_t last_id_ = 0;
  bool stopping_ = false;
  std::unordered_map<ConnectionId, std::shared_ptr<ClientSocket>> sockets_;
  std::unordered_map<std::string, uint32_t> per_address_;                // handshakes, too
  std::deque<std::shared_ptr<ClientSocket>> in_turn_;                    // with something to send
  fairness::FairQueue<std::shared_ptr<ClientSocket>> with_long_output_;  // from `in_turn_`
  RequestRates rates_;
  Sockets slowed_down_;
  PresentedCertificates presented_;
  std::set<std::string> unverified_;  // keys of the groups in `presented_`
  int64_t trust_changed_ms_ = -1;
  size_t large_frame_bytes_ = 0;
  size_t written_sockets_ = 0;  // in this turn
  size_t left_in_turn_ = 0;     // sockets that the last turn did not get to
  loop::ClientPortStats stats_;
  EtcdPort etcd_;
  std::optional<ClientHandshakes> handshakes_;  // last: its threads end first
};

// Raises the soft limit of open files to the hard one; returns what is in force.
uint64_t raise_open_file_limit();

}  // namespace topod::net
