#include "tools/ctl/ui/questions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/doctor/sources.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/top/sessions.h"
#include "tools/ctl/top/view.h"

namespace topod::ctl::ui {

namespace {

using http::Answer;
using http::Request;

// In one directory; search finds the others.
constexpr size_t kChildrenMax = 5'000;
constexpr size_t kFoundMax = 500;
constexpr size_t kDecodedMax = 200'000;
constexpr auto kReplace = Json::error_handler_t::replace;  // what is no UTF-8
// Of a value that is no record and no text, as much is shown.
constexpr size_t kDumpedBytesMax = 4'096;

int status_of(ExitCode code) {
  switch (code) {
    case ExitCode::kUsage: return 400;
    case ExitCode::kNotFound: return 404;
    case ExitCode::kForbidden: return 403;
    case ExitCode::kConflict: return 409;
    default: return 503;
  }
}

std::string text_of(const Json& json) { return json.dump(-1, ' ', false, kReplace) + "\n"; }

Json outline(const Znode& znode) {
  Json json = {{"name", name_in(znode.path)}, {"children", znode.stat.num_children}};
  if (znode.stat.version == TreeCopy::kNeverRead) json["denied"] = true;
  if (const auto type = record_type_of(znode.path)) json["kind"] = *type;
  if (znode.stat.ephemeral_owner != 0) json["owner"] = hex_number(znode.stat.ephemeral_owner);
  return json;
}

// The identities that the ACL allows to read.
std::string readers_of(const Acls& acls) {
  std::string readers;
  for (const Acl& acl : acls) {
    if ((acl.perms & kPermRead) == 0) continue;
    readers +=
        (readers.empty() ? "" : ", ") + acl.scheme + ":" + acl.id.substr(0, acl.id.find(':'));
  }
  return readers.empty() ? "other credentials" : readers;
}

Json stat_part(const Stat& stat) {
  return {{"version", stat.version},
          {"czxid", hex_number(stat.czxid)},
          {"written", stat.mtime_ms},
          {"owner", stat.ephemeral_owner == 0 ? Json() : Json(hex_number(stat.ephemeral_owner))},
          {"bytes", stat.data_length},
          {"stat", stat_json(stat)}};
}

// `kind` is for people; `encoding` says how the value stands here: "record", "text", "bytes" or
// "null".
void add_shown_value(Json& json, const std::string& path, const client::Data& data) {
  json["kind"] = value_kind(path, data);
  Json value;
  add_value(value, path, data, true);
  json["encoding"] = value["encoding"];
  json["value"] = value["value"];
  if (json["encoding"] != "base64") return;
  json["encoding"] = "bytes";
  json["value"] = hex_dump(std::string_view(*data).substr(0, kDumpedBytesMax));
}

// From the servers themselves; if none answers, what the copy has.
Result<Json> node_json(const TreeCopy& tree, const std::string& path) {
  const auto known = tree.find(path);
  Json json = {
      {"path", path}, {"children", known ? known->stat.num_children : 0}, {"denied", nullptr}};
  const auto session = tree.session();
  if (session == nullptr || !tree.is_connected()) {
    if (!known) return failure(ExitCode::kUnreachable, "no server is responding");
    json.update(stat_part(known->stat));
    if (known->data || known->stat.data_length == 0) add_shown_value(json, path, known->data);
    return json;
  }
  const auto node = session->get(path);
  const auto acls = session->acls(path).map([](const auto& found) { return masked(found.acls); });
  if (acls) json["acl"] = acls_json(*acls);
  if (node) {
    json.update(stat_part(node->stat));
    if (!known) json["children"] = node->stat.num_children;
    add_shown_value(json, path, node->data);
    return json;
  }
  if (node.error().code != ExitCode::kForbidden) return tl::unexpected(node.error());
  const auto stat = session->exists(path);
  if (stat && *stat) json.update(stat_part(**stat));
  json["denied"] = readers_of(acls.value_or(Acls()));
  return json;
}

// "zone1-110", as the page writes the name of a tablet whose record has "zone1-0000000110".
std::string short_alias(std::string_view path) {
  const std::string_view alias = name_in(parent_of(path));
  const size_t hyphen = alias.rfind('-');
  if (name_in(path) != "Tablet" || hyphen == std::string_view::npos) return {};
  const size_t number = std::min(alias.find_first_not_of('0', hyphen + 1), alias.size() - 1);
  return std::string(alias.substr(0, hyphen + 1)) + std::string(alias.substr(number));
}

bool has_all(std::string_view text, const std::vector<std::string>& words) {
  return std::all_of(words.begin(), words.end(), [&](const std::string& word) {
    return std::search(text.begin(), text.end(), word.begin(), word.end(), [](char a, char b) {
             return std::tolower(static_cast<unsigned char>(a)) == b;
           }) != text.end();
  });
}

// ---- changes -----------------------------------------------------------------------------------

std::string wanted(const Json& asked, const char* field) {
  const auto found = asked.find(field);
  return found != asked.end() && found->is_string() ? found->get<std::string>() : "";
}

// That it is still what the asker has seen: deleted and made again, it may have the same version.
Result<void> must_be_same(Znodes& session, const std::string& path, const Json& asked) {
  const auto stat = TRY(session.exists(path));
  if (!stat) return failure(ExitCode::kConflict, path + " was deleted in the meantime");
  if (hex_number(stat->czxid) != wanted(asked, "czxid")) {
    return failure(ExitCode::kConflict, path + " was deleted and recreated in the meantime");
  }
  return {};
}

// Returns the bytes to store. A Vitess record arrives as JSON, or as the text of that.
Result<std::string> value_of(const std::string& path, const Json& asked) {
  const Json value = asked.value("value", Json());
  if (const auto type = record_type_of(path)) {
    auto encoded = encode_record(
        *type, value.is_string() ? Json::parse(value.get<std::string>(), nullptr, false) : value);
    if (!encoded) return failure(ExitCode::kUsage, encoded.error());
    return std::move(*encoded);
  }
  if (!value.is_string()) return failure(ExitCode::kUsage, "the value must be text");
  return value.get<std::string>();
}

// Days of a record take their time over a slow line.
constexpr int64_t kLongAnswerMs = 10'000;

Result<int64_t> moment_in(const std::string& text) {
  const auto ms = parse_number(text);
  if (ms && *ms >= 0 && *ms <= wall_ms() + kDayMs) return *ms;
  return failure(ExitCode::kUsage, "expected a past time, in milliseconds since 1970");
}

Json causes_json(const std::vector<doctor::Record>& records, Span span, bool is_global) {
  Json causes = Json::array();
  for (const Finding& finding : doctor::diagnose(records, {}, span, is_global)) {
    // The page tells where the record begins in its own way.
    if (finding.from_ms == 0 || finding.kind == Cause::kRecordShort) continue;
    Json& cause = causes.emplace_back(to_json(finding));
    if (!finding.is_over) cause["to"] = span.to_ms;
  }
  std::stable_sort(causes.begin(), causes.end(),
                   [](const Json& one, const Json& other) { return one["from"] < other["from"]; });
  Json since;
  for (const doctor::Record& record : records) {
    if (record.is_told && (since.is_null() || record.since_ms < since)) since = record.since_ms;
  }
  return {{"causes", std::move(causes)}, {"since", std::move(since)}};
}

// "past" returns the findings of the last hour, or the findings and metrics of `day`. "top" returns
// the clients of the minute `at` or of now, and "record" the flight recorder's data.
bool is_about_past(std::string_view question) {
  return question == "past" || question == "top" || question == "record";
}

Result<std::string> answer_of_past(std::string_view question, std::string_view query,
                                   const ToposphereMonitor& watch) {
  const auto value = [&](const char* name) { return value_in_query(query, name).value_or(""); };
  const std::string ensemble = value("ensemble");
  const auto round = watch.members(ensemble);
  if (!round) return failure(ExitCode::kNotFound, "there is no ensemble " + ensemble);
  const auto ask = [&](int64_t since_ms) {
    return doctor::ask_past(round->reports, since_ms, {kLongAnswerMs, round->tls.get()});
  };
  if (question == "record") return ask(0);
  if (question == "top") {
    const bool is_now = value("at") == "now";
    const int64_t at_ms =
        is_now ? doctor::end_of(*round->records) - 2 * Stats::kStepMs : TRY(moment_in(value("at")));
    const auto records = is_now ? *round->records : doctor::read_records(ask(at_ms - kMinuteMs));
    const top::View view{.servers = top::servers_at("", records, at_ms),
                         .sorted_by = top::measure_named(value("sort")).value_or(0)};
    Json json = to_json(view);
    json["isWithheld"] = !top::omissions(view).empty();
    return json_text(json);
  }
  const bool is_global = ensemble == "global";
  if (value("day").empty()) {
    const Span hour{round->at_ms - Stats::kHourMs, round->at_ms};
    return json_text(causes_json(*round->records, hour, is_global));
  }
  const int64_t from_ms = TRY(moment_in(value("day")));
  const auto records = doctor::read_records(ask(from_ms - doctor::kComparedWithMs));
  Json day = causes_json(records, {from_ms, std::min(from_ms + kDayMs, wall_ms())}, is_global);
  day["figures"] = Stats::of_day(records, from_ms);
  return json_text(day);
}

// Each session has the number of its ephemeral znodes, and the first of them.
Result<Json> sessions_json(const ToposphereMonitor& watch, const std::string& ensemble) {
  const auto round = watch.members(ensemble);
  const auto tree = watch.tree(ensemble);
  if (!round || !tree) return failure(ExitCode::kNotFound, "there is no ensemble " + ensemble);
  top::SessionList list;
  Json skipped = Json::array();
  for (const MemberReport& member : round->reports) {
    const auto added = list.add(member, {kLongAnswerMs, round->tls.get()});
    if (!added) skipped.push_back(name_of(member) + " was skipped: " + added.error().what);
  }
  std::map<int64_t, std::pair<size_t, std::string>> owned;
  tree->visit([&](const Znode& znode) {
    const int64_t owner = znode.stat.ephemeral_owner;
    if (owner != 0) ++owned.try_emplace(owner, 0, znode.path).first->second.first;
    return true;
  });
  Json sessions = list.to_json();
  std::map<std::string, Json*> by_id;
  for (Json& one : sessions) by_id[one["session"]] = &one;
  for (const auto& [owner, znodes] : owned) {
    const auto one = by_id.find(hex_number(owner));
    if (one != by_id.end())
      one->second->update({{"ephemerals", znodes.first}, {"path", znodes.second}});
  }
  return Json{{"list", std::move(sessions)}, {"skipped", std::move(skipped)}};
}

}  // namespace

Answer answer_of(Result<std::string> found) {
  if (found) return {.type = "application/json", .body = std::move(*found)};
  return {.status = status_of(found.error().code),
          .type = "application/json",
          .body = text_of({{"why", found.error().what}})};
}

std::string DecodedValues::of(const std::string& ensemble, const Znode& znode) {
  const auto type = record_type_of(znode.path);
  if (!type || !znode.data) return {};
  const std::scoped_lock guard(mutex_);
  if (texts_.size() >= kDecodedMax) texts_.clear();  // with those of znodes that are gone
  Text& known = texts_[ensemble + znode.path];
  if (known.mzxid != znode.stat.mzxid) {
    const auto record = decode_record(*type, *znode.data);
    known = {znode.stat.mzxid, record ? record->dump(-1, ' ', false, kReplace) : ""};
  }
  return known.text;
}

std::optional<std::string> value_in_query(std::string_view query, std::string_view name) {
  for (const std::string& part : split<std::string>(query, '&')) {
    const size_t equals = std::min(part.find('='), part.size());
    if (std::string_view(part).substr(0, equals) != name) continue;
    return http::percent_decoded(std::string_view(part).substr(std::min(equals + 1, part.size())));
  }
  return std::nullopt;
}

std::optional<http::Answer> TreeQuestions::answer(const http::Request& request) const {
  const std::string_view asked = std::string_view(request.path).substr(std::string("/api/").size());
  if (!request.is_post && is_about_past(asked)) {
    return answer_of(answer_of_past(asked, request.query, watch_));
  }
  const bool is_known =
      request.is_post
          ? can_write_ && (asked == "create" || asked == "write" || asked == "delete")
          : asked == "children" || asked == "search" || asked == "node" || asked == "sessions";
  if (!is_known) return std::nullopt;
  return answer_of((request.is_post ? change(request) : ask(request)).map(text_of));
}

Result<Json> TreeQuestions::ask(const http::Request& request) const {
  if (request.path == "/api/search") {
    return search(value_in_query(request.query, "words").value_or(""));
  }
  const std::string ensemble = value_in_query(request.query, "ensemble").value_or("");
  if (request.path == "/api/sessions") return sessions_json(watch_, ensemble);
  const std::string path = value_in_query(request.query, "path").value_or("");
  if (const std::string trouble = path_trouble(path); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto tree = watch_.tree(ensemble);
  if (tree == nullptr) return failure(ExitCode::kNotFound, "there is no ensemble " + ensemble);
  if (request.path == "/api/node") return node_json(*tree, path);
  Json list = Json::array();
  const TreeCopy::Page page = tree->children(path, kChildrenMax);
  for (const Znode& child : page.first) list.push_back(outline(child));
  return Json{{"list", std::move(list)}, {"count", page.count}};
}

// In names, and in the values that are kept: those of records and locks.
Json TreeQuestions::search(const std::string& text) const {
  std::vector<std::string> words;
  for (std::string word : split<std::string>(text, ' ')) {
    std::transform(word.begin(), word.end(), word.begin(),
                   [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    if (!word.empty()) words.push_back(std::move(word));
  }
  size_t count = 0;
  Json list = Json::array();
  for (const std::string& ensemble : watch_.ensembles()) {
    const auto tree = watch_.tree(ensemble);
    if (tree == nullptr || words.empty()) continue;
    tree->visit([&](const Znode& znode) {
      const std::string names = znode.path + "\n" + short_alias(znode.path);
      std::string all = names;
      if (znode.data) all += "\n" + *znode.data;
      // Strings stand in a record as they are; numbers, names of types and fields do not.
      const bool is_found =
          has_all(all, words) || has_all(names + "\n" + values_.of(ensemble, znode), words);
      if (!is_found) return true;
      ++count;
      if (list.size() < kFoundMax) {
        Json one = outline(znode);
        one["ensemble"] = ensemble;
        one["path"] = znode.path;
        list.push_back(std::move(one));
      }
      return true;
    });
  }
  return {{"list", std::move(list)}, {"count", count}};
}

Result<Json> TreeQuestions::change(const http::Request& request) const {
  const Json asked = Json::parse(request.body, nullptr, false);
  if (!asked.is_object()) return failure(ExitCode::kUsage, "expected a JSON object");
  const std::string path = wanted(asked, "path");
  if (const std::string trouble = path_trouble(path); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto version = asked.find("version");
  const bool creates = request.path == "/api/create";
  if (!creates && (version == asked.end() || !version->is_number_integer() || *version < 0)) {
    return failure(ExitCode::kUsage, "the request has no expected version");
  }
  const auto tree = watch_.tree(wanted(asked, "ensemble"));
  const auto session = tree == nullptr ? nullptr : tree->session();
  if (session == nullptr) return failure(ExitCode::kUnreachable, "no server is responding");
  if (creates) {
    const std::string bytes = TRY(value_of(path, asked));
    const auto from = record_type_of(path) ? AclFrom::kAboveForFile : AclFrom::kAbove;
    return Json{
        {"created", TRY(create_with_parents(console_, *session, path, bytes, {}, from)).path}};
  }
  TRY(must_be_same(*session, path, asked));
  if (request.path == "/api/write") {
    const std::string bytes = TRY(value_of(path, asked));
    return Json{{"version", TRY(session->set(path, bytes, version->get<int32_t>())).version}};
  }
  TRY(session->remove(path, version->get<int32_t>()));
  return Json{{"deleted", path}};
}

}  // namespace topod::ctl::ui
