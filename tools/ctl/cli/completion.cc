#include "tools/ctl/cli/completion.h"

#include <vector>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"

namespace topod::ctl {

namespace {

std::vector<const CLI::App*> subcommands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

std::string flags_of(const CLI::App& app) {
  std::string words;
  for (const CLI::Option* option : app.get_options()) {
    if (!option->nonpositional() || option->get_group().empty()) continue;  // or hidden
    for (const std::string& name : option->get_lnames()) words += " --" + name;
    for (const std::string& name : option->get_snames()) words += " -" + name;
  }
  return words.empty() ? words : words.substr(1);
}

// The words that an option takes, if there are few: "FORMAT:{table,json,text}".
std::string choices_of(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t begin = type.find('{');
  const size_t end = type.find('}');
  if (begin == std::string::npos || end == std::string::npos) return {};
  std::string words;
  for (const std::string& word : split<std::string>(type.substr(begin + 1, end - begin - 1), ',')) {
    words += (words.empty() ? "" : " ") + word;
  }
  return words;
}

// What completes a value: a line of bash.
std::string completer_of(const CLI::Option& option) {
  const std::string type = option.get_type_name().substr(0, option.get_type_name().find(':'));
  if (type == kPathType) return "_topoctl_paths";
  if (type == kFileType) return "COMPREPLY=($(compgen -f -- \"$cur\"))";
  if (type == kDirectoryType) return "COMPREPLY=($(compgen -d -- \"$cur\"))";
  const std::string choices = choices_of(option);
  return choices.empty() ? ":" : "COMPREPLY=($(compgen -W \"" + choices + "\" -- \"$cur\"))";
}

// One case of `$prev`: options of this command that take a value.
std::string value_cases(const CLI::App& app, const std::string& command) {
  std::string text;
  for (const CLI::Option* option : app.get_options()) {
    if (!option->nonpositional() || option->get_expected_max() == 0) continue;
    std::string pattern;
    for (const std::string& name : option->get_lnames()) {
      pattern += (pattern.empty() ? "" : "|") + ("'" + command) + ":--" + name + "'";
    }
    for (const std::string& name : option->get_snames()) {
      pattern += (pattern.empty() ? "" : "|") + ("'" + command) + ":-" + name + "'";
    }
    text += "    " + pattern + ") " + completer_of(*option) + "; return ;;\n";
  }
  return text;
}

// What may stand where no option does.
std::string word_case(const CLI::App& app, const std::string& command) {
  std::string words;
  for (const CLI::App* subcommand : subcommands_of(app)) {
    if (!subcommand->get_group().empty()) words += subcommand->get_name() + " ";
  }
  std::string text = "    '" + command + "')\n";
  text += "      flags='" + flags_of(app) + "'\n";
  if (!words.empty()) text += "      words='" + words.substr(0, words.size() - 1) + "'\n";
  for (const CLI::Option* option : app.get_options()) {
    if (!option->get_positional()) continue;
    text += "      positional='" + completer_of(*option) + "'\n";
    break;
  }
  return text + "      ;;\n";
}

struct Cases {
  std::string values;
  std::string words;
  std::string commands;  // of which words follow
};

void collect(const CLI::App& app, const std::string& command, Cases& cases) {
  cases.values += value_cases(app, command);
  cases.words += word_case(app, command);
  for (const CLI::App* subcommand : subcommands_of(app)) {
    const std::string name =
        command.empty() ? subcommand->get_name() : command + " " + subcommand->get_name();
    cases.commands += "      '" + name + "') command=\"$next\" ;;\n";
    collect(*subcommand, name, cases);
  }
}

constexpr const char* kBashPaths =
    R"bash(# Completion for topoctl: source <(topoctl completion bash)
_topoctl_paths() {
  local typed options=() words=() word after='' i
  # As it was typed, it has a backslash before what the shell would read.
  IFS= read typed <<< "$cur"
  local parent=${typed%/*}
  # bash takes host:port and --name=value apart.
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [[ ${#words[@]} -gt 0 && ( -n $after || $word == [:=]* ) ]]; then
      words[-1]+=$word
    else
      words+=("$word")
    fi
    [[ $word == *[:=] ]] && after=1 || after=''
  done
  for ((i = 0; i < ${#words[@]}; i++)); do
    case ${words[i]} in
      --tls-*=*) options+=("${words[i]}") ;;
      --servers|--context|--context|--cell|--config|--topod-config|--auth-file|--tls-*)
        options+=("${words[i]}" "${words[i + 1]}") ;;
      --servers=*|--context=*|--context=*|--cell=*|--config=*|--topod-config=*|--auth-file=*)
        options+=("${words[i]}") ;;
    esac
  done
  local names
  names=$(topoctl "${options[@]}" --request-timeout 1 -o text ls "${parent:-/}" 2>/dev/null) ||
    return
  # Not by compgen -W: it would run what is a command in a name.
  local name
  while IFS= read -r name; do
    [[ -n $name && $parent/$name == "$typed"* ]] || continue
    printf -v name %q "$parent/$name"
    COMPREPLY+=("$name")
  done <<< "$names"
  compopt -o nospace
}
)bash";

}  // namespace

std::string bash_completion(const CLI::App& app) {
  Cases cases;
  collect(app, "", cases);
  std::string text = kBashPaths;
  text +=
      "_topoctl() {\n"
      "  local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]}\n"
      "  local command='' next i flags='' words='' positional=':'\n"
      "  COMPREPLY=()\n"
      "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
      "    next=\"${command:+$command }${COMP_WORDS[i]}\"\n"
      "    case $next in\n";
  text += cases.commands;
  text +=
      "    esac\n"
      "  done\n"
      "  case \"$command:$prev\" in\n";
  text += cases.values;
  text +=
      "  esac\n"
      "  case \":$prev\" in\n";
  text += value_cases(app, "");
  text +=
      "  esac\n"
      "  case $command in\n";
  text += cases.words;
  text += "  esac\n  if [[ $cur == -* ]]; then\n    COMPREPLY=($(compgen -W \"$flags ";
  text += flags_of(app);
  text +=
      "\" -- \"$cur\"))\n"
      "  elif [[ -n $words ]]; then\n"
      "    COMPREPLY=($(compgen -W \"$words\" -- \"$cur\"))\n"
      "  else\n"
      "    eval \"$positional\"\n"
      "  fi\n"
      "}\n"
      "complete -F _topoctl topoctl\n";
  return text;
}

std::string zsh_completion(const CLI::App& app) {
  return "autoload -U +X bashcompinit && bashcompinit\n" + bash_completion(app);
}

}  // namespace topod::ctl
