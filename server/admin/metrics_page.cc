#include "server/admin/metrics_page.h"

#include <prometheus/text_serializer.h>
#include <zlib.h>

#include <chrono>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/check.h"

namespace topod::admin {

namespace {

// The input must be smaller than 4 GiB.
std::string gzip(std::string_view bytes) {
  constexpr int kGzip = 16;  // added to the window, says which format is wanted
  constexpr int kMemoryLevel = 8;
  z_stream stream{};
  CHECK(deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, MAX_WBITS + kGzip, kMemoryLevel,
                     Z_DEFAULT_STRATEGY) == Z_OK);
  std::string compressed(deflateBound(&stream, bytes.size()), '\0');
  // zlib does not write to its input, although its type allows it.
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  // There is room for all of it.
  CHECK(deflate(&stream, Z_FINISH) == Z_STREAM_END);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

constexpr std::string_view kPath = "/metrics";

Metrics::Names names_for(const std::string& query) {
  const bool is_declined = ("&" + query + "&").find("&zookeeper=false&") != std::string::npos;
  return is_declined ? Metrics::Names::kWithoutZooKeepers : Metrics::Names::kAll;
}

}  // namespace

MetricsPage::MetricsPage(Metrics::Ask ask)
    : metrics_(std::move(ask)),
      bytes_sent_(prometheus::BuildCounter()
                      .Name("exposer_transferred_bytes_total")
                      .Help("Transferred bytes to metrics services")
                      .Register(scrapes_)
                      .Add({})),
      count_(prometheus::BuildCounter()
                 .Name("exposer_scrapes_total")
                 .Help("Number of times metrics were scraped")
                 .Register(scrapes_)
                 .Add({})),
      durations_us_(
          prometheus::BuildSummary()
              .Name("exposer_request_latencies")
              .Help("Latencies of serving scrape requests, in microseconds")
              .Register(scrapes_)
              .Add({}, prometheus::Summary::Quantiles{{0.5, 0.05}, {0.9, 0.01}, {0.99, 0.001}})) {}

http::Answer MetricsPage::answer(const http::Request& request) {
  // As ever, with whatever follows it.
  const std::string_view path = request.path;
  if (path != kPath && !(path.starts_with(kPath) && path[kPath.size()] == '/')) {
    return {.status = 404, .body = "not found: try /metrics\n"};
  }
  const auto began = std::chrono::steady_clock::now();
  std::vector<prometheus::MetricFamily> families = scrapes_.Collect();
  std::vector<prometheus::MetricFamily> ours = metrics_.collect(names_for(request.query));
  std::move(ours.begin(), ours.end(), std::back_inserter(families));
  http::Answer answer{.body = prometheus::TextSerializer().Serialize(families)};
  if (request.accepts_gzip) {
    answer.body = gzip(answer.body);
    answer.headers = "Content-Encoding: gzip\r\n";
  }
  const std::chrono::duration<double, std::micro> took = std::chrono::steady_clock::now() - began;
  durations_us_.Observe(took.count());
  bytes_sent_.Increment(static_cast<double>(answer.body.size()));
  count_.Increment();
  return answer;
}

}  // namespace topod::admin
