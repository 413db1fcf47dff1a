#include "proto/base/log_format.h"

#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

namespace topod {

namespace {

std::atomic<LogFormat> process_log_format = LogFormat::kText;

// A JSON line on the stack, because a signal handler must not allocate memory.
class FixedJsonLine {
 public:
  void append(std::string_view text) {
    size_ += text.copy(bytes_.data() + size_, bytes_.size() - size_);
  }

  void append_escaped(std::string_view text) {
    for (const char c : text) {
      const auto byte = static_cast<unsigned char>(c);
      const bool begins_character = (byte & 0xc0U) != 0x80;
      if (size_ >= kCutBytes && begins_character) return;
      if (c == '\n') {
        append("\\n");
      } else if (byte < ' ') {
        append("\\u");
        append_number(byte, 4, 16);
      } else {
        if (c == '"' || c == '\\') append("\\");
        append({&c, 1});
      }
    }
  }

  void append_time() {
    using namespace std::chrono;
    const auto now = floor<milliseconds>(system_clock::now());
    const year_month_day date(floor<days>(now));
    const hh_mm_ss time(now - floor<days>(now));
    const auto part = [this](int64_t number, int digits, std::string_view separator) {
      append_number(static_cast<uint64_t>(number), digits, 10);
      append(separator);
    };
    part(static_cast<int>(date.year()), 4, "-");
    part(static_cast<unsigned>(date.month()), 2, "-");
    part(static_cast<unsigned>(date.day()), 2, "T");
    part(time.hours().count(), 2, ":");
    part(time.minutes().count(), 2, ":");
    part(time.seconds().count(), 2, ".");
    part(time.subseconds().count(), 3, "Z");
  }

  [[nodiscard]] std::string_view text() const { return {bytes_.data(), size_}; }

 private:
  static constexpr size_t kCutBytes = size_t{12} * 1024;
  // The last character and the end of the line follow the cut.
  static constexpr size_t kEndBytes = 16;

  void append_number(uint64_t number, int digits, unsigned base) {
    if (digits > 1) append_number(number / base, digits - 1, base);
    append(std::string_view("0123456789abcdef").substr(number % base, 1));
  }

  std::array<char, kCutBytes + kEndBytes> bytes_{};
  size_t size_ = 0;
};

// One system call keeps the lines of several threads apart.
template <class... Texts>
void write_to_standard_error(Texts... texts) {
  const std::array pieces = {iovec{const_cast<char*>(texts.data()), texts.size()}...};
  [[maybe_unused]] const auto written = writev(STDERR_FILENO, pieces.data(), sizeof...(texts));
}

}  // namespace

void set_log_format(LogFormat format) { process_log_format = format; }

LogFormat current_log_format() { return process_log_format; }

void print_error(std::string_view program, std::string_view message) {
  using namespace std::string_view_literals;
  if (current_log_format() == LogFormat::kText) {
    return write_to_standard_error(program, ": "sv, message, "\n"sv);
  }
  FixedJsonLine line;
  line.append(R"({"time":")");
  line.append_time();
  line.append(R"(","level":"error","component":")");
  line.append_escaped(program);
  line.append(R"(","message":")");
  line.append_escaped(message);
  line.append("\"}\n");
  write_to_standard_error(line.text());
}

}  // namespace topod
