#include "server/grpc/json_request.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <charconv>
#include <memory>

namespace topod::grpc {

namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// Of objects and arrays. The protobuf parser accepts no more than 100 objects.
constexpr size_t kJsonDepthMax = 256;
// Of a value that an error quotes.
constexpr size_t kQuotedBytesMax = 40;
constexpr std::string_view kJsonSpace = " \t\r\n";
constexpr std::string_view kNumberCharacters = "0123456789.eE+-";
// lua-cjson writes 14 significant digits, so it rounds the integers from this one on.
constexpr double kFirstRoundedByLua = 1e14;
// The protobuf parser reads a fraction or an exponent as a double, which rounds from 2^53 on.
constexpr double kFirstRoundedByDouble = 0x1p53;

// An object or array that is open.
struct JsonLevel {
  const Descriptor* type = nullptr;        // of an object; null: it is unknown
  const FieldDescriptor* field = nullptr;  // that the next value belongs to; null: it is unknown
  bool is_object = false;
  bool expects_name = false;
};

const FieldDescriptor* field_named(const Descriptor* type, std::string_view name) {
  for (int i = 0; type != nullptr && i < type->field_count(); ++i) {
    const FieldDescriptor* const field = type->field(i);
    if (name == field->name() || name == field->json_name()) return field;
  }
  return nullptr;
}

// Moves the rest of a string from `text` to `out`, without its escaped line ends.
void copy_string(std::string_view& text, std::string& out) {
  while (!text.empty()) {
    const auto stop = std::ranges::find_if(text, [](char c) { return c == '"' || c == '\\'; });
    const auto length = static_cast<size_t>(stop - text.begin());
    out += text.substr(0, length);
    text.remove_prefix(length);
    if (text.empty() || text.front() == '"') return;
    const std::string_view escape = text.substr(0, 2);
    if (escape != "\\n" && escape != "\\r") out += escape;
    text.remove_prefix(escape.size());
  }
}

// Empty: the value is acceptable. A number in quotes is as good as one without.
std::string enum_error(const FieldDescriptor* field, std::string_view value) {
  if (field == nullptr || field->enum_type() == nullptr) return {};
  if (!value.empty() && value.find_first_not_of("0123456789") == std::string_view::npos) return {};
  std::string names;
  for (int i = 0; i < field->enum_type()->value_count(); ++i) {
    const std::string_view name = field->enum_type()->value(i)->name();
    if (name == value) return {};
    names.append(i == 0 ? "" : ", ").append(name);
  }
  return "unknown value \"" + std::string(value.substr(0, kQuotedBytesMax)) + "\" for " +
         std::string(field->name()) + ": use one of " + names;
}

bool is_revision_or_lease(const FieldDescriptor* field) {
  if (field == nullptr || field->type() != FieldDescriptor::TYPE_INT64) return false;
  const std::string_view name = field->name();
  return name.ends_with("revision") || name == "rev" || name == "lease" || name == "id";
}

// A large number must spell out its last digit. An omitted zero looks like a digit that was lost.
bool may_be_rounded(std::string_view number) {
  if (number.find_first_of(".eE") == std::string_view::npos) return false;
  double value = 0;  // it stays 0 for a malformed number, which the protobuf parser refuses
  std::from_chars(number.begin(), number.end(), value);
  if (value < kFirstRoundedByLua) return false;
  if (value >= kFirstRoundedByDouble) return true;
  const size_t mark = number.find_first_of("eE");
  if (mark == std::string_view::npos) return false;
  std::string_view power = number.substr(mark + 1);
  if (power.starts_with('+')) power.remove_prefix(1);
  int64_t exponent = 0;
  std::from_chars(power.begin(), power.end(), exponent);
  const size_t point = number.find('.');
  return exponent > static_cast<int64_t>(point < mark ? mark - point - 1 : 0);
}

// Empty: the value is acceptable.
std::string rounding_error(const FieldDescriptor* field, std::string_view value) {
  if (!is_revision_or_lease(field) || !may_be_rounded(value)) return {};
  return "the value " + std::string(value.substr(0, kQuotedBytesMax)) + " for " +
         std::string(field->name()) +
         " may have been rounded, and revisions and lease ids must be exact: send all digits, as "
         "an integer or a string. With lua-cjson, call encode_number_precision(16)";
}

// Takes the first object from `text`, and returns it as the protobuf parser needs it. That parser
// checks the syntax. When it ignores unknown fields, it also ignores unknown enum values.
tl::expected<std::string, std::string> take_object(std::string_view& text, const Descriptor& type) {
  if (!text.starts_with('{')) return tl::unexpected<std::string>("a request must be a JSON object");
  std::string object;
  std::vector<JsonLevel> levels;
  do {
    const char c = text.front();
    if (c >= '0' && c <= '9') {
      const std::string_view number = text.substr(0, text.find_first_not_of(kNumberCharacters));
      std::string error = rounding_error(levels.back().field, number);
      if (!error.empty()) return tl::unexpected(std::move(error));
      object += number;
      text.remove_prefix(number.size());
      continue;
    }
    text.remove_prefix(1);
    object += c;
    if (c == '{' || c == '[') {
      if (levels.size() == kJsonDepthMax)
        return tl::unexpected<std::string>("the JSON is nested too deeply");
      const FieldDescriptor* const field = levels.empty() ? nullptr : levels.back().field;
      const Descriptor* const inner = field == nullptr ? nullptr : field->message_type();
      levels.push_back(c == '[' ? JsonLevel{.field = field}
                                : JsonLevel{levels.empty() ? &type : inner, nullptr, true, true});
    } else if (c == '}' || c == ']') {
      levels.pop_back();
    } else if (c == ',' || c == ':') {
      levels.back().expects_name = c == ',' && levels.back().is_object;
    } else if (c == '"') {
      const size_t start = object.size();
      copy_string(text, object);
      const std::string_view value = std::string_view(object).substr(start);
      JsonLevel& level = levels.back();
      if (level.expects_name) {
        level.field = field_named(level.type, value);
      } else if (std::string error =
                     enum_error(level.field, value) + rounding_error(level.field, value);
                 !error.empty()) {
        return tl::unexpected(std::move(error));
      }
      const std::string_view quote = text.substr(0, 1);
      object += quote;
      text.remove_prefix(quote.size());
    }
  } while (!levels.empty() && !text.empty());
  return object;
}

}  // namespace

tl::expected<std::vector<std::string>, std::string> messages_of_json(
    std::string_view body, const google::protobuf::Message& type, size_t count_max) {
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  std::vector<std::string> messages;
  while (true) {
    body.remove_prefix(std::min(body.find_first_not_of(kJsonSpace), body.size()));
    if (body.empty()) break;
    if (messages.size() == count_max) {
      return tl::unexpected("the body has too many requests: this route takes " +
                            std::to_string(count_max));
    }
    const auto object = take_object(body, *type.GetDescriptor());
    if (!object) return tl::unexpected(object.error());
    const std::unique_ptr<google::protobuf::Message> message(type.New());
    const auto parsed =
        google::protobuf::util::JsonStringToMessage(*object, message.get(), options);
    if (!parsed.ok()) return tl::unexpected(std::string(parsed.message()));
    messages.push_back(message->SerializeAsString());
  }
  if (messages.empty()) messages.emplace_back();
  return messages;
}

}  // namespace topod::grpc
