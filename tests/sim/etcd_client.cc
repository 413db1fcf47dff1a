#include "tests/sim/etcd_client.h"

#include <algorithm>
#include <utility>

#include "proto/etcd_status.h"

namespace topod::sim {

namespace {
constexpr int64_t kCallPauseMaxUs = 300 * kMillisecond;
constexpr int64_t kCallPatienceUs = 8 * kSecond;
constexpr size_t kEtcdKeys = 5;
constexpr size_t kEtcdCallsMax = 4;
constexpr int64_t kKeptLeaseSeconds = 3;
}  // namespace

std::string EtcdFrame::text() const {
  std::string text(reinterpret_cast<const char*>(&call), sizeof call);
  text += static_cast<char>(kind);
  text += static_cast<char>(method_or_code);
  return text + bytes;
}

EtcdFrame EtcdFrame::of(const std::string& text) {
  EtcdFrame frame;
  std::copy_n(text.data(), sizeof frame.call, reinterpret_cast<char*>(&frame.call));
  frame.kind = static_cast<Kind>(text[sizeof frame.call]);
  frame.method_or_code = static_cast<uint8_t>(text[sizeof frame.call + 1]);
  frame.bytes = text.substr(sizeof frame.call + 2);
  return frame;
}

EtcdClient::EtcdClient(World& world, Network& network, History& history, Place place,
                       const std::vector<Place>& servers)
    : world_(world),
      network_(network),
      oracle_(history.etcd()),
      place_(place),
      servers_(servers),
      watched_(kEtcdDirectory) {
  if (place % 2 == 0) watched_ += std::to_string(static_cast<size_t>(place) % kEtcdKeys);
  network_.attach(place_, this);
}

void EtcdClient::step_after(int64_t us) {
  world_.after(us, [this] { step(); });
}

void EtcdClient::step() {
  const bool waits_in_vain = std::any_of(calls_.begin(), calls_.end(), [&](const auto& call) {
    return world_.now_us() - call.second.sent_us > kCallPatienceUs;
  });
  if (waits_in_vain || world_.random().chance(10)) stream_closed(stream_);
  if (stream_ == 0) connect();
  if (watch_call_ == 0) watch();
  if (is_asking_ && calls_.size() < kEtcdCallsMax) ask();
  step_after(world_.random().between(10 * kMillisecond, kCallPauseMaxUs));
}

void EtcdClient::connect() {
  stream_ = network_.open(place_, servers_[world_.random().index(servers_.size())]);
}

std::string EtcdClient::some_key() {
  return std::string(kEtcdDirectory) + std::to_string(world_.random().index(kEtcdKeys));
}

template <class Request>
void EtcdClient::call(Method method, const Request& request, std::string key) {
  const int32_t number = ++last_call_;
  Call& call = calls_[number];
  call = {method, request.SerializeAsString(), std::move(key), oracle_.floor(), world_.now_us()};
  network_.send(
      stream_, place_,
      EtcdFrame{number, EtcdFrame::Kind::kMessage, static_cast<uint8_t>(method), call.body}.text());
  // One message is all that this stream has.
  if (method == Method::kLeaseKeepAlive) {
    network_.send(stream_, place_, EtcdFrame{number, EtcdFrame::Kind::kEnd, 0, {}}.text());
  }
}

void EtcdClient::ask() {
  const uint64_t die = world_.random().below(10);
  const std::string key = some_key();
  const std::string value = std::to_string(place_) + " " + std::to_string(++writes_);
  if (die < 3) {
    etcd::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    if (die > 0) put.set_lease(lease_);
    call(Method::kPut, put);
  } else if (die < 5) {
    // Take it away or make it, whichever is possible.
    etcd::TxnRequest txn;
    txn.add_compare()->set_key(key);
    etcd::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
    txn.add_failure()->mutable_request_delete_range()->set_key(key);
    call(Method::kTxn, txn);
  } else if (die < 8) {
    etcd::RangeRequest range;
    range.set_key(key);
    call(Method::kRange, range, key);
  } else if (lease_ == 0 || world_.random().chance(100)) {
    etcd::LeaseGrantRequest grant;
    grant.set_ttl(kKeptLeaseSeconds);
    call(Method::kLeaseGrant, grant);
  } else {
    etcd::LeaseKeepAliveRequest renewal;
    renewal.set_id(lease_);
    call(Method::kLeaseKeepAlive, renewal);
  }
}

// From the revision after the last one that it was told of, wherever it is now.
void EtcdClient::watch() {
  const bool reads_it = std::any_of(calls_.begin(), calls_.end(), [&](const auto& call) {
    return call.second.method == Method::kRange && call.second.key == watched_;
  });
  if (!told_) {
    if (reads_it) return;
    etcd::RangeRequest range;
    range.set_key(watched_);
    call(Method::kRange, range, watched_);
    return;
  }
  etcd::WatchRequest request;
  request.mutable_create_request()->set_key(watched_);
  if (watched_ == kEtcdDirectory) request.mutable_create_request()->set_range_end("/etcd0");
  request.mutable_create_request()->set_start_revision(told_->value() + 1);
  request.mutable_create_request()->set_prev_kv(wants_past());
  call(Method::kWatch, request);
  watch_call_ = last_call_;
  calls_.erase(watch_call_);
}

void EtcdClient::stream_received(StreamId stream, std::string bytes) {
  if (stream != stream_) return;
  const EtcdFrame frame = EtcdFrame::of(bytes);
  // Perhaps that server is no member any more: as etcd's own clients, it asks another one.
  const bool is_refused =
      frame.kind == EtcdFrame::Kind::kEnd && frame.method_or_code == etcd::kUnavailable;
  if (is_refused) return stream_closed(stream_);
  if (frame.call == watch_call_) {
    etcd::WatchResponse response;
    if (frame.kind == EtcdFrame::Kind::kEnd) {
      watch_call_ = 0;
    } else if (response.ParseFromString(frame.bytes)) {
      take_watched(response);
    }
    return;
  }
  const auto call = calls_.find(frame.call);
  if (call == calls_.end()) return;
  if (frame.kind == EtcdFrame::Kind::kMessage) {
    take(call->second, frame.bytes);
    if (call->second.method != Method::kLeaseKeepAlive) return;
  } else if (frame.method_or_code == 1 || frame.method_or_code == 4) {
    world_.violated("status", "a call ends as if its client had given it up, and is repeated");
  }
  calls_.erase(call);
}

void EtcdClient::take(const Call& call, const std::string& message) {
  etcd::LeaseRevokeResponse any;  // all have the header alike
  if (!any.ParseFromString(message) || !any.has_header()) {
    world_.violated("headers", "an answer has no header");
    return;
  }
  const Zxid revision(any.header().revision());
  switch (call.method) {
    case Method::kPut:
    case Method::kTxn: oracle_.answered(call.body, revision, call.floor); break;
    case Method::kRange: {
      etcd::RangeResponse response;
      static_cast<void>(response.ParseFromString(message));
      oracle_.read(call.key, response, call.floor);
      if (call.key == watched_ && !told_) told_ = revision;
      break;
    }
    case Method::kLeaseGrant: {
      etcd::LeaseGrantResponse response;
      static_cast<void>(response.ParseFromString(message));
      lease_ = response.id();
      oracle_.renewed(lease_, call.sent_us, response.ttl());
      break;
    }
    case Method::kLeaseKeepAlive: {
      etcd::LeaseKeepAliveResponse response;
      static_cast<void>(response.ParseFromString(message));
      if (response.ttl() > 0) {
        oracle_.renewed(response.id(), call.sent_us, response.ttl());
      } else if (response.id() == lease_) {
        lease_ = 0;
      }
      break;
    }
    default: break;
  }
}

void EtcdClient::take_watched(const etcd::WatchResponse& response) {
  if (wants_past()) {
    oracle_.heard_exactly(watched_, *told_, response);
  } else {
    oracle_.heard(watched_, *told_, response);
  }
  told_ = std::max(*told_, Zxid(response.header().revision()));
  if (response.compact_revision() != 0) {
    told_.reset();
    watch_call_ = 0;
  }
}

// Whatever was asked may have happened or not.
void EtcdClient::stream_closed(StreamId stream) {
  if (stream != stream_ || stream == 0) return;
  network_.close(stream_, place_);
  stream_ = 0;
  calls_.clear();
  watch_call_ = 0;
}

bool EtcdClient::is_quiet() const {
  return calls_.empty() && watch_call_ != 0 && told_ && oracle_.knows_all(watched_, *told_);
}

}  // namespace topod::sim
