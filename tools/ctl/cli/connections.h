// The sessions of one command, with their credentials. A session is opened when it is first needed,
// and is shared by all callers that name the same addresses. The class is not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tools/ctl/cli/config_file.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Turns the error of a connection attempt into a message, for which it may ask the servers.
using ExplainFailure = Failure (*)(const client::Error&, const client::Options&);

class Connections {
 public:
  explicit Connections(ExplainFailure explain) : explain_(explain) {}
  // The copy has the credentials that were read so far, and opens its own sessions.
  [[nodiscard]] Connections without_sessions() const;

  // Later sessions accept a server without a quorum, if there is no other.
  void allow_read_only() { allows_read_only_ = true; }
  // Later sessions skip the znodes whose ACLs forbid reading.
  void leave_out_unreadable() { leaves_out_ = true; }
  // The paths that the sessions have skipped because of their ACLs.
  [[nodiscard]] std::vector<std::string> left_out() const;

  // Each set of files is loaded once, because a pipe can be read only once.
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls(const client::TlsFiles& files);
  // Adds the credentials in `auth_file` to the options. Each file is read once.
  [[nodiscard]] Result<void> add_credentials(const std::string& auth_file,
                                             client::Options& options);

  using Warn = std::function<void(const std::string&)>;
  // Returns the session with `options.servers`. `warn` is called if a new session is read-only.
  [[nodiscard]] Result<Znodes*> connect(const client::Options& options, const Warn& warn);
  // Closes a session. The next `connect` to its servers opens another.
  void drop(const Znodes& znodes);

 private:
  [[nodiscard]] Result<std::unique_ptr<client::Client>> open_session(client::Options options,
                                                                     const Warn& warn) const;

  ExplainFailure explain_;
  bool allows_read_only_ = false;
  bool leaves_out_ = false;
  std::map<std::string, std::vector<Credentials>> credentials_;  // by file
  std::map<std::string, std::shared_ptr<client::Tls>> tls_;      // by files
  std::map<std::string, std::unique_ptr<Znodes>> sessions_;      // by addresses
};

}  // namespace topod::ctl
