#include "tools/ctl/cli/habits.h"

#include <algorithm>
#include <cctype>
#include <numeric>
#include <string_view>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/empty_targets.h"

namespace topod::ctl {

namespace {

// A habit without a `difference` is an alias, and must never do more than the original does. Any
// other habit is only answered with a suggestion. `typed` starts with topoctl's name of the command
// that it belongs to, if any. For an option, `meant` may start with a command to run instead.
struct Habit {
  std::string_view typed;
  std::string_view meant;
  std::string_view difference = {};
  size_t operands_min = 0;  // with fewer, the alias would mean something else
};

constexpr std::string_view kSecretsInFile = "Credentials stay out of the process list";
constexpr std::string_view kNotPrefix = "It takes a subtree: /a includes /a/b, but not /ab";
constexpr std::string_view kWatchRuns = "It prints changes until Ctrl-C";
constexpr std::string_view kStatAlone = "It prints only the metadata";
constexpr std::string_view kAutomatic = "topod reclaims space automatically";
constexpr std::string_view kNoShell =
    "topoctl has no shell: each run connects and runs one command";

constexpr Habit kHabits[] = {
    // Names of release 0.1.0
    {"--sphere", "--context"},
    {"client --context", "--save-context"},
    {"init --cell", "--in-cell"},
    {"join --cell", "--in-cell"},
    {"init --name", "--instance"},
    {"join --name", "--instance"},
    // zkCli
    {"-server", "--servers"},
    {"set", "put --update", {}, 2},
    {"put -v", "--version"},
    {"delete", "rm"},
    {"rm -v", "--version"},
    {"deleteall", "rm -r"},
    {"rmr", "rm -r"},
    {"ls -R", "find"},
    {"getAcl", "acl get"},
    {"version", "--version"},
    {"ruok", "four ruok"},
    {"srvr", "four srvr"},
    {"mntr", "four mntr"},
    {"create", "put --create", "It also creates missing parents, and inherits the parent's ACL"},
    {"setAcl", "acl set", "It takes each ACL entry as a separate argument"},
    {"get -s", "stat", kStatAlone},
    {"ls -s", "stat", kStatAlone},
    {"get -w", "watch", kWatchRuns},
    {"ls -w", "watch -r", kWatchRuns},
    {"addWatch", "watch -r", kWatchRuns},
    {"getEphemerals", "find --ephemeral", "It lists the ephemeral znodes of all sessions"},
    {"getAllChildrenNumber", "du", "It counts znodes and bytes"},
    {"listquota", "quota list", "It also shows the usage"},
    {"setquota", "quota set", "It takes --znodes and --bytes, and sets hard limits unless --soft"},
    {"delquota", "quota remove", "It removes all limits of the path"},
    {"quota ls", "quota list"},
    {"quota get", "quota list"},
    {"quota rm", "quota remove"},
    {"quota delete", "quota remove"},
    {"config", "member list", "For topoctl's own configuration file, see `topoctl help options`"},
    {"reconfig", "member", "Its subcommands add, remove and move members"},
    {"cons", "sessions", "It asks all members"},
    {"wchc", "watches", "It asks all members"},
    {"addauth", "--auth-file", kSecretsInFile},
    {"connect", "--servers", kNoShell},
    {"shell", "completion bash", kNoShell},
    {"-timeout", "--request-timeout", "It takes seconds"},
    // etcdctl
    {"--endpoints", "--servers"},
    {"--cacert", "--tls-ca"},
    {"--cert", "--tls-cert"},
    {"--key", "--tls-key"},
    {"--command-timeout", "--request-timeout"},
    {"--write-out", "--output"},
    {"-w json", "-o json"},
    {"-w table", "-o table"},
    {"del", "rm"},
    {"endpoint status", "status"},
    {"endpoint health", "status"},
    {"snapshot save", "backup"},
    {"snapshot restore", "restore"},
    {"snapshot status", "restore --check"},
    {"endpoint", "status", "It shows every member"},
    {"snapshot", "backup", "`topoctl restore` checks and restores a backup"},
    {"get --prefix", "tree --values", kNotPrefix},
    {"get --keys-only", "find", kNotPrefix},
    {"rm --prefix", "rm -r",
     "It removes the znode and its subtree, and no sibling such as /ab for /a"},
    {"watch --prefix", "watch -r", kNotPrefix},
    {"get --print-value-only", "get --raw", "It adds no line feed"},
    {"get --rev", "get --at", "It takes a time, an age or a zxid"},
    {"put --lease", "put --ttl", "It takes milliseconds, and needs no lease"},
    {"lease", "sessions", "It also lists the leases; use etcdctl to change them"},
    {"member update", "member move", "It takes ID=HOST:PORT:PORT"},
    {"move-leader", "leader move", "It takes a decimal server id"},
    {"make-mirror", "mirror", "It takes a source and a destination"},
    {"alarm", "doctor", "It reports all current problems"},
    {"health", "doctor", "It reports all current problems"},
    {"user", "client", "It issues and revokes certificates and passwords"},
    {"role", "acl", "Permissions are set on znodes"},
    {"defrag", "", kAutomatic},
    {"compaction", "", kAutomatic},
    {"--user", "--auth-file", kSecretsInFile},
    {"--password", "--auth-file", kSecretsInFile},
    {"--dial-timeout", "--request-timeout", "It also limits each request"},
    // kubectl and the shell
    {"--server", "--servers"},
    {"cluster-info", "status"},
    {"get nodes", "member list"},
    {"get members", "member list"},
    {"get cells", "cells"},
    {"get keyspaces", "keyspaces"},
    {"get shards", "shards"},
    {"get tablets", "tablets"},
    {"members", "member list"},
    {"member ls", "member list"},
    {"member rm", "member remove"},
    {"cat", "get"},
    {"rm -R", "-r"},
    {"rm -f", "--yes", "It skips the question, but a missing znode is still an error"},
    {"get --watch", "watch", kWatchRuns},
    {"cp", "copy", "It copies a whole subtree"},
    {"mv", "copy", "Remove the source afterwards with `topoctl rm -r`"},
    {"describe", "show", "It describes a keyspace or shard, and `topoctl stat` a znode"},
    {"apply", "import", "It reads the output of `topoctl export`"},
    {"restart", "member restart", "It restarts the member on this machine"},
    {"drain", "member can-stop", "It only checks that the other members keep a quorum"},
    {"logs", "",
     "Run `journalctl -u topod` on the server's machine, or `topoctl doctor --since -1h`"},
    {"--namespace", "--cell", "It selects the servers of a Vitess cell"},
    {"--kubeconfig", "--config", "The file has its own format: see `topoctl help options`"},
};

// Longer words are not compared with known names.
constexpr size_t kTypoLengthMax = 40;

std::string with_word(const std::string& words, std::string_view word) {
  return words + (words.empty() ? "" : " ") + std::string(word);
}

const Habit* habit_of(std::string_view typed) {
  const auto* found = std::ranges::find(kHabits, typed, &Habit::typed);
  return found == std::end(kHabits) ? nullptr : found;
}

// A suggestion begins with the punctuation that joins it to the complaint.
std::string did_you_mean(std::string_view meant) {
  return std::string("; did you mean `") + (meant.starts_with('-') ? "" : "topoctl ") +
         std::string(meant) + "`?";
}

std::string suggestion_for(const Habit& habit) {
  const std::string question = habit.meant.empty() ? "." : did_you_mean(habit.meant);
  return habit.difference.empty() ? question : with_word(question, habit.difference);
}

// Counts insertions, deletions, substitutions and swaps of neighbors. Case does not count.
size_t edit_distance(std::string_view a, std::string_view b) {
  const auto same = [&](size_t i, size_t j) {
    return equal_ignoring_case(a.substr(i - 1, 1), b.substr(j - 1, 1));
  };
  std::vector<std::vector<size_t>> cost(a.size() + 1, std::vector<size_t>(b.size() + 1));
  std::iota(cost[0].begin(), cost[0].end(), size_t{0});
  for (size_t i = 1; i <= a.size(); ++i) {
    cost[i][0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      cost[i][j] = std::min(
          {cost[i - 1][j] + 1, cost[i][j - 1] + 1, cost[i - 1][j - 1] + (same(i, j) ? 0U : 1U)});
      if (i > 1 && j > 1 && same(i, j - 1) && same(i - 1, j)) {
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
      }
    }
  }
  return cost.back().back();
}

// Keeps the suggestion for the known name that is closest to a mistyped or abbreviated one.
class ClosestName {
 public:
  explicit ClosestName(std::string_view typed) : typed_(typed), limit_(typed.size() < 5 ? 2 : 3) {}

