#include "tools/ctl/transfer/source.h"

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/connect_string.h"

namespace topod::ctl {

namespace {

// Whether something like ",host:2181" stands in it.
bool names_a_server(std::string_view path) {
  const std::vector<std::string> parts = split<std::string>(path, ',');
  return std::any_of(parts.begin() + 1, parts.end(), [](const std::string& part) {
    const std::string before = part.substr(0, part.find('/'));
    const size_t colon = before.rfind(':');
    return colon != std::string::npos && parse_number(before.substr(colon + 1)).has_value();
  });
}

}  // namespace

Source parse_source(std::string_view word) {
  constexpr std::string_view kFile = "file:";
  if (word.starts_with(kFile)) {
    return {Source::Kind::kFile, "", std::string(word.substr(kFile.size()))};
  }
  if (word.starts_with('/')) return {Source::Kind::kHere, "", without_slash(std::string(word))};
  const size_t slash = word.find('/');
  const std::string_view before = word.substr(0, slash);
  const bool has_colon = before.find(':') != std::string_view::npos;
  const bool is_named = before.ends_with(':');
  const bool has_path = slash != std::string_view::npos;
  if (!(has_path || is_named) || !has_colon || word.starts_with('.')) {
    return {Source::Kind::kFile, "", std::string(word)};
  }
  const std::string path = has_path ? without_slash(std::string(word.substr(slash))) : "";
  if (!is_named) return {Source::Kind::kServers, std::string(before), path};
  return {Source::Kind::kNamed, std::string(before.substr(0, before.size() - 1)), path};
}

Result<Source> parse_servers(const Target& target, const std::string& word) {
  const ConnectString parsed = TRY(parse_connect_string(word, "the list of servers"));
  if (parsed.needs_tls) TRY(target.must_have_tls());
  return Source{Source::Kind::kServers, parsed.servers,
                parsed.chroot.empty() ? "/" : parsed.chroot};
}

bool is_url(std::string_view word) {
  const size_t scheme_end = word.find("://");
  // Without a host, as in "production://", the word is a context and a path.
  return scheme_end < word.find('/') && !word.starts_with("file:") && !word.starts_with('.') &&
         word.find_first_not_of('/', scheme_end + 1) == scheme_end + 3;
}

Result<Source> find_source(const Target& target, const std::string& word) {
  Source source = parse_source(word);
  const size_t slash = word.find('/');
  std::error_code hidden;
  const bool lists_hosts = source.kind == Source::Kind::kFile && !word.starts_with("file:") &&
                           slash != std::string::npos && word.find(',') < slash &&
                           !std::filesystem::exists(word.substr(0, slash), hidden);
  if (lists_hosts || is_url(word)) return parse_servers(target, word);
  if (source.kind == Source::Kind::kNamed && source.path.empty()) {
    source.path = TRY(target.named(source.servers)).root;
  }
  return source;
}

Result<void> check_cell(const Target& target, const Source& one, const Source& other) {
  const bool matters = one.kind == Source::Kind::kHere || other.kind == Source::Kind::kHere;
  if (matters || target.options().cell.empty()) return {};
  return failure(
      ExitCode::kUsage,
      "--cell applies only to a location that starts with /, and none was given: remove --cell");
}

Result<Znodes*> connect(const Target& target, const Source& source) {
  if (source.kind == Source::Kind::kNamed) return TRY(target.named(source.servers)).znodes;
  if (source.kind != Source::Kind::kServers) return target.znodes_at(source.path);
  if (names_a_server(source.path)) {
    return failure(
        ExitCode::kUsage,
        source.servers + source.path +
            " has a server after the path: list all servers first, as in a:2181,b:2181/path");
  }
  return target.servers(source.servers);
}

Result<Target> target_of(const Target& target, const Source& source) {
  if (source.kind == Source::Kind::kHere) {
    const std::string cell = TRY(target.cell_of(source.path));
    return target.of_cell(cell);
  }
  GlobalOptions options = target.options();
  options.cell.clear();
  const bool is_named = source.kind == Source::Kind::kNamed;
  options.context = is_named ? source.servers : TRY(target.context_name());
  options.servers = is_named ? "" : source.servers;
  options.uses_local_server = false;
  Target other = target.of_path("").with_options(options).with_connections(
      target.connections().without_sessions());
  if (other.context_name()) return other;
  return target.of_cell(source.servers);
}

Result<Exported> read_source(const Target& target, const Source& source, bool fuzzy) {
  if (source.kind == Source::Kind::kFile) return read_export(source.path);
  const auto znodes = TRY(connect(target, source));
  auto subtree = read_subtree(*znodes, source.path, fuzzy);
  if (!subtree) {
    Failure why = subtree.error();
    std::error_code hidden;
    const bool is_file = source.kind == Source::Kind::kHere && why.code == ExitCode::kNotFound &&
                         std::filesystem::exists(source.path, hidden);
    if (is_file) why.what += "; for the local file of that name, write file:" + source.path;
    return tl::unexpected(why);
  }
  return exported(std::move(*subtree));
}

}  // namespace topod::ctl
