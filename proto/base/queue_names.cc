#include "proto/base/queue_names.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <initializer_list>
#include <ranges>
#include <string>

namespace topod {

namespace {

constexpr size_t kSequenceDigits = 10;

std::string_view before_sequence(std::string_view name) {
  return ends_in_sequence(name) ? name.substr(0, name.size() - kSequenceDigits) : name;
}

// Returns whether a lock recipe of Vitess, etcd, ZooKeeper, Curator or kazoo gives this name.
bool is_of_lock_recipe(std::string_view name) {
  if (is_reader_name(name) ||
      name.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos) {
    return true;
  }
  const std::string_view prefix = before_sequence(name);
  if (prefix.ends_with("block-")) return false;  // ClickHouse numbers its inserts that way.
  // ZooKeeper's WriteLock uses "x-SESSION-".
  if (prefix.starts_with("x-") &&
      prefix.find_first_not_of("-0123456789", 1) == std::string_view::npos) {
    return true;
  }
  return prefix.ends_with("lock-") || prefix.ends_with("write-") || prefix.ends_with("__lock__") ||
         prefix.ends_with("__WRIT__");
}

// Returns whether the text has one of these words in any case, perhaps with a final s. A capital
// letter may begin a word, as in "jobLock".
bool has_word(std::string_view text, std::initializer_list<std::string_view> words) {
  const auto is_one_word = [](unsigned char a, unsigned char b) {
    return std::isalpha(a) != 0 &&
           (std::islower(b) != 0 || (std::isupper(a) != 0 && std::isupper(b) != 0));
  };
  return std::ranges::any_of(text | std::views::chunk_by(is_one_word), [&](const auto& letters) {
    std::string word;
    for (const char c : letters)
      word += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (word.ends_with('s')) word.pop_back();
    return std::ranges::contains(words, word);
  });
}

}  // namespace

QueueUse use_of_queue(std::string_view queue, std::string_view member) {
  // Vitess keeps the candidates of its elections in "elections/NAME/locks".
  if (has_word(queue, {"election", "leader"})) return QueueUse::kUnboundedWait;
  // `has_word` removes the final s of "mutexes".
  const bool says_lock = has_word(queue, {"lock", "mutex", "mutexe"});
  if (is_of_lock_recipe(member) || is_semaphore_lease(queue.substr(queue.rfind('/') + 1), member)) {
    return says_lock ? QueueUse::kLock : QueueUse::kLockOrElection;
  }
  if (has_word(member, {"latch", "lease", "candidate"})) return QueueUse::kUnboundedWait;
  if (says_lock && !has_word(member, {"member", "instance", "block"})) return QueueUse::kLock;
  // ZooKeeper's own election recipe uses "n_", and Hive's locks "LOCK-SHARED-".
  const std::string_view prefix = before_sequence(member);
  const bool waits = prefix == "n_" || prefix.ends_with("-n_") ||
                     has_word(member, {"lock", "read", "write"}) ||
                     has_word(queue, {"elect", "master"});
  return waits ? QueueUse::kUnboundedWait : QueueUse::kGroup;
}

bool ends_in_sequence(std::string_view name) {
  return name.size() >= kSequenceDigits && std::all_of(name.end() - kSequenceDigits, name.end(),
                                                       [](char c) { return c >= '0' && c <= '9'; });
}

bool is_reader_name(std::string_view name) {
  if (!ends_in_sequence(name)) return false;
  const std::string_view prefix = before_sequence(name);
  return prefix == "read-" || prefix.ends_with("-read-") || prefix.ends_with("__READ__") ||
         prefix.ends_with("__rlock__");
}

bool is_semaphore_lease(std::string_view directory, std::string_view name) {
  return directory == "leases" && before_sequence(name).ends_with("-lease-");
}

bool ends_in_timestamp(std::string_view name, int64_t created_ms) {
  constexpr size_t kDigits = 13;
  constexpr int64_t kCloseMs = 86'400'000;
  if (name.size() < kDigits) return false;
  const std::string_view digits = name.substr(name.size() - kDigits);
  const char* const end = digits.data() + digits.size();
  int64_t named_ms = 0;
  return digits.front() > '0' && std::from_chars(digits.data(), end, named_ms).ptr == end &&
         created_ms > named_ms - kCloseMs && created_ms < named_ms + kCloseMs;
}

}  // namespace topod
