// Access control lists: what a list grants, how a client's list becomes the stored one, and the
// table in which equal lists are stored once. Pure; one thread (the state's owner).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <tl/expected.hpp>

#include "proto/codes.h"
#include "proto/ids.h"
#include "proto/records.h"

namespace topod::state {

// An identity that a connection holds: ("ip", address) from the start, more by auth requests.
struct AuthId {
  std::string scheme;
  std::string id;
  // A digest credential without a colon is its own user name. Only its connection knows this.
  bool is_name_secret = false;
  bool operator==(const AuthId& other) const { return scheme == other.scheme && id == other.id; }
};

inline constexpr std::string_view kSchemeWorld = "world";
inline constexpr std::string_view kSchemeAuth = "auth";
inline constexpr std::string_view kSchemeIp = "ip";
inline constexpr std::string_view kSchemeDigest = "digest";
inline constexpr std::string_view kSchemeSuper = "super";
inline constexpr std::string_view kSchemeX509 = "x509";
inline constexpr std::string_view kSchemeSasl = "sasl";
// Only of auth requests: who shows a key of `operator_keys` is super.
inline constexpr std::string_view kSchemeOperator = "operator";
// Of the identity that a read-only or backup certificate adds. No ACL can name it.
inline constexpr std::string_view kSchemeRestricted = "restricted";
// A certificate that is confined to a prefix adds an identity of this scheme, whose id is the
// prefix, such as "/billing". No ACL can name it.
inline constexpr std::string_view kSchemeConfined = "confined";

struct StoredAclEntry {
  int32_t perms = 0;
  std::string scheme;
  std::string id;
  auto operator<=>(const StoredAclEntry&) const = default;
};
using Acl = std::vector<StoredAclEntry>;

// world:anyone with these permissions.
[[nodiscard]] Acl world_acl(int32_t perms);

// Whether the list grants any of the `wanted` bits to a caller with these ids. An empty list
// grants everything; so does an id of scheme "super".
[[nodiscard]] bool permits(const Acl& acl, int32_t wanted, std::span<const AuthId> ids);

// Whether it grants one of them to everybody, so that no ids need to be looked at.
[[nodiscard]] bool permits_anyone(const Acl& acl, int32_t wanted);

// The longest list that is stored. "auth" stands for all of the caller's ids, so a short request
// could expand to a huge list.
inline constexpr size_t kAclBytesMax = size_t{1} * 1024 * 1024;

// The list to store for one a client sent: duplicates removed, "auth" replaced by the caller's
// authenticating ids, every entry checked. InvalidACL otherwise.
[[nodiscard]] tl::expected<Acl, ErrorCode> normalise_acl(std::span<const AclEntry> requested,
                                                         std::span<const AuthId> ids);

// The id as getACL shows it to a caller without ADMIN: a digest's hash becomes "x".
[[nodiscard]] std::string masked_id(const StoredAclEntry& entry);

// The list as it is meant: whoever writes a subject of a certificate in another way than Java does
// has meant the same. It has further entries for that, which are neither stored nor shown.
[[nodiscard]] Acl with_subjects_meant(const Acl& acl);

// Jute vector<ACL>, also the stored form.
[[nodiscard]] std::string serialize_acl(const Acl& acl);
[[nodiscard]] tl::expected<Acl, ErrorCode> parse_acl(std::string_view bytes);

// ---- auth requests (server/state/authentication.cc) ----------------------------------------

// "user:base64" each.
using DigestUsers = std::set<std::string, std::less<>>;

struct AuthenticationConfig {
  bool digest_enabled = true;
  std::string digest_algorithm = "SHA1";  // SHA1, SHA-256, SHA-512, ... as OpenSSL names them
  std::string super_digest;               // "user:base64", empty: nobody is super
  // Besides it, who may log in by digest. Nothing: whoever says so.
  std::optional<DigestUsers> digest_users = {};
  // Whoever shows one of them is super, if he connects from this machine; none: nobody.
  std::vector<std::string> operator_keys = {};
};

// Of hashes of passwords: names of OpenSSL that Java knows too, for the ids made with them must
// stay the same.
inline constexpr std::array<std::string_view, 11> kDigestAlgorithms = {
    "SHA1",     "SHA-1",    "SHA-224",  "SHA-256",  "SHA-384", "SHA-512",
    "SHA3-224", "SHA3-256", "SHA3-384", "SHA3-512", "MD5"};

// "user:password" -> "user:BASE64(HASH(user:password))".
[[nodiscard]] std::string digest_id(std::string_view user_password, const std::string& algorithm);

// Ids that an auth packet adds to its connection, which has these `ids`; or AuthFailed. None for
// "ip" and "x509": nobody can ask for those.
[[nodiscard]] tl::expected<std::vector<AuthId>, ErrorCode> authenticate(
    NullableBytes scheme, NullableBytes auth, std::span<const AuthId> ids,
    const AuthenticationConfig& config);

// ---- the table -----------------------------------------------------------------------------

// Interned lists with reference counts. Ids come from a counter that is part of the replicated
// state. A list without references stays readable until `purge_unreferenced`: the events of the
// change that dropped it are still filtered by it.
class AclTable {
 public:
  // Finds or adds, and takes one reference. `added` says that the list is new.
  AclId acquire(const Acl& acl, bool& added);
  void acquire(AclId id);
  void release(AclId id);
  [[nodiscard]] const Acl& get(AclId id) const;    // must be there
  [[nodiscard]] const Acl& meant(AclId id) const;  // the same with its subjects as they are meant
  [[nodiscard]] const Acl* find(AclId id) const;   // nullptr if it is gone
  [[nodiscard]] std::optional<AclId> id_of(const Acl& acl) const;
  // Removes unreferenced lists and returns them in ascending order of id.
  std::vector<std::pair<AclId, Acl>> purge_unreferenced();
  // For undoing a multi: the lists added since the last purge, and their removal, which also puts
  // back the counter. The caller has already undone all changes of references.
  [[nodiscard]] const std::vector<AclId>& added() const { return added_; }
  void roll_back(uint32_t counter);

  // Loading: adds a list with its id and no references. False: id or list exists already.
  [[nodiscard]] bool restore(AclId id, Acl acl);
  [[nodiscard]] uint32_t counter() const { return counter_; }
  void set_counter(uint32_t counter) { counter_ = counter; }
  [[nodiscard]] size_t size() const { return lists_.size(); }
  // Allocated for all lists, approximately. O(1).
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }
  // visit(id, list), in ascending order of id.
  template <class Visit>
  void for_each(Visit visit) const {
    for (const auto& [id, row] : lists_) visit(AclId(id), row.acl);
  }

 private:
  struct Row {
    explicit Row(Acl list);
    [[nodiscard]] size_t memory_bytes() const;
    Acl acl;
    Acl meant;  // empty: as it is written
    uint64_t references = 0;
  };
  void erase(std::map<uint32_t, Row>::iterator row);

  std::map<uint32_t, Row> lists_;
  std::unordered_map<std::string, uint32_t> by_content_;  // looked up, never iterated
  std::vector<uint32_t> unreferenced_;                    // candidates of the next purge
  std::vector<AclId> added_;
  size_t memory_bytes_ = 0;
  uint32_t counter_ = 0;  // the last id that was given out
};

}  // namespace topod::state
