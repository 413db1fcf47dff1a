// Reads the body of one HTTP/1.1 request as it arrives, whether it has a length or is chunked.
// Each byte is looked at once. One thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/http/request.h"

namespace topod::http {

class BodyReader {
 public:
  enum class Verdict {
    kComplete,
    kNeedMore,
    kTooLong,    // it was read to its end and dropped, so that the client can read the refusal
    kMalformed,  // the start of the next request is unknown
  };

  BodyReader(const Request& head, size_t bytes_max);

  // Takes the bytes that belong to the body from the front of `bytes`.
  [[nodiscard]] Verdict read(std::string_view& bytes);
  [[nodiscard]] const std::string& body() const { return body_; }

 private:
  enum class Part { kSize, kData, kDataEnd, kTrailer, kEnd };

  void take_data(std::string_view data);
  [[nodiscard]] bool take_line(std::string_view line);

  size_t bytes_max_;
  bool is_chunked_;
  Part part_;
  size_t left_;  // of the data
  bool is_too_long_ = false;
  std::string line_;
  std::string body_;
};

}  // namespace topod::http
