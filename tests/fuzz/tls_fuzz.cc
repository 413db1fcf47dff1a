// The first bytes of a TLS connection; and key stores, revocation lists and subjects that people
// write. The first byte chooses.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/check.h"
#include "proto/base/subjects.h"
#include "server/tls/context.h"
#include "server/tls/session.h"
#include "server/tls/stores.h"
#include "server/tls/subject.h"
#include "tests/fuzz/target.h"

namespace topod::tls_fuzz {

void test_input(const uint8_t* bytes, size_t size) {
  using namespace topod::tls;
  if (size == 0) return;
  std::string_view input(reinterpret_cast<const char*>(bytes) + 1, size - 1);
  if (bytes[0] % 2 == 0) {
    if (const auto store = parse_key_store(input, "s3cret")) {
      (void)subject_id(X509_get_subject_name(store->certificate.get()));
    }
    (void)parse_trust_store(input, "s3cret");
    (void)parse_revocation_lists(input);
    for (const std::string& id : topod::subjects_meant_by(input)) CHECK(!id.empty());
    return;
  }
  static const ContextPtr kContext = *make_context({});
  Session session(*kContext);
  std::string plaintext;
  // In pieces whose length the input gives, too.
  while (!input.empty()) {
    const size_t length = std::min<size_t>(static_cast<uint8_t>(input.front()) + 1, input.size());
    session.receive(input.substr(0, length), plaintext);
    input.remove_prefix(length);
  }
  CHECK(plaintext.empty() && !session.is_established());
}

const fuzz::Target kTarget("tls_fuzz", test_input);

}  // namespace topod::tls_fuzz
