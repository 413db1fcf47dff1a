// The clients that `topoctl client` has let in, as they stand in one znode that only super can read
// or write. Pure; times in seconds since 1970.
//
//   client vtctld 1798000000 1829536000 0 - topod 1a2b3c4d
//   client alice 1798000060 1829536060 0 - topod 1a2b3c4d
//   client alice/read-only 1798000060 0 0 -
//   client alice/prefix=billing 1798000060 0 0 -
//   restore alice 21474836480
//   global g1:2181,g2:2181,g3:2181
//   authority topod 1a2b3c4d
//
// For each its name, when its last certificate was made and ends, when it was revoked, the hash of
// its password, and the CA that has signed. The last line names a CA whose predecessors no longer
// count.
//
// A prefix, and any access but read-write, is written as a further client, because 6e325094 drops
// lines and fields that it does not know when it rewrites the list. That line applies only while
// its time is that of the last certificate: a later one was issued by such a version, and is
// read-write.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/state/acl.h"
#include "server/tls/access.h"
#include "server/tls/withdrawn.h"

namespace topod::join {

inline constexpr std::string_view kClientsPath = "/zookeeper/clients";
// So long before a client's certificate ends, the log and the doctor say it.
inline constexpr int64_t kClientWarningS = int64_t{30} * 86'400;

struct ListedClient {
  int64_t made_s = 0;
  int64_t until_s = 0;    // 0: it has no certificate that counts
  int64_t revoked_s = 0;  // those that were made until then do not; 0: never
  std::string digest;     // "name:hash"; empty: it has no password
  std::string authority;
  tls::Rights rights = {};  // kept by renewals and revocations
  // The zxid of the ensemble's latest restore when the rights were set, or 0. After a further
  // restore, the entry may lack a restriction that was made after the backup.
  int64_t restore = 0;

  // A revocation alone also creates an entry, whose rights then mean nothing.
  [[nodiscard]] bool was_issued() const { return made_s != 0 || !digest.empty(); }
  [[nodiscard]] bool has_credentials() const { return until_s != 0 || !digest.empty(); }
  [[nodiscard]] bool ends_soon(int64_t now_s) const {
    return until_s > now_s && until_s - kClientWarningS <= now_s;
  }
};

struct ClientList {
  std::map<std::string, ListedClient> clients;
  std::string sole_authority;
  std::string global_servers = {};  // in a cell, the client addresses of the global ensemble

  // Without lines that make no sense.
  [[nodiscard]] static ClientList parse(std::string_view text);
  [[nodiscard]] std::string text() const;

  // Takes over each revocation of `other` that is later than the one known here, and drops the
  // credentials that it revokes. Nothing else is copied: the name of a CA that this ensemble does
  // not know would readmit its retired CAs.
  void merge_revocations(const ClientList& other);
  // Takes over the restricted and confined certificates that a cell has issued later, for the names
  // that have no credentials here.
  void merge_restrictions(const ClientList& cell);
  // Shortens a long list by the names whose last certificate expired long ago. Revocations and
  // restrictions stay, because forgetting either would give a client more rights.
  void drop_expired(int64_t now_s);
  // The sum of all revocation times. It is lower in an ensemble that has missed a revocation.
  [[nodiscard]] int64_t revocation_sum() const;

  [[nodiscard]] tls::Withdrawn withdrawn() const;
  [[nodiscard]] state::DigestUsers digest_users() const;
};

}  // namespace topod::join