  void consider(std::string_view name, std::string suggestion) {
    if (typed_.size() < 2 || typed_.size() > kTypoLengthMax) return;
    const bool is_abbreviated = typed_.size() > 2 && name.starts_with(typed_);
    const size_t distance = is_abbreviated ? 1 : edit_distance(typed_, name);
    if (distance >= limit_) return;
    limit_ = distance;
    suggestion_ = std::move(suggestion);
  }
  [[nodiscard]] const std::string& suggestion() const { return suggestion_; }

 private:
  std::string_view typed_;
  size_t limit_;  // a name must be closer than this
  std::string suggestion_;
};

// Follows the command line as the parser will, to tell commands and options from their values.
class Translator {
 public:
  Translator(const CLI::App& program, std::vector<std::string> words)
      : program_(program), app_(&program), words_(std::move(words)) {}

  Result<Translation> run() {
    while (at_ < words_.size() && complaint_.empty()) {
      const std::string word = words_[at_];
      if (word == "--") {
        operands_ += words_.size() - at_ - 1;
        break;
      }
      const bool is_option = word.size() > 1 && word[0] == '-' &&
                             (word[1] == '-' || std::isalpha(static_cast<uint8_t>(word[1])) != 0);
      if (is_option) {
        // The parser would take the next word as the value of "--cell=".
        const CLI::Option* option =
            word.ends_with('=') ? option_named(word.substr(0, word.size() - 1)) : nullptr;
        if (option != nullptr && selects_target(*option)) {
          return failure(ExitCode::kUsage, word.substr(0, word.size() - 1) + ": " + kEmptyTarget);
        }
        take_option(word);
      } else {
        TRY(take_word(word));
      }
    }
    if (complaint_.empty() && alias_ != nullptr && operands_ < alias_->operands_min) {
      return failure(ExitCode::kUsage, std::string(alias_->typed) + " needs a path and a value" +
                                           suggestion_for(*alias_));
    }
    return Translation{std::move(words_), complaint_};
  }

