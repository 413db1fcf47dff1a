// Where the files of a server lie on this machine, and whose they are. One thread.
#pragma once

#include <string>
#include <string_view>

#include "storage/file.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// As the command line says it; without either, where the package has it.
struct Where {
  std::string name;  // one of several
  std::string dir;   // all in one folder, and no service
};

using storage::FileOwner;
[[nodiscard]] FileOwner owner_of(const std::string& path);
// Whole or not at all, on the disk when this returns, and never open to anybody else in between.
[[nodiscard]] Result<void> write_owned(const std::string& path, std::string_view bytes,
                                       const FileOwner& owner);

struct Installation {
  std::string config_file;
  std::string data_dir;
  std::string log_file;  // where there is no systemd
  std::string unit;      // of systemd; empty: it has none
  std::string prefix;    // of its other files
  FileOwner of_files = {};
  FileOwner of_data = {};  // who runs it

  // Fails if we may not change it.
  [[nodiscard]] static Result<Installation> at(const Where& where);
  // For any user. Call `must_be_changeable` before using the owners, or starting or stopping it.
  [[nodiscard]] static Result<Installation> locate(const Where& where);
  [[nodiscard]] Result<void> must_be_changeable() const;

  [[nodiscard]] std::string secret_file() const { return prefix + "peer.secret"; }
  [[nodiscard]] std::string next_secret_file() const { return prefix + "peer.next"; }
  [[nodiscard]] std::string authority_file() const { return prefix + "authority.pem"; }
  [[nodiscard]] std::string trust_file() const { return prefix + "trusted"; }
  // It is there until a newcomer is a member, and says whom that one replaces.
  [[nodiscard]] std::string joining_file() const { return prefix + "joining"; }
  // It is there until the first server of a new cell has registered it (new_cell.h).
  [[nodiscard]] std::string new_cell_file() const { return prefix + "new-cell"; }

  // There is a configuration, and it is not the sample of the package.
  [[nodiscard]] bool has_server() const;
  // Fails if there is a server, or data of one.
  [[nodiscard]] Result<void> must_be_free() const;
  [[nodiscard]] Result<void> write(const std::string& path, std::string_view bytes) const;
  // Makes the data directory, and gives it with what is in it to who runs the server.
  [[nodiscard]] Result<void> hand_over_data() const;
};

// Returns the content of a new file for the peer secret.
[[nodiscard]] std::string new_secret();

// The folder of this program.
[[nodiscard]] std::string own_folder();

}  // namespace topod::ctl
