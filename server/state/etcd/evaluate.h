// Evaluates put, deleteRange and txn of etcd's API. Internal to evaluate.
#pragma once

#include <cstdint>

#include "proto/entry.pb.h"
#include "proto/etcd_status.h"
#include "server/state/evaluate.h"

namespace topod::state {

// The answer of a request that failed.
void fail_etcd(Effects& effects, const etcd::Refusal& refusal);

// All of the request or nothing. Its answer is the serialized message, without a header.
void evaluate_etcd(State& state, Zxid zxid, int64_t time_ms, const entry::ClientWrite& write,
                   Effects& effects);

}  // namespace topod::state