 private:
  // Looks for this word and the next one, and then for this word alone. Sets `length` to match.
  const Habit* find_habit(const std::string& typed, size_t& length) const {
    length = 1;
    if (words_[at_].find(' ') < words_[at_].find('=')) return nullptr;
    const bool has_next = at_ + 1 < words_.size() && !words_[at_ + 1].starts_with('-');
    const Habit* pair = has_next ? habit_of(typed + " " + words_[at_ + 1]) : nullptr;
    if (pair != nullptr) length = 2;
    return pair != nullptr ? pair : habit_of(typed);
  }

  void replace(size_t length, const std::vector<std::string>& words) {
    const auto first = words_.begin() + static_cast<ptrdiff_t>(at_);
    words_.insert(words_.erase(first, first + static_cast<ptrdiff_t>(length)), words.begin(),
                  words.end());
  }

  Result<void> take_word(const std::string& word) {
    const bool needs_command = app_->get_require_subcommand_min() > 0;
    const CLI::App* command = operands_ == 0 ? subcommand_named(*app_, word) : nullptr;
    size_t length = 0;
    const Habit* habit = needs_command ? find_habit(with_word(command_, word), length) : nullptr;
    // "member ls" is found at "member" already, unless an option separates the two.
    if (habit != nullptr && habit->difference.empty() && (command == nullptr || length == 2)) {
      alias_ = habit;
      replace(length, split<std::string>(
                          habit->meant.substr(command_.empty() ? 0 : command_.size() + 1), ' '));
    } else if (command != nullptr) {
      app_ = command;
      command_ = with_word(command_, word);
      command_at_ = at_++;
    } else if (needs_command) {
      return failure(ExitCode::kUsage,
                     unknown("command " + word,
                             habit != nullptr ? suggestion_for(*habit) : closest_command(word)));
    } else {
      // `locks` takes either paths or a subcommand.
      const std::string close =
          operands_ == 0 && !word.starts_with('/') ? closest_command(word) : "";
      if (!close.empty()) complaint_ = unknown("command " + word, close);
      ++operands_;
      ++at_;
    }
    return {};
  }

