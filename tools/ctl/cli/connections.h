// Opens every session of topoctl. An object holds the credentials and the shared sessions of one
// command: all callers that name the same addresses get the same one. It is not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/base/console.h"
#include "tools/ctl/cli/config_file.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Turns the error of a connection attempt into a message, for which it may ask the servers.
using ExplainFailure = Failure (*)(const client::Error&, const client::Options&);

// Says what the sessions of a command may put up with.
enum class Leniency : uint8_t {
  kNone,
  kStaleData,  // A server without a quorum is accepted if there is no other.
  kGaps,       // Znodes whose ACLs forbid reading are skipped as well.
};

class Connections {
 public:
  explicit Connections(ExplainFailure explain) : explain_(explain) {}
  // The copy has the credentials that were read so far, and opens its own sessions.
  [[nodiscard]] Connections without_sessions(std::optional<Leniency> leniency = {}) const;

  // Opens a session that belongs to the caller alone. Any thread may call this function.
  [[nodiscard]] static Result<std::unique_ptr<client::Client>> open(
      const client::Options& options, ExplainFailure explain = nullptr);

  // Warns of the znodes that the sessions have skipped because of their ACLs, and adjusts the code.
  [[nodiscard]] int code_with_gaps(int code, const Console& console) const;

  // Each set of files is loaded once, because a pipe can be read only once.
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls(const client::TlsFiles& files);
  // Adds the credentials in `auth_file` to the options. Each file is read once.
  [[nodiscard]] Result<void> add_credentials(const std::string& auth_file,
                                             client::Options& options);

  // Returns the session with `options.servers`. A new read-only session causes a warning.
  [[nodiscard]] Result<Znodes*> connect(const client::Options& options, const Console& console);
  // Closes a session. The next `connect` to its servers opens another.
  void drop(const Znodes& znodes);

 private:
  [[nodiscard]] Result<std::unique_ptr<client::Client>> open_session(client::Options options,
                                                                     const Console& console) const;

  ExplainFailure explain_;
  Leniency leniency_ = Leniency::kNone;
  std::map<std::string, std::vector<Credentials>> credentials_;  // by file
  std::map<std::string, std::shared_ptr<client::Tls>> tls_;      // by files
  std::map<std::string, std::unique_ptr<Znodes>> sessions_;      // by addresses
};

}  // namespace topod::ctl
