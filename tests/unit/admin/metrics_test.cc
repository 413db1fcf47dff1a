#include "server/admin/metrics.h"

#include <gmock/gmock.h>
#include <prometheus/check_names.h>
#include <prometheus/text_serializer.h>

#include <ctime>
#include <set>

#include "server/admin/metrics_page.h"
#include "tests/unit/admin/sample_source.h"

namespace topod::admin {
namespace {

using testing::HasSubstr;
using testing::Not;

// One of everything, so that no family is left out.
MetricsView sample_view() {
  MetricsView view;
  Stats& stats = view.stats;
  stats.uptime_ms = 1'500;
  stats.znodes = 7;
  stats.watches = 3;
  stats.port.rejected = 2;
  stats.port.bad_frames = 4;
  stats.requests.add(OpCode::kGetData, 100, ErrorCode::kOk);
  stats.requests.add(OpCode::kGetData, 40'000'000, ErrorCode::kNoNode);
  stats.requests.add(OpCode::kSetData, 5'000, ErrorCode::kOk);
  stats.requests.add(OpCode::kSetData, 7'000, ErrorCode::kOk);
  stats.flushes.duration_us.add(3'000);
  stats.role = Role::kLeader;
  stats.leading.emplace().learners = {{.server = ServerId(3),
                                       .lag_transactions = 5,
                                       .unacknowledged_bytes = 10,
                                       .is_synchronised = true,
                                       .sync = zab::Learner::Sync::kSnapshot}};
  loop::PeerStats& peer = stats.peers.emplace_back();
  peer.server = ServerId(3);
  peer.state = loop::PeerState::kLinked;
  stats.now.wall_ms = 1'000'000;
  stats.certificates = {{.port = "client",
                         .expiry = {.certificate_s = 4'600, .list_s = 900, .list_lifetime_s = 50},
                         .is_outdated = true},
                        {.port = "status", .expiry = {.certificate_s = 4'600}}};
  stats.port.failed_handshakes[0] = 5;
  view.quotas = {{"vitess", 100, -1, 7, 93}};
  view.by_address = {{"other", 0, 0, 0}, {"10.0.0.1", 3, 300, 1}};
  view.by_path = {{"/vitess/zone1/\"odd\"\n", 3, 300, 0}};
  NamespaceMetrics& traffic = view.by_namespace["vitess"];
  traffic.weight = 16;
  traffic.read_bytes.add(100);
  stats.requests.add_event(EventType::kNodeDataChanged, 3);
  stats.start = {.tree_ms = 20, .replay_ms = 5, .replayed = 14};
  stats.broadcast.commits_received = 9;
  LockMetrics lock;
  lock.path = "/l";
  lock.wait_us.add(1'000'000);
  lock.lost = 1;
  view.locks = {lock};
  view.long_lock_waits = {{.path = "/l/commerce/locks", .wait_us = 64'000'000, .holder = {}}};
  view.machine.data_disk = {.free_bytes = 30, .total_bytes = 100};
  view.backup_times = "900,800";
  stats.history.begin_ms = 500'000;
  stats.certificates[0].expiry.authority_s = 9'000;
  stats.certificates[0].client_expiry_s = std::make_shared<std::map<std::string, int64_t>>(
      std::map<std::string, int64_t>{{"vtgate", 1'200}, {"old", 400}});
  stats.certificates[0].presented =
      std::make_shared<std::vector<tls::Presented>>(std::vector<tls::Presented>{
          {"vtgate", "10.0.0.1", 1'100, 2}, {"vtgate", "10.0.0.2", 1'200, 1}});
  return view;
}

std::string text_of(const Metrics& metrics) {
  return prometheus::TextSerializer().Serialize(metrics.Collect());
}

class MetricsTest : public testing::Test {
 protected:
  Metrics metrics_{[] { return std::optional(sample_view()); }};
};

TEST_F(MetricsTest, TellWhenCertificatesEndAndWhyHandshakesFail) {
  const std::string text = text_of(metrics_);
  EXPECT_THAT(text, HasSubstr("topod_tls_certificate_expiry_seconds{port=\"client\"} 3600\n"));
  EXPECT_THAT(text, HasSubstr("topod_tls_revocation_list_expiry_seconds{port=\"client\"} -100\n"));
  EXPECT_THAT(text, HasSubstr("topod_tls_revocation_list_lifetime_seconds{port=\"client\"} 50\n"));
  EXPECT_THAT(text, Not(HasSubstr("list_expiry_seconds{port=\"status\"}")));
  EXPECT_THAT(text, HasSubstr("topod_tls_files_unusable{port=\"client\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("topod_tls_handshake_failures_total{reason=\"silent\"} 5\n"));
}

TEST_F(MetricsTest, ShowWhatRunsOutOrExpires) {
  const std::string text = text_of(metrics_);
  for (const char* line :
       {"topod_disk_free_bytes{directory=\"data\"} 30\n", "topod_last_backup_time_seconds 900\n",
        "topod_history_start_time_seconds 500\n",
        "topod_tls_ca_expiry_seconds{port=\"client\"} 8000\n",
        "topod_tls_client_certificate_expiry_seconds{client=\"vtgate\"} 200\n",
        "topod_tls_presented_certificate_expiry_seconds{client=\"vtgate\"} 100\n",
        "topod_tls_client_certificate_expiry_seconds{client=\"old\"} -600\n",
        "topod_lock_long_wait_seconds{path=\"/l/commerce/locks\"} 64\n",
        "topod_request_errors_by_code_total{code=\"NoNode\"} 1\n",
        "topod_request_errors_by_code_total{code=\"NoAuth\"} 0\n"}) {
    EXPECT_THAT(text, HasSubstr(line));
  }
  EXPECT_THAT(text, Not(HasSubstr("directory=\"log\""))) << "its size is unknown";
  EXPECT_THAT(text, Not(HasSubstr("ca_expiry_seconds{port=\"status\"}")));
}

TEST(MetricsPage, LeavesOutZooKeepersNamesOnRequest) {
  MetricsPage page([] { return std::optional(sample_view()); });
  const auto text = [&](const char* query) {
    return page.answer({.path = "/metrics", .query = query}).body;
  };
  EXPECT_THAT(text("zookeeper=true"), HasSubstr("\nznode_count 7\n"));
  EXPECT_THAT(text("zookeeper=false"), HasSubstr("\ntopod_znodes 7\n"));
  EXPECT_THAT(text("a=b&zookeeper=false"), Not(HasSubstr("\nznode_count")));
}

TEST_F(MetricsTest, NamesAreValidAndNoneIsTwice) {
  std::set<std::string> names;
  for (const auto& family : metrics_.Collect()) {
    EXPECT_TRUE(prometheus::CheckMetricName(family.name)) << family.name;
    EXPECT_TRUE(names.insert(family.name).second) << family.name;
    EXPECT_FALSE(family.help.empty()) << family.name;
    const bool is_ours = family.name.starts_with("topod_");
    if (is_ours && family.type == prometheus::MetricType::Counter) {
      EXPECT_TRUE(family.name.ends_with("_total")) << family.name;
    }
    std::set<std::vector<prometheus::ClientMetric::Label>> labels;
    for (const auto& metric : family.metric) {
      EXPECT_TRUE(labels.insert(metric.label).second) << family.name;
    }
  }
}

TEST_F(MetricsTest, ValuesStandUnderTheirLabels) {
  const std::string text = text_of(metrics_);
  for (const char* line :
       {"topod_requests_total{operation=\"getData\"} 2\n",
        "topod_request_errors_total{operation=\"getData\"} 1\n",
        "topod_refusals_total{reason=\"bad_frame\"} 4\n", "topod_role{role=\"leader\"} 1\n",
        "topod_role{role=\"follower\"} 0\n", "topod_follower_lag_transactions{server=\"3\"} 5\n",
        "topod_follower_synchronised{server=\"3\",kind=\"snapshot\"} 1\n",
        "topod_client_connections{address=\"10.0.0.1\"} 1\n",
        "topod_lock_ends_total{path=\"/l\",end=\"lost\"} 1\n", "topod_uptime_seconds 1.5\n",
        "topod_loop_answered 1\n"}) {
    EXPECT_THAT(text, HasSubstr(line));
  }
}

TEST_F(MetricsTest, WhatClientsHaveNamedCannotBreakTheText) {
  EXPECT_THAT(text_of(metrics_),
              HasSubstr("topod_path_requests_total{path=\"/vitess/zone1/\\\"odd\\\"\\n\"} 3\n"));
}

TEST_F(MetricsTest, AHistogramIsInSecondsAndWhatIsBeyondItsBucketsIsInTheLast) {
  const std::string text = text_of(metrics_);
  const std::string of_get = "topod_request_duration_seconds";
  EXPECT_THAT(text, HasSubstr(of_get + "_bucket{operation=\"getData\",le=\"6.4e-05\"} 0\n"));
  EXPECT_THAT(text, HasSubstr(of_get + "_bucket{operation=\"getData\",le=\"0.000128\"} 1\n"));
  EXPECT_THAT(text, HasSubstr(of_get + "_bucket{operation=\"getData\",le=\"16.777216\"} 1\n"));
  EXPECT_THAT(text, HasSubstr(of_get + "_bucket{operation=\"getData\",le=\"+Inf\"} 2\n"));
  EXPECT_THAT(text, HasSubstr(of_get + "_sum{operation=\"getData\"} 40.0001\n"));
}

TEST_F(MetricsTest, NamesOfZooKeepersDashboardsAreThereWithoutOurOwnAmongThem) {
  const std::string text = text_of(metrics_);
  for (const char* line :
       {"\nznode_count 7\n", "\nwatch_count 3\n", "\nconnection_rejected 2\n",
        "\nupdatelatency_count 2\n", "\nupdatelatency{quantile=\"0.99\"} 7\n",
        "\nquota_count_limit_per_namespace{key=\"vitess\"} 100\n",
        "\nquota_bytes_usage_per_namespace{key=\"vitess\"} 93\n", "\nfsynctime_sum 3\n",
        "\nelection_time_count 0\n", "\nopen_file_descriptor_count ",
        "\nnode_changed_watch_count_sum 3\n", "\nnode_deleted_watch_count_count 0\n",
        "\nread_per_namespace_count{key=\"vitess\"} 16\n",
        "\nread_per_namespace_sum{key=\"vitess\"} 1600\n", "\ndbinittime_sum 25\n",
        "\nstartup_txns_loaded_sum 14\n", "\nlearner_commit_received_count 9\n",
        "\nquorum_ack_latency_count 0\n", "\nunrecoverable_error_count 0\n"}) {
    EXPECT_THAT(text, HasSubstr(line));
  }
  EXPECT_THAT(text, Not(HasSubstr("learner_lag_3")));
  EXPECT_THAT(text, Not(HasSubstr("\nfsynctime{quantile=\"0.99\"}"))) << "ZooKeeper has its median";
}

TEST_F(MetricsTest, QuantilesAreThoseOfTheLastMinutes) {
  MetricsView view;
  const auto ask = [&](int requests, int64_t latency_us) {
    for (int i = 0; i < requests; ++i) {
      view.stats.requests.add(OpCode::kGetData, latency_us, ErrorCode::kOk);
    }
  };
  const Metrics metrics([&] { return std::optional(view); });
  const auto median = [&] {
    const std::string text = text_of(metrics);
    const std::string name = "\nreadlatency{quantile=\"0.5\"} ";
    return std::stod(text.substr(text.find(name) + name.size()));
  };
  ask(1'000, 1'000);
  EXPECT_EQ(median(), 1);
  view.a_minute_ago.stats = view.stats;
  EXPECT_EQ(median(), 0);
  ask(10, 1'000'000);
  EXPECT_EQ(median(), 1'000);
  EXPECT_THAT(text_of(metrics), HasSubstr("\nreadlatency_count 1010\n"));
}

TEST_F(MetricsTest, ALoopThatDoesNotAnswerIsToldAndTheProcessStillShown) {
  const Metrics metrics([]() -> std::optional<MetricsView> { return std::nullopt; });
  const std::string text = text_of(metrics);
  EXPECT_THAT(text, HasSubstr("topod_loop_answered 0\n"));
  EXPECT_THAT(text, HasSubstr("topod_build_info{"));
  EXPECT_THAT(text, HasSubstr("process_resident_memory_bytes "));
  EXPECT_THAT(text, Not(HasSubstr("topod_znodes")));
}

TEST_F(MetricsTest, TheProcessIsThisOne) {
  const ProcessStats process = read_process();
  EXPECT_GT(process.resident_bytes, 100'000);
  const auto now = static_cast<double>(std::time(nullptr));
  EXPECT_LE(process.start_seconds, now + 1);
  EXPECT_GT(process.start_seconds, now - 3'600);
  EXPECT_EQ(process.start_seconds, read_process().start_seconds);
  EXPECT_GE(process.threads, 1U);
  EXPECT_GE(process.open_files, 3U);
  EXPECT_GE(process.open_files_max, process.open_files);
}

TEST(MetricsPage, IsCompressedForWhoAcceptsItAndCountsHowOftenItWasRead) {
  MetricsPage page([] { return std::optional(sample_view()); });
  const http::Answer plain = page.answer({.path = "/metrics"});
  EXPECT_EQ(plain.status, 200);
  EXPECT_THAT(plain.body, HasSubstr("\nexposer_scrapes_total 0\n"));
  EXPECT_THAT(plain.body, HasSubstr("\ntopod_loop_answered 1\n"));
  const http::Answer compressed = page.answer({.path = "/metrics", .accepts_gzip = true});
  EXPECT_EQ(compressed.headers, "Content-Encoding: gzip\r\n");
  EXPECT_LT(compressed.body.size(), plain.body.size() / 2);
  const std::string text = page.answer({.path = "/metrics"}).body;
  EXPECT_THAT(text, HasSubstr("\nexposer_scrapes_total 2\n"));
  EXPECT_THAT(text, HasSubstr("\nexposer_transferred_bytes_total " +
                              std::to_string(plain.body.size() + compressed.body.size()) + "\n"));
  EXPECT_EQ(page.answer({.path = "/metrics/"}).status, 200);
  EXPECT_EQ(page.answer({.path = "/metricsx"}).status, 404);
  EXPECT_EQ(page.answer({.path = "/"}).status, 404);
}

}  // namespace
}  // namespace topod::admin
