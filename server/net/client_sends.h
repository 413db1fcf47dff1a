// The short answers that a turn has for many clients, given to the kernel in few system calls.
//
// It is only a first attempt: what has been written is taken from the answer, and all the rest goes
// the way of any answer, which also finds out what is wrong with a socket. So it does where the
// kernel refuses this. Loop thread only. SIGPIPE must be ignored.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "server/loop/interfaces.h"
#include "server/net/client_socket.h"
#include "server/system/aio.h"

namespace topod::net {

class ClientSends {
 public:
  // Fewer are sent sooner one by one.
  static constexpr size_t kAnswersMin = 4;
  // So are longer ones.
  static constexpr size_t kAnswerBytesMax = 1024;

  // Both must stay as they are until `send`. Answers that cannot go this way are left out.
  void add(ClientSocket& socket, replica::ClientBytes& bytes);
  void send();
  // Without it nothing goes this way.
  void allow_aio(bool is_allowed);

 private:
  struct Answer {
    ClientSocket* socket;
    replica::ClientBytes* bytes;
  };

  void write();

  std::vector<Answer> answers_;
  std::vector<system::Aio::Write> writes_;  // of each of them
  std::unique_ptr<system::Aio> aio_;        // from the first time that there are enough
  bool is_allowed_ = true;
  bool is_refused_ = false;
};

}  // namespace topod::net
