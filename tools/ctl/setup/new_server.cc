#include "tools/ctl/setup/new_server.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "proto/base/address.h"
#include "server/config/machine.h"
#include "tools/ctl/base/listeners.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

namespace {

// " by java (process 812)"; empty: we may not know.
std::string by_whom(const std::string& socket) {
  for (const pid_t process : all_processes()) {
    if (!open_files_of(process).contains(socket)) continue;
    const std::string name = read_file(fmt::format("/proc/{}/comm", process)).value_or("");
    return fmt::format(" by {} (process {})", trimmed(name), process);
  }
  return "";
}

Result<void> must_be_unused(uint16_t port, const char* option) {
  const std::vector<Listener> listeners = tcp_listeners();
  const auto found = std::ranges::find(listeners, port, &Listener::port);
  if (found == listeners.end()) return {};
  return failure(ExitCode::kFailed, fmt::format("port {} is in use{}: choose another with {}", port,
                                                by_whom(found->socket), option));
}

// Its addresses, or why it has none.
std::vector<std::string> resolved(const std::string& host, asio::error_code& error) {
  asio::io_context io;
  std::vector<std::string> addresses;
  for (const auto& entry : asio::ip::tcp::resolver(io).resolve(host, "", {}, error)) {
    addresses.push_back(entry.endpoint().address().to_string());
  }
  return addresses;
}

bool is_of_this_machine(const std::string& address) {
  const std::vector<std::string> own = config::machine_addresses();
  return std::ranges::find(own, address) != own.end();
}

Result<void> must_lead_here(const std::string& host) {
  if (!is_host(host) || is_any_address(host)) {
    return failure(ExitCode::kUsage,
                   "--address must be a host name or an IP address without a port, not " + host);
  }
  asio::error_code error;
  resolved(host, error);
  if (error) return failure(ExitCode::kUsage, "cannot resolve " + host + ": " + error.message());
  if (leads_here(host)) return {};
  return failure(ExitCode::kUsage, "--address " + host + " resolves to another machine");
}

// Binding also accepts a floating address that the kernel allows, unlike a look at the interfaces.
Result<void> must_be_bindable(const std::string& host) {
  asio::error_code error;
  asio::io_context io;
  for (const auto& entry : asio::ip::tcp::resolver(io).resolve(host, "", {}, error)) {
    asio::ip::tcp::socket socket(io);
    socket.open(entry.endpoint().protocol(), error);
    if (!error) socket.bind(entry.endpoint(), error);
    if (!error) return {};
  }
  std::vector<std::string> own = config::machine_addresses();
  own.emplace_back("127.0.0.1");
  return failure(
      ExitCode::kUsage,
      fmt::format("--client-address {} is no address of this machine ({}): give one of {}", host,
                  error.message(), fmt::join(own, ", ")));
}

}  // namespace

bool leads_here(const std::string& host) {
  asio::error_code ignored;
  const std::vector<std::string> addresses = resolved(host, ignored);
  return std::ranges::any_of(addresses, is_of_this_machine) ||
         std::ranges::any_of(addresses, is_loopback);
}

bool is_same_host(const std::string& one, const std::string& other) {
  if (one == other) return true;
  asio::error_code ignored;
  const std::vector<std::string> addresses = resolved(one, ignored);
  return std::ranges::find_first_of(addresses, resolved(other, ignored)) != addresses.end();
}

Result<void> check_new_server(NewServer& server) {
  if (!server.address.empty()) TRY(must_lead_here(server.address));
  if (!server.client_address.empty()) TRY(must_be_bindable(server.client_address));
  for (const std::string& name : split<std::string>(server.names, ',')) {
    const std::string_view host = std::string_view(name).substr(name.starts_with("*.") ? 2 : 0);
    if (!server.names.empty() && !is_host(host)) {
      return failure(ExitCode::kUsage,
                     "--names must list host names or IP addresses, not \"" + name + "\"");
    }
  }
  if (!server.cell.empty() && !is_host(server.cell)) {
    return failure(ExitCode::kUsage, "--in-cell may contain only letters, digits, dots, - and _");
  }
  if (server.client_port == server.peer_port) {
    return failure(ExitCode::kUsage, "--client-port and --peer-port must differ");
  }
  if (!server.key_store.empty()) {
    TRY(read_option_file(server.key_store));
    server.key_store = std::filesystem::absolute(server.key_store);
  }
  TRY(must_be_unused(server.client_port, "--client-port"));
  return must_be_unused(server.peer_port, "--peer-port");
}

std::string name_that_leads_here() {
  std::string name = config::machine_name();
  asio::error_code ignored;
  return is_host(name) && std::ranges::any_of(resolved(name, ignored), is_of_this_machine) ? name
                                                                                           : "";
}

Result<std::string> address_of_this_machine() {
  if (std::string name = name_that_leads_here(); !name.empty()) return name;
  std::vector<std::string> addresses = config::machine_addresses();
  const auto is_ipv6 = [](const std::string& one) { return one.find(':') != std::string::npos; };
  if (!std::ranges::all_of(addresses, is_ipv6)) std::erase_if(addresses, is_ipv6);
  if (addresses.size() <= 1) return addresses.empty() ? "127.0.0.1" : addresses.front();
  return failure(ExitCode::kUsage,
                 fmt::format("this machine has {} addresses ({}) and no host name that resolves to "
                             "it: choose one with --address",
                             addresses.size(), fmt::join(addresses, ", ")));
}

}  // namespace topod::ctl
