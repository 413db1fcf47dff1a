// What `topoctl client` prints: the options by which each kind of client uses its new files.
#pragma once

#include <string>
#include <vector>

namespace topod::ctl {

struct ClientFiles {
  std::string ca;
  std::string own;  // the certificate with its key, or the password
  bool has_password = false;
};

struct ScrapeTarget {
  std::string ensemble;  // the label in Prometheus
  std::vector<std::string> addresses;
};

struct ClientTarget {
  std::vector<std::string> addresses;  // at least one
  std::string shared_address;          // for clients that take only one
  std::string job;
  std::vector<ScrapeTarget> scraped;  // this ensemble, and its cells
  std::string root;                   // of the global topology
};

// Each entry begins with the kind of client, and its further lines are indented.
[[nodiscard]] std::string connection_flags(const ClientTarget& target, const ClientFiles& files);

// Returns the entry of one kind of client, without its name and indentation. The result is empty if
// that client cannot use these files.
[[nodiscard]] std::vector<std::string> flags_for(const std::string& program,
                                                 const ClientTarget& target,
                                                 const ClientFiles& files);

// A complete prometheus.yml, without the last line end. Only for a certificate.
[[nodiscard]] std::string scrape_configuration(const ClientTarget& target,
                                               const ClientFiles& files);

}  // namespace topod::ctl
