#include "tools/ctl/doctor/sources.h"

#include <algorithm>
#include <filesystem>
#include <future>
#include <utility>

#include "server/config/config.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl::doctor {

namespace {

constexpr FileGuard kRecordGuard = {
    "has no flight recorder data: give a file written by `topoctl record`, or a dataDir",
    [](std::string_view start) { return !read_records(start).empty(); }};

Result<std::string> text_at(const std::string& path) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(path, ignored)) return read_option_file(path, kRecordGuard);
  std::string text;
  for (const char* name : {"record.old", "record"}) {
    const std::string file = std::filesystem::path(path) / name;
    if (!std::filesystem::exists(file, ignored) && !ignored) continue;
    text += TRY(read_option_file(file, kRecordGuard)) + "\n";
  }
  return text;
}

std::string ask_one(const MemberReport& member, int64_t since_ms, const Asking& asking) {
  Asked asked{member.address, member.id.value_or(0), wall_ms(), wall_ms()};
  if (!member.runs || member.is_foreign) {
    // One that may well run is not to be called dead later.
    (member.is_unknown() ? asked.untold : asked.silent) = member.unreachable;
    // Its data directory shows how it ended, and why it did not start again.
    const bool has_files = member.is_local && asking.local != nullptr && !asked.silent.empty();
    return line_of(asked) +
           (has_files ? text_at(asking.local->settings->data_dir).value_or("") : "");
  }
  // ZooKeeper would write a warning into its log each time.
  if (member.status.has_version() && !member.has(status::FLIGHT_RECORDER)) {
    return line_of(asked);
  }
  // As a time before its now: its clock may be wrong.
  const int64_t ago_ms = std::max<int64_t>(asked.sent_ms - since_ms, 1);
  const auto answer = ask_listing(member, "past -" + std::to_string(ago_ms) + "\n", asking);
  asked.received_ms = wall_ms();
  if (answer && answer->starts_with('{')) {
    return line_of(asked) + *answer + (answer->ends_with('\n') ? "" : "\n");
  }
  const ExitCode code = answer ? ExitCode::kUnreachable : answer.error().code;
  asked.is_withheld = code == ExitCode::kForbidden;
  if (code == ExitCode::kUnreachable && asked.received_ms - asked.sent_ms >= asking.timeout_ms) {
    asked.untold = "timed out";
  } else if (!answer && (code != ExitCode::kUnreachable || member.has(status::ETCD_LISTINGS))) {
    // An earlier version may not know the command, and then closes the connection.
    asked.untold = answer.error().what;
  }
  return line_of(asked);
}

}  // namespace

std::string ask_past(const std::vector<MemberReport>& members, int64_t since_ms,
                     const Asking& asking) {
  std::vector<std::future<std::string>> answers;
  answers.reserve(members.size());
  for (const MemberReport& member : members) {
    answers.push_back(std::async(std::launch::async, ask_one, std::cref(member), since_ms, asking));
  }
  std::string text;
  for (auto& answer : answers) text += answer.get();
  return text;
}

Result<std::vector<Record>> load_records(const std::vector<std::string>& paths) {
  std::vector<Record> records;
  for (const std::string& path : paths) {
    const std::string text = TRY(text_at(path));
    std::vector<Record> read = read_records(text);
    if (read.empty()) return failure(ExitCode::kUsage, path + " " + kRecordGuard.refusal);
    for (Record& record : read) {
      // The disk of one that was silent tells what it could not.
      const auto silent = std::find_if(records.begin(), records.end(), [&](const Record& known) {
        return known.server == record.server && known.is_told != record.is_told;
      });
      if (silent == records.end() || record.server == 0) {
        records.push_back(std::move(record));
        continue;
      }
      if (record.is_told) std::swap(*silent, record);
      silent->silent = record.silent;
      silent->address = record.address;
    }
  }
  return records;
}

}  // namespace topod::ctl::doctor
