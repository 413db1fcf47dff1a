// The texts of the four-letter words, one function each; see four_letter.h. Their formats are those
// that monitoring scripts parse. The commands that list a table are in listings.h. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/admin/mntr_stats.h"
#include "server/admin/stats.h"
#include "server/admin/view.h"
#include "server/system/logging.h"

namespace topod::admin {

// ---- server/admin/server_text.cc ------------------------------------------------------------
[[nodiscard]] std::string srvr_text(std::string_view version, const Stats& stats);
// How a member stands with the others, one line for each fact; nothing without an ensemble. Follows
// srvr's and stat's text.
[[nodiscard]] std::string status_text(const Stats& stats);
[[nodiscard]] std::string conf_text(const Settings& settings, const DirectorySizes& sizes,
                                    std::string_view identity = {});
[[nodiscard]] std::string dirs_text(const DirectorySizes& sizes);
[[nodiscard]] std::string envi_text(std::string_view version, const Environment& environment);

// ---- server/admin/session_text.cc -----------------------------------------------------------
[[nodiscard]] std::string wchs_text(const state::Watches::Summary& summary);
[[nodiscard]] std::string hash_text(const std::vector<DigestEntry>& entries);

// ---- server/admin/mntr_stats.cc -----------------------------------------------------------
[[nodiscard]] std::string mntr_text(const std::vector<MntrMetric>& stats);

// ---- shared ---------------------------------------------------------------------------------
// For how long there has been no link to a member; nothing if there is one, or never was since this
// server started. A duration, since the clocks of servers and of those who ask may differ.
[[nodiscard]] std::optional<int64_t> lost_for_ms(const loop::PeerStats& peer, const Moment& now);
// ZooKeeper shows a port that it does not have as -1.
[[nodiscard]] inline int32_t shown_port(uint16_t port) { return port == 0 ? -1 : port; }
// "leader" and the like: what the server is to its clients.
[[nodiscard]] std::string_view mode_of(const Stats& stats);
struct LatencyMs {
  int64_t min = 0;
  double average = 0;
  int64_t max = 0;
};
[[nodiscard]] LatencyMs in_ms(const replica::LatencyStats& latency);
// Rounded to 4 decimals, without trailing zeros, but at least "0.0".
[[nodiscard]] std::string average_text(double average);
// "GETD" and the like, as `cons` names the last operation of a session.
[[nodiscard]] std::string_view short_name_of(OpCode operation);
// "Mon Nov 23 06:28:39 UTC 2026".
[[nodiscard]] std::string date_text(int64_t at_ms);
using system::hex;

}  // namespace topod::admin
