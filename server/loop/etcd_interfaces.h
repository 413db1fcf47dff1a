// Between the loop and the connections of etcd's clients, which speak gRPC over HTTP/2. What that
// takes (streams, flow control, framing, pings, limits) belongs to server/net and server/grpc; here
// only calls and their messages pass. Calls are made on the loop's thread, unless noted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/address.h"
#include "proto/base/error.h"
#include "proto/ids.h"
#include "server/replica/etcd/calls.h"
#include "server/state/state.h"

namespace topod::loop {

// Called by the client port. Connections have their numbers in common with those of other clients.
class EtcdHandler {
 public:
  virtual ~EtcdHandler() = default;
  // `url`: where the client has reached this server.
  virtual void etcd_opened(ConnectionId id, std::string_view address, uint16_t port,
                           std::string url) = 0;
  // Called right after it, for a connection with a certificate: the identities that this proves.
  virtual void etcd_proved(ConnectionId id, std::vector<state::AuthId> ids) = 0;
  // Returns false if the client has used up its share of the memory. Its new connection is closed.
  [[nodiscard]] virtual bool etcd_has_memory_for(ConnectionId /*id*/) const { return true; }
  // A message (proto/etcd.proto); its bytes are gone after the call. The first one begins the call,
  // and where the method takes only one, it is complete. False: nothing more is to be given of this
  // connection until `EtcdNet::resume_etcd`.
  virtual bool etcd_message(replica::EtcdStream stream, replica::EtcdMethod method,
                            std::string_view message) = 0;
  // How long this server has been without a leader, or without a quorum. Nothing: it has both.
  [[nodiscard]] virtual std::optional<int64_t> etcd_leaderless_ms() const = 0;
  // A client asks for a backup or the history, and may have it; its connection need not have been
  // opened. An answer that ends with success means that this server is current, and the download
  // may begin.
  virtual void etcd_download_asked(replica::EtcdStream stream) = 0;
  // Reports the outcome to the audit log.
  virtual void etcd_download_decided(replica::EtcdMethod method, std::vector<state::AuthId> ids,
                                     bool has_begun) = 0;
  // The client will send no more messages in this call, of those that take any number. It waits for
  // the end.
  virtual void etcd_ended(replica::EtcdStream stream) = 0;
  // Nobody waits for this call any more: its client has given it up, or it took too little of what
  // it was sent. It needs no end.
  virtual void etcd_cancelled(replica::EtcdStream stream) = 0;
  // The client is slow to read this stream, so its events must wait until `etcd_drained`. This is
  // called from within `answer_etcd`.
  virtual void etcd_congested(replica::EtcdStream /*stream*/) {}
  // All responses of a congested stream or a RangeStream call have been written, so more are due.
  virtual void etcd_drained(replica::EtcdStream /*stream*/) {}
  // The connection comes from `topoctl proxy`, which its client has reached at this address.
  virtual void etcd_proxied(ConnectionId /*id*/, const HostPort& /*proxy*/) {}
  // The client does not take its answers, or does so again. What it has asked to read waits
  // meanwhile, or a few calls could fill the memory. May be called from within `answer_etcd`.
  virtual void etcd_full(ConnectionId id, bool is_full) = 0;
  // Of what several clients are told, and some have yet to be sent: the memory that it takes.
  [[nodiscard]] virtual size_t etcd_shared_bytes() const = 0;
  // Exactly once per opened connection, whoever closed it, and with it all its calls.
  virtual void etcd_closed(ConnectionId id) = 0;
};

// The connections of etcd's clients, as the loop uses them.
class EtcdNet {
 public:
  virtual ~EtcdNet() = default;
  // Takes the message. Does nothing for a call that is over.
  virtual void answer_etcd(replica::EtcdAnswer answer) = 0;
  // Messages may be given again.
  virtual void resume_etcd(ConnectionId id) = 0;
};

// A backup file ends with its SHA-256.
inline constexpr size_t kBackupHashBytes = 32;

struct BackupPiece {
  std::string bytes = {};  // empty: the file is complete
  bool is_last = false;    // it ends with the hash, and has other bytes before that
  // The source of the backup, and the last entry that it holds.
  EnsembleId ensemble = {};
  ServerId server = {};
  Zxid zxid = {};
  size_t database_bytes = 0;  // the compressed file is usually shorter
};

// The bytes of one backup file, or the messages of a download of the history, each as the bytes of
// one piece. It is read and destroyed on a thread of the client port, and may
// block there. Destroying it cancels the backup.
class BackupStream {
 public:
  virtual ~BackupStream() = default;
  virtual Result<BackupPiece> next() = 0;
};

// Both are called on the loop's thread, so they must not touch files.
using OpenBackup = std::function<std::unique_ptr<BackupStream>()>;
// Takes a serialized HistoryRequest.
using OpenHistory = std::function<std::unique_ptr<BackupStream>(const std::string& request)>;

}  // namespace topod::loop
