#include "tools/client/four_letter.h"

#include "proto/base/error.h"
#include "tools/client/blocking_connection.h"

namespace topod::client {

tl::expected<std::string, ConnectionError> four_letter_command(const Address& server,
                                                               std::string_view word,
                                                               std::chrono::milliseconds timeout,
                                                               const Tls* tls) {
  BlockingConnection connection(timeout);
  connection.set_deadline(std::chrono::steady_clock::now() + timeout);
  TRY(connection.connect(server, tls));
  connection.send(word);
  std::string answer;
  for (bool is_open = true; is_open;) is_open = TRY(connection.receive(answer));
  return answer;
}

tl::expected<std::string, std::string> four_letter_word(const Address& server,
                                                        std::string_view word,
                                                        std::chrono::milliseconds timeout,
                                                        const Tls* tls, bool* is_refused) {
  auto answer = four_letter_command(server, word, timeout, tls);
  if (is_refused != nullptr)
    *is_refused = !answer && answer.error().kind == ConnectionError::kCertificate;
  if (!answer) return tl::unexpected(server.text() + ": " + answer.error().text());
  return std::move(*answer);
}

}  // namespace topod::client
