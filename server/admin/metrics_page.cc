#include "server/admin/metrics_page.h"

#include <prometheus/text_serializer.h>
#include <zlib.h>

#include <algorithm>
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

constexpr std::string_view kOmissionNote =
    "# Series that name clients or paths are omitted, because this server requires a login. To get "
    "them, scrape with a token from httpTokenFile, or with a certificate that counts as a login.\n";

bool names_clients_or_paths(const prometheus::MetricFamily& family) {
  return std::ranges::any_of(family.metric, [](const prometheus::ClientMetric& series) {
    return std::ranges::any_of(series.label, [](const prometheus::ClientMetric::Label& label) {
      return label.name == "address" || label.name == "client" || label.name == "path" ||
             label.name == "key";
    });
  });
}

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

http::Answer MetricsPage::answer(const http::Request& request, const Reader& reader) {
  // As ever, with whatever follows it.
  const std::string_view path = request.path;
  if (path != kPath && !(path.starts_with(kPath) && path[kPath.size()] == '/')) {
    return {.status = 404, .body = "not found: try /metrics\n"};
  }
  if (reader.scope == Reader::Scope::kConfined) {
    return {.status = 403, .body = std::string(kNoMetricsIfConfined) + "\n"};
  }
  const bool lacks_login = reader.scope == Reader::Scope::kWithoutLogin;
  const auto began = std::chrono::steady_clock::now();
  std::vector<prometheus::MetricFamily> families = scrapes_.Collect();
  std::vector<prometheus::MetricFamily> ours = metrics_.collect(names_for(request.query));
  if (lacks_login) std::erase_if(ours, names_clients_or_paths);
  std::move(ours.begin(), ours.end(), std::back_inserter(families));
  http::Answer answer{.body = prometheus::TextSerializer().Serialize(families)};
  if (lacks_login) answer.body.insert(0, kOmissionNote);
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
