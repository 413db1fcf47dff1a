// A cache of the certificate chains that clients present. A fleet shares few certificates, and
// decoding and verifying them costs a server about as much as the rest of a handshake.
//
// The result of a verification depends only on the chain, the context and the current second. An
// accepted chain is therefore verified again in each new second, and a refused one every time. The
// cache belongs to one context, so a reload of keys, CAs or CRLs starts with an empty one. Each
// client still proves in its own handshake that it has the private key. Any thread may call these
// functions.
#pragma once

#include <cstddef>
#include <ctime>

#include "server/tls/openssl.h"

namespace topod::tls {

// The chain that has been unused for the longest time makes room for a new one.
inline constexpr size_t kCachedChainsMax = 256;
// A longer chain is not cached.
inline constexpr size_t kCachedChainBytesMax = size_t{8} * 1024;

// Gives the context a cache, and makes `verify_chain` its certificate verification callback.
void add_chain_cache(SSL_CTX& context);

// Verifies the chain of a handshake like X509_verify_cert. Any other verification callback of a
// context with a cache must call this function first.
[[nodiscard]] int verify_chain(X509_STORE_CTX* check, std::time_t now_s = std::time(nullptr));

// OpenSSL before 3.2 builds a set of decoders for each public key that it parses, which costs more
// than a signature check. After this call, the server end `ssl` parses the client's Certificate
// message without the public keys, and `verify_chain` substitutes complete certificates. Nothing
// changes for a client end, a context without a cache, or a later OpenSSL.
void defer_public_keys(const SSL& ssl);
// Undoes `defer_public_keys`, and returns whether it was in effect. The thread has no cryptographic
// algorithms between the two calls.
bool resume_public_keys();

}  // namespace topod::tls
