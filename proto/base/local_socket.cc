#include "proto/base/local_socket.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>

namespace topod {

namespace {

// `use`: whether it has worked; else errno says why not.
template <class Use>
tl::expected<int, int> local_socket(std::string path, Use use) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  int folder = -1;
  // An address has room for a hundred characters.
  if (const size_t slash = path.rfind('/'); path.size() >= sizeof address.sun_path) {
    folder = open(path.substr(0, slash).c_str(), O_PATH | O_CLOEXEC);
    if (folder < 0) return tl::unexpected(errno);
    path = "/proc/self/fd/" + std::to_string(folder) + "/" + path.substr(slash + 1);
  }
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const int made = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const bool has_worked =
      made >= 0 && use(made, reinterpret_cast<const sockaddr*>(&address), sizeof address);
  const int error = errno;
  if (folder >= 0) close(folder);
  if (has_worked) return made;
  if (made >= 0) close(made);
  return tl::unexpected(error);
}

}  // namespace

tl::expected<int, int> connect_locally(const std::string& path) {
  return local_socket(path, [](int made, const sockaddr* address, socklen_t size) {
    return connect(made, address, size) == 0;
  });
}

tl::expected<int, int> listen_locally(const std::string& path) {
  struct stat found{};
  if (lstat(path.c_str(), &found) == 0 && S_ISSOCK(found.st_mode)) unlink(path.c_str());
  // Nobody can connect before it listens.
  return local_socket(path, [&](int made, const sockaddr* address, socklen_t size) {
    return bind(made, address, size) == 0 && chmod(path.c_str(), S_IRUSR | S_IWUSR) == 0 &&
           listen(made, SOMAXCONN) == 0;
  });
}

}  // namespace topod
