// One TCP connection to another member, plain or with TLS: first the handshake, then frames both
// ways. Loop thread only; kept alive by its own handlers, owned by the mesh.
//
// Output is gathered and written once per turn; what the kernel does not take waits in a bounded
// queue. A frame that is too long, has a wrong hash or is rejected by the owner ends only this
// connection.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <asio/ip/tcp.hpp>

#include <tl/expected.hpp>

#include "proto/ids.h"
#include "proto/link_fault.h"
#include "server/net/peer/handshake.h"
#include "server/net/peer/wire.h"
#include "server/tls/openssl.h"

namespace topod::net {

class PeerLink;

// Called by a link from the loop's handlers; never from inside `send`, `flush` or `close`.
class PeerLinkOwner {
 public:
  virtual ~PeerLinkOwner() = default;
  // An accepted connection begins with TLS: what its session is made of, or why there is none.
  virtual tl::expected<tls::ContextPtr, std::string> link_asks_for_tls(PeerLink& link) = 0;
  // There is one: the members that the other end's certificate is good for.
  [[nodiscard]] virtual std::vector<ServerId> link_certifies(const PeerLink& link) const = 0;
  // Inside TLS, who has connected is no member but knocks: call `answer_join_request`, now or
  // later.
  virtual void link_requested_join(PeerLink& link, std::string_view request);
  // The other end is authenticated: call `proceed` or `refuse` now.
  virtual void link_verified(PeerLink& link) = 0;
  virtual void link_open(PeerLink& link) = 0;
  // False: the link is to be closed.
  virtual bool link_frame(PeerLink& link, std::string_view payload) = 0;
  // Part of a frame has arrived on an open link. Returns true if that counts as a sign of life.
  virtual bool link_partial_frame(PeerLink&) { return false; }
  // The open link has shown a sign of life.
  virtual void link_heard(PeerLink&) {}
  // Broken, refused or invalid; already closed. Not called after `close`.
  virtual void link_failed(PeerLink& link, std::string_view reason) = 0;
  [[nodiscard]] virtual int64_t link_clock_ms() const = 0;
};

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(PeerLinkOwner& owner, asio::ip::tcp::socket socket, std::string address,
           PeerHandshake::Side side, PeerHandshake handshake);

  // `tls`: the end that dials wants a session of this context. Null: it goes without; an accepted
  // connection is what the other end makes of it.
  void start(SSL_CTX* tls = nullptr);
  // In `link_verified` only.
  void proceed();
  void refuse(Refusal refusal);
  // After `link_requested_join`; the other end closes when it has read it. Empty: it is sent away.
  void answer_join_request(std::string_view payload);

  // Queues a frame; the bytes go out by `flush`. An empty payload is a sign of life.
  void send(std::string_view payload);
  void flush();
  // At once; what is queued is lost. The owner is not called.
  void close();

  // Given by the owner when the link is open; 0 before.
  [[nodiscard]] LinkId id() const { return id_; }
  void set_id(LinkId id) { id_ = id; }

  [[nodiscard]] const PeerHandshake& handshake() const { return handshake_; }
  [[nodiscard]] const Hello& peer() const { return handshake_.peer(); }
  [[nodiscard]] PeerHandshake::Side side() const { return side_; }
  [[nodiscard]] const std::string& address() const { return address_; }
  // Null: without TLS.
  [[nodiscard]] const tls::Session* session() const { return wire_.session(); }
  // The session of TLS was not made; the reason is that of `link_failed`.
  [[nodiscard]] bool is_refused_by_tls() const { return refused_by_tls_; }
  // Classifies the failure of a connection that was dialed.
  [[nodiscard]] LinkFault fault() const;
  // The other end has shown that it is a member.
  [[nodiscard]] bool is_verified() const { return verified_; }
  [[nodiscard]] bool has_requested_join() const { return join_requested_; }
  [[nodiscard]] bool is_open() const { return open_; }
  [[nodiscard]] bool is_closed() const { return closed_; }
  [[nodiscard]] int64_t began_ms() const { return began_ms_; }  // connected, then opened
  [[nodiscard]] int64_t heard_ms() const { return heard_ms_; }
  [[nodiscard]] int64_t spoke_ms() const { return spoke_ms_; }
  // Does not count this much of the other end's silence.
  void forgive(int64_t milliseconds, int64_t now_ms) {
    heard_ms_ = std::min(heard_ms_ + milliseconds, now_ms);
  }
  [[nodiscard]] size_t queued_bytes() const { return wire_.queued_bytes(); }
  // Of the TCP handshake, which a proxy may have answered. 0: unknown.
  [[nodiscard]] int64_t round_trip_us() const { return round_trip_us_; }
  [[nodiscard]] uint64_t bytes_received() const { return bytes_received_; }
  [[nodiscard]] uint64_t bytes_sent() const { return bytes_sent_; }

 private:
  void read();
  void ended(const asio::error_code& error);
  void received(PeerWire::Status status);
  [[nodiscard]] bool process_frames();
  void bad_frame(std::string_view reason);
  void follow(PeerHandshake::Progress progress);
  void write_output();
  void wait_writable();
  void fail(std::string_view reason);

  PeerLinkOwner& owner_;
  asio::ip::tcp::socket socket_;
  std::string address_;
  PeerHandshake::Side side_;
  PeerHandshake handshake_;
  LinkId id_;

  PeerWire wire_;

  int64_t began_ms_;
  int64_t heard_ms_;
  int64_t spoke_ms_;
  int64_t round_trip_us_ = 0;
  uint64_t bytes_received_ = 0;
  uint64_t bytes_sent_ = 0;
  bool bound_ = false;  // the handshake to the session of TLS
  bool refused_by_tls_ = false;
  bool verified_ = false;
  bool join_requested_ = false;
  bool open_ = false;
  bool closed_ = false;
  bool writing_ = false;  // waiting for the socket to take more
};

}  // namespace topod::net
