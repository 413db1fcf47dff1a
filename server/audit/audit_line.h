// How an audited request is written down: a line for each znode that it was to change, in the form
// that Apache ZooKeeper's servers have, or as JSON. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "proto/ids.h"
#include "server/config/config.h"
#include "server/replica/audit_event.h"

namespace topod::audit {

// Appends the lines to `out`, each with its end. `wall_ms`: when it happened.
void write_lines(const replica::AuditEvent& record, int64_t wall_ms, ServerId server,
                 config::AuditFormat format, std::string& out);

// This server has started or stopped; `operation` is serverStart or serverStop.
void write_server_line(std::string_view operation, int64_t wall_ms, ServerId server,
                       config::AuditFormat format, std::string& out);

}  // namespace topod::audit