  // The command's own options come first, then its habits, the global options, and their habits.
  void take_option(const std::string& word) {
    const std::string name = word.substr(0, word.find('='));
    const bool is_long = name.starts_with("--");
    const CLI::Option* own =
        name.size() == 2 || is_long ? app_->get_option_no_throw(name) : nullptr;
    size_t length = 0;
    const Habit* habit = find_habit(with_word(command_, name), length);
    size_t global_length = 0;
    const Habit* global = find_habit(name, global_length);
    // "get -w json" is etcdctl's, and "get -w" is zkCli's.
    if (global != nullptr && (habit == nullptr || global_length > length)) {
      habit = global;
      length = global_length;
    }
    if (own == nullptr && habit != nullptr && habit->difference.empty()) {
      return apply(*habit, length, word.substr(name.size()));
    }
    ++at_;
    if (is_long) {
      const CLI::Option* option = option_named(name);
      if (option == nullptr) return complain_of(name, name);
      if (name == word) at_ += values_of(*option);
      return;
    }
    for (size_t letter = 1; letter < word.size(); ++letter) {
      const std::string flag = {'-', word[letter]};
      const CLI::Option* option = option_named(flag);
      if (option == nullptr) return complain_of(flag, name);
      if (values_of(*option) == 0) continue;
      if (letter + 1 == word.size()) at_ += values_of(*option);
      return;
    }
  }

  // `value` is empty, or "=VALUE" as it was typed.
  void apply(const Habit& habit, size_t length, const std::string& value) {
    std::vector<std::string> meant = split<std::string>(habit.meant, ' ');
    if (const CLI::App* other = subcommand_named(program_, meant.front())) {
      app_ = other;
      command_ = words_[command_at_] = meant.front();
      meant.erase(meant.begin());
    } else if (!value.empty()) {
      meant.back() += value;
    }
    replace(length, meant);
  }

  // `name` is the unknown option, and `word` the group of short options that may contain it. The
  // complaint never repeats a value, which could be a password.
  void complain_of(const std::string& name, const std::string& word) {
    for (const std::string& typed : {word, name}) {
      const Habit* habit = habit_of(with_word(command_, typed));
      if (habit == nullptr) habit = habit_of(typed);
      if (habit == nullptr) continue;
      complaint_ = unknown("option " + typed, suggestion_for(*habit));
      return;
    }
    const std::string_view letters =
        std::string_view(word).substr(std::min(word.find_first_not_of('-'), word.size()));
    ClosestName closest(letters);
    for (const CLI::App* app = app_; app != nullptr; app = app->get_parent()) {
      for (const CLI::Option* option : app->get_options()) {
        if (option->get_group().empty()) continue;  // hidden
        for (const std::string& known : option->get_lnames()) {
          closest.consider(known, did_you_mean("--" + known));
        }
      }
    }
    complaint_ =
        unknown("option " + (closest.suggestion().empty() ? name : word), closest.suggestion());
  }

  [[nodiscard]] std::string closest_command(const std::string& word) const {
    ClosestName closest(word);
    for (const CLI::App* known : app_->get_subcommands({})) {
      closest.consider(known->get_name(), did_you_mean(with_word(command_, known->get_name())));
    }
    for (const Habit& habit : kHabits) {
      const bool is_command =
          habit.typed.find(' ') == std::string_view::npos && habit.typed[0] != '-';
      if (command_.empty() && is_command) closest.consider(habit.typed, suggestion_for(habit));
    }
    return closest.suggestion();
  }

  [[nodiscard]] std::string unknown(const std::string& what, const std::string& suggestion) const {
    const std::string help = "see `" + with_word("topoctl", with_word(command_, "--help")) + "`";
    return "there is no " + what + (suggestion.empty() ? "; " + help : suggestion);
  }

  [[nodiscard]] const CLI::Option* option_named(const std::string& name) const {
    for (const CLI::App* app = app_; app != nullptr; app = app->get_parent()) {
      if (const CLI::Option* option = app->get_option_no_throw(name)) return option;
    }
    return nullptr;
  }

  [[nodiscard]] static size_t values_of(const CLI::Option& option) {
    return static_cast<size_t>(option.get_items_expected_min());
  }

  const CLI::App& program_;
  const CLI::App* app_;  // the command so far
  std::string command_;  // its name, such as "member list"
  size_t command_at_ = 0;
  const Habit* alias_ = nullptr;  // that named the command
  std::vector<std::string> words_;
  size_t at_ = 0;
  size_t operands_ = 0;
  std::string complaint_;
};

}  // namespace

const CLI::App* subcommand_named(const CLI::App& app, const std::string& name) {
  const auto found =
      app.get_subcommands([&](const CLI::App* one) { return one->get_name() == name; });
  return found.empty() ? nullptr : found.front();
}

Result<Translation> translate(const CLI::App& program, std::vector<std::string> words) {
  return Translator(program, std::move(words)).run();
}

}  // namespace topod::ctl
